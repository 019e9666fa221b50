"""XNACK: a consumer returns pending entries to its group."""

from __future__ import annotations

from enum import Enum, auto

from miniredis.commands.arguments import INT32_MAX, parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.key_specs import UPDATE_KEY
from miniredis.commands.streams.stream_arguments import existing_group, parse_strict_id, write_stream
from miniredis.datatypes.streams.stream_groups import MAX_DELIVERIES
from miniredis.resp.errors import error, printed
from miniredis.resp.numbers import parse_int64

group = CommandGroup("stream")


class ReleaseMode(Enum):
    """What XNACK does with an entry's number of deliveries."""

    SILENT = auto()  # it does not count as a delivery
    FAIL = auto()  # it counts
    FATAL = auto()  # no consumer can process the entry: the count becomes the maximum


class Release:
    """The arguments of XNACK after its group."""

    def __init__(self, argv: list[bytes]) -> None:
        word = argv[3].lower()
        if word == b"silent":
            self.mode = ReleaseMode.SILENT
        elif word == b"fail":
            self.mode = ReleaseMode.FAIL
        elif word == b"fatal":
            self.mode = ReleaseMode.FATAL
        else:
            raise error(b"mode must be SILENT, FAIL, or FATAL")
        self.force: bool = False
        self.deliveries: int = -1  # -1: the mode decides
        arguments: list[bytes] = []
        index = 4
        while index < len(argv):
            option = argv[index].lower()
            more = len(argv) - 1 - index
            if option == b"ids" and more > 0:
                count = parse_int64(argv[index + 1])
                if count is None or not 1 <= count <= INT32_MAX:
                    raise error(b"numids must be a positive integer")
                if count > more - 1:
                    raise error(b"number of IDs doesn't match numids")
                arguments = argv[index + 2 : index + 2 + count]
                index += 2 + count
            elif option == b"force":
                self.force = True
                index += 1
            elif option == b"retrycount" and more > 0:
                self.deliveries = parse_int(argv[index + 1])
                if self.deliveries < 0:
                    raise error(b"Invalid RETRYCOUNT value, must be >= 0")
                index += 2
            else:
                raise error(b"Unrecognized XNACK option '" + printed(argv[index]) + b"'")
        if not arguments:
            raise error(b"syntax error, expected IDS keyword")
        self.ids: list[int] = [parse_strict_id(argument) for argument in arguments]

    def count_after(self, deliveries: int) -> int:
        """The delivery count after the release; `deliveries` is the count before it."""
        if self.deliveries >= 0:
            return self.deliveries
        if self.mode == ReleaseMode.FATAL:
            return MAX_DELIVERIES
        return max(deliveries - 1, 0) if self.mode == ReleaseMode.SILENT else deliveries


@group.command(
    "XNACK",
    flags="write fast",
    keys=UPDATE_KEY,
    since="8.8.0",
    summary="Returns pending entries to their group, so that another consumer can claim them; counts them.",
    syntax="key group <SILENT | FAIL | FATAL> <IDS numids:integer id [id ...]> [RETRYCOUNT count] [FORCE]",
    reply="int",
)
def xnack(ctx: Context, argv: list[bytes]) -> object:
    stream = write_stream(ctx, argv[1])
    found = existing_group(stream, argv[1], argv[2])
    assert stream is not None
    release = Release(argv)
    released = 0
    for entry_id in release.ids:
        pending = found.pending.get(entry_id)
        if pending is None and not (release.force and stream.get(entry_id) is not None):
            continue
        found.release(entry_id, release.count_after(0 if pending is None else pending.deliveries))
        released += 1
    if released > 0:
        ctx.dirty(released)
        ctx.touch(argv[1])  # consumers that are blocked with CLAIM try again
    return released
