"""Loads the compressed bitmaps of Redis 8.12 as strings, which have the same bits.

A value is the length of the bitmap in bytes, and a string in the portable format of 64-bit Roaring bitmaps.  That is a
number of groups, each with the upper 32 bits of its positions, a header, and containers for 65,536 positions each.  A
container is a list of positions, a set of 65,536 bits, or a list of runs.  All numbers are little-endian.  Roaring
counts bits from the lowest of a byte, Redis from the highest.
"""

from dataclasses import dataclass
from struct import error as StructError
from struct import unpack_from
from typing import Final

from miniredis.formats.errors import FormatError, IncompleteError
from miniredis.formats.rdb_primitives import RdbSource
from miniredis.formats.registry import ValueLoader

#: The longest string that a client can create with the default of proto-max-bulk-len.
MAX_BYTES: Final = 512 << 20
WITH_RUNS: Final = 12347
WITHOUT_RUNS: Final = 12346
#: A group with runs contains the offsets of its containers only if it has at least this many.
FIRST_WITH_PLACES: Final = 4
CONTAINER_BYTES: Final = 8192
#: A container with more positions is a set of bits.
MAX_LISTED: Final = 4096
#: One step loads a limited number of elements; a set of bits counts as this many.
BITS_EFFORT: Final = 64

BITS: Final = 0
POSITIONS: Final = 1
RUNS: Final = 2

_REVERSED: Final = bytes([int(f"{byte:08b}"[::-1], 2) for byte in range(256)])


@dataclass(eq=False)
class Container:
    """One container: its data starts at `place` in the input, and sets bits of the string from `first_byte` on."""

    first_byte: int
    kind: int
    count: int
    place: int


def find_containers(blob: bytes) -> list[Container]:
    """The containers in the order of their positions.  Raises FormatError, or StructError if the input is too short."""
    found: list[Container] = []
    last_byte = -1
    groups: int = unpack_from("<Q", blob)[0]
    at = 8
    for _ in range(min(groups, len(blob))):
        upper, cookie = unpack_from("<IHxx", blob, at)
        at += 4
        flags = b""
        if cookie == WITH_RUNS:
            count = unpack_from("<H", blob, at + 2)[0] + 1
            at += 4
            flags = blob[at : at + (count + 7) // 8]
            at += len(flags)
        elif cookie == WITHOUT_RUNS:
            count = unpack_from("<I", blob, at + 4)[0]
            at += 8
        else:
            raise FormatError("not a compressed bitmap")
        head = at
        at += count * 4
        if not flags or count >= FIRST_WITH_PLACES:
            at += count * 4
        for index in range(count):
            key, size = unpack_from("<HH", blob, head + 4 * index)
            first_byte = (upper << 16 | key) * CONTAINER_BYTES
            if first_byte <= last_byte:
                raise FormatError("the parts of a compressed bitmap are not in order")
            last_byte = first_byte
            if flags and flags[index >> 3] >> (index & 7) & 1:
                runs: int = unpack_from("<H", blob, at)[0]
                found.append(Container(first_byte, RUNS, runs, at + 2))
                at += 2 + 4 * runs
            elif size < MAX_LISTED:
                found.append(Container(first_byte, POSITIONS, size + 1, at))
                at += 2 * (size + 1)
            else:
                found.append(Container(first_byte, BITS, BITS_EFFORT, at))
                at += CONTAINER_BYTES
    if at != len(blob):
        raise FormatError("the length of a compressed bitmap is not the sum of its parts")
    return found


def put(container: Container, blob: bytes, target: bytearray) -> None:
    """Set the bits of one container.  Raises IndexError for a bit after the end of `target`."""
    first_byte = container.first_byte
    at = container.place
    if container.kind == BITS:
        bits = blob[at : at + CONTAINER_BYTES].translate(_REVERSED)
        fitting = max(len(target) - first_byte, 0)
        if bits[fitting:].strip(b"\0"):
            raise IndexError
        target[first_byte : first_byte + CONTAINER_BYTES] = bits[:fitting]
    elif container.kind == POSITIONS:
        for position in unpack_from(f"<{container.count}H", blob, at):
            target[first_byte + (position >> 3)] |= 128 >> (position & 7)
    else:
        numbers = unpack_from(f"<{2 * container.count}H", blob, at)
        for index in range(0, len(numbers), 2):
            put_run(target, first_byte * 8 + numbers[index], numbers[index + 1] + 1)


def put_run(target: bytearray, first: int, count: int) -> None:
    """Set `count` bits from `first`.  Raises IndexError for a bit after the end of `target`."""
    last = first + count - 1
    head, tail = first >> 3, last >> 3
    head_bits = 255 >> (first & 7)
    tail_bits = 0xFF00 >> ((last & 7) + 1) & 255
    if head == tail:
        target[head] |= head_bits & tail_bits
        return
    target[tail] |= tail_bits
    target[head] |= head_bits
    target[head + 1 : tail] = b"\xff" * (tail - head - 1)


class BitmapLoader(ValueLoader):
    """Loads a compressed bitmap container by container."""

    def __init__(self) -> None:
        super().__init__()
        self._target: bytearray = bytearray()
        self._blob: bytes = b""
        self._left: list[Container] | None = None

    def advance(self, source: RdbSource, budget: int) -> bool:
        try:
            left = self._left
            if left is None:
                left = self._left = self._open(source)
            while left:
                if budget <= 0:
                    return False
                container = left.pop()
                put(container, self._blob, self._target)
                budget -= container.count
        except (StructError, IndexError) as problem:
            raise FormatError("a compressed bitmap is cut off, or longer than its length") from problem
        self.value = self._target
        return True

    def _open(self, source: RdbSource) -> list[Container]:
        position = source.position
        try:
            length = source.read_length()
            self._blob = source.read_string()
        except IncompleteError:
            source.position = position
            raise
        if length > MAX_BYTES:
            raise FormatError(f"a compressed bitmap of {length} bytes is longer than a string can be")
        found = find_containers(self._blob)
        self._target = bytearray(length)
        return found
