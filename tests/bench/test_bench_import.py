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


FIRST_CELL = """
import glob, json, time
import ipykernel.ipkernel  # A kernel has already imported this.
from IPython import InteractiveShell

with open(glob.glob("labs/00-*.ipynb")[0], encoding="utf-8") as file:
    source = next("".join(cell["source"]) for cell in json.load(file)["cells"] if cell["cell_type"] == "code")
shell = InteractiveShell.instance()
start = time.process_time()
shell.run_cell(source).raise_error()
print(time.process_time() - start)
"""


def time_first_cell(folder):
    """Return the CPU seconds of lab 00's first cell, with the code in this folder, as the best of two runs."""
    outputs = (subprocess.check_output([sys.executable, "-c", FIRST_CELL], cwd=folder) for _ in range(2))
    return min(float(output.split()[-1]) for output in outputs)


@pytest.mark.benchmark(group="import")
def test_first_cell_of_a_lab(benchmark, measure):
    if benchmark.disabled:
        pytest.skip("only runs with --benchmark-enable")
    before = Baseline(LABEL, time_first_cell(release_folder()))
    seconds = benchmark.pedantic(time_first_cell, args=(CHECKOUT,), rounds=1)
    measure("Startup: the first cell of lab 00", seconds, before, at_most=0.5)
