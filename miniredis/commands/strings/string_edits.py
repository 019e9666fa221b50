"""Commands for parts of strings, and the longest common subsequence."""

from typing import Final

from miniredis.commands.arguments import parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.key_specs import INSERT_KEY, READ_KEY, TEST_KEY, UPDATE_KEY
from miniredis.commands.lookup import edit_string, view_string, write_string
from miniredis.datatypes.strings.strings import CommonSubsequence
from miniredis.keyspace.effects import NOTIFY_STRING
from miniredis.resp.errors import error, syntax_error
from miniredis.resp.replies import MapReply

group = CommandGroup("string")

#: The lowest `proto-max-bulk-len`: shorter strings are valid whatever the configuration.
_ALWAYS_ALLOWED: Final = 1 << 20
_LONGEST_REPLAYED: Final = 1 << 34


def length_limit(ctx: Context) -> int:
    """`proto-max-bulk-len`; a replayed command may come from a time or a server with a higher one."""
    limit = ctx.server.config.int("proto-max-bulk-len")
    return limit if ctx.client.has_limits() else max(limit, _LONGEST_REPLAYED)


def check_length(ctx: Context, length: int) -> None:
    """Raise an error if a string of this length would exceed `proto-max-bulk-len`."""
    if length > _ALWAYS_ALLOWED and length > length_limit(ctx):
        raise error(b"string exceeds maximum allowed size (proto-max-bulk-len)")


@group.command(
    "STRLEN",
    flags="readonly fast",
    keys=TEST_KEY,
    since="2.2.0",
    summary="Returns the length of the string at a key.",
    syntax="key",
    reply="int",
)
def strlen(ctx: Context, argv: list[bytes]) -> object:
    value = view_string(ctx, argv[1])
    return 0 if value is None else len(value)


@group.command(
    "APPEND",
    flags="write denyoom fast",
    keys=INSERT_KEY,
    since="2.0.0",
    complexity="O(M) where M is the length of what is appended.",
    summary="Appends to the string at a key, or creates it.",
    syntax="key value",
    reply="int",
)
def append(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    tail = argv[2]
    old = write_string(ctx, key)
    if old is None:
        ctx.db.put(key, tail)
        length = len(tail)
    else:
        length = len(old) + len(tail)
        check_length(ctx, length)
        edited = edit_string(ctx, key, old, 0)
        edited += tail
    ctx.changed(NOTIFY_STRING, b"append", key)
    return length


@group.command(
    "SETRANGE",
    flags="write denyoom",
    keys=UPDATE_KEY,
    since="2.2.0",
    complexity="O(M) where M is the length of the value, and of the zeros before it.",
    summary="Overwrites a part of a string; zero bytes are added if it is too short.",
    syntax="key offset value",
    reply="int",
)
def setrange(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    piece = argv[3]
    offset = parse_int(argv[2])
    if offset < 0:
        raise error(b"offset is out of range")
    old = write_string(ctx, key)
    if not piece:
        return 0 if old is None else len(old)
    end = offset + len(piece)
    check_length(ctx, end)
    edited = edit_string(ctx, key, old, end)
    edited[offset:end] = piece
    ctx.changed(NOTIFY_STRING, b"setrange", key)
    return len(edited)


def _getrange(ctx: Context, argv: list[bytes]) -> object:
    start = parse_int(argv[2])
    end = parse_int(argv[3])
    value = view_string(ctx, argv[1])
    if value is None:
        return b""
    length = len(value)
    if start < 0:
        if end < 0 and start > end:
            return b""
        start = max(start + length, 0)
    if end < 0:
        end = max(end + length, 0)
    return bytes(value[start : end + 1])


@group.command(
    "GETRANGE",
    flags="readonly",
    keys=READ_KEY,
    since="2.4.0",
    complexity="O(N) where N is the length of the reply.",
    summary="Returns a part of the string at a key.",
    syntax="key start end",
    reply="text",
)
def getrange(ctx: Context, argv: list[bytes]) -> object:
    return _getrange(ctx, argv)


@group.command(
    "SUBSTR",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the length of the reply.",
    summary="Returns a part of the string at a key.",
    syntax="key start end",
    reply="text",
    deprecated="2.0.0, GETRANGE",
)
def substr(ctx: Context, argv: list[bytes]) -> object:
    return _getrange(ctx, argv)


class _LcsOptions:
    """The options of LCS after the keys."""

    def __init__(self, argv: list[bytes]) -> None:
        self.length_only = False
        self.ranges = False
        self.with_lengths = False
        self.least_length = 0
        at = 3
        while at < len(argv):
            word = argv[at].upper()
            at += 1
            if word == b"IDX":
                self.ranges = True
            elif word == b"LEN":
                self.length_only = True
            elif word == b"WITHMATCHLEN":
                self.with_lengths = True
            elif word == b"MINMATCHLEN" and at < len(argv):
                self.least_length = parse_int(argv[at])
                at += 1
            else:
                raise syntax_error()
        if self.ranges and self.length_only:
            raise error(b"If you want both the length and indexes, please just use IDX.")


def _string_for_lcs(ctx: Context, key: bytes) -> bytes:
    value = ctx.db.lookup(key)
    if value is None:
        return b""
    if not isinstance(value, (bytes, bytearray)):
        raise error(b"The specified keys must contain string values")
    return bytes(value)


@group.command(
    "LCS",
    flags="readonly",
    keys="index:1>range:last1/step1/limit0[RO+access]",
    since="7.0.0",
    complexity="O(N*M/64) where N and M are the lengths of the strings.",
    summary="Finds the longest common subsequence of two strings.",
    syntax="key1 key2 [LEN] [IDX] [MINMATCHLEN min-match-len] [WITHMATCHLEN]",
    reply="text; idx: mapping-any; len: int",
)
def lcs(ctx: Context, argv: list[bytes]) -> object:
    a = _string_for_lcs(ctx, argv[1])
    b = _string_for_lcs(ctx, argv[2])
    options = _LcsOptions(argv)
    # The size of Redis's table; ours needs a thirty-second of it, but the limit should be the same.
    if (len(a) + 1) * (len(b) + 1) * 4 > length_limit(ctx):
        raise error(b"Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len")
    common = CommonSubsequence(a, b)
    if options.length_only:
        return common.length
    if not options.ranges:
        return common.text()
    matches: list[object] = []
    for shared in common.ranges():
        if shared.length >= options.least_length:
            match: list[object] = [
                [shared.a_first, shared.a_first + shared.length - 1],
                [shared.b_first, shared.b_first + shared.length - 1],
            ]
            if options.with_lengths:
                match.append(shared.length)
            matches.append(match)
    return MapReply([b"matches", matches, b"len", common.length])
