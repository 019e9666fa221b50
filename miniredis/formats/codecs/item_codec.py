"""The parts that the codecs of collections share.  Each takes some items, so a large value can be written in steps."""

from collections.abc import Callable, Iterator
from typing import Final

from miniredis.formats.rdb_primitives import RdbSink
from miniredis.formats.registry import ITEMS_PER_COMMAND, CommandSink

#: The size of a command with a piece of a value, unless one element is larger.
PIECE_BYTES: Final = 256 << 10
#: Stands for the earliest expiry in the format of Valkey, which has none.
FOR_VALKEY: Final = -1

#: The expiry of an item, or None.
type ExpiryOf = Callable[[bytes], int | None]


def save_expiring_head(count: int, earliest_ms: int, sink: RdbSink) -> None:
    """Begin a hash or a set whose items may expire."""
    if earliest_ms != FOR_VALKEY:
        sink.write_milliseconds(earliest_ms)
    sink.write_length(count)


def save_expiring(texts: list[bytes], width: int, expiry_of: ExpiryOf, earliest_ms: int, sink: RdbSink) -> None:
    """Write items of `width` texts each.

    Redis has before an item 0 for no expiry, or its difference to the earliest plus 1.  Valkey has its time after it.
    """
    for at in range(0, len(texts), width):
        found = expiry_of(texts[at])
        at_ms = -1 if found is None else found
        if earliest_ms != FOR_VALKEY:
            sink.write_length(0 if at_ms < 0 else at_ms - earliest_ms + 1)
        sink.write_string(texts[at])
        if width == 2:
            sink.write_string(texts[at + 1])
        if earliest_ms == FOR_VALKEY:
            sink.write_milliseconds(at_ms)


def save_all_expiring(
    texts: list[bytes], width: int, expiries: dict[bytes, int], for_valkey: bool, sink: RdbSink
) -> None:
    earliest_ms = FOR_VALKEY if for_valkey else min(expiries.values())
    save_expiring_head(len(texts) // width, earliest_ms, sink)
    save_expiring(texts, width, expiries.get, earliest_ms, sink)


def replay_items(head: list[bytes], texts: list[bytes], width: int, sink: CommandSink) -> Iterator[None]:
    """Send commands that begin with `head` and have some items each; a step for each command."""
    start = 0
    while start < len(texts):
        end, last, size = start, min(start + width * ITEMS_PER_COMMAND, len(texts)), 0
        while end < last and size < PIECE_BYTES:
            end += width
            size += len(texts[end - 1])
        sink.command(head + texts[start:end])
        start = end
        yield


def replay_members(
    key: bytes, texts: list[bytes], width: int, expiries: dict[bytes, int], sink: CommandSink
) -> Iterator[None]:
    """Send the members of a set, or with a `width` of 2 the fields and values of a hash."""
    yield from replay_items([b"HMSET" if width == 2 else b"SADD", key], texts, width, sink)
    name, word = (b"HPEXPIREAT", b"FIELDS") if width == 2 else (b"SPEXPIREAT", b"MEMBERS")
    for item, at_ms in expiries.items():
        sink.command([name, key, b"%d" % at_ms, word, b"1", item])


def at_once(steps: Iterator[None]) -> None:
    for _ in steps:
        pass
