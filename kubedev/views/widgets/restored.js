// In a notebook that is opened again, ipywidgets looks for each output's model every 100 ms, for 2 s. It does not look
// after its last nap: if the models come just then, the outputs say "model not found" for good. They are shown here.

const WIDGET_VIEW = "application/vnd.jupyter.widget-view+json";
const AFTER_THE_NAP = 200; // milliseconds

const managers = (globalThis.kubedevManagers ??= new WeakSet());

/** Once for a notebook, when its first model is there: have JupyterLab draw the outputs whose model has no view. */
export async function showMissed(manager) {
  if (managers.has(manager)) return;
  managers.add(manager);
  await new Promise((resolve) => setTimeout(resolve, AFTER_THE_NAP));
  if (!manager.restoredStatus) return; // ipywidgets will look again by itself
  for (const { outputs } of manager.context?.model?.cells ?? []) {
    for (let at = 0; at < (outputs?.length ?? 0); at++) {
      const output = outputs.get(at);
      const id = output.data[WIDGET_VIEW]?.model_id;
      if (manager.has_model(id) && !Object.keys((await manager.get_model(id)).views).length) output.setData({});
    }
  }
}
