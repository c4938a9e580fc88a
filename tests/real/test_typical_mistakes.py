"""Compare kubectl's schema with a real API server's, and check that both reject the same mistakes."""

import json
import os
import random
from copy import deepcopy
from pathlib import Path

import pytest
import yaml

from kubedev import Cluster
from kubedev.api._field_support import SUPPORT
from kubedev.api._schema import SCHEMA
from kubedev.kubectl import KubectlError
from tests.support.control_plane import collection_path, running_control_plane

MANIFESTS = list(yaml.safe_load_all(Path(__file__).with_name("valid_manifests.yaml").read_text("utf-8")))
SEEDS = range(int(os.environ.get("KUBEDEV_SEEDS", "2")))
KINDS = "Pod Deployment ReplicaSet ReplicationController StatefulSet DaemonSet Job CronJob Service"
KINDS += " PodDisruptionBudget PriorityClass ResourceQuota Namespace"


@pytest.fixture(scope="module")
def real(tmp_path_factory):
    """The newest API server, whose schema has every field that kubedev knows."""
    with running_control_plane("1.34", tmp_path_factory.mktemp("control-plane")) as control_plane:
        control_plane.add_service_account("default")
        yield control_plane


@pytest.fixture(scope="module")
def schemas(real):
    found = {}
    for group in ("api/v1", "apis/apps/v1", "apis/batch/v1", "apis/policy/v1", "apis/scheduling.k8s.io/v1"):
        found |= real.request("GET", f"/openapi/v3/{group}")["components"]["schemas"]
    return {name.rpartition(".")[2]: schema for name, schema in found.items()}


def test_every_field_of_pods_containers_and_workloads_is_accounted_for_once(schemas):
    with_pods = {
        name
        for name, schema in schemas.items()
        if schema.get("properties", {}).keys() & {"containers", "template", "jobTemplate"}
    }
    assert SUPPORT.keys() == with_pods - {"PodTemplate"} | {"Container"}
    for name, groups in SUPPORT.items():
        assert sorted(" ".join(groups.values()).split()) == sorted(schemas[name]["properties"]), name


def test_the_schema_has_the_fields_and_types_of_the_real_one(schemas):
    def compare(name, real_name):
        assert SCHEMA[name].keys() == schemas[real_name]["properties"].keys(), name
        for key, field in SCHEMA[name].items():
            if not field.type:
                continue
            theirs = schemas[real_name]["properties"][key]
            assert field.is_list == (theirs.get("type") == "array"), (name, key)
            theirs = theirs.get("items", theirs)
            target = theirs.get("allOf", [theirs])[0].get("$ref", "").rpartition(".")[2]
            if field.type in SCHEMA:
                compare(field.type, target)
                continue
            named = {"Quantity": "quantity", "IntOrString": "intOrString", "Time": "string"}
            plain = theirs.get("format") or theirs.get("type", "object").replace("boolean", "bool")
            is_text = "|" in field.type or field.type in ("label", "subdomain")
            ours = "string" if is_text else field.type.replace("map", "object")
            assert ours == named.get(target, plain), (name, key)
            if "|" in field.type and "enum" in theirs:
                assert sorted(field.type.split("|")) == sorted(theirs["enum"]), (name, key)

    for kind in KINDS.split():
        compare(kind, kind)


def places(value, path=()):
    """Yield each field and list item of a manifest as (path, parent, key)."""
    for key, child in value.items() if isinstance(value, dict) else enumerate(value):
        yield (*path, key), value, key
        if isinstance(child, dict | list):
            yield from places(child, (*path, key))


def misspell(text, rng):
    at = rng.randrange(len(text))
    return rng.choice([text[:at] + text[at + 1 :], text + "s", text[0].swapcase() + text[1:], text + "_"])


def make_mistake(manifest, rng):
    """Return a copy of a manifest with one random mistake, and a description of it. Some mistakes are harmless."""
    manifest = deepcopy(manifest)
    everywhere = [place for place in places(manifest) if place[0] not in (("apiVersion",), ("kind",))]
    path, parent, key = rng.choice(everywhere)
    value = parent[key]
    if isinstance(parent, list):
        mistake = rng.choice(["repeated", "repeated", "missing", "mistyped"])
    else:
        mistake = rng.choice(["misspelled", "outdented", "indented", "missing", "mistyped", "wrong value"])
    outer = [one for at, one, _ in everywhere if at == path[: len(at)] != path and isinstance(one, dict)]
    inner = [one for one in parent.values() if isinstance(one, dict)] if isinstance(parent, dict) else []
    if mistake == "repeated":
        parent.append(deepcopy(value))
    elif mistake == "misspelled":
        parent[misspell(key, rng)] = parent.pop(key)
    elif mistake == "outdented" and outer:
        outer[-1].setdefault(key, parent.pop(key))
    elif mistake == "indented" and (siblings := [one for one in inner if one is not value]):
        rng.choice(siblings).setdefault(key, parent.pop(key))
    elif mistake == "wrong value" and isinstance(value, str):
        parent[key] = misspell(value, rng)
    elif mistake == "missing":
        del parent[key]
    elif isinstance(value, list):
        parent[key] = value[0]
    elif isinstance(value, dict):
        parent[key] = [value]
    else:
        parent[key] = rng.choice([1, True, [value]]) if isinstance(value, str) else str(value).lower()
    return manifest, f"{manifest['kind']} {'.'.join(map(str, path))} {mistake}"


def real_error(real, manifest):
    namespace = None if manifest["kind"] in ("Namespace", "PriorityClass") else "default"
    path = collection_path(manifest["apiVersion"], manifest["kind"], namespace)
    try:
        real.request("POST", f"{path}?dryRun=All&fieldValidation=Strict", manifest)
    except AssertionError as error:
        return json.loads(str(error).partition(": ")[2])["message"]
    return ""


def our_error(cluster, manifest):
    start = cluster.position
    try:
        cluster.kubectl("apply -f -", json.dumps(manifest))
    except KubectlError as error:
        return error.message
    finally:
        cluster.seek(start)
    return ""


@pytest.mark.parametrize("seed", SEEDS)
def test_typical_mistakes_are_rejected_exactly_when_a_real_api_server_rejects_them(real, seed):
    rng, differences, rejected = random.Random(seed), [], 0
    with Cluster(nodes=1, controllers=seed % 2 == 0, version="1.34", transport="memory") as cluster:
        for manifest in MANIFESTS:
            assert (real_error(real, manifest), our_error(cluster, manifest)) == ("", "")
        for manifest in rng.choices(MANIFESTS, [len(list(places(one))) for one in MANIFESTS], k=400):
            broken, description = make_mistake(manifest, rng)
            theirs, ours = real_error(real, broken), our_error(cluster, broken)
            rejected += bool(theirs)
            if bool(theirs) != bool(ours):
                differences.append(
                    f"{description}: only {'the API server' if theirs else 'kubedev'}: {theirs}{ours}"
                )
    assert not differences, "\n".join(differences)
    assert 200 < rejected < 390
