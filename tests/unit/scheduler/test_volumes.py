"""Tests for CSI migration, queueing hints and volume binding, beyond the recorded vectors."""

from typing import Any

import pytest

from kubedev.api.field_reader import FieldError
from kubedev.api.objects import Pod
from kubedev.api.types.storage import (
    CSINode,
    CSIStorageCapacity,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
)
from kubedev.scheduler.cache.storage import Storage
from kubedev.scheduler.events import WatchEvent
from kubedev.scheduler.plugins.default_plugins import default_framework
from kubedev.scheduler.plugins.volumes import queueing_hints
from kubedev.scheduler.plugins.volumes.csi_translation import (
    IN_TREE_PLUGINS,
    TranslationError,
    counts_against_limit,
    is_migrated,
    translate_volume,
)
from kubedev.scheduler.plugins.volumes.topologies import matches_node_affinity
from kubedev.scheduler.plugins.volumes.volume_matching import find_matching_volume
from kubedev.scheduler.queue.queue_transitions import Place
from kubedev.scheduler.scheduler import SchedulerState, observe
from kubedev.scheduler.status import Code, Status
from tests.support.builders import a_pod
from tests.support.scheduler_world import World, make_node, make_pod


def volume(name: str = "v", labels: dict[str, str] | None = None, **spec: Any) -> PersistentVolume:
    return PersistentVolume.parse({"metadata": {"name": name, "labels": labels or {}}, "spec": spec})


def claim(name: str = "c", **spec: Any) -> PersistentVolumeClaim:
    return PersistentVolumeClaim.parse({"metadata": {"name": name}, "spec": spec})


def pod_with(*volumes: dict[str, Any], name: str = "p") -> Pod:
    return a_pod(name, volumes=list(volumes))


ZONE = "topology.kubernetes.io/zone"


@pytest.mark.parametrize(
    ("given", "labels", "handle"),
    [
        ({"awsElasticBlockStore": {"volumeID": "vol-1"}}, {}, "vol-1"),
        ({"awsElasticBlockStore": {"volumeID": "aws://us-east-1a/vol-1"}}, {}, "vol-1"),
        ({"awsElasticBlockStore": {"volumeID": "aws:///vol-2"}}, {}, "vol-2"),
        ({"gcePersistentDisk": {"pdName": "d"}}, {}, "projects/UNSPECIFIED/zones/UNSPECIFIED/disks/d"),
        ({"gcePersistentDisk": {"pdName": "d"}}, {ZONE: "a-b-c"}, "projects/UNSPECIFIED/zones/a-b-c/disks/d"),
        (
            {"gcePersistentDisk": {"pdName": "d"}},
            {ZONE: "eu-west1-a__eu-west1-b"},
            "projects/UNSPECIFIED/regions/eu-west1/disks/d",
        ),
        ({"azureDisk": {"diskURI": "/u", "kind": "MANAGED"}}, {}, "/u"),
        ({"cinder": {"volumeID": "x"}}, {}, "x"),
        ({"portworxVolume": {"volumeID": "y"}}, {}, "y"),
    ],
)
def test_in_tree_volume_translates_to_its_csi_handle(
    given: dict[str, Any], labels: dict[str, str], handle: str
) -> None:
    assert translate_volume(volume(labels=labels, **given)).sources["csi"]["volumeHandle"] == handle


@pytest.mark.parametrize(
    ("given", "labels", "text"),
    [
        (
            {"azureDisk": {"diskURI": "/u", "kind": "Dedicated"}},
            {},
            "kind(Dedicated) is not supported in csi migration",
        ),
        (
            {"awsElasticBlockStore": {"volumeID": "aws://z/disk-1"}},
            {},
            "failed to translate Kubernetes ID to EBS Volume ID Invalid format for AWS volume (aws://z/disk-1)",
        ),
        (
            {"gcePersistentDisk": {"pdName": "d"}},
            {ZONE: "eu-west1-a__us-west1-b"},
            "failed to get region from zones: multiple or no regions gotten from zones, "
            "got: map[eu-west1:{} us-west1:{}]",
        ),
    ],
)
def test_untranslatable_volume_fails_with_the_kubernetes_message(
    given: dict[str, Any], labels: dict[str, str], text: str
) -> None:
    with pytest.raises(TranslationError) as caught:
        translate_volume(volume(labels=labels, **given))
    assert str(caught.value) == text


def test_csi_zone_comes_from_node_affinity_or_else_from_labels() -> None:
    by_label = translate_volume(volume(labels={ZONE: "b__a"}, cinder={"volumeID": "x"}))
    key = "topology.cinder.csi.openstack.org/zone"
    assert matches_node_affinity(by_label, {key: "a"})
    assert matches_node_affinity(by_label, {key: "b"})
    assert not matches_node_affinity(by_label, {ZONE: "a"})
    terms = [{"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["c"]}]}]
    by_affinity = translate_volume(
        volume(
            labels={ZONE: "a"},
            cinder={"volumeID": "x"},
            nodeAffinity={"required": {"nodeSelectorTerms": terms}},
        )
    )
    assert matches_node_affinity(by_affinity, {key: "c"})
    assert not matches_node_affinity(by_affinity, {key: "a"})


def test_volume_limits_count_in_tree_volumes_without_an_annotation_except_portworx() -> None:
    bare, annotated = (
        CSINode("n"),
        CSINode("n", {"storage.alpha.kubernetes.io/migrated-plugins": "kubernetes.io/portworx-volume"}),
    )
    ebs, portworx = IN_TREE_PLUGINS["awsElasticBlockStore"], IN_TREE_PLUGINS["portworxVolume"]
    assert counts_against_limit(ebs, bare)
    assert not counts_against_limit(ebs, None)
    assert not is_migrated(ebs, bare)
    assert not counts_against_limit(portworx, bare)
    assert counts_against_limit(portworx, annotated)
    assert is_migrated(portworx, annotated)
    assert not counts_against_limit(IN_TREE_PLUGINS["azureFile"], annotated)


def test_delayed_binding_without_a_node_matches_only_a_prebound_volume() -> None:
    free = PersistentVolume.parse({"metadata": {"name": "free"}, "status": {"phase": "Available"}})
    prebound = volume("kept", claimRef={"name": "c", "namespace": "default"})
    assert find_matching_volume(claim(), [free], None) is None
    assert find_matching_volume(claim(), [free, prebound], None) is prebound
    assert find_matching_volume(claim(), [free], None, delay_binding=False) is free


def test_hints_consider_only_the_pods_own_claims_and_disks() -> None:
    user = pod_with(
        {"name": "a", "persistentVolumeClaim": {"claimName": "c"}}, {"name": "e", "ephemeral": {}}
    )
    assert queueing_hints.after_named_claim_change(user, None, claim("c")).queue
    assert not queueing_hints.after_named_claim_change(user, None, claim("p-e")).queue
    assert queueing_hints.after_used_claim_change(user, None, claim("p-e")).queue
    other = PersistentVolumeClaim.parse({"metadata": {"name": "c", "namespace": "elsewhere"}})
    assert not queueing_hints.after_named_claim_change(user, None, other).queue
    disk = {"name": "d", "gcePersistentDisk": {"pdName": "x"}}
    assert queueing_hints.after_conflicting_pod_deleted(pod_with(disk), pod_with(disk, name="q"), None).queue
    assert not queueing_hints.after_conflicting_pod_deleted(user, pod_with(disk, name="q"), None).queue


def test_hints_consider_what_changed_in_a_class_or_capacity() -> None:
    def capacity(size: str) -> CSIStorageCapacity:
        return CSIStorageCapacity.parse({"metadata": {"name": "x"}, "capacity": size})

    pod = pod_with()
    assert queueing_hints.after_capacity_change(pod, capacity("1Gi"), capacity("2Gi")).queue
    assert not queueing_hints.after_capacity_change(pod, capacity("2Gi"), capacity("1Gi")).queue
    waits = StorageClass("s", volume_binding_mode="WaitForFirstConsumer")
    assert queueing_hints.after_class_added(pod, None, waits).queue
    assert not queueing_hints.after_class_change(pod, waits, waits).queue


def test_observed_volume_replaces_the_assumed_one() -> None:
    seen, assumed = volume("v"), volume("v", storageClassName="later")
    storage = Storage().with_object(seen).assumed(assumed)
    assert storage.volume("v") is assumed
    assert storage.volumes["v"] is seen
    assert storage.volumes_of_class("later") == (assumed,)
    assert storage.volumes_of_class("") == ()
    assert storage.with_object(seen).volume("v") is seen
    assert storage.restored(seen).volume("v") is seen
    assert storage.without_object(seen).volume("v") is None


def test_scheduler_tracks_added_and_deleted_claims() -> None:
    state, _ = observe(SchedulerState(), WatchEvent("ADDED", claim("c")), 0)
    assert set(state.listers.storage.claims) == {"default/c"}
    state, _ = observe(state, WatchEvent("DELETED", claim("c")), 1)
    assert not state.listers.storage.claims


def test_invalid_capacity_error_names_the_field() -> None:
    with pytest.raises(FieldError) as caught:
        CSIStorageCapacity.parse({"metadata": {"name": "x"}, "maximumVolumeSize": "much"})
    assert str(caught.value).startswith('maximumVolumeSize: Invalid value: "much"')


def waiting_world(world: World | None = None) -> World:
    """Return a world with a pod whose claim waits for a volume that is never provisioned."""
    here = world or World()
    here.node(make_node("n"))
    made = StorageClass("made", provisioner="csi.example.com", volume_binding_mode="WaitForFirstConsumer")
    here.notify(made, None)
    here.notify(claim("c", storageClassName="made"), None)
    here.pod(make_pod("p", spec={"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "c"}}]}))
    here.run()
    return here


def test_pod_is_retried_after_volume_binding_times_out() -> None:
    here = waiting_world()
    assert here.messages["p"] == ""
    assert here.state.listers.storage.assumed_claims
    here.wait(600)
    assert here.messages["p"] == (
        'running PreBind plugin "VolumeBinding": binding volumes: context deadline exceeded'
    )
    assert here.queue_of("p") is Place.BACKOFF
    assert not here.state.listers.storage.assumed_claims
    assert not here.state.bindings


def test_assumed_volume_is_not_given_to_another_pod() -> None:
    here = World()
    for name in ("n", "m"):
        here.node(make_node(name))
    here.notify(StorageClass("local", volume_binding_mode="WaitForFirstConsumer"), None)
    disk = {"capacity": {"storage": "1Gi"}, "storageClassName": "local"}
    manifest = {"metadata": {"name": "v"}, "spec": disk, "status": {"phase": "Available"}}
    here.notify(PersistentVolume.parse(manifest), None)
    for name in ("a", "b"):
        here.notify(claim(name, storageClassName="local"), None)
        volume_of_pod = {"name": "v", "persistentVolumeClaim": {"claimName": name}}
        here.pod(make_pod(name, spec={"volumes": [volume_of_pod]}))
    here.run()
    assert here.messages["a"] == ""
    assert here.messages["b"].startswith(
        "0/2 nodes are available: 2 node(s) didn't find available persistent volumes to bind."
    )
    here.wait(600)
    assert here.queue_of("b") is not Place.OUTSIDE


def test_deleting_the_node_during_provisioning_fails_the_binding() -> None:
    here = waiting_world()
    here.remove_node("n")
    assert 'failed to get node "n"' in here.messages["p"]


def test_deleting_a_pod_that_waits_at_permit_clears_its_assumed_claims() -> None:
    class Later:
        name = "Later"

        def permit(self, pod: Pod, node_name: str) -> Status:
            return Status(Code.WAIT)

    here = waiting_world(World(SchedulerState().with_framework(default_framework().with_plugin(Later()))))
    (pod,) = here.state.permit_waiting
    assert here.state.listers.storage.assumed_claims
    here.remove_pod("p")
    assert not here.state.permit_waiting
    assert not here.state.bindings
    assert not here.state.listers.storage.assumed_claims
    assert not here.state.cache.is_assumed(pod)
