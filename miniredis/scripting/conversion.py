"""Converts replies of commands for scripts, and arguments of scripts for commands.

Integers become numbers, bulk strings strings, and arrays tables; statuses and errors become tables with the field `ok`
or `err`.  Null is false in RESP2 and nil in RESP3.  RESP3 also has maps, sets, doubles and similar types, which become
tables with a field that names the type.
"""

from math import copysign
from typing import Final

from miniredis.resp.encoder import encode_reply
from miniredis.resp.errors import ReplyError
from miniredis.resp.numbers import format_double
from miniredis.resp.replies import (
    Attribute,
    BigNumber,
    Double,
    EncodedItems,
    MapReply,
    Preencoded,
    Push,
    SetReply,
    Status,
    Verbatim,
)
from miniredis.scripting.host import ENCODED, FAILURE, STATUS, TABLE
from miniredis.scripting.sandbox import ITEM_BYTES, Sandbox

NO_MEMORY: Final = b"OOM script memory"


def to_lua(sandbox: Sandbox, reply: object, resp: int) -> object:
    """Convert a reply for Lua: to a plain value, or to (value, STATUS, TABLE or FAILURE)."""
    if isinstance(reply, bytes):
        if len(reply) > 4096 and not sandbox.has_room_for_reply(len(reply)):
            return NO_MEMORY, FAILURE
        return reply
    if isinstance(reply, Preencoded):
        return encoded_to_lua(sandbox, reply.data, resp)
    if isinstance(reply, bool):
        if resp == 3:  # two returns: in one expression, compiled code would convert it to a number
            return reply
        return int(reply)
    if isinstance(reply, int):
        return reply
    if reply is None:
        return False if resp == 2 else None
    if isinstance(reply, Status):
        return reply.text, STATUS
    if isinstance(reply, ReplyError):
        return reply.message, FAILURE
    if isinstance(reply, list):
        size = flat_size(reply)
        if size >= 0:  # a list of strings, by far the most frequent case, needs no conversion
            return (sandbox.flat_table(reply), TABLE) if sandbox.has_room_for_reply(size) else (NO_MEMORY, FAILURE)
    if resp == 2:
        if isinstance(reply, float):
            return format_double(reply)
        if isinstance(reply, MapReply):
            return to_lua(sandbox, reply.flat, resp)
        if sandbox.has_bridge() and (isinstance(reply, (EncodedItems, SetReply)) or type(reply) is list):
            data = encode_reply(reply, resp)
            if _fits_encoded(sandbox, data):
                return data, ENCODED
    tree = Tree(resp)
    value = tree.value(reply)
    if not sandbox.has_room_for_reply(tree.size):
        return NO_MEMORY, FAILURE
    if isinstance(value, (list, dict)):
        return sandbox.table(value), TABLE
    return value


def _fits_encoded(sandbox: Sandbox, data: bytes) -> bool:
    """Whether there is surely room for the values of an encoded reply; each of them has at least four bytes there."""
    size = len(data) * (ITEM_BYTES // 4)
    return size < sandbox.max_memory // 4 and sandbox.has_room_for_reply(size)


def flat_size(items: list[object]) -> int:
    """The approximate size of a list in Lua; -1 if not all items are strings."""
    size = ITEM_BYTES
    for item in items:
        if not isinstance(item, bytes):
            return -1
        size += len(item)
    return size + len(items) * ITEM_BYTES


def encoded_to_lua(sandbox: Sandbox, data: bytes, resp: int) -> object:
    """As `to_lua`, for a reply that is already encoded."""
    first = data[0] if data else 0
    if resp == 2 and first != 0 and first != 45 and sandbox.has_bridge() and _fits_encoded(sandbox, data):  # 45: -
        return data, ENCODED
    if first == 43:  # +
        return data[1:-2], STATUS
    if first == 58:  # :
        return int(data[1:-2])
    value, _ = parse_encoded(data, 0)
    return to_lua(sandbox, value, resp)


def parse_encoded(data: bytes, position: int) -> tuple[object, int]:
    """Decode a reply at this position; return it and its end.  Supports the types in prepared replies."""
    end = data.find(b"\r\n", position)
    if end < 0:
        return None, len(data)
    kind = data[position]
    line = data[position + 1 : end]
    position = end + 2
    if kind == 43:
        return Status(line), position
    if kind == 45:
        return ReplyError(line), position
    if kind == 58:
        return int(line), position
    if kind == 44:  # ,
        return Double(line), position
    size = -1 if kind == 95 else int(line)  # _
    if size < 0:
        return None, position
    if kind == 36:
        return data[position : position + size], position + size + 2
    items: list[object] = []
    for _ in range(2 * size if kind == 37 else size):  # %
        item, position = parse_encoded(data, position)
        items.append(item)
    return (MapReply(items) if kind == 37 else items), position


def words_of(arguments: tuple[object, ...]) -> list[bytes] | None:
    """The arguments of redis.call as bytes; None if one is neither a string nor a number."""
    argv: list[bytes] = []
    for argument in arguments:
        if isinstance(argument, bytes):
            argv.append(argument)
        elif isinstance(argument, bool):
            return None
        elif isinstance(argument, int):
            argv.append(b"%d" % argument if -(10**17) < argument < 10**17 else format_double(float(argument)))
        elif isinstance(argument, float) and argument.is_integer() and -1e17 < argument < 1e17:
            argv.append(b"%d" % int(argument))  # on Windows lupa passes integers above 32 bits as floats
        elif isinstance(argument, float):
            # The result of 0/0 in Lua has a sign, which Redis shows.
            is_negative_nan = argument != argument and copysign(1.0, argument) < 0
            argv.append(b"-nan" if is_negative_nan else format_double(argument))
        else:
            return None
    return argv


class Tree:
    """Converts a reply to lists, dicts and plain values; `size` is the approximate number of bytes in Lua."""

    def __init__(self, resp: int) -> None:
        self.resp = resp
        self.size = 0

    def value(self, reply: object) -> object:
        self.size += ITEM_BYTES
        if isinstance(reply, bytes):
            self.size += len(reply)
            return reply
        if isinstance(reply, bool):
            if self.resp == 3:
                return reply
            return int(reply)
        if isinstance(reply, int):
            return reply
        if isinstance(reply, list):
            return [self.value(item) for item in reply]
        if isinstance(reply, Status):
            return {b"ok": reply.text}
        if isinstance(reply, ReplyError):
            return {b"err": reply.message}
        if isinstance(reply, Preencoded):
            value, _ = parse_encoded(reply.data, 0)
            return self.value(value)
        if isinstance(reply, bytearray):
            return self.value(bytes(reply))
        return self._rare(reply)

    def _rare(self, reply: object) -> object:
        if isinstance(reply, (float, Double)):
            digits = reply.digits if isinstance(reply, Double) else format_double(reply)
            return {b"double": float(digits)} if self.resp == 3 else self.value(digits)
        if isinstance(reply, MapReply):
            if self.resp == 2:
                return [self.value(item) for item in reply.flat]
            # A script could not look up a name that is a table, as a status is elsewhere.
            names = [self.value(name.text if isinstance(name, Status) else name) for name in reply.flat[::2]]
            return {b"map": dict(zip(names, [self.value(item) for item in reply.flat[1::2]], strict=True))}
        if isinstance(reply, SetReply):
            members = [self.value(member) for member in reply.members]
            return members if self.resp == 2 else {b"set": dict.fromkeys(members, True)}
        if isinstance(reply, Verbatim):
            self.size += len(reply.text)
            if self.resp == 2:
                return reply.text
            return {b"verbatim_string": {b"string": reply.text, b"format": reply.form}}
        if isinstance(reply, BigNumber):
            return reply.digits if self.resp == 2 else {b"big_number": reply.digits}
        if isinstance(reply, Push):
            return [self.value(item) for item in reply.items]
        if isinstance(reply, EncodedItems):
            return self.value(Preencoded(encode_reply(reply, self.resp)))
        if isinstance(reply, Attribute):
            return self.value(reply.reply)
        return False if self.resp == 2 else None
