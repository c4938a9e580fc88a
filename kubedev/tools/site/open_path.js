// Opens the files named by the URL's ?path= parameter when the labs run in the browser, in JupyterLite.
// JupyterLite can do that itself, but it also expands the file browser, and it doesn't wait for the window layout to be
// restored. So this script removes the parameter from the URL, and opens the files once the layout is ready.
{
  const url = new URL(location);
  const paths = url.searchParams.getAll("path");
  url.searchParams.delete("path");
  history.replaceState(null, "", url);
  const timer = setInterval(async () => {
    if (!window.jupyterapp) return;
    clearInterval(timer);
    const { commands, restored, shell } = window.jupyterapp;
    await restored;
    // All browser tabs share one saved layout. Save the active tab's layout, so that reloading it restores its own labs.
    addEventListener("focus", () => shell.layoutModified.emit());
    if (!paths.length) return;
    const notebooks = [...shell.widgets("main")].filter((widget) => widget.context?.path.endsWith(".ipynb"));
    const linked = [];
    for (const path of paths) linked.push((await commands.execute("docmanager:open", { path }))?.context);
    // Close the other notebooks, because autosaving them could overwrite the reader's work in another tab.
    for (const notebook of notebooks) if (!linked.includes(notebook.context)) notebook.dispose();
  }, 100);
}
