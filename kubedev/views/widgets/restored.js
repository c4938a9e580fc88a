// Works around a race in ipywidgets. When a notebook is reopened, ipywidgets polls for each output's model every 100 ms
// for 2 s, but doesn't check again after its last sleep. If the models arrive during that sleep, the outputs say
// "model not found" forever. This script renders those outputs again.
//
// A model holds a widget's state, and a view displays a model on the page.

const WIDGET_VIEW = "application/vnd.jupyter.widget-view+json";
const WAIT_MS = 200; // longer than ipywidgets' last sleep

const managers = (globalThis.kubedevManagers ??= new WeakSet());

/**
 * Make JupyterLab render the outputs whose model has no view.
 * This only does its work once for each notebook, when the first of that notebook's models arrives.
 */
export async function showMissed(manager) {
  if (managers.has(manager)) return;
  managers.add(manager);
  await new Promise((resolve) => setTimeout(resolve, WAIT_MS));
  if (!manager.restoredStatus) return; // ipywidgets is still restoring the widgets, and it retries afterward
  for (const { outputs } of manager.context?.model?.cells ?? []) {
    for (let index = 0; index < (outputs?.length ?? 0); index++) {
      const output = outputs.get(index);
      const id = output.data[WIDGET_VIEW]?.model_id;
      if (manager.has_model(id) && !Object.keys((await manager.get_model(id)).views).length) output.setData({});
    }
  }
}
