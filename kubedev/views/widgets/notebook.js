// Adjusts the JupyterLab page of a lab. Its widget is never displayed. It is appended to restored.js.

const HEARTBEAT_MS = 120_000; // Binder stops a kernel that has had no message for ten minutes
const MARGIN = 8; // pixels above a diagram that has been scrolled into view

const contexts = (globalThis.kubedevContexts ??= new WeakSet());

/** Highlight each cell that passes a manifest to kubectl as YAML. JupyterLab resets this when a kernel starts. */
function highlightManifests({ model }) {
  // The light theme's color for YAML keys is too pale to read.
  document.body.style.setProperty("--jp-mirror-editor-atom-color", "var(--jp-mirror-editor-property-color)");
  const update = () => {
    for (const cell of model.cells) {
      if (cell.type !== "code") continue;
      if (cell.sharedModel.getSource().startsWith("%%kubectl")) cell.mimeType = "text/x-yaml";
      else if (cell.mimeType === "text/x-yaml") cell.mimeType = "text/x-ipython";
    }
  };
  model.contentChanged.connect(update);
  update();
}

/** Return the output of `%kubectl edit`, if that command added this cell and the cell hasn't run yet. */
function instructionAbove(cell) {
  const above = cell?.previousElementSibling;
  const isNew = cell?.querySelector(".jp-InputPrompt")?.textContent === "[ ]:";
  const edits = /%kubectl\b.* edit /.test(above?.querySelector(".cm-content")?.textContent ?? "");
  return isNew && edits ? above.querySelector(".jp-OutputArea") : null;
}

/**
 * After Shift+Enter, keep the top of the cell's diagram in view until the reader does something else. JupyterLab
 * scrolls to the next cell instead, which pushes the title of a tall diagram out of the window. The same goes for the
 * instruction that `%kubectl edit` prints above the cell that it adds.
 */
function keepTitlesInView() {
  const panelOf = (element) => element?.closest?.(".jp-NotebookPanel");
  let panel = panelOf(document.activeElement); // the reader may have pressed the keys before this script arrived
  const follow = (event) => (panel = event.key === "Enter" && event.shiftKey ? panelOf(event.target) : null);
  for (const type of ["keydown", "pointerdown", "wheel"]) addEventListener(type, follow, { capture: true, passive: true });
  const adjust = () => {
    const active = panel?.querySelector(".jp-Cell.jp-mod-active");
    const previous = active?.previousElementSibling;
    const card = previous?.querySelector(".jp-OutputArea :is(.kdl, .kubedev)") ?? instructionAbove(previous);
    const scroller = card?.closest(".jp-WindowedPanel-outer");
    if (!scroller || !card.offsetParent) return;
    const hidden = scroller.getBoundingClientRect().top + MARGIN - card.getBoundingClientRect().top;
    if (hidden > 1) scroller.scrollTop -= hidden;
  };
  addEventListener("scroll", adjust, { capture: true, passive: true });
  adjust();
}

/** Give each ipywidgets slider that appears, as in the playground, its label as a name for screen readers. */
function nameSliders() {
  const nameAllIn = (node) => {
    for (const slider of node.querySelectorAll?.(".widget-slider [role=slider]") ?? []) {
      slider.ariaLabel ??= slider.closest(".widget-slider").querySelector(".widget-label")?.textContent.trim() || null;
    }
  };
  const observer = new MutationObserver((changes) => changes.forEach(({ addedNodes }) => addedNodes.forEach(nameAllIn)));
  observer.observe(document.body, { subtree: true, childList: true });
  nameAllIn(document.body);
}

export default {
  initialize({ model }) {
    const context = model.widget_manager?.context;
    lookAfter(model);
    if (context && !contexts.has(context)) {
      contexts.add(context);
      highlightManifests(context);
      globalThis.kubedevKeepsTitles ??= (keepTitlesInView(), true);
      globalThis.kubedevNamesSliders ??= (nameSliders(), true);
    }
    const keepKernel = () => isAttended() && !context?.isDisposed && model.send({});
    const heartbeat = setInterval(keepKernel, HEARTBEAT_MS);
    return () => clearInterval(heartbeat);
  },
  render() {},
};
