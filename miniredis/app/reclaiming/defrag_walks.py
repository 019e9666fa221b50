"""What defragmentation walks through, and which regions of memory it empties.  The walker is in native/defrag.

A walk enters and moves an object only if one step meets all references to it.  It begins at a *root*, which is an
object, or a tuple of (container, index): items that one step must read together, because they share objects.
"""

from array import array
from collections.abc import Iterator
from types import GetSetDescriptorType, MemberDescriptorType
from typing import Any, Final, NamedTuple

from miniredis.keyspace.keyspace import Keyspace

#: The classes of these packages make up the data.  Those of users' modules might depend on their addresses.
PACKAGES: Final = ("miniredis.datatypes.", "miniredis.keyspace.", "miniredis.modules.")
CLASSES_AT_ONCE: Final = 50
#: A region that is fuller is left as it is.
DENSE: Final = 0.9
#: The arenas that the server's own objects keep have usually less than the first, and seldom more than the second.
MIN_MISSED_BYTES: Final = 12 << 20
MAX_KEPT_BYTES: Final = 48 << 20


class Region(NamedTuple):
    """A part of the address space, and the bytes of data in it."""

    number: int
    #: It belongs to Python's allocator of small objects, not to that of C.
    is_small: bool
    movable: int
    fixed: int

    def is_pinned(self) -> bool:
        """Whether emptying it would return little: a few objects keep a whole arena, but in C's heap only pages."""
        return self.fixed > (self.movable // 16 if self.is_small else self.movable)


def describe_classes(found: dict[type, object]) -> Iterator[None]:
    """Add what a walker must know of each class, in steps."""
    found[array] = None
    classes: list[type] = object.__subclasses__()
    for each in classes:
        if "_visit_piece" in vars(each):
            found[each] = vars(each)["_visit_piece"]
        elif str(vars(each).get("__module__")).startswith(PACKAGES):
            classes += type.__subclasses__(each)
            if each not in found:
                found[each] = _attributes(each)
                if len(found) % CLASSES_AT_ONCE == 0:
                    yield


def _attributes(of_class: type) -> tuple[str, ...]:
    """The names of what an instance stores, each once.  Properties are left out, since they run code."""
    members = {name: member for base in reversed(of_class.__mro__) for name, member in vars(base).items()}
    stored = {"__dict__", *members.get("__mypyc_attrs__", ())}
    return tuple(
        name
        for name, member in members.items()
        if isinstance(member, MemberDescriptorType) or (isinstance(member, GetSetDescriptorType) and name in stored)
        if member.__name__ == name
    )


def _roots(keyspace: Keyspace) -> Iterator[object]:
    for db in keyspace.databases:
        yield from (db.table, db.volatile_keys, db.kept, db.slots, db.key_index)
    for roots in list(keyspace.memory.roots.values()):
        yield from roots()


def walk(walker: Any, keyspace: Keyspace) -> Iterator[None]:
    """Walk through all data, in steps."""
    for root in _roots(keyspace):
        walker.begin(root)
        while walker.step():
            yield
        yield


def first_sources(regions: list[Region], region_bytes: int, spare_bytes: int = 0) -> tuple[list[Region], int]:
    """The sparse regions whose data fits into the holes of the others and `spare_bytes`; and the expected gain.

    The oldest regions are kept, since they also have what the start of the server has left.  C's heap grows upwards,
    Python's arenas downwards.  Neighbours stay together, because an arena is only returned as a whole.
    """
    sources: list[Region] = []
    for is_small in (False, True):
        sparse = [
            each for each in regions if each.is_small == is_small and each.movable + each.fixed < DENSE * region_bytes
        ]
        homeless = sum(each.movable for each in sparse) - spare_bytes // 2
        sparse.sort(key=lambda each: (not each.is_pinned(), -each.number if is_small else each.number))
        for each in sparse:
            if homeless <= 0 and not each.is_pinned():
                sources.append(each)
            else:
                homeless -= region_bytes - each.fixed
    return sources, sum(region_bytes - each.movable - each.fixed for each in sources)


def missed_sources(regions: list[Region], region_bytes: int, former: set[int]) -> tuple[list[Region], int]:
    """The `former` sources that still have some data, if they are many: commands have put it behind the walk."""
    sources = [
        each
        for each in regions
        if each.number in former and 0 < each.movable < region_bytes // 4 and not each.is_pinned()
    ]
    gain_bytes = region_bytes * sum(each.is_small for each in sources)
    return (sources, gain_bytes) if gain_bytes > MIN_MISSED_BYTES else ([], 0)


def later_sources(
    regions: list[Region], region_bytes: int, spare_bytes: int, wasted_bytes: int
) -> tuple[list[Region], int]:
    """As `first_sources`, after a pass.

    Some of the emptied arenas are kept by one of the server's own objects.  Python fills those before it takes new
    ones, so they are put to use by emptying as many full ones.
    """
    regions = [each for each in regions if each.movable > region_bytes // 8]
    sources, gain_bytes = first_sources(regions, region_bytes, spare_bytes)
    if gain_bytes < 2 * region_bytes:  # the ends of the data; they would only be scattered
        sources, gain_bytes = [], 0
    full = sorted(each for each in regions if each.is_small and each.movable >= DENSE * region_bytes)
    del full[max(min(wasted_bytes - gain_bytes, spare_bytes, MAX_KEPT_BYTES), 0) // region_bytes :]
    return sources + full, gain_bytes + len(full) * region_bytes
