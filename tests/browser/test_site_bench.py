"""What the labs in a browser alone cost: the first picture beside the first output, cold and warm, and the bytes.

Cold is a browser that was never there, warm the same one again. Both are times of one page: from its address to a
number that its kernel prints, and to lab 00's first diagram.
"""

import time
from collections.abc import Iterator
from contextlib import ExitStack

import pytest
from playwright.sync_api import Browser, Page
from pytest_benchmark.fixture import BenchmarkFixture

from tests.browser.jupyterlab import SHOWN
from tests.browser.site_page import SECONDS, Served, SitePage, alone, built, served

GOAL = 2.0
OURS = ("kubedev_lab-", "/files/")


@pytest.fixture
def site(tmp_path_factory: pytest.TempPathFactory, benchmark: BenchmarkFixture) -> Iterator[Served]:
    if not benchmark.enabled:
        pytest.skip("figures only: pytest --benchmark-enable")
    with served(built(tmp_path_factory.mktemp("site"))) as there:
        yield there


def first_output(page: Page, base: str) -> float:
    """Seconds from the address to what a kernel prints."""
    begun, site = time.monotonic(), SitePage(page, base)
    site.start()
    assert site.say("print(1)") == ["1"]
    return time.monotonic() - begun


def first_picture(page: Page, base: str) -> float:
    """Seconds from the address to the first diagram."""
    begun, site = time.monotonic(), SitePage(page, base)
    site.start()
    page.evaluate("() => { window.jupyterapp.commands.execute('notebook:run-all-cells'); }")
    page.locator(f"{SHOWN} .jp-OutputArea-output svg").first.wait_for(timeout=SECONDS)
    return time.monotonic() - begun


@pytest.mark.timeout(900)
def test_the_first_picture_in_a_browser_alone(
    benchmark: BenchmarkFixture, chromium: Browser, site: Served, capsys: pytest.CaptureFixture[str]
) -> None:
    took: dict[str, float] = {}
    sent: dict[str, int] = {}

    def visits() -> None:
        for what, measured in (("output", first_output), ("picture", first_picture)):
            with ExitStack() as window:
                context = window.enter_context(alone(chromium))
                for how in ("cold", "warm"):
                    site.sent.clear()
                    page = context.new_page()
                    took[f"{how} {what}"] = measured(page, site.base)
                    sent[f"{how} {what}"] = sum(site.sent.values())
                    ours = sum(size for path, size in site.sent.items() if any(part in path for part in OURS))
                    sent[f"{how} {what}, ours"] = ours
                    page.close()

    benchmark.pedantic(visits, rounds=1)  # type: ignore[no-untyped-call]
    ratios = {how: took[f"{how} picture"] / took[f"{how} output"] for how in ("cold", "warm")}
    with capsys.disabled():
        for name, seconds in took.items():
            size, ours = sent[name] / 1e6, sent[f"{name}, ours"] / 1e6
            print(
                f"\nfirst {name:<13} {seconds:5.1f} s  {size:5.1f} MB, of which {ours:.1f} MB are ours",
                end="",
            )
        print(
            f"\npicture beside output: cold {ratios['cold']:.1f}, warm {ratios['warm']:.1f} (goal: {GOAL:g})"
        )
    benchmark.extra_info.update({**ratios, **sent, "goal": GOAL})
