"""*Folding* makes the next checkpoint write a value whole, so that merges can free its base and its patches."""

from collections.abc import Iterator

from miniredis.datatypes.table import Table, UnreadableValue
from miniredis.keyspace.segments.backing import TableBacking
from miniredis.keyspace.segments.pages.heads import Head
from miniredis.keyspace.segments.pages.paged_keys import PagedKey
from miniredis.keyspace.segments.store import SegmentStore


class Folding:
    """Which values to fold: those with the largest share of waste, or else of doubt.

    Values are chosen until they have `gain` bytes of that waste or doubt, or take `memory` bytes.
    """

    def __init__(self, is_for_waste: bool, gain: int, memory: int) -> None:
        self.is_for_waste = is_for_waste
        self.gain = gain
        self.memory = memory

    def gain_of(self, paged: PagedKey) -> int:
        if self.is_for_waste:
            return paged.waste_bytes
        return paged.doubt_bytes + (0 if paged.commands is None else len(paged.commands))


def _choose(store: SegmentStore, folding: Folding | None) -> list[tuple[TableBacking, bytes]]:
    found: list[tuple[TableBacking, PagedKey, Head]] = []
    shares: list[float] = []
    for backing in store.current_backings():
        for paged in backing.paged.by_key.values():
            head = paged.recorded or paged.head
            if head is not None and folding is None and (head.patches or paged.commands):
                found.append((backing, paged, head))
            elif head is not None and folding is not None and folding.gain_of(paged) > 0:
                found.append((backing, paged, head))
                shares.append(folding.gain_of(paged) / max(head.data_bytes, 1))
    if folding is None:
        return [(backing, paged.key) for backing, paged, _ in found]
    chosen: list[tuple[TableBacking, bytes]] = []
    gain = memory = 0
    for at in sorted(range(len(found)), key=shares.__getitem__, reverse=True):
        backing, paged, head = found[at]
        chosen.append((backing, paged.key))
        gain, memory = gain + folding.gain_of(paged), memory + head.weight
        if gain >= folding.gain or memory >= folding.memory:
            break
    return chosen


def _table_of(store: SegmentStore, backing: TableBacking) -> Table | None:
    """The table of a backing; None if it was flushed."""
    for database, each in store.current():
        if each is backing:
            return database.table
    return None


def fold(store: SegmentStore, folding: Folding | None) -> Iterator[object]:
    """Steps that fold the chosen values; with None, all that have patches.  Yields each DiskRead, and else None."""
    for backing, key in _choose(store, folding):
        table, head = _table_of(store, backing), backing.paged.recorded(key)
        if table is not None and head is not None and table.address(key) is not None:
            for page in head.first_pages():
                yield store.cache.prepare_read(page)
        _fold_one(store, backing, key)
        yield None


def _fold_one(store: SegmentStore, backing: TableBacking, key: bytes) -> None:
    table, paged = _table_of(store, backing), backing.paged.by_key.get(key)
    if table is None or paged is None:
        return
    address = table.address(key)
    try:
        if address is not None:
            # rare: a cold value is loaded to fold its patches
            backing.warm_up(table, key, address, None, is_use=False)
    except UnreadableValue:
        # The failure is a standing problem.  Writers must not wait for these patches; they count again with a new head.
        backing.paged.count_patches(paged, 0, 0)
    else:
        backing.write_again(key)
    store.measure()
