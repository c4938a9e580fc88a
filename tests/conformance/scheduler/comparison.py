"""Compare `kubedev why` with a real scheduler on one cluster."""

import gc
import io
import json
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import dataclass, field
from unittest import mock

from kubedev.tools.dump.scheduler_view import SchedulerView
from kubedev.tools.why.command import main
from tests.conformance.scheduler.fixes import Fix
from tests.conformance.scheduler.manifests import full_name, name_of


@dataclass
class Results:
    """The real scheduler's result for each pod, the suggestions that were tried, and every difference."""

    attempts: list = field(default_factory=list)
    fixes: list = field(default_factory=list)
    differences: list = field(default_factory=list)
    uncertain: int = 0


def compare_cluster(real, cluster, directory):
    """Try each pending pod on the cluster. The dumps of pods with a difference stay in `directory`."""
    results = Results()
    real.start_cluster(cluster)
    for pod in cluster.pending:
        real.load(cluster.objects)
        objects = real.dump()
        attempt = real.schedule(pod)
        results.attempts.append(attempt)
        path = directory / f"{name_of(pod)}.json"
        path.write_text(
            json.dumps({"apiVersion": "v1", "kind": "List", "items": [*objects, attempt.pod]}), "utf-8"
        )
        report, (view, parsed_pod) = run_why(path, full_name(attempt.pod))
        assert report["kubernetes"].startswith(f"v{real.version}.")
        (answer,) = report["pods"]
        results.uncertain += not report["certain"]
        differences = list(compare_decision(answer, view, parsed_pod, attempt))
        if not differences:
            if attempt.nominated:
                differences += check_binds(real, pod, "after preemption")
            for remedy in answer.get("remedies", ()):
                results.fixes.append(remedy)
                differences += check_fix(real, Fix(cluster.objects, pod, remedy["moves"]), remedy)
        if differences:
            results.differences.append("\n  ".join([f"kubedev why {path} {answer['pod']}", *differences]))
        else:
            path.unlink()
    return results


def run_why(path, pod):
    """Run the command. Return its report, and the scheduler and pod that it used if it got that far."""
    with (
        mock.patch.object(SchedulerView, "decide", autospec=True, side_effect=SchedulerView.decide) as decide,
        redirect_stdout(io.StringIO()) as output,
        redirect_stderr(io.StringIO()) as errors,
    ):
        try:
            main(["--json", str(path), pod])
        finally:
            gc.enable()  # the command turns it off, because it expects to exit soon
    assert output.getvalue(), f"kubedev why {path} {pod}: {errors.getvalue()}"
    return json.loads(output.getvalue()), decide.call_args_list[0].args[:2] if decide.called else (None, None)


def compare_decision(answer, view, pod, attempt):
    """Describe each difference between kubedev's answer and the real scheduler's attempt."""
    preemption = answer.get("preemption") or {}
    scores = view.decide(pod).scores if answer["scheduled"] else None  # the report has only the best one
    message = answer["message"]
    if answer.get("reason") == "SchedulerError":
        # Kubernetes filters nodes in parallel and reports the first error, so it may be that of any node.
        errors = {view.decide(pod, start=start).message for start in range(len(view.nodes))}
        message = attempt.message if {message, attempt.message} <= errors else message
    pairs = {
        "scheduled": (answer["scheduled"], bool(attempt.node)),
        "reason": (answer.get("reason", ""), attempt.reason),
        "message": (message, attempt.message),
        "feasible nodes": (answer.get("feasible", 0), attempt.feasible),
        "scores": (dict(scores.totals) if scores else {}, attempt.scores),
        "nominated node": (preemption.get("node", ""), attempt.nominated),
        "victims": ({victim["pod"] for victim in preemption.get("victims", ())}, attempt.victims),
    }
    for what, (ours, theirs) in pairs.items():
        if ours != theirs:
            yield f"{what}:\n    kubedev:    {ours}\n    Kubernetes: {theirs}"
    # Kubernetes picks one of the best nodes at random, and doesn't score a node that is the only feasible one.
    top = max(attempt.scores.values(), default=0)
    best = {node for node, score in attempt.scores.items() if score == top} or {attempt.node}
    if answer["node"] not in best:
        yield f"kubedev chose node {answer['node']!r}, but the best nodes are {sorted(best)}"


def check_fix(real, fix, remedy):
    """Apply a suggestion to the real cluster, and describe what doesn't go as it promised."""
    label = "after " + " + ".join(f"{move['what']} ({move['how']})" for move in remedy["moves"])
    real.load(fix.objects)
    for words in fix.commands:
        real.kubectl(words)
    if promised := {victim["pod"] for victim in remedy["evicts"]}:
        attempt = real.schedule(fix.pod)
        if attempt.victims != promised:
            yield f"{label}, the victims are {attempt.victims} instead of {promised}: {attempt.message}"
            return
    yield from check_binds(real, fix.pod, label)


def check_binds(real, pod, label):
    attempt = real.schedule(pod)
    if not attempt.node:
        yield f"{label}, the pod doesn't bind: {attempt.message}"
