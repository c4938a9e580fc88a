"""The DRA allocator prunes its search, but it must find the same result as an exhaustive search."""

from hypothesis import given, settings
from hypothesis import strategies as st

from kubedev.api.objects import Node
from kubedev.api.types.resource_claims import (
    ClaimSpec,
    DeviceClass,
    DeviceConstraint,
    DeviceRequest,
    ResourceClaim,
)
from kubedev.api.types.resource_slices import (
    BasicDevice,
    Device,
    DeviceAttribute,
    DeviceID,
    ResourcePool,
    ResourceSlice,
)
from kubedev.api.versions import DRA_ADMIN_ACCESS, DRA_PRIORITIZED_LIST
from kubedev.scheduler.dra.allocator import Allocator, Search
from kubedev.scheduler.dra.pools import gather_pools
from kubedev.scheduler.dra.steps import AllocationError

GPU = 'device.attributes["g"]'
EXPRESSIONS = ("true", f"{GPU}.m == 0", f"{GPU}.s > 0", f"{GPU}.rare == 1")
values = st.integers(0, 1).map(lambda value: DeviceAttribute("int", value))
basics = st.builds(
    BasicDevice,
    st.one_of(
        st.fixed_dictionaries({"m": values, "s": values, "rare": values}),
        st.fixed_dictionaries({"m": values, "s": values}),
    ),
)
requests = st.builds(
    DeviceRequest,
    st.sampled_from(["a", "b"]),
    st.just("any"),
    st.lists(st.sampled_from(EXPRESSIONS), max_size=1).map(tuple),
    st.just("ExactCount"),
    st.integers(0, 3),
    st.sampled_from([None, None, True]),
)
requests |= st.builds(DeviceRequest, st.just("a"), first_available=st.tuples(requests, requests))
constraints = st.builds(
    DeviceConstraint,
    st.lists(st.sampled_from(["a", "b"]), max_size=1).map(tuple),
    st.sampled_from(["g/m", "g/s"]),
)
claims = st.builds(
    ResourceClaim,
    st.just("c"),
    spec=st.builds(
        ClaimSpec,
        st.lists(requests, min_size=1, max_size=2).map(tuple),
        st.lists(constraints, max_size=2).map(tuple),
    ),
)


@st.composite
def slices(draw: st.DrawFn) -> tuple[ResourceSlice, ...]:
    found = []
    for pool in ("p0", "p1"):
        devices = [Device(f"d{i}", basic) for i, basic in enumerate(draw(st.lists(basics, max_size=3)))]
        if devices and draw(st.booleans()):
            devices.append(devices[0])  # a duplicate name makes the pool invalid
        found.append(ResourceSlice(pool, "g", ResourcePool(pool, 1, 1), "n", devices=tuple(devices)))
    return tuple(found)


class ExhaustiveSearch(Search):
    """Tries every device in every position, as Go does."""

    def allocate_count(self, index: int, needed: int, start: int = 0) -> bool:
        return super().allocate_count(index, needed, 0)

    def too_few_remain(self, *of: object) -> bool:
        return False


def run_search(search: Search, wanted: tuple[ResourceClaim, ...]) -> object:
    try:
        for claim in wanted:
            search.prepare(claim)
        return list(search.results()) if search.run() else None
    except AllocationError as error:
        return str(error)


@settings(max_examples=100, deadline=None)
@given(st.lists(claims, min_size=1, max_size=2).map(tuple), slices(), st.booleans())
def test_pruned_search_matches_the_exhaustive_search(
    wanted: tuple[ResourceClaim, ...], offered: tuple[ResourceSlice, ...], used: bool
) -> None:
    in_use = frozenset({DeviceID("g", "p0", "d0")} if used else ())
    gates = frozenset({DRA_ADMIN_ACCESS, DRA_PRIORITIZED_LIST})
    allocator = Allocator(wanted, in_use, {"any": DeviceClass("any")}, offered, gates)
    pools = gather_pools(offered, Node("n"))
    assert run_search(Search(allocator, pools), wanted) == run_search(
        ExhaustiveSearch(allocator, pools), wanted
    )
