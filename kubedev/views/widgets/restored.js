// Works around a race in ipywidgets. When a notebook is reopened, ipywidgets polls for each output's model every 100 ms
// for 2 s, but doesn't check again after its last sleep. If the models arrive during that sleep, the outputs say
// "model not found" forever. This script renders those outputs again.

const WIDGET_VIEW = "application/vnd.jupyter.widget-view+json";
const WAIT_MS = 200; // longer than ipywidgets' last sleep

const managers = (globalThis.kubedevManagers ??= new WeakSet());

/** Make JupyterLab render the outputs whose model has no view. Runs once per notebook, when its first model arrives. */
export async function showMissed(manager) {
  if (managers.has(manager)) return;
  managers.add(manager);
  await new Promise((resolve) => setTimeout(resolve, WAIT_MS));
  if (!manager.restoredStatus) return; // ipywidgets will retry by itself
  for (const { outputs } of manager.context?.model?.cells ?? []) {
    for (let index = 0; index < (outputs?.length ?? 0); index++) {
      const output = outputs.get(index);
      const id = output.data[WIDGET_VIEW]?.model_id;
      if (manager.has_model(id) && !Object.keys((await manager.get_model(id)).views).length) output.setData({});
    }
  }
}
