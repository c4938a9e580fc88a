"""The time that `import kubedev` and a lab's first cell take in a new Python process."""

import subprocess
import sys
from time import perf_counter

import pytest

from tests.bench.release import CHECKOUT, LABEL, release_folder
from tests.support.measurements import Baseline

ROUNDS = 10


def time_python(source: str) -> float:
    """Return the seconds that a new Python process takes to run `source`."""
    start = perf_counter()
    subprocess.run([sys.executable, "-c", source], check=True)
    return perf_counter() - start


@pytest.mark.benchmark(group="import")
def test_import_kubedev(benchmark, measure):
    rounds = ROUNDS if benchmark.enabled else 1
    baseline = min(time_python("import dataclasses, json") for _ in range(rounds))
    ours = min(time_python("import kubedev") for _ in range(rounds))
    benchmark.pedantic(time_python, args=("import kubedev",), rounds=rounds)
    measure("Startup: import kubedev", ours, Baseline("import dataclasses, json", baseline), at_most=2)


FIRST_CELLS = """
import glob, json, time
import ipykernel.ipkernel  # A kernel has already imported this.
from IPython import InteractiveShell

with open(glob.glob("labs/00-*.ipynb")[0], encoding="utf-8") as file:
    sources = ["".join(cell["source"]) for cell in json.load(file)["cells"] if cell["cell_type"] == "code"]
shell = InteractiveShell.instance()
start, times = time.process_time(), []
for source in sources[:2]:  # The second cell shows the first diagram.
    shell.run_cell(source).raise_error()
    times.append(time.process_time() - start)
print(*times)
"""


def time_first_cells(folder):
    """Return the CPU seconds until lab 00's first and second cells end, with the code in this folder."""
    output = subprocess.check_output([sys.executable, "-c", FIRST_CELLS], cwd=folder)
    return [float(seconds) for seconds in output.split()[-2:]]


@pytest.mark.benchmark(group="import")
def test_first_cell_of_a_lab(benchmark, measure):
    if benchmark.disabled:
        pytest.skip("only runs with --benchmark-enable")

    def take_turns():
        return [time_first_cells(release_folder()) + time_first_cells(CHECKOUT) for _ in range(4)]

    old_cell, old_diagram, cell, diagram = map(
        min, zip(*benchmark.pedantic(take_turns, rounds=1), strict=True)
    )
    measure("Startup: the first cell of lab 00", cell, Baseline(LABEL, old_cell), at_most=0.5)
    measure("Startup: lab 00 until its first diagram", diagram, Baseline(LABEL, old_diagram))
