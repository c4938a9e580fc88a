"""Write a release's folder for `freeze`, which runs this module with that release's kubedev on PYTHONPATH.

python -m tests.compatibility.recording FOLDER EARLIER_COMMIT...
"""

import gzip
import json
import shutil
import sys
import tempfile
from pathlib import Path

from kubedev import Cluster
from kubedev.course.lab10.profiles import scheduler_config
from kubedev.tools.notebooks import all_notebooks
from tests.compatibility import exports, surface
from tests.compatibility.frozen_notebooks import code_of, latest_copy, run_in
from tests.notebooks.labs import has_lesson, solved_cells
from tests.support.replicas import GPU, workload

LABS = exports.PACKAGE.parent / "labs"


def write_lines(file, lines):
    file.write_text("".join(f"{line}\n" for line in lines), "utf-8", newline="\n")


def write_json(file, value):
    write_lines(file, [json.dumps(value, indent=1)])


def record_names(folder):
    exports.write(folder / "exports.json.gz")
    write_lines(folder / "modules.txt", sorted(exports.module_files()))
    write_lines(folder / "surface.txt", sorted(surface.command_lines()))


def record_run(folder):
    """Export a run in which spreading outvotes packing, a GPU fails and a kubelet restarts."""
    name = "history-deployment.json.gz"
    with Cluster(nodes=2, transport="memory", scheduler=scheduler_config("MostAllocated", [GPU])) as cluster:
        for node in ("gpu-node-1", "gpu-node-2"):
            cluster.start_plugin(GPU, devices=8, node=node)
        cluster.apply(json.dumps(workload("Deployment", 4)))
        cluster.set_health("d0", healthy=False, node="gpu-node-1")
        cluster.restart_kubelet("gpu-node-2")
        cluster.advance(60)
        (folder / name).write_bytes(gzip.compress(cluster.history.to_json().encode(), mtime=0))
        pods = {
            pod.name: {"phase": pod.phase, "devices": cluster.devices_of(pod.name), "node": pod.node_name}
            for pod in cluster.state.store.pods.values()
        }
    write_json(folder / "expected.json", {name: pods})


def record_results(folder):
    notebooks, results = all_notebooks(LABS), {}
    solutions = folder / "solved-cells.json"
    write_json(solutions, {lab.name: solved_cells(lab) for lab in notebooks if has_lesson(lab)})
    for notebook in notebooks:
        print(f"Running {notebook.name}", file=sys.stderr)
        with tempfile.TemporaryDirectory() as scratch:
            shutil.copytree(LABS / "manifests", Path(scratch, "manifests"))
            results[notebook.name] = run_in(Path(scratch), notebook, solutions)
        if errors := results[notebook.name]["errors"]:
            sys.exit("\n".join([f"{notebook.name} doesn't run:", *errors]))
    write_json(folder / "notebooks.json", results)


def store_changed_files(folder, earlier):
    """Store each notebook whose code differs from the latest stored copy, and the manifests if they differ."""

    def contents(manifests):
        return {file.name: file.read_text("utf-8") for file in manifests.iterdir()}

    for notebook in all_notebooks(LABS):
        copy = latest_copy(notebook.name, earlier)
        if copy is None or code_of(copy) != code_of(notebook):
            (folder / "labs").mkdir(exist_ok=True)
            shutil.copyfile(notebook, folder / "labs" / notebook.name)
    if contents(latest_copy("manifests", earlier)) != contents(LABS / "manifests"):
        shutil.copytree(LABS / "manifests", folder / "labs/manifests")


if __name__ == "__main__":
    folder = Path(sys.argv[1])
    record_names(folder)
    record_run(folder)
    record_results(folder)
    store_changed_files(folder, sys.argv[2:])
