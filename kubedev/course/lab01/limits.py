"""Draw what the Linux kernel does to a container that tries to exceed its CPU or memory limit."""

from kubedev.kubelet.cgroups.limit_enforcement import PERIOD_MS, LimitsRun, WorkloadNeeds, simulate_limits
from kubedev.views.drawing import Box, Canvas, Diagram, Table

__all__ = ["draw_limits"]

_WORKLOAD = WorkloadNeeds(work=1200, threads=4, step=64, peak=512, periods=12)
"""The simulated program. It needs 1200 ms of CPU time, spread over 4 threads.

Its memory usage grows by 64 MiB in each 100 ms period of the CPU quota, up to 512 MiB.
"""


def draw_limits(cpu: str, memory: str) -> Diagram:
    """Draw one container that has the CPU limit `cpu`, and another that has the memory limit `memory`."""
    run = simulate_limits(_WORKLOAD, cpu, memory)
    canvas = Canvas(height=290)
    _draw_cpu(canvas, _draw_axes(canvas, 0, "CPUs in use", _WORKLOAD.threads), run)
    _draw_memory(canvas, _draw_axes(canvas, 534, "Memory in use (MiB)", _WORKLOAD.peak), run)
    cpu_outcome = (
        f"takes {run.done / run.free:.2g} times as long" if run.done > run.free else "runs at full speed"
    )
    memory_outcome = "keeps running" if run.killed is None else "is killed"
    rows = tuple(
        (
            f"{(n + 1) * PERIOD_MS} ms",
            f"{ran / PERIOD_MS:g}",
            "OOMKilled" if n == run.killed else f"{used} MiB",
        )
        for n, (ran, used) in enumerate(zip(run.ran, run.memory, strict=True))
    )
    return Diagram(
        canvas,
        f"The CPU-hungry container {cpu_outcome}, and the memory-hungry one {memory_outcome}",
        f"One container has enough work to keep {_WORKLOAD.threads} CPUs busy for {run.free} ms. "
        f"The other one grows until it uses {_WORKLOAD.peak} MiB.",
        tables=[
            Table("Usage", ("Time", "CPU-hungry container's CPUs", "Memory-hungry container's memory"), rows)
        ],
    )


def _draw_axes(canvas: Canvas, x: float, label: str, top: int) -> Box:
    """Draw a chart's panel and axes, and return the area for its bars. `top` is the largest value on the y axis."""
    canvas.panel(x, 0, 518, 290, label)
    chart = Box(x + 56, 70, 390, 180)
    for share in (0, 0.5, 1):
        y = chart.bottom - chart.height * share
        canvas.line((chart.x, y), (chart.right, y), color="line", width=1)
        canvas.text(chart.x - 8, y, f"{top * share:g}", size=13, color="muted", anchor="end")
        time = f"{_WORKLOAD.periods * PERIOD_MS * share / 1000:g} s"
        canvas.text(
            chart.x + chart.width * share, chart.bottom + 18, time, size=13, color="muted", anchor="middle"
        )
    return chart


def _draw_bar(canvas: Canvas, chart: Box, period: int, share: float, color: str) -> None:
    """Draw the bar for one period. `share` is its height as a fraction of the chart's height."""
    step, height = chart.width / _WORKLOAD.periods, chart.height * share
    canvas.rect(chart.x + step * period + 2, chart.bottom - height, step - 4, height, fill=color, radius=2)


def _draw_limit(canvas: Canvas, chart: Box, share: float, label: str) -> None:
    y = chart.bottom - chart.height * share
    canvas.line((chart.x, y), (chart.right, y), color="ink", width=2.4)
    canvas.text(chart.right + 8, y - 9, "limit", size=13)
    canvas.text(chart.right + 8, y + 9, label, bold=True)


def _draw_cpu(canvas: Canvas, chart: Box, run: LimitsRun) -> None:
    for period, (ran, wanted) in enumerate(zip(run.ran, run.wanted, strict=True)):
        _draw_bar(canvas, chart, period, wanted / run.most, "unhealthy-flow")
        _draw_bar(canvas, chart, period, ran / run.most, "accent")
    canvas.legend(chart.x + 170, 24, [("accent", "running"), ("unhealthy-flow", "throttled")])
    if run.quota:
        _draw_limit(canvas, chart, run.quota / run.most, run.cpu_words)


def _draw_memory(canvas: Canvas, chart: Box, run: LimitsRun) -> None:
    for period, used in enumerate(run.memory):
        if period != run.killed:
            _draw_bar(canvas, chart, period, used / _WORKLOAD.peak, "accent")
    if run.memory_limit:
        share = run.memory_limit / _WORKLOAD.peak
        _draw_limit(canvas, chart, share, run.memory_words)
        if run.killed is not None:
            x = chart.x + chart.width / _WORKLOAD.periods * (run.killed + 0.5)
            y = chart.bottom - chart.height * share
            canvas.verdict(x, y, good=False)
            canvas.text(x - 12, y + 24, "OOMKilled", color="unhealthy", bold=True)
