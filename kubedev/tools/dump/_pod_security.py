"""Find the settings of a pod that a Pod Security level may forbid.

This errs on the side of reporting too much. For example, it reports every sysctl, although a few are allowed.
See https://kubernetes.io/docs/concepts/security/pod-security-standards/.
"""

from collections.abc import Iterator

from kubedev.api.field_reader import Fields
from kubedev.api.objects import Pod

ENFORCE_LABEL = "pod-security.kubernetes.io/enforce"
BASELINE_CAPABILITIES = {
    *("AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "MKNOD", "NET_BIND_SERVICE"),
    *("SETFCAP", "SETGID", "SETPCAP", "SETUID", "SYS_CHROOT"),
}
RESTRICTED_VOLUME_FIELDS = {
    *("name", "configMap", "csi", "downwardAPI", "emptyDir", "ephemeral", "image", "persistentVolumeClaim"),
    *("projected", "secret"),
}


def find_violations(pod: Pod, level: str) -> list[str]:
    """Return what the level may forbid in this pod. Like Kubernetes, treat an unknown level as `restricted`."""
    if level == "privileged":
        return []
    spec = Fields.of(pod.manifest).child("spec")
    containers = [*spec.children("initContainers"), *spec.children("containers")]
    found = [
        *_baseline(pod, spec, containers),
        *(() if level == "baseline" else _restricted(spec, containers)),
    ]
    return list(dict.fromkeys(found))


def _baseline(pod: Pod, spec: Fields, containers: list[Fields]) -> Iterator[str]:
    yield from filter(spec.boolean, ("hostNetwork", "hostPID", "hostIPC"))
    yield from ("hostPath" for volume in spec.children("volumes") if volume.has("hostPath"))
    for key, value in pod.annotations.items():
        if key.startswith("container.apparmor.security.") and value == "unconfined":
            yield "an unconfined AppArmor profile"
    for container in containers:
        yield from ("hostPort" for port in container.children("ports") if port.integer("hostPort"))
        probes = map(container.child, ("livenessProbe", "readinessProbe", "startupProbe"))
        for handler in (*probes, *map(container.child("lifecycle").child, ("postStart", "preStop"))):
            if handler.child("httpGet").text("host") or handler.child("tcpSocket").text("host"):
                yield "a host in a probe or hook"
    for context in (one.child("securityContext") for one in (spec, *containers)):
        yield from filter(context.values.get, ("privileged", "seLinuxOptions", "sysctls", "windowsOptions"))
        if context.text("procMount") not in ("", "Default"):
            yield "procMount"
        for name in ("seccompProfile", "appArmorProfile"):
            if context.child(name).text("type") == "Unconfined":
                yield f"an unconfined {name}"
        added = context.child("capabilities").texts("add")
        yield from (f"the capability {name}" for name in added if name not in BASELINE_CAPABILITIES)


def _restricted(spec: Fields, containers: list[Fields]) -> Iterator[str]:
    for volume in spec.children("volumes"):
        yield from (name for name in volume.values if name not in RESTRICTED_VOLUME_FIELDS)
    shared = spec.child("securityContext")
    for context in (one.child("securityContext") for one in containers):
        settings, capabilities = {**shared.values, **context.values}, context.child("capabilities")
        if settings.get("allowPrivilegeEscalation") is not False:
            yield "a container without allowPrivilegeEscalation: false"
        if settings.get("runAsNonRoot") is not True or shared.values.get("runAsNonRoot") is False:
            yield "a container without runAsNonRoot: true"
        if 0 in (shared.values.get("runAsUser"), context.values.get("runAsUser")):
            yield "runAsUser: 0"
        if not settings.get("seccompProfile"):
            yield "a container without a seccompProfile"
        if "ALL" not in capabilities.texts("drop"):
            yield "a container that doesn't drop ALL capabilities"
        yield from (
            f"the capability {name}" for name in capabilities.texts("add") if name != "NET_BIND_SERVICE"
        )
