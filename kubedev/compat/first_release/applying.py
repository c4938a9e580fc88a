"""Stand in for `kubedev.lab.applying`."""

from pathlib import Path

from kubedev.api.manifests import Manifests
from kubedev.cluster.state import ClusterState
from kubedev.cluster.store import Store
from kubedev.lab.run.apply_manifest import admit_manifest


def admitted(manifest: str | Path, source: str, store: Store, rename: bool) -> Manifests:
    """Return the objects to create. A DaemonSet's pods aren't among them, because its controller creates those."""
    return admit_manifest(manifest, source, ClusterState(store=store), rename, {})
