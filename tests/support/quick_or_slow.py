"""Which tests a run includes.

Plain `pytest` runs the quick tests, which need nothing but Python, and `pytest --slow` runs all the others. If you name
a file or a folder, every test in it runs.
"""

import pytest

SLOW_FOLDERS = (
    "tests/bench/",
    "tests/browser/",
    "tests/compatibility/old_labs/",
    "tests/conformance/",
    "tests/contract/",
    "tests/property/",
    "tests/real/",
)
"""Every test in these folders counts as slow. Elsewhere, a slow test has the marker `slow`."""


def pytest_addoption(parser):
    parser.addoption("--slow", action="store_true", help="run the tests that plain pytest leaves out")


def pytest_ignore_collect(collection_path, config):
    """Don't even import the slow folders in a quick run, because some of their modules need Unix."""
    is_quick_run = config.args_source is pytest.Config.ArgsSource.TESTPATHS and not config.getoption("slow")
    if is_quick_run and any(collection_path == config.rootpath / folder for folder in SLOW_FOLDERS):
        return True
    return None  # False would overrule --ignore.


@pytest.hookimpl(tryfirst=True)  # so that `-m slow` sees the marker
def pytest_collection_modifyitems(config, items):
    for item in items:
        if item.nodeid.startswith(SLOW_FOLDERS):
            item.add_marker(pytest.mark.slow)
    wants_slow = config.getoption("slow")
    if wants_slow or config.args_source is pytest.Config.ArgsSource.TESTPATHS:
        others = [item for item in items if _is_slow(item) != wants_slow]
        items[:] = [item for item in items if _is_slow(item) == wants_slow]
        config.hook.pytest_deselected(items=others)


def _is_slow(item):
    return item.get_closest_marker("slow") is not None
