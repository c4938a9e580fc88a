"""Print which of `Lab`'s public members each call reaches in a subclass that overrides all of them, as JSON.

    python lab_overrides.py

`released/e818866/lab-overrides.json` holds the output with that release's own code on PYTHONPATH.
"""

import contextlib
import gzip
import inspect
import json
import sys
import tempfile
import threading
from pathlib import Path

from kubedev.lab import Lab

POD = """{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {containers: [
  {name: c, image: i, resources: {limits: {example.com/gpu: 1}}}]}}"""
CALLS = """
lab.plugin("example.com/gpu", 2)
lab.act({"do": "plugin", "resource": "example.com/nic"})
lab.act({"do": "leave_out", "device": "d1", "resource": "example.com/nic"})
lab.apply(POD)
lab.act({"do": "use", "pod": "p", "memory": "1Mi"})
lab.act({"do": "machine_uses", "memory": "1Mi"})
lab.set_health("d1", False, "example.com/gpu")
lab.devices_of("p"), lab.output("p"), lab.checkpoint(), lab.node(), lab.look(), lab.log()
lab.advance(10)
lab.restart_kubelet()
lab.cordon(), lab.uncordon(), lab.taint("a=b:NoSchedule"), lab.untaint("a"), lab.label("a=b")
lab.kill_container("p")
lab.message_steps()
lab.back()
lab.forward()
lab.seek(5), lab.kill_plugin("example.com/gpu")
lab.shown_mode, lab.left_behind
lab.go_live()
lab.directories, lab.world
lab.export(file), lab.load(file), lab.back_to_live()
lab.play()
lab.reset()
lab.__exit__()
""".strip().splitlines()


def reached():
    exports = Path(__file__).parent / "released/e818866/exports.json.gz"
    names, seen = (
        json.loads(gzip.decompress(exports.read_bytes()))["kubedev.lab.session:Lab"]["members"],
        set(),
    )

    def override(name):
        def method(self, *args, **kwargs):
            if threading.current_thread() is threading.main_thread():
                seen.add(name)
            found = getattr(super(logged, self), name)
            return found(*args, **kwargs) if is_method else found

        is_method = inspect.isfunction(getattr(Lab, name))
        return method if is_method else property(method)

    logged = type("Logged", (Lab,), {name: override(name) for name in names})
    result = {}
    with tempfile.TemporaryDirectory() as folder, contextlib.closing(logged("m", 1, "memory")) as lab:
        for call in CALLS:
            seen.clear()
            exec(call, {"lab": lab, "POD": POD, "file": Path(folder, "run.json")})
            result[call] = sorted(seen)
    return result


if __name__ == "__main__":
    json.dump(reached(), sys.stdout, indent=1)
