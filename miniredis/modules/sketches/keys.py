"""Helpers of all sketch commands: load the sketch of a key, parse numbers."""

from typing import Final

from miniredis.commands.context import Context
from miniredis.modules.values import ModuleValue, read_value, write_value
from miniredis.resp.errors import ReplyError
from miniredis.resp.numbers import parse_int64

COUNT_MIN_MISSING: Final = b"CMS: key does not exist"
TOP_K_MISSING: Final = b"TopK: key does not exist"
DIGEST_MISSING: Final = b"ERR T-Digest: key does not exist"


def sketch_to_read[V: ModuleValue](ctx: Context, key: bytes, kind: type[V], missing: bytes) -> V:
    """The sketch at `key`; raises an error reply with the text `missing` if the key does not exist."""
    found = read_value(ctx, key, kind)
    if found is None:
        raise ReplyError(missing)
    return found


def sketch_to_change[V: ModuleValue](ctx: Context, key: bytes, kind: type[V], missing: bytes) -> V:
    found = write_value(ctx, key, kind)
    if found is None:
        raise ReplyError(missing)
    return found


def positive(text: bytes, most: int, refusal: bytes) -> int:
    """Parse a number from 1 to `most`; raises an error reply with the text `refusal`."""
    number = parse_int64(text)
    if number is None or not 1 <= number <= most:
        raise ReplyError(refusal)
    return number
