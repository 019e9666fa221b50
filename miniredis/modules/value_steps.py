"""Writes a module's value in short steps, for a snapshot without a fork.

The items of a value are first taken out of it, and then compressed and written.  Only the first part depends on the
value, so its writers never wait for a disk or a replica.
"""

from collections import deque
from collections.abc import Iterable, Iterator

from miniredis.formats.crc64 import crc64
from miniredis.formats.long_strings import STEP_BYTES, write_module_items_in_steps, write_pieces
from miniredis.formats.module_items import MODULE_END, MODULE_STRING, write_module_item
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.formats.rdb_versions import rdb_version_of
from miniredis.formats.registry import TYPE_MODULE_2, CommandSink, LargeValue
from miniredis.modules.items import ItemWriter
from miniredis.modules.values import ModuleValue, SteppedValue


class CopiedAtOnce(LargeValue):
    """The items are collected at once, unless the type overrides `write`."""

    def __init__(self, type_id: int, value: ModuleValue) -> None:
        super().__init__()
        self._type_id = type_id
        self._value = value
        self._items = ItemWriter()
        self.is_live = type(value).write is not ModuleValue.write
        if not self.is_live:
            value.save(self._items)
            self.size_bytes = self._items.size()

    def save(self, sink: RdbSink) -> Iterator[None]:
        sink.write_length(self._type_id)
        if self.is_live:
            return self._value.write_in_steps(sink)
        return write_module_items_in_steps(list(self._items.items), sink)


class CopiedInSteps(LargeValue):
    """The value is live until `save_in_steps` has ended."""

    def __init__(self, type_id: int, value: SteppedValue) -> None:
        super().__init__()
        self._type_id = type_id
        self._value = value
        self.is_live = True
        self.size_bytes = value.memory()

    def save(self, sink: RdbSink) -> Iterator[None]:
        copy = _Copy(sink.compress)
        for _ in self._value.save_in_steps(copy):
            yield from copy.encode_items()
            yield
        yield from copy.encode_items()
        self.is_live = False
        sink.write_length(self._type_id)
        yield from copy.write_in_steps(sink)

    def replay(self, key: bytes, sink: CommandSink) -> Iterator[None]:
        """One RESTORE, with a payload as in formats/dump.py."""
        payload = RdbSink(compress=True)
        payload.write_byte(TYPE_MODULE_2)
        chunks: list[bytes] = []
        checksum = 0
        for _ in self.save(payload):
            chunks.append(payload.take())
            checksum = crc64(chunks[-1], checksum)
            yield
        last = payload.take() + rdb_version_of(TYPE_MODULE_2).to_bytes(2, "little")
        chunks += [last, crc64(last, checksum).to_bytes(8, "little")]
        sink.command([b"RESTORE", key, b"0", b"".join(chunks)])


class _Copy(ItemWriter):
    """Keeps items as RDB data, since millions of objects take long to free; long strings are not compressed yet."""

    def __init__(self, compress: bool) -> None:
        super().__init__()
        self._short = RdbSink(compress)
        #: RDB data, or the pieces of a long string.
        self._parts: deque[bytes | list[bytes]] = deque()

    def encode_items(self) -> Iterator[None]:
        items, self.items = self.items, []
        for kind, item in items:
            if isinstance(item, bytes) and len(item) > STEP_BYTES:
                yield from self.string_in_steps(item[at : at + STEP_BYTES] for at in range(0, len(item), STEP_BYTES))
                continue
            write_module_item(kind, item, self._short)
            if self._short.size >= STEP_BYTES:
                self._parts.append(self._short.take())
                yield

    def string_in_steps(self, parts: Iterable[bytes | memoryview]) -> Iterator[None]:
        yield from self.encode_items()
        pieces: list[bytes] = []
        rest = b""
        for part in parts:
            rest += part
            whole = len(rest) - len(rest) % STEP_BYTES
            pieces += [rest[at : at + STEP_BYTES] for at in range(0, whole, STEP_BYTES)]
            rest = rest[whole:]
            yield
        self._short.write_length(MODULE_STRING)
        self._parts += [self._short.take(), [*pieces, rest]]

    def write_in_steps(self, sink: RdbSink) -> Iterator[None]:
        while self._parts:
            part = self._parts.popleft()
            if isinstance(part, bytes):
                sink.write_bytes(part)
            else:
                yield from write_pieces(part, sink)
            yield
        sink.write_bytes(self._short.take())
        sink.write_length(MODULE_END)
