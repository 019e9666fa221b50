"""The codec for arrays: elements with their indexes, in the format of Redis 8.8."""

from collections.abc import Iterator
from typing import Final

from miniredis.datatypes.arrays import MAX_INDEX, NO_CURSOR, ArrayValue
from miniredis.formats.digest import digest_mix
from miniredis.formats.errors import FormatError
from miniredis.formats.long_strings import STEP_BYTES
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.registry import ITEMS_PER_COMMAND, CommandSink, CountedLoader, ValueCodec, ValueLoader

TYPE_ARRAY: Final = 28
#: Indexes and their elements.
type Items = list[tuple[int, bytes]]

# Formats of an element.
_TEXT: Final = 0
_INTEGER: Final = 1
_DOUBLE: Final = 2
_SHORT_TEXT: Final = 3

#: Added to the digest for each empty index.
EMPTY_PLACE: Final = b"(null)"
#: For longer gaps, the digest contains the number of empty indexes instead.  Redis loops over all, which can take
#: years.
LONGEST_GAP: Final = 100_000


class ArrayCodec(ValueCodec):
    def type_name(self) -> bytes:
        return b"array"

    def digest_number(self) -> int:
        return 7

    def codes(self) -> list[int]:
        return [TYPE_ARRAY]

    def code_for(self, value: object) -> int:
        return TYPE_ARRAY

    def save(self, value: object, sink: RdbSink) -> None:
        assert isinstance(value, ArrayValue)
        for _ in save_in_steps(value.size(), value.cursor, _items_by_slice(value), sink):
            pass

    def load(self, code: int, version: int) -> ValueLoader:
        return _ArrayLoader()

    def digest(self, value: object, digest: int) -> int:
        assert isinstance(value, ArrayValue)
        place = 0
        for number in value.slices_between(0, MAX_INDEX):
            for index, element in value.items_of(number, 0, MAX_INDEX):
                if index - place > LONGEST_GAP:
                    digest = digest_mix(digest, b"%d" % (index - place))
                else:
                    for _ in range(index - place):
                        digest = digest_mix(digest, EMPTY_PLACE)
                digest = digest_mix(digest, element)
                place = index + 1
        return digest

    def replay(self, key: bytes, value: object, sink: CommandSink) -> None:
        assert isinstance(value, ArrayValue)
        for _ in replay_in_steps(key, value.cursor, _items_by_slice(value), sink):
            pass

    def free_effort(self, value: object) -> int:
        assert isinstance(value, ArrayValue)
        return value.size()


def _items_by_slice(value: ArrayValue) -> Iterator[Items]:
    for number in value.slices_between(0, MAX_INDEX):
        yield value.items_of(number, 0, MAX_INDEX)


def save_in_steps(size: int, cursor: int, slices: Iterator[Items], sink: RdbSink) -> Iterator[None]:
    sink.write_length(size)
    if cursor == NO_CURSOR:
        sink.write_length(0)
    else:
        sink.write_length(1)
        sink.write_length(cursor)
    for items in slices:
        for index, element in items:
            sink.write_length(index)
            sink.write_length(_TEXT)
            sink.write_string(element)
            if sink.size >= STEP_BYTES:
                yield


def replay_in_steps(key: bytes, cursor: int, slices: Iterator[Items], sink: CommandSink) -> Iterator[None]:
    for items in slices:
        for start in range(0, len(items), ITEMS_PER_COMMAND):
            command = [b"ARMSET", key]
            for index, element in items[start : start + ITEMS_PER_COMMAND]:
                command += [b"%d" % index, element]
            sink.command(command)
            yield
    if cursor != NO_CURSOR:
        sink.command([b"ARSEEK", key, b"%d" % (cursor + 1)])


class _ArrayLoader(CountedLoader):
    """Reads the count, the cursor if there is one, and the elements by ascending index."""

    def __init__(self) -> None:
        super().__init__()
        self._array = ArrayValue()
        self._has_cursor: bool = False

    def _read_item(self, source: RdbSource) -> None:
        array = self._array
        if not self._has_cursor:
            cursor = NO_CURSOR
            if source.read_length():
                cursor = source.read_length()
                if cursor > MAX_INDEX:
                    raise FormatError("the cursor of an array is too high")
        index = source.read_length()
        tag = source.read_length()
        if tag in (_TEXT, _SHORT_TEXT):
            element = source.read_string()
        elif tag == _INTEGER:
            number = source.read_unsigned(8)
            element = b"%d" % (number - (1 << 64) if number >> 63 else number)
        elif tag == _DOUBLE:
            element = repr(source.read_double()).encode()
        else:
            raise FormatError(f"an element of an array has the unknown tag {tag}")
        if index > MAX_INDEX:
            raise FormatError("an index of an array is too high")
        if not self._has_cursor:
            self._has_cursor = True
            array.cursor = cursor
        if not array.put(index, element):
            raise FormatError("an array has an index twice")

    def _complete(self) -> None:
        self.value = self._array
