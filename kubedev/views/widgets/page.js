// Loads a widget's code. page.py prepends NAMES, the list of scripts that this type of widget needs.
//
// In ipywidgets, a model is an object whose data the kernel sends to the browser. All of kubedev's widgets share one
// model that holds the scripts and the style sheet, so that a page receives them only once.

const modules = (globalThis.kubedevModules ??= new Map()); // source text -> its module or <style> element

const RETRY_TIMEOUT_MS = 60_000;

/**
 * Get the shared model, with retries. A page that connects to a running kernel may not have it yet, and ipywidgets
 * gives up after 2 s.
 */
async function getSharedModel(model) {
  const deadline = Date.now() + RETRY_TIMEOUT_MS;
  for (;;) {
    try {
      return await model.widget_manager.get_model(model.get("shared").replace("IPY_MODEL_", ""));
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await new Promise((resolve) => setTimeout(resolve, 200));
    }
  }
}

async function load(model) {
  const shared = await getSharedModel(model);
  const texts = shared.get("texts");
  const script = NAMES.map((name) => texts[name]).join("");
  if (!modules.has(texts.style)) {
    modules.set(texts.style, document.createElement("style"));
    modules.get(texts.style).textContent = texts.style;
    document.head.append(modules.get(texts.style));
  }
  if (!modules.has(script)) {
    modules.set(script, import(URL.createObjectURL(new Blob([script], { type: "text/javascript" }))));
  }
  const module = await modules.get(script);
  module.lookAfter(model);
  return module.default;
}

export default () => {
  let loading, cleanUp;
  return {
    // Return without waiting, because anywidget drops all messages to a widget that isn't ready after 2 s.
    initialize(context) {
      loading = load(context.model).then((widget) => ((cleanUp = widget.initialize?.(context)), widget));
      return () => loading.then(() => cleanUp?.());
    },
    render: async (context) => (await loading).render(context),
  };
};
