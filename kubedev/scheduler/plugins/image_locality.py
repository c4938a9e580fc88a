"""The ImageLocality plugin, which prefers nodes that already have the pod's images, so that the pod starts sooner.

Go source: `pkg/scheduler/framework/plugins/imagelocality/image_locality.go`.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from kubedev.api.objects import Node, Pod
from kubedev.core.node_info import NodeInfo
from kubedev.scheduler.context import Context
from kubedev.scheduler.score_helpers import MAX_NODE_SCORE, NO_SCORE, Score
from kubedev.scheduler.status import SUCCESS, Status

__all__ = ["ImageLocality", "ImageShare", "normalized_image_name"]

MIB = 1024 * 1024
MIN_THRESHOLD = 23 * MIB
MAX_CONTAINER_THRESHOLD = 1000 * MIB


class ImageShare(NamedTuple):
    """An image on a node, with its size in bytes and the fraction of all nodes that have it (`spread`).

    The score uses `size * spread` rather than the plain size. Otherwise, the first node to pull an image would attract
    every pod that uses that image.
    """

    image: str
    size: int
    spread: float

    @property
    def points(self) -> int:
        """The image's size in bytes, scaled by its spread."""
        return int(self.size * self.spread)


@dataclass(frozen=True, slots=True)
class ImageLocality:
    """Score nodes by the total size of the pod's images that they already have."""

    name: str = "ImageLocality"

    def pre_score(
        self, pod: Pod, nodes: Sequence[NodeInfo], context: Context
    ) -> tuple[Mapping[str, tuple[ImageShare, ...]], Status]:
        """Find the pod's images on each node. A node gets one ImageShare for each container whose image it has.

        If nodes report different sizes for an image, the first node's size is used.
        """
        image_names = [normalized_image_name(c.image) for c in (*pod.init_containers, *pod.containers)]
        sizes: dict[str, int] = {}
        sizes_by_node = {
            node_info.node.name: _sizes_on(node_info.node, set(image_names))
            for node_info in context.node_infos
        }
        node_counts = Counter(name for images in sizes_by_node.values() for name in images)
        for images in sizes_by_node.values():
            sizes = images | sizes
        shares = {
            name: ImageShare(name, sizes[name], node_counts[name] / len(sizes_by_node)) for name in sizes
        }
        return {
            node: tuple(shares[name] for name in image_names if name in images)
            for node, images in sizes_by_node.items()
            if images
        }, SUCCESS

    def score(self, state: Mapping[str, tuple[ImageShare, ...]], pod: Pod, node_info: NodeInfo) -> Score:
        """Score a node by the total size of the pod's images on it, with each size scaled by its spread.

        A total of 23 MiB or less scores 0. From there, the score rises linearly, and it reaches 100 when the total is
        1000 MiB per container in the pod. The result's `why` field has the node's ImageShares.
        """
        shares = state.get(node_info.node.name)
        if shares is None:
            return NO_SCORE
        highest = MAX_CONTAINER_THRESHOLD * (len(pod.init_containers) + len(pod.containers))
        points = min(max(sum(share.points for share in shares), MIN_THRESHOLD), max(highest, MIN_THRESHOLD))
        if points == MIN_THRESHOLD:
            return Score(0, shares)
        return Score(MAX_NODE_SCORE * (points - MIN_THRESHOLD) // (highest - MIN_THRESHOLD), shares)


def _sizes_on(node: Node, image_names: set[str]) -> dict[str, int]:
    """Return the sizes of the wanted images that are present on a node."""
    sizes: dict[str, int] = {}
    for image in node.images:
        for name in image.names:
            if name in image_names:
                sizes.setdefault(name, image.size_bytes)
    return sizes


def normalized_image_name(name: str) -> str:
    """Append `:latest` to an image name that has no tag."""
    return name if name.rfind(":") > name.rfind("/") else f"{name}:latest"
