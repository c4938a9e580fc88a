"""Follow the fixes that `why` suggests as a person would, using only the text of each suggestion."""

import copy
import json
import re
import shlex

from tests.conformance.scheduler.manifests import (
    HOSTNAME,
    PREFERRED,
    REQUIRED,
    containers_of,
    full_name,
    name_of,
)


class Fix:
    """A cluster's manifests and a pod after a suggestion's edits, and the kubectl commands left to run."""

    def __init__(self, objects, pod, moves):
        self.objects, self.pod = copy.deepcopy((objects, pod))
        self.spec = self.pod["spec"]
        self.commands = []
        for move in moves:
            if move["how"].startswith("kubectl "):
                self.commands.append(shlex.split(move["how"])[1:])
            else:
                assert move["kind"] in EDITS, f"EDITS has no way to follow this suggestion: {move}"
                EDITS[move["kind"]](self, f"{move['what']}\n{move['how']}")

    def node_in(self, text):
        name = re.search(r"node-\d+", text)[0]
        return next(obj for obj in self.objects if obj["kind"] == "Node" and name_of(obj) == name)

    def resource_lists(self):
        return [amounts for one in containers_of(self.pod) for amounts in one["resources"].values()]


def add_toleration(fix, text):
    fix.spec["tolerations"].append(json.loads(re.search(r"\{.*\}", text)[0]))


def allow_preemption(fix, text):
    fix.spec["priorityClassName"] = fix.spec["priorityClassName"].removesuffix("-never")


def rename_claim(fix, text):
    fix.spec["volumes"][0]["persistentVolumeClaim"]["claimName"] = re.search(r'claimName: "(.*?)"', text)[1]


def remove_selector(fix, text):
    del fix.spec["nodeSelector"][re.search(r"`(\S+): ", text)[1]]


def prefer(kind, make_terms):
    def edit(fix, text):
        rules = fix.spec["affinity"][kind]
        rules[PREFERRED] = make_terms(rules.pop(REQUIRED))

    return edit


def node_preferences(required):
    return [{"weight": 100, "preference": term} for term in required["nodeSelectorTerms"]]


def pod_preferences(required):
    return [{"weight": 100, "podAffinityTerm": term} for term in required]


def change_spread(fix, text):
    field, value = re.search(r"`(\w+): (\w+)`", text).groups()
    for constraint in fix.spec["topologySpreadConstraints"]:
        constraint[field] = value
        if "remove minDomains" in text:
            constraint.pop("minDomains", None)


def lower_requests(fix, text):
    if match := re.search(r"request (\S+) of the ResourceClaim (\S+) to (\d+)", text):
        claim = next(
            obj for obj in fix.objects if obj["kind"] == "ResourceClaim" and full_name(obj) == match[2]
        )
        request = next(one for one in claim["spec"]["devices"]["requests"] if one["name"] == match[1])
        request.get("exactly", request)["count"] = int(match[3])
        return
    containers = {one["name"]: one for one in containers_of(fix.pod)}
    settings = re.findall(r"`(\S+): (\S+)` in (.*?)(?:;|\.$|\. )", text)
    assert settings, text
    for resource, amount, place in settings:
        container = re.search(r"container (\S+)", place)
        resources = (containers[container[1]] if container else fix.spec)["resources"]
        for field in ("requests", "limits"):
            if field in place:
                resources[field][resource] = amount


def rename_resource(fix, text):
    new, old = re.search(r"Request (\S+) instead of (\S+),", text).groups()
    for amounts in fix.resource_lists():
        if old in amounts:
            amounts[new] = amounts.pop(old)


def remove_request(fix, text):
    for amounts in fix.resource_lists():
        amounts.pop(re.search(r"request for (\S+),", text)[1], None)


def remove_host_ports(fix, text):
    for container in containers_of(fix.pod):
        for port in container.get("ports", ()):
            del port["hostPort"]


def repair_devices(fix, text):
    status, resource = fix.node_in(text)["status"], re.search(r"unhealthy (\S+)", text)[1]
    status["allocatable"][resource] = status["capacity"][resource]


def end_maintenance(node):
    spec = node["spec"]
    spec["taints"] = [taint for taint in spec.get("taints", ()) if taint["key"] != "maintenance"]


def uncordon(fix, text):
    fix.commands.append(["uncordon", name_of(fix.node_in(text))])


def remove_taint(fix, text):
    taint = re.search(r"the taint (\S+)", text)[1]
    fix.commands.append(["taint", "node", name_of(fix.node_in(text)), f"{taint}-"])


def remove_pods(fix, text):
    names = re.findall(r"\w+/running-\d+", text)
    fix.objects = [obj for obj in fix.objects if obj["kind"] != "Pod" or full_name(obj) not in names]
    for claim in (obj for obj in fix.objects if obj["kind"] == "ResourceClaim" and "status" in obj):
        if f"{claim['metadata']['namespace']}/{claim['status']['reservedFor'][0]['name']}" in names:
            del claim["status"]  # the ResourceClaim controller would release it


def add_node(fix, text):
    """Add a fresh copy of a node. It gets the same DaemonSet pods, CSI driver and devices, but no images."""
    original = name_of(fix.node_in(text))
    for obj in copy.deepcopy(fix.objects):
        if obj["kind"] in ("Node", "CSINode", "ResourceSlice") and name_of(obj) == original:
            obj["metadata"]["name"] = "new-node"
            if obj["kind"] == "Node":
                obj["metadata"]["labels"][HOSTNAME] = "new-node"
                obj["spec"]["unschedulable"], obj["status"]["images"] = False, []
                end_maintenance(obj)
            elif obj["kind"] == "ResourceSlice":
                obj["spec"]["nodeName"] = obj["spec"]["pool"]["name"] = "new-node"
            fix.objects.append(obj)
        elif "ownerReferences" in obj["metadata"] and obj["spec"]["nodeName"] == original:
            obj["metadata"]["name"] += "-copy"
            obj["spec"]["nodeName"] = "new-node"
            fix.objects.append(obj)


EDITS = {
    "claim name": rename_claim,
    "devices healthy again": repair_devices,
    "gates": lambda fix, text: fix.spec.pop("schedulingGates"),
    "no host port": remove_host_ports,
    "node affinity preferred": prefer("nodeAffinity", node_preferences),
    "node more": add_node,
    "node ready": lambda fix, text: end_maintenance(fix.node_in(text)),
    "pod affinity preferred": prefer("podAffinity", pod_preferences),
    "pod anti-affinity preferred": prefer("podAntiAffinity", pod_preferences),
    "pods gone": remove_pods,
    "preemption policy": allow_preemption,
    "request removed": remove_request,
    "resource name": rename_resource,
    "selector": remove_selector,
    "sibling resource": rename_resource,
    "smaller request": lower_requests,
    "spread over nodes that it tolerates": change_spread,
    "spread preferred": change_spread,
    "taint gone": remove_taint,
    "toleration": add_toleration,
    "uncordon": uncordon,
}
"""The edit for each `kind` of suggestion that isn't a kubectl command."""
