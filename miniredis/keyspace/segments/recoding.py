"""Lets BGREWRITEAOF write values in their present encoding, as a rewrite does.  Merges only copy bytes."""

import errno
from collections.abc import Iterator

from miniredis.datatypes.table import UnreadableValue
from miniredis.formats.rdb_versions import FIELD_EXPIRY_RDB_VERSION, VALKEY_RDB_VERSION
from miniredis.formats.registry import ValueRegistry
from miniredis.keyspace.segments.backing import TableBacking
from miniredis.keyspace.segments.key_list import FIRST_KIND
from miniredis.keyspace.segments.kinds import Kind
from miniredis.keyspace.segments.reading import ReadBlock, read_blocks
from miniredis.keyspace.segments.store import SegmentStore


def _is_outdated(kind: Kind, registry: ValueRegistry, version: int) -> bool:
    if kind.module_id:
        return not registry.saves_as(kind.module_id)
    if version >= VALKEY_RDB_VERSION:
        return kind.version == FIELD_EXPIRY_RDB_VERSION
    return kind.version >= VALKEY_RDB_VERSION


def mark_outdated(store: SegmentStore, version: int) -> Iterator[object]:
    """Steps that load the values in outdated encodings and mark them as changed.

    `version` is the RDB version that rdb-format selects.  Raises OSError.
    """
    existing = [(backing, each) for _, backing in store.current() for each in backing.segments]
    for backing, segment in existing:
        kinds = enumerate(segment.kinds, FIRST_KIND)
        if outdated := {state for state, kind in kinds if _is_outdated(kind, store.keyspace.values, version)}:
            for item in read_blocks(backing, segment, bytes(segment.states), bytes(set(range(256)) - outdated)):
                if isinstance(item, ReadBlock):
                    _mark_block(store, backing, item, outdated)
                    yield None
                else:
                    yield item


def _mark_block(store: SegmentStore, backing: TableBacking, read: ReadBlock, outdated: set[int]) -> None:
    table = next((database.table for database, each in store.current() if each is backing), None)
    if table is None:  # it was flushed
        return
    for record, entry in enumerate(read.keys.entries(read.block), read.block.first):
        if read.segment.states[record] in outdated:
            if (address := table.address(entry.key)) is not None:
                try:
                    backing.warm_up(table, entry.key, address, read.value(entry, backing), is_use=False)
                except UnreadableValue:
                    raise OSError(errno.EIO, store.failures.last) from None
            backing.write_again(entry.key)
    store.measure()
