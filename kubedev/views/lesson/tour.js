// The body of a tour's click and keydown handler. `this` is the card.
const modified = event.shiftKey || event.ctrlKey || event.metaKey || event.altKey;
const byKey = modified ? 0 : { ArrowLeft: -1, ArrowRight: 1 }[event.key];
const move = event.type === "click" ? Number(event.target.closest("[data-move]")?.dataset.move) : byKey;
if (!move) return;
event.preventDefault();
event.stopPropagation();
const steps = [...this.querySelectorAll(".kdl-step")];
const next = steps.findIndex((step) => step.classList.contains("kdl-current")) + move;
if (!steps[next]) return;
steps.forEach((step, index) => step.classList.toggle("kdl-current", index === next));
this.querySelectorAll(".kdl-progress > *").forEach((item, index) => {
  item.classList.toggle("kdl-reached", index <= next);
  item.setAttribute("aria-current", index === next ? "step" : "false");
});
for (const button of this.querySelectorAll("[data-move]")) {
  button.setAttribute("aria-disabled", !steps[next + Number(button.dataset.move)]);
}
