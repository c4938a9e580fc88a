"""Drive a notebook in JupyterLab from a test."""

import json
from collections.abc import Callable
from typing import Literal

from playwright.sync_api import ConsoleMessage, Locator, Page

from tests.conftest import ROOT
from tests.lab_server import LabServer

Theme = Literal["light", "dark"]
THEMES: dict[Theme, str] = {"light": "JupyterLab Light", "dark": "JupyterLab Dark"}

# The visible notebook. JupyterLab 4.6 hides a tab with a class, and 4.7 with a style.
SHOWN = ".jp-NotebookPanel:not(.lm-mod-hidden, [style*='content-visibility: hidden'])"

# A selector engine for code cells, as in `cell=3`. Playwright's own selectors search the whole page each
# time.
CELL = f"""{{ queryAll: (root, n) => [...root.querySelectorAll("{SHOWN} .jp-CodeCell")].slice(n, Number(n) + 1) }}"""

# The initial workspace of `kubedev lab`. Restoring it closes the notebooks of earlier tests.
WORKSPACE = json.loads((ROOT / "kubedev/tools/jupyter/workspace.json").read_text("utf-8"))

# Harmless errors. JupyterLab logs the first for any notebook. anywidget logs the second if a model takes
# more than 2 s, but the widget still appears, and `restored.js` reconnects it to its kernel.
HARMLESS_ERRORS = ("Could not restore the debugger state", "[anywidget] Failed to initialize model.")


class LabPage:
    """A notebook in JupyterLab. `errors` collects the errors in the browser console."""

    def __init__(self, page: Page, server: LabServer) -> None:
        self.page = page
        self.server = server
        self.errors: list[str] = []
        page.set_default_timeout(120_000)
        page.on("console", self._console)
        page.on("pageerror", lambda error: self._note(str(error)))

    def _console(self, message: ConsoleMessage) -> None:
        if message.type == "error":
            self._note(f"{message.text} ({message.location.get('url', '')})")

    def _note(self, error: str) -> None:
        if not any(part in error for part in HARMLESS_ERRORS):
            self.errors.append(error)

    def open(self, notebook: str, theme: Theme = "light") -> None:
        """Open only this notebook, in the given theme, and wait for its kernel."""
        self.set_theme(theme)
        self.server.api("/lab/api/workspaces/default", WORKSPACE, "PUT")
        self.page.goto(f"{self.server.base}/lab/tree/{notebook}?token={self.server.token}")
        self.page.wait_for_function(_READY, timeout=180_000, polling=200)
        self.page.evaluate(_QUIET)

    def go_to(self, notebook: str, theme: Theme) -> None:
        """Like `open`, but reuse JupyterLab if the page has already loaded it."""
        if not self.page.url.startswith(self.server.base):
            return self.open(notebook, theme)
        if self.page.locator("body").get_attribute("data-jp-theme-name") != THEMES[theme]:
            self.turn(theme)
        self.page.evaluate(_OPEN, notebook)
        self.page.wait_for_function(_READY, timeout=180_000, polling=200)

    def leave(self) -> None:
        """Close the notebook without saving, and shut down its kernel."""
        self.page.evaluate(_LEAVE)

    def set_theme(self, theme: Theme) -> None:
        """Set the theme for pages that load later."""
        path = "/lab/api/settings/@jupyterlab/apputils-extension:themes"
        self.server.api(path, {"raw": f'{{"theme": "{THEMES[theme]}"}}'}, "PUT")

    def turn(self, theme: Theme) -> None:
        """Switch the current page's theme."""
        self.page.evaluate(_COMMAND, ["apputils:change-theme", {"theme": THEMES[theme]}])
        self.page.locator(f"body[data-jp-theme-name='{THEMES[theme]}']").wait_for(state="attached")
        self.page.wait_for_function("!document.getElementById('jupyterlab-splash')", polling=100)

    def run_all(self, timeout: float = 120) -> None:
        """Run all cells, and wait until each has an execution count."""
        self.page.evaluate(_COMMAND, ["notebook:run-all-cells", {}])
        self.page.wait_for_function(_ALL_RAN, arg=SHOWN, timeout=timeout * 1000, polling=200)

    def settle(self) -> None:
        """Wait until the kernel has handled all pending messages and the page has drawn the results."""
        self.page.evaluate(_SETTLED)

    def outputs(self) -> dict[str, list[dict]]:
        """Return the outputs of each code cell by its ID."""
        return self.page.evaluate(OUTPUTS)

    def output(self, cell: int) -> Locator:
        """Return the output area of a code cell, counting from 0."""
        return self.page.locator(f"cell={cell}").locator(".jp-Cell-outputWrapper")


# Commands go to the focused notebook, and opening a notebook doesn't always focus it.
_READY = """() => {
  const shell = window.jupyterapp?.shell;
  const notebook = shell && [...shell.widgets("main")].findLast((each) => each.sessionContext);
  if (!notebook?.isRevealed || document.getElementById("jupyterlab-splash")) return false;
  if (shell.currentWidget !== notebook) return shell.activateById(notebook.id);
  return notebook.sessionContext.kernelDisplayStatus === "idle" && !notebook.content.widgets.at(-1).isPlaceholder();
}"""
# Save CPU by turning off JupyterLab's animations and the favicon that it reloads on every message.
_QUIET = """() => {
  for (const icon of document.querySelectorAll("link.favicon")) icon.remove();
  const still = ":not(.kubedev *, #jupyterlab-splash) { transition: none !important; animation: none !important }";
  document.head.append(Object.assign(document.createElement("style"), { textContent: still }));
}"""
# Wait for the new tab. Otherwise, _READY could look at a notebook that was already open.
_OPEN = """async (path) => {
  const notebook = await window.jupyterapp.commands.execute("docmanager:open", { path });
  await notebook.sessionContext.ready;
}"""
_LEAVE = """async () => {
  const notebook = [...window.jupyterapp.shell.widgets("main")].find((each) => each.sessionContext);
  await notebook.sessionContext.shutdown();
  notebook.dispose();
}"""
_COMMAND = """([command, given]) => {
  window.commanded = performance.now();
  window.jupyterapp.commands.execute(command, given);
}"""
_ALL_RAN = r"""(notebook) => {
  const cells = [...document.querySelectorAll(`${notebook} .jp-CodeCell`)];
  return cells.length && cells.every(cell => /\[\d+\]/.test(cell.querySelector(".jp-InputPrompt").textContent));
}"""
# Messages are handled in order, so once this reply arrives, all earlier ones have been handled.
_SETTLED = """async () => {
  await window.jupyterapp.shell.currentWidget.sessionContext.session.kernel.requestKernelInfo();
  await new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn)));
}"""
OUTPUTS = """() => {
  const { model } = window.jupyterapp.shell.currentWidget.content;
  const code = [...model.cells].filter((cell) => cell.type === "code");
  return Object.fromEntries(code.map((cell) => [cell.id, cell.outputs.toJSON()]));
}"""
OpenLab = Callable[..., LabPage]
