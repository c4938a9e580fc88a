// Opens the files named by ?path= in the browser-only version. JupyterLite would also unfold the file browser, and it
// doesn't wait for the window layout to be restored. So take the parameter away, and open the files afterward.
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
