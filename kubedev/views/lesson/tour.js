// The body of the click and keydown handler of a tour, which is a series of steps. `this` is the element that holds it.
const hasModifier = event.shiftKey || event.ctrlKey || event.metaKey || event.altKey;
const keyDirection = hasModifier ? 0 : { ArrowLeft: -1, ArrowRight: 1 }[event.key];
const move = event.type === "click" ? Number(event.target.closest("[data-move]")?.dataset.move) : keyDirection;
const scrollsSideways = event.target.matches(".kdl-drawing, pre") && event.target.scrollWidth > event.target.clientWidth;
if (!move || scrollsSideways) return;
event.preventDefault();
event.stopPropagation();
const steps = [...this.querySelectorAll(".kdl-step")];
const next = steps.findIndex((step) => step.classList.contains("kdl-current")) + move;
if (!steps[next]) return;
// Hiding the step that has the focus would also take the arrow keys away.
if (event.target.closest(".kdl-step")) this.querySelector(`[data-move="${move}"]`).focus({ preventScroll: true });
// The graph and the table stay as the reader left them, even across a step that lacks them.
for (const shown of steps[next - move].querySelectorAll(".kdl-views > details")) {
  for (const view of this.querySelectorAll(".kdl-views > details")) {
    if (view.querySelector("summary").textContent === shown.querySelector("summary").textContent) view.open = shown.open;
  }
}
steps.forEach((step, index) => step.classList.toggle("kdl-current", index === next));
// A screen reader announces the step's number, title and caption, and not the labels in its drawing.
const heading = [...steps[next].querySelector(".kdl-step-heading").children];
this.querySelector(".kdl-spoken").textContent = heading.map((part) => part.innerText).join(". ");
this.querySelectorAll(".kdl-progress > *").forEach((item, index) => {
  item.classList.toggle("kdl-reached", index <= next);
  item.setAttribute("aria-current", index === next ? "step" : "false");
});
for (const button of this.querySelectorAll("[data-move]")) {
  button.setAttribute("aria-disabled", !steps[next + Number(button.dataset.move)]);
}
// Open views differ in height from step to step, which could move the tour out of the window.
if (this.querySelector(".kdl-views > [open]")) (event.type === "click" ? event.target : this).scrollIntoView({ block: "nearest" });
