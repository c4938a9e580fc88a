"""`Cluster` methods for Dynamic Resource Allocation (DRA)."""

from collections.abc import Mapping, Sequence

from kubedev.api.switches import CLAIMS_GATE
from kubedev.api.types.resource_slices import DeviceAttribute
from kubedev.cluster import events as e
from kubedev.deviceplugin.dra_driver import Value, with_attributes
from kubedev.lab.run.actions import action
from kubedev.lab.run.branches import Branches
from kubedev.lab.run.lookup import find_plugin_key, find_pod
from kubedev.lab.tables import Rows
from kubedev.scheduler.context import Context
from kubedev.scheduler.dra.allocator import Allocator
from kubedev.scheduler.dra.steps import (
    Allocation,
    AllocationError,
    ConstraintMismatch,
    SelectorMismatch,
    Step,
    StepOutcome,
)
from kubedev.scheduler.plugins.dynamic_resources import DynamicResources
from kubedev.views.texts import ui_text

__all__ = ["DRAActions"]


class DRAActions(Branches):
    """Start DRA drivers, and explain how a pod's claims would be allocated."""

    @action
    def start_driver(
        self,
        resource: str = "",
        node: str = "",
        attributes: Mapping[str, Value | Sequence[Value]] | None = None,
        capacity: Mapping[str, str | Sequence[str]] | None = None,
    ) -> None:
        """Start a DRA driver that publishes the healthy devices of a running plugin.

        Each value in `attributes` and `capacity` is either one value for all devices, or a list with one per device.
        The driver for `example.com/gpu` is called `gpu.example.com`.

        Pods should request these devices either through claims or as an extended resource, but not both. The two are
        tracked separately, so the same device could be allocated twice.

        Raises ValueError if DRA is off, the plugin isn't running, or an attribute's name is invalid.
        """
        target_node, name = find_plugin_key(self.state, resource, node)
        if CLAIMS_GATE not in self.state.kubelets[target_node].config.all_switches:
            raise ValueError(ui_text("claims.gate", gate=CLAIMS_GATE))
        devices = with_attributes(
            self.state.plugins[target_node, name].devices, attributes or {}, capacity or {}
        )
        self.do(e.DriverLaunched(target_node, name, devices))

    def explain_claims(self, pod: str) -> Rows:
        """Return a table of the devices that the scheduler examines for a pod's claims, with the result for each.

        This doesn't allocate anything. Raises KeyError for an unknown pod.
        """
        headings = [
            ui_text(f"claims.{column}") for column in ("node", "claim", "request", "device", "result")
        ]
        allocator = self._claim_allocator(pod)
        if isinstance(allocator, str):
            return Rows(headings, [("", "", "", "", allocator)])
        rows: list[tuple[str, ...]] = []
        for node in self.state.store.nodes.values():
            try:
                allocation = allocator.allocate(node)
            except AllocationError as error:
                return Rows(headings, [*rows, (node.name, "", "", "", str(error))])
            rows += [_row(node.name, step) for step in allocation.looks()]
            if not allocation.steps:
                rows.append((node.name, "", "", "", ui_text("claims.no-devices")))
            if allocation.left_out:
                rows.append((node.name, "", "", "", ui_text("claims.left-out", count=allocation.left_out)))
        return Rows(headings, rows)

    def try_claims(self, pod: str) -> list[Allocation]:
        """Return the data behind `explain_claims`, with one result for each node.

        Raises ValueError if the scheduler wouldn't search for devices, for example because DRA is off.
        """
        allocator = self._claim_allocator(pod)
        if isinstance(allocator, str):
            raise ValueError(allocator)
        return [allocator.allocate(node) for node in self.state.store.nodes.values()]

    def _claim_allocator(self, pod: str) -> Allocator | str:
        """Return the scheduler's allocator for a pod's claims, or the reason why there is no allocator."""
        found = find_pod(self.state, pod)
        profile = self.state.scheduler.profile_of(found)
        plugin = next(
            (candidate for candidate in profile.plugins if isinstance(candidate, DynamicResources)), None
        )
        if plugin is None:
            return ui_text("claims.gate", gate=CLAIMS_GATE)
        state, status, _ = plugin.pre_filter(found, (), Context())
        return state.allocator or status.message or ui_text("claims.nothing")


def _row(node: str, step: Step) -> tuple[str, ...]:
    return node, step.claim, step.request, f"{step.device.pool}/{step.device.device}", _describe_step(step)


def _describe_step(step: Step) -> str:
    """Return a sentence that says what the allocator decided about one device."""
    match step.look, step.why:
        case StepOutcome.NOT_SELECTED, SelectorMismatch(name, number, expression) if expression:
            key = "claims.class-mismatch" if name else "claims.request-mismatch"
            return ui_text(key, name=name, number=number, expression=expression)
        case StepOutcome.NOT_SELECTED, _:
            return ui_text("claims.unknown-kind")
        case StepOutcome.CONSTRAINED, ConstraintMismatch(_, attribute, _, None):
            return ui_text("claims.no-attribute", attribute=attribute)
        case StepOutcome.CONSTRAINED, ConstraintMismatch(_, attribute, so_far, found):
            values = {"so_far": _format_attribute(so_far), "found": _format_attribute(found)}
            return ui_text("claims.not-shared", attribute=attribute, **values)
    return ui_text(f"claims.{step.look.name.lower().replace('_', '-')}")


def _format_attribute(attribute: DeviceAttribute | None) -> str:
    """Format an attribute's value, with CEL's spelling of booleans."""
    value = attribute.value if attribute is not None else None
    return str(value).lower() if isinstance(value, bool) else str(value)
