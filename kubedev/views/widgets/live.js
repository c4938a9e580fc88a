// This script is appended to picture.js, whose functions it uses. It displays diagrams in two ways:
//
// - In a running notebook, anywidget calls `render` to display the LivePicture widget.
// - On a page without a Jupyter kernel, `showFrames` displays frames, which are diagrams that were drawn in advance.

/** Show recorded frames with Back and Next buttons and a slider. */
export function showFrames(root, { first, steps, words }) {
  const docs = [first];
  for (const step of steps) docs.push(applyPatch(docs.at(-1), step));
  const stage = root.querySelector(".kd-stage");
  const view = new View(stage);
  const bar = element("div", "kd-steps", root);
  const back = element("button", "", bar);
  const slider = element("input", "", bar);
  const forward = element("button", "", bar);
  const positionText = element("output", "", bar);
  back.textContent = `◀ ${words.back}`;
  forward.textContent = `${words.forward} ▶`;
  Object.assign(slider, { type: "range", min: 0, max: docs.length - 1, value: 0 });
  slider.setAttribute("aria-label", words.history);
  const goTo = (to) => {
    const at = Math.min(Math.max(to, 0), docs.length - 1);
    slider.value = at;
    back.disabled = at === 0;
    forward.disabled = at === docs.length - 1;
    positionText.textContent = `${at + 1} / ${docs.length}`;
    view.show(docs[at], words.table);
  };
  back.onclick = () => goTo(Number(slider.value) - 1);
  forward.onclick = () => goTo(Number(slider.value) + 1);
  slider.oninput = () => goTo(Number(slider.value));
  bar.hidden = docs.length === 1;
  goTo(Number(root.dataset.start));
}

export default {
  render({ model, el }) {
    el.classList.add("kd", "kubedev");
    const whole = model.get("whole");
    new View(element("div", "kd-stage", el)).show(whole.document, whole.table);
    setTimeout(() => nameControls(el.closest(".kubedev-panel")), 500); // give the other widgets time to render
  },
};

for (const data of document.querySelectorAll("[data-kubedev-frames] > script[type='application/json']")) {
  const root = data.parentElement;
  if (!root.dataset.ready) showFrames(root, JSON.parse(data.textContent));
  root.dataset.ready = "yes";
}
