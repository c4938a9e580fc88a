"""A lab in JupyterLab, as a test drives it."""

import json
from collections.abc import Callable
from typing import Literal

from playwright.sync_api import ConsoleMessage, Locator, Page

from tests.conftest import ROOT
from tests.lab_server import LabServer

Theme = Literal["light", "dark"]
THEMES: dict[Theme, str] = {"light": "JupyterLab Light", "dark": "JupyterLab Dark"}

# The notebook in front.
SHOWN = ".jp-NotebookPanel:not(.lm-mod-hidden)"

# The selector `cell=3`: a code cell of it. Playwright's own selectors walk through the whole page, at each look.
CELL = f"""{{ queryAll: (root, n) => [...root.querySelectorAll("{SHOWN} .jp-CodeCell")].slice(n, Number(n) + 1) }}"""

# What `kubedev lab` begins with: no notebook of an earlier test is opened again.
WORKSPACE = json.loads((ROOT / "kubedev/tools/jupyter/workspace.json").read_text("utf-8"))

# Said by JupyterLab itself, with any notebook; and by anywidget where a busy page takes more than 2 s for a model. It
# is there all the same: what is not there fails the test that looks for it.
NOT_OURS = ("Could not restore the debugger state", "[anywidget] Failed to initialize model.")


class LabPage:
    """A notebook in JupyterLab; `errors` are the errors on the page's console."""

    def __init__(self, page: Page, server: LabServer) -> None:
        self.page = page
        self.server = server
        self.errors: list[str] = []
        page.set_default_timeout(120_000)
        page.on("console", self._console)
        page.on("pageerror", lambda error: self.errors.append(str(error)))

    def _console(self, message: ConsoleMessage) -> None:
        where = message.location.get("url", "")
        if message.type == "error" and not any(part in message.text + where for part in NOT_OURS):
            self.errors.append(f"{message.text} ({where})")

    def open(self, notebook: str, theme: Theme = "light") -> None:
        """Open a notebook of the server's folder in a theme, nothing else, and wait for its kernel."""
        self.set_theme(theme)
        self.server.api("/lab/api/workspaces/default", WORKSPACE, "PUT")
        self.page.goto(f"{self.server.base}/lab/tree/{notebook}?token={self.server.token}")
        self.page.wait_for_function(_READY, timeout=180_000, polling=200)
        self.page.evaluate(_QUIET)

    def go_to(self, notebook: str, theme: Theme) -> None:
        """As `open`, in the JupyterLab that the page has already, where it has one."""
        if not self.page.url.startswith(self.server.base):
            return self.open(notebook, theme)
        if self.page.locator("body").get_attribute("data-jp-theme-name") != THEMES[theme]:
            self.turn(theme)
        self.page.evaluate(_COMMAND, ["docmanager:open", {"path": notebook}])
        self.page.wait_for_function(_READY, timeout=180_000, polling=200)

    def leave(self) -> None:
        """Close the notebook, unsaved, and end its kernel."""
        self.page.evaluate(_LEAVE)

    def set_theme(self, theme: Theme) -> None:
        """Choose a theme, from the next page on."""
        path = "/lab/api/settings/@jupyterlab/apputils-extension:themes"
        self.server.api(path, {"raw": f'{{"theme": "{THEMES[theme]}"}}'}, "PUT")

    def turn(self, theme: Theme) -> None:
        """Choose a theme for the page as it is."""
        self.page.evaluate(_COMMAND, ["apputils:change-theme", {"theme": THEMES[theme]}])
        self.page.locator(f"body[data-jp-theme-name='{THEMES[theme]}']").wait_for(state="attached")
        self.page.wait_for_function("!document.getElementById('jupyterlab-splash')", polling=100)

    def run_all(self, timeout: float = 120) -> None:
        """Run all cells, and wait until each has its number."""
        self.page.evaluate(_COMMAND, ["notebook:run-all-cells", {}])
        self.page.wait_for_function(_ALL_RAN, arg=SHOWN, timeout=timeout * 1000, polling=200)

    def settle(self) -> None:
        """Wait until the kernel has dealt with all that was sent to it, and the page with what came of that."""
        self.page.evaluate(_SETTLED)

    def outputs(self) -> dict[str, list[dict]]:
        """Return the outputs of each code cell by its ID."""
        return self.page.evaluate(OUTPUTS)

    def output(self, cell: int) -> Locator:
        """What the n-th code cell shows, from 0."""
        return self.page.locator(f"cell={cell}").locator(".jp-Cell-outputWrapper")


# Commands go to the notebook that has the focus, and it does not always get it by being opened.
_READY = """() => {
  const shell = window.jupyterapp?.shell;
  const notebook = shell && [...shell.widgets("main")].find((each) => each.sessionContext);
  if (!notebook?.isRevealed || document.getElementById("jupyterlab-splash")) return false;
  if (shell.currentWidget !== notebook) return shell.activateById(notebook.id);
  return notebook.sessionContext.kernelDisplayStatus === "idle" && !notebook.content.widgets.at(-1).isPlaceholder();
}"""
# At each message JupyterLab fetches another icon for its tab, and lets its own parts fade: frames that nobody sees.
_QUIET = """() => {
  for (const icon of document.querySelectorAll("link.favicon")) icon.remove();
  const still = ":not(.kubedev *, #jupyterlab-splash) { transition: none !important; animation: none !important }";
  document.head.append(Object.assign(document.createElement("style"), { textContent: still }));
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
# Kernel and page take messages one after another: when this one's answer is here, all before it have been dealt with.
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
