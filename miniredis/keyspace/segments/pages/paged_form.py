"""A checkpoint that stores large values as pages, so that a small change of them costs a small write.

A list or a stream gets pages for the blocks that it has in memory, and for long pending lists.
Any other value gets one page, and then patches.
"""

from collections.abc import Iterator
from typing import Final, cast

from miniredis.datatypes.frozen import HeldBytes
from miniredis.datatypes.paging.queues import Queue
from miniredis.datatypes.paging.stubs import Page
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.datatypes.table import Table
from miniredis.datatypes.value import Value
from miniredis.formats.codecs import stream_codec
from miniredis.formats.crc64 import crc64
from miniredis.formats.deflated import DeflatedText
from miniredis.formats.dump import seal_payload
from miniredis.formats.long_strings import STEP_BYTES
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.formats.rdb_versions import RDB_VERSION
from miniredis.formats.registry import LargeValue
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.segments.backing import TableBacking
from miniredis.keyspace.segments.checkpoint_form import CheckpointForm
from miniredis.keyspace.segments.key_list import CHECKSUM_MASK, HAS_PAGES, Entry
from miniredis.keyspace.segments.kinds import PLAIN, Kind, kind_line
from miniredis.keyspace.segments.output import Output
from miniredis.keyspace.segments.pages.heads import Head, stream_ids
from miniredis.keyspace.segments.pages.page_cache import NewPage
from miniredis.keyspace.segments.pages.page_format import INDEX, PATCH, PAYLOAD, STRING, page_summary, save_blocks
from miniredis.keyspace.segments.pages.pending_index import pending_stubs, save_index
from miniredis.keyspace.segments.store import SegmentStore
from miniredis.keyspace.segments.text import checksum_of
from miniredis.keyspace.snapshot_forms import SavedKey

#: A new key gets pages only from NEW_KEY_FACTOR times the size at which a changed key does.  The reason is that a head
#: costs a kB of memory.
NEW_KEY_FACTOR: Final = 16


class _Steps(LargeValue):
    def __init__(self) -> None:
        super().__init__()
        self.steps: Iterator[None] = iter(())

    def close(self) -> None:
        self.steps = iter(())  # breaks a cycle: the steps refer to this object


class PagedForm(CheckpointForm):
    def __init__(
        self, store: SegmentStore, keyspace: Keyspace, output: Output, compress: bool, is_for_valkey: bool = False
    ) -> None:
        super().__init__(store, keyspace, output, compress, is_for_valkey)
        self._cache = store.cache
        for backing in store.backings if store.cache.unwritten else []:
            backing.paged.drop_unused_heads()
        store.pages.collect(is_all_committed=False)
        #: The numbers of the unwritten pages that a load or a failed checkpoint has left.
        self._earlier: list[int] = list(store.cache.unwritten)
        #: The heads whose values the base class is encoding.
        self._begun: dict[tuple[TableBacking, bytes], Head] = {}

    def head(self, sink: RdbSink) -> Iterator[None]:
        return self._write_pages(self._earlier)

    def _write_pages(self, numbers: list[int]) -> Iterator[None]:
        for number in numbers:
            yield
            new = self._cache.unwritten.get(number)
            if new is not None and new.blocks:
                sink = RdbSink(self.compress)
                yield from save_blocks(new.blocks, self.registry.limits, sink)
                self._write_page(new, [seal_payload(sink, RDB_VERSION)])
            elif new is not None and new.text is not None:
                entry = Entry(new.name, HAS_PAGES)
                entry.size, entry.checksum = new.text.size, new.text.crc & CHECKSUM_MASK
                yield from self.output.add_page(self.store.pages.no_table, self.store.pages, entry, new.text.pieces())
            elif new is not None:
                self._write_page(new, new.parts)

    def _write_page(self, new: NewPage, parts: list[bytes]) -> None:
        entry = Entry(new.name, HAS_PAGES)
        entry.pages = page_summary(new.name, new.blocks, parts[0] if parts else b"")
        new.disk_bytes = sum([len(part) for part in parts])
        entry.size, entry.checksum, entry.weight = new.disk_bytes, checksum_of(parts), new.weight
        self.output.add(self.store.pages.no_table, self.store.pages, entry, parts)

    def _write_new_page(self, letter: bytes, parts: list[bytes], weight: int = 0) -> Page:
        page = self._cache.add_bytes(letter, parts)
        new = self._cache.unwritten[page.number]
        new.weight = weight
        self._write_page(new, parts)
        return page

    def _write_head(self, table: Table, entry: Entry, head: Head) -> None:
        backing = cast(TableBacking, table.backing)
        backing.paged.needed(entry.key).head = head
        self.store.keyspace.has_pages = True
        entry.flags |= HAS_PAGES
        entry.kind, entry.pages, entry.size, entry.checksum = head.kind, head.text(), 0, 0
        self.output.add(table, backing, entry, [])

    def _needs_pages(self, backing: TableBacking, saved: SavedKey, value: object) -> bool:
        store = self.store
        if isinstance(value, (bytes, bytearray)):
            size = len(value)
        elif isinstance(value, Queue) and value.paged_bytes() > 0:
            return True
        else:
            size = saved.table.last_memory_of(saved.key) if store.limit > 0 else 0
        if store.limit == 0 or size < store.paged_bytes:
            return False
        is_edited = not isinstance(value, bytes) and bool(backing.changed.peek(saved.key))
        return is_edited or size >= NEW_KEY_FACTOR * store.paged_bytes

    def begin_value(self, saved: SavedKey, value: object, held: HeldBytes) -> LargeValue | None:
        backing = cast(TableBacking, saved.table.backing)
        if not self._needs_pages(backing, saved, value):
            if backing.paged.by_key:
                backing.paged.stop_patch(saved.key)
            return self.large_value(value, held)
        entry, large = self._entry(saved, value), _Steps()
        if isinstance(value, Queue) and value.encoding() != b"listpack":
            backing.paged.stop_patch(saved.key)
            large.steps = self._write_queue(saved.table, entry, value, large)
            return large
        return large if self._write_patch(saved.table, entry, value) else self.large_value(value, held)

    def write_large(self, saved: SavedKey, value: object, large: LargeValue, sink: RdbSink) -> Iterator[None]:
        return large.steps if isinstance(large, _Steps) else super().write_large(saved, value, large, sink)

    # -- lists and streams

    def _write_queue(self, table: Table, entry: Entry, value: Queue, large: LargeValue) -> Iterator[None]:
        """Seal a list or a stream, and write its new pages and its head.  The view takes the first step at once."""
        cache, version = self._cache, self._version_for(value)
        first = cache.last_number + 1
        self.store.seal(value, entry.key)
        numbers = list(range(first, cache.last_number + 1))
        table.measure_again(entry.key)
        entry.weight = len(entry.key) + value.memory()
        code = self.registry.code_in(value, version)
        head = Head(self._kind(value, code, version, b"", has_extension=False), entry.weight)
        head.stubs = value.parts()
        if isinstance(value, StreamValue):
            head.ids, large.is_live = stream_ids(value), True
            yield from self._seal_pending(value, entry.key)
            if value.has_cold_pending():
                table.measure_again(entry.key)
                head.weight = len(entry.key) + value.memory()
                entry.weight = head.weight
                head.stubs.extend(pending_stubs(value))
                head.index = cache.add_bytes(INDEX, save_index(value))
                numbers.append(head.index.number)
            sink, payload = RdbSink(compress=False), DeflatedText()
            sink.write_byte(code)
            for _ in stream_codec.save_emptied(value, sink, code, with_cold=False):
                if sink.size >= STEP_BYTES:
                    payload.append(sink.take())
                    yield
            payload.append(sink.take() + version.to_bytes(2, "little"))
            payload.append(payload.crc.to_bytes(8, "little"))
            head.base, large.is_live = cache.add_text(PAYLOAD, payload), False
            numbers.append(head.base.number)
        yield from self._write_pages(numbers)
        yield
        head.measure(cache)
        yield
        self._write_head(table, entry, head)

    def _seal_pending(self, stream: StreamValue, key: bytes) -> Iterator[None]:
        for group in stream.groups.values() if self.store.limit > 0 else []:
            for page in group.seal(self._cache, key):
                yield
                if page is not None:
                    yield from self._write_pages([page.number])

    # -- other values

    def _write_patch(self, table: Table, entry: Entry, value: object) -> bool:
        """Write the commands since the last head as a patch.  Returns False if the whole value must be written."""
        backing, key = cast(TableBacking, table.backing), entry.key
        paged, version = backing.paged.needed(key), self._version_for(value)
        last, commands = paged.head, paged.commands
        # A key that was replaced while its old value waited for its turn has commands from after the checkpoint.
        is_exact = not backing.recent.contains(key) and not paged.is_pending
        backing.paged.stop_patch(key)
        head = Head(Kind(kind_line(value, 0, version, b"", has_extension=False)), entry.weight)
        if last is not None and commands is not None and is_exact and _may_follow(last, head):
            head.kind, head.base = last.kind.with_encoding(head.kind.encoding()), last.base
            head.base_weight = last.base_weight
            head.patches = last.patches + ([self._write_new_page(PATCH, [bytes(commands)])] if commands else [])
            head.measure(self._cache)
            self._write_head(table, entry, head)
        else:
            paged.head = None
            self._begun[backing, key] = head
        if is_exact and not (isinstance(value, Value) and value.referring_keys()):
            backing.paged.begin_patch(paged, head)
        return paged.head is not None

    def _add(self, table: Table, entry: Entry, parts: list[bytes]) -> None:
        head = self._begun.pop((cast(TableBacking, table.backing), entry.key), None) if self._begun else None
        if head is None:
            super()._add(table, entry, parts)
            return
        kind = head.kind = entry.kind
        if kind.code != PLAIN:
            parts = _payload(kind.code, parts, kind.version)
        head.base = self._write_new_page(STRING if kind.code == PLAIN else PAYLOAD, parts, head.weight)
        head.measure(self._cache)
        self._write_head(table, entry, head)


def _payload(code: int, body: list[bytes], version: int) -> list[bytes]:
    """Wrap the parts of an encoded value as a payload of DUMP."""
    parts = [code.to_bytes(1, "little"), *body, version.to_bytes(2, "little")]
    crc = 0
    for part in parts:
        crc = crc64(part, crc)
    return [*parts, crc.to_bytes(8, "little")]


def _may_follow(last: Head, head: Head) -> bool:
    """Whether a patch may follow the head `last`.

    The value must still be like its base in type and encoding.  It must not have shrunk so much that most of the base
    is waste.
    """
    old, new = last.kind, head.kind
    is_alike = new.type_name() == b"string" or new.encoding() == old.encoding()
    is_alike = is_alike and new.type_name() == old.type_name() and new.version <= old.version
    return is_alike and 2 * head.weight >= last.base_bytes
