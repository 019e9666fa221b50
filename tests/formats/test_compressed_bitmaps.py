"""Compressed bitmaps of Redis 8.12 are loaded as strings with the same bits."""

from struct import pack

import pytest

from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.strings.bitmaps import set_bit
from miniredis.formats.codecs.bitmap_loader import MAX_BYTES
from miniredis.formats.errors import FormatError, IncompleteError
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.rdb_values import build_registry

REGISTRY = build_registry(EncodingLimits())
BITMAP = 33
#: A container: its number, how many positions it has, and its data.
type Part = tuple[int, int, bytes]


def positions(*found: int) -> tuple[int, bytes]:
    return len(found), pack(f"<{len(found)}H", *found)


def runs(*found: tuple[int, int]) -> tuple[int, bytes]:
    """Runs with their first positions and lengths."""
    numbers = [number for first, count in found for number in (first, count - 1)]
    return sum(count for _, count in found), pack(f"<H{len(numbers)}H", len(found), *numbers)


def group(upper: int, *parts: Part, with_runs: bool = False, places: bool = True) -> bytes:
    """The containers of positions that have the same upper 32 bits."""
    head = pack("<HHB", 12347, len(parts) - 1, (1 << len(parts)) - 1) if with_runs else pack("<II", 12346, len(parts))
    keys = b"".join(pack("<HH", number, count - 1) for number, count, _ in parts)
    return pack("<I", upper) + head + keys + bytes(4 * len(parts) * places) + b"".join(data for _, _, data in parts)


def load(length: int, *groups: bytes, budget: int = 1 << 60) -> object:
    sink = RdbSink()
    sink.write_length(length)
    sink.write_string(pack("<Q", len(groups)) + b"".join(groups))
    data = sink.take()
    loader = REGISTRY.loader(BITMAP, 17)
    source = RdbSource()
    for place in range(len(data)):
        with pytest.raises(IncompleteError):
            loader.advance(source, budget)
        source.feed(data[place : place + 1])
        source.refill()
    source.finish()
    while not loader.advance(source, budget):
        pass
    return loader.value


def bits(length: int, *found: int) -> bytes:
    value = bytearray(length)
    for position in found:
        set_bit(value, position, 1)
    return bytes(value)


def test_lists_of_positions_are_loaded() -> None:
    assert load(3, group(0, (0, *positions(0, 9, 23)))) == bits(3, 0, 9, 23)
    two = group(0, (0, *positions(7)), (2, *positions(1, 8)))
    assert load(20_000, two, budget=1) == bits(20_000, 7, 131_073, 131_080)
    assert load(2) == b"\0\0"
    assert load(0) == b""


def test_sets_of_bits_are_loaded() -> None:
    found = range(0, 65_536, 10)
    data = sum(1 << position for position in found).to_bytes(8192, "little")
    assert load(9000, group(0, (0, len(found), data))) == bits(9000, *found)
    shorter = [position for position in found if position < 60_000]
    data = sum(1 << position for position in shorter).to_bytes(8192, "little")
    assert load(7500, group(0, (0, len(shorter), data))) == bits(7500, *shorter)


def test_runs_are_loaded() -> None:
    found = runs((1, 3), (12, 1), (15, 2), (20, 30))
    expected = bits(7, 1, 2, 3, 12, 15, 16, *range(20, 50))
    assert load(7, group(0, (0, *found), with_runs=True, places=False)) == expected
    several = [(number, *runs((0, 8))) for number in range(4)]
    assert load(24_577, group(0, *several, with_runs=True)) == (b"\xff" + bytes(8191)) * 3 + b"\xff"


ONE = (0, *positions(8))


@pytest.mark.parametrize(
    ("length", "groups", "reason"),
    [
        (1, [group(0, ONE)], "longer than its length"),
        (1, [group(0, (0, *runs((0, 9))), with_runs=True, places=False)], "longer than its length"),
        (8191, [group(0, (0, 5000, bytes(8191) + b"\x01"))], "longer than its length"),
        (9, [group(1, ONE)], "longer than its length"),
        (9, [group(0, ONE)[:9]], "cut off"),
        (9, [group(0, ONE) + b"\0"], "not the sum of its parts"),
        (9, [group(0, ONE, ONE)], "not in order"),
        (9, [group(1, ONE), group(0, ONE)], "not in order"),
        (9, [pack("<III", 0, 12345, 0)], "not a compressed bitmap"),
        (MAX_BYTES + 1, [], "longer than a string can be"),
    ],
)
def test_corrupt_bitmaps_are_refused(length: int, groups: list[bytes], reason: str) -> None:
    with pytest.raises(FormatError, match=reason):
        load(length, *groups)
