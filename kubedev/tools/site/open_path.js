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
    await window.jupyterapp.restored;
    for (const path of paths) await window.jupyterapp.commands.execute("docmanager:open", { path });
  }, 100);
}
