"""The output of nvidia-smi, which shows the GPUs that a container can see."""

from collections.abc import Iterator, Mapping, Sequence

from kubedev.cluster._nvidia.hardware import CUDA_VERSION, DRIVER_VERSION, GPU, MODELS, GPUNode, Instance

NOT_FOUND = 'exec: "nvidia-smi": executable file not found in $PATH: unknown'
SUPPORTED = ((), ("-L",), ("--list-gpus",))
"""The arguments that kubedev simulates."""
_NO_DEVICES_EXIT_CODE = 6
_WIDTH = 89
_COLUMNS = (41, 24, 22)
_MIG_COLUMNS = (18, 34, 35)


def nvidia_smi(
    arguments: Sequence[str], node: GPUNode, visible: Sequence[str], used: Mapping[str, int], own: int
) -> tuple[list[str], int]:
    """Return the lines that nvidia-smi prints, and its exit code.

    `used` has the MiB in use on each GPU and MIG instance, by all containers. `own` is what this container uses on
    each of its `visible` devices. As in any container, the list of processes leaves out those of other containers.
    """
    gpus: dict[GPU, list[Instance]] = {}
    for gpu, instance in node.devices():
        if (instance or gpu).id in visible:
            gpus.setdefault(gpu, []).extend([instance] if instance else [])
    if not gpus:
        return ["No devices found." if arguments else "No devices were found"], _NO_DEVICES_EXIT_CODE
    if arguments:
        return list(_listing(node, gpus)), 0
    lines = list(_gpu_table(node, gpus, used))
    if any(gpu.instances for gpu in gpus):
        lines += ["", *_mig_table(gpus, used)]
    return [*lines, "", *_process_table(gpus, own)], 0


def _listing(node: GPUNode, gpus: Mapping[GPU, list[Instance]]) -> Iterator[str]:
    for number, (gpu, instances) in enumerate(gpus.items()):
        yield f"GPU {number}: {MODELS[node.model].name} (UUID: {gpu.id})"
        for index, instance in enumerate(instances):
            yield f"  MIG {instance.profile:<11} Device {index:>2}: (UUID: {instance.id})"


def _row(widths: Sequence[int], *cells: tuple[str, str]) -> str:
    """Format a row. Each cell has a text at its left edge and a text at its right edge."""
    texts = (f" {left}{right:>{w - 2 - len(left)}} " for w, (left, right) in zip(widths, cells, strict=True))
    return f"|{'|'.join(texts)}|"


def _line(text: str) -> str:
    return _row([_WIDTH], (text, ""))


def _rule(widths: Sequence[int] = (_WIDTH,), fill: str = "-") -> str:
    edge = "+" if fill == "-" else "|"
    return edge + "+".join(fill * width for width in widths) + edge


def _gpu_table(node: GPUNode, gpus: Mapping[GPU, list[Instance]], used: Mapping[str, int]) -> Iterator[str]:
    model = MODELS[node.model]
    yield _rule()
    yield _line(
        f"NVIDIA-SMI {DRIVER_VERSION:<22} Driver Version: {DRIVER_VERSION:<14} CUDA Version: {CUDA_VERSION}"
    )
    yield _rule(_COLUMNS)
    yield _row(_COLUMNS, ("GPU  Name", "Persistence-M"), ("Bus-Id", "Disp.A"), ("", "Volatile Uncorr. ECC"))
    yield _row(
        _COLUMNS, ("Fan  Temp   Perf", "Pwr:Usage/Cap"), ("", "Memory-Usage"), ("GPU-Util", "Compute M.")
    )
    yield _row(_COLUMNS, ("", ""), ("", ""), ("", "MIG M."))
    yield _rule(_COLUMNS, "=")
    for number, gpu in enumerate(gpus):
        busy = bool(used.get(gpu.id)) or any(used.get(instance.id) for instance in gpu.instances)
        power = f"{model.power * (3 if busy else 1) // 5}W / {model.power:>4}W"
        memory, load = f"{used.get(gpu.id, 0)}MiB / {model.memory:>6}MiB", "100%" if busy else "0%"
        mig = "Disabled" if model.compute_capability in ((8, 0), (9, 0)) else "N/A"
        if gpu.instances:
            memory, load, mig = "N/A", "N/A", "Enabled"
        bus = f"  00000000:{0x17 + 0x0E * gpu.index:02X}:00.0"
        yield _row(_COLUMNS, (f"{number:>3}  {model.name}", "On "), (bus, "Off"), ("", str(int(gpu.failed))))
        yield _row(
            _COLUMNS, (f"N/A   {62 if busy else 31}C    P0", power), ("", memory), (f"{load:>7}", "Default")
        )
        yield _row(_COLUMNS, ("", ""), ("", ""), ("", mig))
        yield _rule(_COLUMNS)


def _mig_table(gpus: Mapping[GPU, list[Instance]], used: Mapping[str, int]) -> Iterator[str]:
    yield from (_rule(), _line("MIG devices:"), _rule(_MIG_COLUMNS))
    yield _row(_MIG_COLUMNS, ("GPU  GI  CI  MIG", ""), ("", "Memory-Usage"), ("", "Vol Unc ECC"))
    yield _row(_MIG_COLUMNS, ("     ID  ID  Dev", ""), ("", ""), ("", ""))
    yield _rule(_MIG_COLUMNS, "=")
    if not any(gpus.values()):
        yield from (_line(" No MIG devices found"), _rule())
    for number, (gpu, instances) in enumerate(gpus.items()):
        for index, instance in enumerate(instances):
            ids = f"{number:>2}{instance.start + 1:>5}   0{index:>4}"
            memory = f"{used.get(instance.id, 0)}MiB / {instance.memory:>5}MiB"
            yield _row(_MIG_COLUMNS, (ids, ""), ("", memory), ("", str(int(gpu.failed))))
            yield _rule(_MIG_COLUMNS)


def _process_table(gpus: Mapping[GPU, list[Instance]], own: int) -> Iterator[str]:
    yield from (_rule(), _line("Processes:"))
    yield _row([_WIDTH], (" GPU   GI   CI              PID   Type   Process name", "GPU Memory"))
    yield _row([_WIDTH], ("       ID   ID", "Usage     "))
    yield _rule(fill="=")
    for number, instances in enumerate(gpus.values() if own else ()):
        for ids in [f"{instance.start + 1:>5}    0" for instance in instances] or ["  N/A  N/A"]:
            yield _row([_WIDTH], (f"{number:>4} {ids}{1:>16}      C   gpu-workload", f"{own}MiB"))
    if not own:
        yield _line(" No running processes found")
    yield _rule()
