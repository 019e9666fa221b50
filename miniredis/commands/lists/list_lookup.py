"""List lookup for commands: checks the type."""

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.footprint import Footprint
from miniredis.datatypes.lists.lists import ListValue
from miniredis.resp.errors import wrong_type


def read_list(ctx: Context, key: bytes) -> ListValue | None:
    """The list at `key` for a command that only reads."""
    value = ctx.db.lookup(key)
    if value is None or isinstance(value, ListValue):
        return value
    raise wrong_type()


def write_list(ctx: Context, key: bytes) -> ListValue | None:
    """The list at `key` for a command that changes it."""
    value = ctx.db.lookup_write(key)
    if value is None or isinstance(value, ListValue):
        return value
    raise wrong_type()


def at_head(argv: list[bytes], key: bytes, value: object) -> int:
    return 0


def at_tail(argv: list[bytes], key: bytes, value: object) -> int:
    return -1


AT_HEAD: Final = Footprint(first_item=at_head)
AT_TAIL: Final = Footprint(first_item=at_tail)
