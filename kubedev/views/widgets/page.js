// Prepended: NAMES, the scripts that a kind of widget is made of. Their text, and the style, are in one model that all
// widgets share, so that a page gets them once.

const modules = (globalThis.kubedevModules ??= new Map()); // text -> what it is in this page

const LOOKED = 60_000; // milliseconds

/** The model that holds them: a page that joins a running kernel may not have it yet, and ipywidgets looks for 2 s. */
async function held(model) {
  const until = Date.now() + LOOKED;
  for (;;) {
    try {
      return await model.widget_manager.get_model(model.get("shared").replace("IPY_MODEL_", ""));
    } catch (error) {
      if (Date.now() > until) throw error;
      await new Promise((resolve) => setTimeout(resolve, 200));
    }
  }
}

async function load(model) {
  const shared = await held(model);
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
  module.showMissed(model.widget_manager);
  return module.default;
}

export default () => {
  let code, end;
  return {
    // It does not wait: anywidget drops all that is sent to a widget that is not ready after 2 s.
    initialize(about) {
      code = load(about.model).then((kind) => ((end = kind.initialize?.(about)), kind));
      return () => code.then(() => end?.());
    },
    render: async (about) => (await code).render(about),
  };
};
