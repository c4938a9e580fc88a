"""How slides deal with a browser that lingers or fails. A Python script plays the browser."""

import os
import signal
import subprocess
import sys
import time

import psutil
import pytest

from kubedev.tools.slides import _browser_process, handout
from tests.support.system import needs_unix_signals

PDF = b"%PDF-1.4\n%%EOF\n"
PRELUDE = f"""
import os, pathlib, subprocess, sys, tempfile, time
PDF = {PDF!r}
flags = dict(argument.partition("=")[::2] for argument in sys.argv[1:])
def write(flag, data):
    print(pathlib.Path(flags[flag]).write_bytes(data), "bytes written to file", file=sys.stderr, flush=True)
def start_child(code="import time; time.sleep(600)"):
    child = subprocess.Popen([sys.executable, "-c", code], stdout=sys.stdout, stderr=sys.stderr)
    pathlib.Path(__file__).with_name("child").write_bytes(str(child.pid).encode())
"""
LINGER = "time.sleep(600)"


@pytest.fixture
def browser(tmp_path, monkeypatch):
    script, popen = tmp_path / "browser.py", subprocess.Popen

    def start(command, **options):  # Windows can't run a script as a program.
        return popen([sys._base_executable, *command] if command[0] == str(script) else command, **options)

    monkeypatch.setattr(subprocess, "Popen", start)
    monkeypatch.setattr(handout, "find_browser", lambda: str(script))
    monkeypatch.setattr(_browser_process, "_EXIT_SECONDS", 0.1)
    return lambda *lines: script.write_text(PRELUDE + "\n".join(lines), "utf-8")


def child_ends(folder):
    pid, deadline = int((folder / "child").read_bytes()), time.monotonic() + 30
    try:
        while psutil.Process(pid).status() != psutil.STATUS_ZOMBIE:
            if time.monotonic() > deadline:
                return False
            time.sleep(0.02)
    except psutil.NoSuchProcess:
        pass
    return True


@pytest.mark.parametrize("ending", ["", LINGER])
def test_a_pdf_arrives_whether_or_not_the_browser_exits(browser, tmp_path, ending):
    browser("write('--print-to-pdf', PDF)", ending)
    assert handout.print_pdf(tmp_path / "talk.html").read_bytes() == PDF


@needs_unix_signals
@pytest.mark.parametrize("ending", ["", LINGER])
def test_a_child_that_holds_the_pipes_is_ended(browser, tmp_path, ending):
    browser("start_child()", "print('<html></html>', flush=True)", ending)
    assert handout.run_browser("--dump-dom") == "<html></html>\n"
    assert child_ends(tmp_path)


def test_a_launcher_can_leave_the_work_to_its_child(browser):
    browser("""start_child("import time; time.sleep(0.5); print('<html></html>')")""")
    assert handout.run_browser("--dump-dom") == "<html></html>\n"


def test_an_end_tag_in_a_script_is_not_the_end_of_the_page(browser):
    first, second = "<html><script>`</html>", "`</script></html>"
    browser(f"print({first!r}, flush=True)", "time.sleep(0.5)", f"print({second!r}, flush=True)", LINGER)
    assert handout.run_browser("--dump-dom").split() == [first, second]


def test_a_screenshot_that_follows_the_page_is_awaited(browser, tmp_path):
    browser("print('<html></html>', flush=True)", "time.sleep(0.5)", "write('--screenshot', b'PNG')", LINGER)
    handout.run_browser("--dump-dom", f"--screenshot={tmp_path / 'sheet.png'}")
    assert (tmp_path / "sheet.png").read_bytes() == b"PNG"


@pytest.mark.parametrize("ending", ["", "sys.exit(3)", LINGER])
@pytest.mark.parametrize("work", ["", "write('--print-to-pdf', PDF[:8])"])
def test_a_failure_leaves_the_earlier_pdf_alone(browser, tmp_path, monkeypatch, work, ending):
    monkeypatch.setattr(handout, "_TIMEOUT_SECONDS", 2)
    browser(work, ending)
    (tmp_path / "talk.pdf").write_bytes(b"earlier")
    with pytest.raises(RuntimeError, match=r"browser failed: \w"):
        handout.print_pdf(tmp_path / "talk.html")
    assert [file.read_bytes() for file in tmp_path.glob("*talk*")] == [b"earlier"]


@needs_unix_signals
@pytest.mark.parametrize("call", ["render(['<svg/>'], 'png', out)", "print_pdf(out / 'talk.html')"])
def test_ctrl_c_ends_the_browser_and_removes_its_folders(tmp_path, call):
    script, temporary, out = tmp_path / "browser.py", tmp_path / "temporary", tmp_path / "slides"
    temporary.mkdir()
    out.mkdir()
    interrupt = f"start_child(); tempfile.mkdtemp(); os.kill(os.getppid(), {signal.SIGINT:d}); {LINGER}"
    wait_until_read = "print(' ' * 2_000_000, flush=True)\n"  # This is more than a pipe holds.
    script.write_text(PRELUDE + wait_until_read + interrupt, "utf-8")
    (tmp_path / "chromium").write_text(f'#!/bin/sh\nexec "{sys.executable}" "{script}"\n', "utf-8")
    (tmp_path / "chromium").chmod(0o755)
    program = f"""
from pathlib import Path
from kubedev.tools.jupyter import kernels
from kubedev.tools.slides.handout import print_pdf
from kubedev.tools.slides.images import render
kernels.adopt_orphans = lambda: None  # macOS can't do this.
kernels.exit_on_signals()
out = Path({str(out)!r})
{call}
"""
    variables = {**os.environ, "TMPDIR": str(temporary), "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    assert subprocess.run([sys.executable, "-c", program], env=variables).returncode == 130
    assert child_ends(tmp_path)
    assert [*temporary.iterdir(), *out.iterdir()] == []


def test_chrome_is_told_not_to_clone_its_app(browser):
    browser("print(f'<html>{flags[\"--disable-features\"]}</html>')")
    assert "MacAppCodeSignClone" in handout.run_browser("--dump-dom")
