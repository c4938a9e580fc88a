"""kubedev skips kinds that it doesn't model. Decide whether skipping a kind could change where a pod is scheduled."""

__all__ = ["ADMISSION_KINDS", "is_harmless"]

ADMISSION_KINDS = frozenset(
    {
        "MutatingAdmissionPolicy",
        "MutatingWebhookConfiguration",
        "ResourceQuota",
        "ValidatingAdmissionPolicy",
        "ValidatingWebhookConfiguration",
    }
)
"""Kinds that can change or reject a new pod before the scheduler sees it."""

HARMLESS_KINDS = frozenset(
    {
        "ComponentStatus",
        "ConfigMap",
        "Endpoints",
        "Event",
        "PodTemplate",
        "Secret",
        "ServiceAccount",
        "ControllerRevision",
    }
)
HARMLESS_GROUPS = frozenset(
    {
        "apiextensions.k8s.io",
        "apiregistration.k8s.io",
        "cert-manager.io",
        "certificates.k8s.io",
        "coordination.k8s.io",
        "discovery.k8s.io",
        "events.k8s.io",
        "flowcontrol.apiserver.k8s.io",
        "gateway.networking.k8s.io",
        "k8s.cni.cncf.io",
        "networking.istio.io",
        "networking.k8s.io",
        "rbac.authorization.k8s.io",
        "route.openshift.io",
    }
)
MONITORS = frozenset({"PodMonitor", "PrometheusRule", "ServiceMonitor"})


def is_harmless(version: str, kind: str) -> bool:
    """Return whether objects of this kind are known to neither create pods nor affect where pods run."""
    group = version.rpartition("/")[0]
    if group in ("", "apps"):
        return kind in HARMLESS_KINDS
    return group in HARMLESS_GROUPS or (group == "monitoring.coreos.com" and kind in MONITORS)
