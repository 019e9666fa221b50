"""How the expiry of a sorted set's members is stored and replicated, so that Redis and Valkey skip it.

They have no such expiry.  A command that they do not know would end the loading of a log, and on a replica discard the
transaction around it; an unknown type would make a whole RDB file unreadable.  So

- a log and replicas get `ZREMRANGEBYLEX key "[ZPEXPIREAT time member" -`, with the time -1 for no expiry.  A range that
  ends at `-` is empty, so other servers do nothing;
- RDB data has an ordinary sorted set, and the times as its *extension* (`ValueCodec.extension`): their number, then
  each member and its time.
"""

from typing import Final

from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.resp.numbers import parse_int64

_MARK: Final = b"[ZPEXPIREAT "


def expiry_command(key: bytes, member: bytes, at_ms: int) -> list[bytes]:
    return [b"ZREMRANGEBYLEX", key, b"%b%d %b" % (_MARK, at_ms, member), b"-"]


def parse_expiry_command(argv: list[bytes]) -> tuple[bytes, int] | None:
    """The member and its time if these arguments of ZREMRANGEBYLEX are from `expiry_command`."""
    if argv[3] != b"-" or not argv[2].startswith(_MARK):
        return None
    time, blank, member = argv[2][len(_MARK) :].partition(b" ")
    at_ms = parse_int64(time)
    return (member, at_ms) if blank and at_ms is not None and at_ms >= -1 else None


def encode_expiries(expiries: dict[bytes, int]) -> bytes:
    sink = RdbSink(compress=False)
    sink.write_length(len(expiries))
    save_expiries(expiries, sink)
    return sink.take()


def save_expiries(expiries: dict[bytes, int], sink: RdbSink) -> None:
    for member, at_ms in expiries.items():
        sink.write_string(member)
        sink.write_milliseconds(at_ms)


def decode_expiries(extension: bytes) -> dict[bytes, int]:
    """Raises FormatError if the data is corrupt."""
    source = RdbSource(extension)
    source.finish()
    expiries: dict[bytes, int] = {}
    for _ in range(source.read_length()):
        member = source.read_string()
        expiries[member] = source.read_milliseconds()
    if not source.at_end():
        raise FormatError("bytes after the expiries of members")
    return expiries
