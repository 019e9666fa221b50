"""Helpers of the Bloom and cuckoo filter commands: size limits, error replies, chunks of SCANDUMP."""

from typing import Final

from miniredis.formats.errors import FormatError
from miniredis.modules.api import Context
from miniredis.modules.bloom_directives import MAX_BYTES
from miniredis.resp.errors import ReplyError, error
from miniredis.resp.numbers import parse_int64

#: The largest chunk of SCANDUMP.
CHUNK_BYTES: Final = 16 << 20
WITHOUT_LIMIT: Final = 1 << 40


def most_bytes(ctx: Context) -> int:
    """The size limit of a filter.

    Commands from the primary, the log or a slot migration have no limit, because they were accepted before.
    """
    if not ctx.client.has_limits():
        return WITHOUT_LIMIT
    return ctx.server.config.int(MAX_BYTES.name)


def plain_error(text: bytes) -> ReplyError:
    """An error reply without a code such as ERR; these modules have many."""
    return ReplyError(text)


def item_exists() -> ReplyError:
    return error(b"item exists")


def not_found() -> ReplyError:
    return error(b"not found")


def too_large() -> ReplyError:
    """The error reply for a filter that would exceed bf.max-filter-bytes."""
    return error(b"Insufficient memory to create filter")


def integer(text: bytes, refusal: bytes) -> int:
    number = parse_int64(text)
    if number is None:
        raise plain_error(refusal)
    return number


def chunk_at(parts: list[bytearray], position: int) -> bytes:
    """One chunk from the bytes of all parts, which count as one string; it ends at the end of a part."""
    for part in parts:
        if position < len(part):
            return bytes(part[position : position + CHUNK_BYTES])
        position -= len(part)
    return b""


def put_chunk(parts: list[bytearray], position: int, data: bytes) -> None:
    """Write a chunk to its position.  Raises FormatError if it does not lie within one part."""
    for part in parts:
        if 0 <= position < len(part):
            if position + len(data) > len(part):
                break
            part[position : position + len(data)] = data
            return
        position -= len(part)
    raise FormatError("a chunk that lies outside of the filter")
