// The body of a question's click and keydown handler. `this` is the element that holds the whole question.
if (event.type === "keydown") {
  if (event.key.startsWith("Arrow")) event.stopPropagation();
  return;
}
const choices = [...this.querySelectorAll(".kdl-choice")];
const chosen = choices.findIndex((choice) => choice.querySelector("input").checked);
const button = this.querySelector(".kdl-submit");
const question = this.querySelector(".kdl-question");
button.setAttribute("aria-disabled", chosen < 0);
if (event.target !== button || chosen < 0) return;

const answered = question.classList.toggle("kdl-answered");
for (const part of this.querySelectorAll("[data-when]")) {
  const when = part.dataset.when;
  const visible = answered ? when === "after" || when === String(chosen) : when === "before";
  part.style.display = visible ? "" : "none";
}
for (const choice of choices) {
  const input = choice.querySelector("input");
  input.disabled = answered;
  input.checked &&= answered;
  // Use a new input, because a screen reader would still announce the old one as selected and disabled.
  if (!answered) input.replaceWith(input.cloneNode());
}
const again = choices[chosen].classList.contains("kdl-correct") ? "Clear my answer" : "Try again";
button.textContent = answered ? again : "Check my answer";
button.classList.toggle("kdl-primary", !answered);
button.setAttribute("aria-disabled", !answered);
// A diagram that appears or disappears above the choices moves them, and the feedback with them.
button.parentNode.scrollIntoView({ block: "nearest" });
if (answered) this.dispatchEvent(new CustomEvent("kubedev-answer", { detail: chosen, bubbles: true }));
else choices[0].querySelector("input").focus();
