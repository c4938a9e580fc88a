"""Call what only 9a68219 offered, and print the results, as `released/9a68219/calls.txt` has them from that release."""

from kubedev.api.objects import PriorityClass
from kubedev.api.requests import pod_arithmetic
from kubedev.lab import Lab, applying, controls, device_checks, numa_scene, player, timeline_scene
from kubedev.lab.numa_machine import GPU, Machine, on
from kubedev.lab.scene import path_state
from kubedev.scheduler.by_uid import PodsByUid
from kubedev.views import arithmetic, cards, charts, path_devices, path_node, path_side, path_ways, stack
from kubedev.views.grid import Grid
from kubedev.views.limits import LimitsRun, limits_picture
from kubedev.views.path import path_picture
from kubedev.views.style import fit_middle

POD = """{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {containers: [
  {name: c, image: i, resources: {limits: {example.com/gpu: 1}}}]}}"""


def keys(marks):
    return [mark.key for mark in marks if not mark.key.startswith(("log/", "file/"))]


with Lab("first", nodes=1, transport="memory") as lab:
    lab.plugin(GPU, 2)
    lab.apply(POD)
    pod = next(iter(lab.state.store.pods.values()))
    state = path_state(lab.state, title="Path", focus=pod.name, forked_at=3, quiet=True)
    node = state.nodes[0]
    print(state.focus, state.forked_at, state.quiet, state.cached, path_picture(state).title)
    print(keys(path_side.pod_marks(state))[:4], keys(path_side.message_marks(state)))
    print(keys(path_devices.resource_marks(node, 0, 0, 600, told=False)))
    print(keys(path_node.node_marks(state, node, None, None)))
    print(path_ways.call_way(0, 2), path_ways.WAYS["bind"].middle)
    print(len(list(device_checks.key_gone(GPU)(lab.state))), list(device_checks.key_gone("a/b")(lab.state)))
    print(timeline_scene.timeline_of(lab, GPU, "gpu-node-1").samples[-1])
    manifest = "{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: a}, value: 7}"
    print(
        applying.admitted(manifest, "", store=lab.state.store, rename=False).of_type(PriorityClass)[0].value
    )
    follower = player.Player(lab, show=lambda: None, step=0, paced=True)
    follower.pace(False)
    follower.jump()
    print(follower.step == lab.position, type(lab.state.kubelets[node.name].providers[0]).__name__)

print(list(PodsByUid.of([pod]).with_pod(pod)) == [pod.uid], len(PodsByUid.of([pod]).without(pod.uid)))
machine = Machine.of(gpu=on(0, "a0") + on(1, "b0"))
views = numa_scene.device_views(machine=machine, resource=GPU)
print(
    [view.numa for view in views], [len(row.hints) for row in numa_scene.answers_by_request(machine, [1, 2])]
)
picture = cards.cards_picture("Cards", "One card.", [cards.Card("a", ("b",), devices=views)])
print(keys(stack.stack("Both", "Twice.", picture, picture).marks))
sums = pod_arithmetic(pod)
print(
    [(part.container, str(part.amount)) for moment in arithmetic.moments(sums, GPU) for part in moment.parts]
)
print(arithmetic.lives_picture([arithmetic.Life("one", sums)], GPU).tables[0].rows)
print(charts.arithmetic_figure(sums, GPU).data[0].y)
print(bool(limits_picture(LimitsRun((50, 50), (100, 100), 50, 200, 100, (1, 2), None, None)).marks))
print(Grid(10, 2, 30, True, ()).height, fit_middle("a" * 40 + "z", 80)[-1])
print(len(controls.row("panel.add", controls.button("panel.add", print), controls.history_slider()).children))
