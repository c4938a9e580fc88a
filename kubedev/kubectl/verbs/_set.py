"""`kubectl set image`, `set env` and `set resources`, which change the containers of a pod or a pod template.

Go: `k8s.io/kubectl/pkg/cmd/set`, which is where the messages come from.
"""

from collections.abc import Iterator, Sequence
from copy import deepcopy
from fnmatch import fnmatchcase

from kubedev.api.objects import Pod
from kubedev.api.quantity import Quantity, QuantityError
from kubedev.api.types.cluster_objects import Workload
from kubedev.api.types.workloads import template_path
from kubedev.kubectl.client import Client
from kubedev.kubectl.command_line import Arguments
from kubedev.kubectl.errors import KubectlError
from kubedev.kubectl.objects.values import Json, dig
from kubedev.kubectl.printers.formats import object_name
from kubedev.kubectl.selection import select_targets
from kubedev.kubectl.verbs._change import save

Change = tuple[Json, Json]
"""An object, and the copy of it that a command changes."""


def image(client: Client, arguments: Arguments, stdin: str) -> str:
    """Change the images of containers. The name `*` stands for all of them."""
    images = dict(word.split("=", 1) for word in arguments.words if "=" in word)
    if not images:
        raise KubectlError("error: at least one image update is required", "Write CONTAINER=IMAGE.")
    changes = _select(client, arguments, [word for word in arguments.words if "=" not in word], stdin)
    for _, item in changes:
        for name, new_image in images.items():
            for container in _containers(client, item, name, f'"{name}"'):
                container["image"] = new_image
    return _save(client, changes, "image updated")


def env(client: Client, arguments: Arguments, stdin: str) -> str:
    """Set, remove or list the environment variables of containers."""
    settings = [word for word in arguments.words if "=" in word or word.endswith("-")]
    targets = [word for word in arguments.words if word not in settings]
    settings = [*arguments.flags.get("env", ()), *settings]
    for setting in settings:
        if setting[:1] in "=-" or not ("=" in setting or setting.endswith("-")):
            raise KubectlError(f"error: unknown environment variable: {setting}", "Write KEY=VALUE or KEY-.")
    if bool(settings) == arguments.is_on("list"):
        raise KubectlError(
            "error: at least one environment variable must be provided"
            if not settings
            else "error: kubedev's kubectl set env can't both list and change variables",
            "Write KEY=VALUE to set a variable, KEY- to remove one, or --list to see them.",
        )
    values = dict(setting.split("=", 1) for setting in settings if "=" in setting)
    removed = {setting[:-1] for setting in settings if "=" not in setting}
    changes, pattern = _select(client, arguments, targets, stdin), arguments.value("containers", "*")
    containers = [(item, one) for _, item in changes for one in _containers(client, item, pattern, pattern)]
    if arguments.is_on("list"):
        return "".join(f"{line}\n" for item, one in containers for line in _list_env(item, one))
    for _, container in containers:
        variables = container.get("env", [])
        for name, old in ((variable["name"], variable.get("value", "")) for variable in variables):
            if values.get(name, old) != old and not arguments.is_on("overwrite", default=True):
                raise KubectlError(f"error: '{name}' already has a value ({old}), and --overwrite is false")
        new = {name: {"name": name, "value": value} for name, value in values.items()}
        variables = [new.pop(variable["name"], variable) for variable in variables] + list(new.values())
        container["env"] = [variable for variable in variables if variable["name"] not in removed]
        if not container["env"]:
            del container["env"]
    return _save(client, changes, "env updated")


def _list_env(item: Json, container: Json) -> Iterator[str]:
    yield f"# {item['kind']} {item['metadata']['name']}, container {container['name']}"
    for variable in container.get("env", ()):
        match variable.get("valueFrom"):
            case {"configMapKeyRef": {"name": name, "key": key}}:
                yield f"# {variable['name']} from configmap {name}, key {key}"
            case {"secretKeyRef": {"name": name, "key": key}}:
                yield f"# {variable['name']} from secret {name}, key {key}"
            case {"fieldRef": {"fieldPath": path}}:
                yield f"# {variable['name']} from field path {path}"
            case {"resourceFieldRef": {"resource": resource}}:
                yield f"# {variable['name']} from resource field {resource}"
            case _:
                yield f"{variable['name']}={variable.get('value', '')}"


def resources(client: Client, arguments: Arguments, stdin: str) -> str:
    """Set some of the requests and limits of containers."""
    amounts = {part: dict(_amounts(arguments.value(part))) for part in ("limits", "requests")}
    if not any(amounts.values()):
        raise KubectlError(
            "error: you must specify an update to requests or limits (in the form of --requests/--limits)"
        )
    changes, pattern = _select(client, arguments, arguments.words, stdin), arguments.value("containers", "*")
    for _, item in changes:
        for container in _containers(client, item, pattern, pattern):
            for part in filter(amounts.get, amounts):
                container["resources"].setdefault(part, {}).update(amounts[part])
    return _save(client, changes, "resource requirements updated")


def _amounts(text: str) -> Iterator[tuple[str, str]]:
    """Parse a list such as `cpu=2,nvidia.com/gpu=1`."""
    if not text:
        return
    for part in text.split(","):
        if part.count("=") != 1:
            raise KubectlError(f"error: Invalid argument syntax {part}, expected <resource>=<value>")
        name, amount = part.split("=")
        try:
            yield name, Quantity.parse(amount).canonical()
        except QuantityError as error:
            raise KubectlError(f"error: {error}", "Write an amount such as 500m, 2 or 1.5Gi.") from None


def _select(client: Client, arguments: Arguments, words: Sequence[str], stdin: str) -> list[Change]:
    return [(item, deepcopy(item)) for item in select_targets(client, arguments, words, stdin)]


def _containers(client: Client, item: Json, pattern: str, shown_as: str) -> list[Json]:
    """Return the containers whose names match a pattern, in which `*` stands for any text."""
    live = client.from_json(item) if item["kind"] != "Event" else None
    if not isinstance(live, Pod | Workload):
        raise KubectlError(f"error: {object_name(item)} is not a pod or does not have a pod template")
    spec = dig(item, f"{template_path(live)}.spec" if isinstance(live, Workload) else "spec")
    containers = [*spec["containers"], *spec.get("initContainers", ())]
    if matching := [container for container in containers if fnmatchcase(container["name"], pattern)]:
        return matching
    raise KubectlError(
        f"error: unable to find container named {shown_as}",
        f"The containers of {object_name(item)} are: {', '.join(entry['name'] for entry in containers)}.",
    )


def _save(client: Client, changes: Sequence[Change], result: str) -> str:
    changed, warnings = save(client, changes)
    updated = (item for (item, _), is_changed in zip(changes, changed, strict=True) if is_changed)
    return warnings + "".join(f"{object_name(item)} {result}\n" for item in updated)
