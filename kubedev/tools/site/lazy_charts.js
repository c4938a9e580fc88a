
// This script is appended to the entry point of plotly's JupyterLab extension. JupyterLab loads every renderer at
// startup, and plotly's is almost 5 MB. So we give it a small renderer that loads the real one for the first chart.
(() => {
  const plotly = _JUPYTERLAB["jupyterlab-plotly"];
  let sharedModules;
  _JUPYTERLAB["jupyterlab-plotly"] = {
    init(scope) {
      sharedModules = scope;
      return plotly.init(scope);
    },
    async get(name) {
      const [lumino] = Object.values(sharedModules["@lumino/widgets"]);
      const { Panel } = (await lumino.get())();
      const createRenderer = (options) => {
        const panel = new Panel();
        panel.renderModel = async (model) => {
          const { rendererFactory } = (await plotly.get(name))();
          if (panel.isDisposed) return;
          if (!panel.widgets.length) panel.addWidget(rendererFactory.createRenderer(options));
          await panel.widgets[0].renderModel(model);
        };
        return panel;
      };
      const rendererFactory = { safe: true, mimeTypes: ["application/vnd.plotly.v1+json"], createRenderer };
      const extension = { id: "@jupyterlab/plotly-extension:factory", rendererFactory, rank: 2, dataType: "json" };
      return () => ({ __esModule: true, default: [extension] });
    },
  };
})();
