// Keeps kubedev's widgets working on a slow page, after a dropped connection or a kernel restart, and in a reopened
// notebook. It also keeps the keyboard focus in the notebook when a widget redraws, and lets controls keep their keys.
//
// A model holds a widget's state, and a view displays a model on the page.

const WIDGET_VIEW = "application/vnd.jupyter.widget-view+json";
const WAIT_MS = 200; // longer than ipywidgets' last sleep

const ATTENDED_MS = 45 * 60_000;
const STALE_NOTE = '<p class="kdl-stale"><i>The kernel has stopped, so nothing here is saved. Run the cells again.</i></p>';

const managers = (globalThis.kubedevManagers ??= new WeakSet());

if (!globalThis.kubedevLastInput) {
  const note = () => (globalThis.kubedevLastInput = Date.now());
  note();
  for (const type of ["keydown", "pointerdown", "wheel"]) addEventListener(type, note, { capture: true, passive: true });
}

/**
 * When a widget removes, hides or disables the focused element, pass the focus to the nearest element around it.
 * Otherwise, it drops to <body>, where JupyterLab's shortcuts, such as Shift+Enter, do nothing.
 */
function keepFocus() {
  let path = []; // the focused element and its ancestors
  // A drawing that scrolls sideways can have the focus without a tabindex.
  const focusable = ":is([tabindex], button, input, select, textarea, summary, a, div:focus, pre:focus):not(:disabled)";
  const isUsable = (node) => node.matches?.(focusable) && node.checkVisibility({ visibilityProperty: true });
  const observer = new MutationObserver(() => {
    if (document.activeElement !== document.body && isUsable(document.activeElement)) return;
    path.find(isUsable)?.focus({ preventScroll: true });
  });
  const follow = (event) => {
    observer.disconnect();
    const cell = event.target.closest?.(".kubedev, .kdl")?.closest(".jp-Cell");
    path = event.composedPath();
    if (cell) observer.observe(cell, { subtree: true, childList: true, attributes: true });
  };
  for (const type of ["focusin", "pointerdown"]) addEventListener(type, follow, { capture: true, passive: true });
}

globalThis.kubedevKeepsFocus ??= (keepFocus(), true);

/**
 * Let an output's lists and sliders keep their keys, and let the arrow keys scroll a wide drawing or listing. JupyterLab
 * would take them as commands, so ↓ would go to the next cell, and R would turn the cell into raw text.
 */
function keepKeys(event) {
  const { target, key } = event;
  if (["Enter", "Escape"].includes(key) || event.ctrlKey || event.metaKey || !target.closest(".jp-OutputArea")) return;
  const pane = target.closest(".kdl-drawing, .kdl pre, .kd-scroll");
  const scrolls = key.startsWith("Arrow") && pane && pane.scrollWidth > pane.clientWidth;
  if (scrolls || target.matches("select, input[type=range], [role=slider]")) event.stopPropagation();
}

globalThis.kubedevKeepsKeys ??= (document.body.addEventListener("keydown", keepKeys), true);

/** Whether the page is visible and the reader has used it recently, so that it deserves to keep its kernel. */
const isAttended = () =>
  document.visibilityState === "visible" && Date.now() - globalThis.kubedevLastInput < ATTENDED_MS;

function* widgetOutputs(manager) {
  for (const { outputs } of manager.context?.model?.cells ?? []) {
    for (let index = 0; index < (outputs?.length ?? 0); index++) {
      const output = outputs.get(index);
      if (output.data[WIDGET_VIEW]) yield [output, output.data[WIDGET_VIEW].model_id];
    }
  }
}

/**
 * Let a model hear from the kernel even if its script was slow to load. If loading takes more than 2 s, anywidget still
 * draws the widget, but it drops every message to it, so the widget would never respond.
 */
async function receiveMessages(proxy) {
  const models = await Promise.allSettled(Object.values(proxy.widget_manager._models ?? {}));
  const model = models.find(({ value }) => value?.get("layout") === proxy.get("layout"))?.value;
  try {
    await model?._handle_comm_msg({ content: { data: {} } }); // an empty message, which only tests the way in
  } catch {
    const { _handle_comm_msg: handle } = Object.getPrototypeOf(Object.getPrototypeOf(model));
    model.comm?.on_msg(handle.bind(model));
    model.comm?.send({ method: "request_state" }, {});
  }
}

/**
 * Replace the widgets that have lost their kernel with the static pictures in their outputs. JupyterLab doesn't save
 * the models of such widgets, so the reopened notebook would say "model not found".
 */
function showPictures(manager, shouldReplace) {
  for (const [output, id] of widgetOutputs(manager)) {
    const { [WIDGET_VIEW]: _, ...data } = output.data;
    const html = [data["text/html"]].flat().join("");
    const isCard = html.startsWith('<div class="kdl ');
    if (!html.includes("kubedev") || !shouldReplace(id, isCard)) continue;
    // A question's picture is always unanswered, but its model has the reader's answer.
    const answered = html.includes('data-kubedev="question"') && manager._modelsSync?.get(id)?.get("html");
    output.setData({ data: { ...data, "text/html": (answered || html) + (isCard ? STALE_NOTE : "") } });
  }
}

/**
 * Call `catchUp` whenever the connection comes back, until the kernel restarts. Return a function that stops this.
 * ipywidgets then fetches every widget's state, which may overwrite a newer one, so call `catchUp` again after that.
 * Call `giveUp` once the kernel has restarted or is gone.
 */
function onReconnect(manager, catchUp, giveUp) {
  const session = manager?.context?.sessionContext;
  const stop = () => listeners.forEach(([signal, listener]) => signal?.disconnect(listener));
  const end = () => (stop(), giveUp?.());
  const listeners = [
    [session?.connectionStatusChanged, (_, status) => status === "connected" && catchUp()],
    [session && manager.restored, catchUp],
    [session?.statusChanged, (_, status) => /restarting|dead/.test(status) && end()],
    [session?.kernelChanged, end],
  ];
  for (const [signal, listener] of listeners) signal?.connect(listener);
  return stop;
}

/** Start looking after a model and the other widgets of its notebook. */
export function lookAfter(model) {
  const manager = model.widget_manager;
  if (!manager) return;
  receiveMessages(model);
  if (managers.has(manager)) return;
  managers.add(manager);
  showMissed(manager);
  const { sessionContext: session, saveState } = manager.context ?? {};
  // A cluster's diagram turns into a recording by itself, so it can stay until the notebook is saved.
  const showCards = () => showPictures(manager, (_, isCard) => isCard);
  const isDead = (id) =>
    manager.has_model(id) ? manager._modelsSync?.get(id)?.comm_live === false : manager.restoredStatus || !id;
  session?.statusChanged.connect((_, status) => /restarting|dead/.test(status) && showCards());
  session?.kernelChanged.connect((_, { oldValue }) => oldValue && showCards());
  saveState?.connect((_, state) => state === "started" && showPictures(manager, isDead));
}

/**
 * Make JupyterLab render the outputs whose model has no view. When a notebook is reopened, ipywidgets polls for each
 * output's model every 100 ms for 2 s, but doesn't check again after its last sleep. If the models arrive during that
 * sleep, the outputs say "model not found" forever.
 */
async function showMissed(manager) {
  await new Promise((resolve) => setTimeout(resolve, WAIT_MS));
  if (!manager.restoredStatus) return; // ipywidgets is still restoring the widgets, and it retries afterward
  for (const [output, id] of widgetOutputs(manager)) {
    if (manager.has_model(id) && !Object.keys((await manager.get_model(id)).views).length) output.setData({});
  }
}
