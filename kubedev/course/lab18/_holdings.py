"""A diagram of the GPUs that each job's pods got, for any number of jobs."""

from kubedev.course.lab18._jobs import GPUS_PER_NODE
from kubedev.course.lab18._runs import Run
from kubedev.views.drawing import Canvas, Diagram, spread

_COLORS = ("accent", "preferred", "reusable")
_COLUMN, _NODES_Y = 264, 164


def draw_holdings(
    run: Run, title: str, caption: str = "", *, missing: str = "Pending", placed: bool = True
) -> Diagram:
    """Draw the start of a run. `missing` is the state of a pod that got no GPUs.

    If `placed` is false, draw the jobs and the nodes before the scheduler has seen any pod.
    """
    width = _COLUMN * max(len(run.jobs), len(run.nodes))
    canvas, holders = Canvas(width), run.moments[0].holders if placed else ()
    colors = dict(zip((job.name for job in run.jobs), _COLORS, strict=False))
    gpu_x = {}
    for node, middle in zip(run.nodes, spread(len(run.nodes), 0, width), strict=True):
        canvas.panel(middle - 126, _NODES_Y, 252, 78)
        canvas.text(middle, _NODES_Y + 62, node, size=13, color="muted", bold=True, anchor="middle")
        for gpu, x in enumerate(spread(GPUS_PER_NODE, middle - 100, middle + 100)):
            gpu_x[node, gpu] = x
            color = next((colors[h.job] for h in holders if h.node == node and gpu in h.gpus), None)
            canvas.rect(x - 17, _NODES_Y + 10, 34, 34, fill=color or "card", stroke=color or "free", radius=8)
            ink = "on-accent" if color else "free"
            canvas.text(x, _NODES_Y + 27, f"d{gpu}", size=13, color=ink, bold=True, anchor="middle")
    for job, middle in zip(run.jobs, spread(len(run.jobs), 0, width), strict=True):
        color, mine = colors[job.name], {holder.index: holder for holder in holders if holder.job == job.name}
        canvas.panel(middle - 126, 0, 252, 96)
        canvas.text(middle - 114, 20, job.name, size=15, color=color, bold=True)
        if placed:
            status, ink = ("working", "free") if len(mine) == job.pod_count else ("stuck", "unhealthy")
            canvas.text(middle + 114, 20, status, color=ink, bold=True, anchor="end")
        for index, x in enumerate(spread(job.pod_count, middle - 122, middle + 122)):
            holder = mine.get(index)
            if holder:
                for gpu in holder.gpus:
                    end = gpu_x[holder.node, gpu], _NODES_Y + 10
                    canvas.curve((x, 88), end, color=color, width=2, vertical=True)
            outline = color if holder else "unhealthy" if placed else "edge"
            canvas.rect(x - 38, 40, 76, 48, stroke=outline, radius=8, dashed=not holder)
            canvas.text(x, 55, f"pod {index}", size=13, bold=True, anchor="middle")
            state = "Running" if holder else missing if placed else f"{job.gpus_per_pod} GPUs"
            canvas.text(
                x,
                74,
                state,
                size=13,
                color="unhealthy" if placed and not holder else "muted",
                anchor="middle",
            )
    return Diagram(canvas, title, caption)
