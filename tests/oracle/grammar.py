"""The COMMAND DOCS of a real server, and pools of values for the random commands that drawn.py makes from them.

The pools are small, so that commands use each other's keys and members.  They also contain difficult values: limits of
integers, text instead of numbers, empty strings, infinity.

Omitted is what two correct servers answer differently: the time (of a relative expiry only its presence is compared),
random results, entry IDs chosen by the server, the order of scans; and what would exhaust the memory (huge offsets).
"""

from collections.abc import Sequence
from contextlib import closing
from typing import Final

from oracle.normalise import Normaliser, shape, unordered
from oracle.wire import Connection, frame_end

type Words = list[bytes]
type Tree = dict[bytes, object]

#: Groups of COMMAND DOCS with a sequence test of their own.
GROUPS: Final = ("string", "list", "hash", "set", "sorted-set", "stream", "bitmap", "hyperloglog", "geo", "generic")

#: Excluded from sequences because the result is random.
CHANCE: Final = {b"RANDOMKEY", b"SPOP"}
SCAN_ORDER: Final = {b"SCAN", b"HSCAN", b"SSCAN", b"ZSCAN"}
TIME_OR_USE: Final = {b"OBJECT IDLETIME", b"OBJECT FREQ", b"OBJECT REFCOUNT", b"XINFO CONSUMERS", b"TOUCH"}
PAYLOADS: Final = {b"DUMP", b"RESTORE", b"RESTORE-ASKING"}  # tests/oracle/files/test_payloads.py
OTHER_SERVERS: Final = {b"MIGRATE", b"WAIT", b"WAITAOF"}
HELP_TEXTS: Final = {b"OBJECT HELP", b"XGROUP HELP", b"XINFO HELP"}  # their texts are our own
INTERNALS: Final = {b"PFDEBUG", b"PFSELFTEST"}
LEFT_OUT: Final = CHANCE | SCAN_ORDER | TIME_OR_USE | PAYLOADS | OTHER_SERVERS | HELP_TEXTS | INTERNALS

KEYS: Final = (b"a", b"a", b"b", b"b", b"c", b"other")
SMALL: Final = (b"0", b"1", b"2", b"3", b"-1", b"-2", b"5", b"10", b"-100", b"100")
AWKWARD_INTEGERS: Final = (
    b"9223372036854775807", b"-9223372036854775808", b"9223372036854775808", b"-9223372036854775807", b"2147483648",
    b"x", b"", b"1.5", b"+1", b"01", b" 1", b"1e3", b"-0",
)  # fmt: skip
DOUBLES: Final = (b"0", b"1", b"1.5", b"-2", b"3.25", b"1e5", b"100", b"-0.1", b"2", b"3")
WHOLE: Final = (b"0", b"1", b"2", b"-2", b"100")
AWKWARD_DOUBLES: Final = (b"inf", b"-inf", b"nan", b"x", b"", b"1e400", b"0x10", b" 1", b"+1", b"-0", b"1e-320")
WORDS: Final = (b"a", b"b", b"c", b"d", b"e", b"1", b"2", b"-5", b"30", b"3.5", b"", b"long" * 20, b"\x00\xff", b"A")
PATTERNS: Final = (b"*", b"a*", b"[a-c]", b"?", b"w_*", b"*->*", b"h_*->f", b"#", b"nosort", b"\\*", b"[^a]*", b"")
ENTRY_IDS: Final = (b"1-1", b"1-2", b"2-0", b"3-1", b"5", b"7-7", b"0", b"0-0", b"1-*", b"9-*", b"2-1")
RANGE_IDS: Final = (
    *ENTRY_IDS,
    b"-",
    b"+",
    b"(1-1",
    b"(3",
    b"(",
    b"$",
    b">",
    b"-1",
    b"1-",
    b"x",
    b"18446744073709551615",
)
BORDERS: Final = (
    b"-inf",
    b"+inf",
    b"(1",
    b"(2",
    b"1",
    b"2",
    b"3",
    b"-",
    b"+",
    b"[a",
    b"(b",
    b"[c",
    b"[",
    b"(",
    b"0",
    b"-1",
)
FUTURE_SECONDS: Final = (b"100000000000", b"200000000000", b"1", b"0", b"-1")
FUTURE_MS: Final = (b"10000000000000", b"20000000000000", b"1", b"0", b"-1")
RELATIVE: Final = (b"100500", b"200500", b"0", b"-1")
FIELD_TYPES: Final = (b"u8", b"i8", b"u1", b"i64", b"u63", b"u64", b"i5", b"i0", b"x")
BIT_OFFSETS: Final = (b"0", b"1", b"7", b"8", b"#1", b"#2", b"100", b"-1", b"x", b"9223372036854775807", b"")
BYTE_OFFSETS: Final = (b"0", b"1", b"7", b"100", b"-1", b"9223372036854775807", b"x")

#: Names of arguments that count the arguments after them.
COUNTS: Final = (b"numkeys", b"numfields", b"num-vertices")
OFFSETS: Final[dict[bytes, Sequence[bytes]]] = {
    b"SETBIT": BIT_OFFSETS,
    b"GETBIT": BIT_OFFSETS,
    b"BITFIELD_RO": BIT_OFFSETS,
    b"SETRANGE": BYTE_OFFSETS,
}
SPECIAL: Final[dict[bytes, Sequence[bytes]]] = {
    b"group": (b"g", b"g", b"h"),
    b"consumer": (b"alice", b"bob"),
    b"start": RANGE_IDS,
    b"end": RANGE_IDS,
    b"min": BORDERS,
    b"max": BORDERS,
    b"db": (b"0", b"1", b"9", b"16", b"-1", b"x"),
    b"min-idle-time": (b"0", b"0", b"100000000", b"-1", b"x"),
    b"min-idle": (b"0", b"0", b"100000000"),
    b"encoding": FIELD_TYPES,
    b"timeout": (b"0", b"1", b"x", b"-1"),
    b"longitude": (b"13.361389", b"15.087269", b"0", b"-122.4", b"180", b"181", b"x"),
    b"latitude": (b"38.115556", b"37.502669", b"0", b"37.7", b"85", b"86", b"x"),
    b"radius": (b"0", b"1", b"200", b"5000", b"100000", b"-1", b"x"),
    b"width": (b"0", b"1", b"400", b"100000", b"-1", b"x"),
    b"height": (b"0", b"1", b"400", b"100000", b"-1", b"x"),
    b"unix-time-seconds": FUTURE_SECONDS,
    b"unix-time-milliseconds": FUTURE_MS,
    b"threshold": (b"0", b"1", b"2", b"3-1", b"5", b"x", b"-1"),
    b"ms": (b"0", b"1", b"x"),
}


def parse(reply: bytes) -> object:
    """A frame as Python values: maps as dicts, aggregates as lists, texts as bytes, integers as int."""
    return _parse(reply, 0)[0]


def _parse(data: bytes, start: int) -> tuple[object, int]:
    line_end = data.index(b"\r\n", start)
    kind, line, position = data[start : start + 1], data[start + 1 : line_end], line_end + 2
    if kind in b"$=!":
        length = int(line)
        return (None, position) if length < 0 else (data[position : position + length], position + length + 2)
    if kind in b"*~>%":
        items = []
        for _ in range(int(line) * (2 if kind == b"%" else 1)):
            item, position = _parse(data, position)
            items.append(item)
        return (dict(zip(items[::2], items[1::2], strict=True)) if kind == b"%" else items), position
    return (int(line) if kind == b":" else None if kind == b"_" else line), position


def documentation(connection: Connection) -> dict[bytes, Tree]:
    """COMMAND DOCS; it closes the connection."""
    with closing(connection):
        return parse(connection.pipeline([[b"HELLO", b"3"], [b"COMMAND", b"DOCS"]])[1])


def children(tree: Tree, name: bytes = b"arguments") -> list[Tree]:
    found = tree.get(name, [])
    assert isinstance(found, list)
    return found


def text(tree: Tree, name: bytes) -> bytes:
    found = tree.get(name, b"")
    assert isinstance(found, bytes)
    return found


def flags(tree: Tree) -> list[bytes]:
    found = tree.get(b"flags", [])
    assert isinstance(found, list)
    return found


def some_time(reply: bytes) -> bytes:
    """Whether there is an expiry, but not which: a relative one depends on the moment of the command."""
    return b":some\r\n" if reply[:1] == b":" and not reply.startswith((b":-", b":0")) else reply


def some_times(reply: bytes) -> bytes:
    """The same for a list of times."""
    if reply[:1] != b"*":
        return some_time(reply)
    start = reply.index(b"\r\n") + 2
    found = [reply[:start]]
    while start < len(reply):
        end = frame_end(reply, start)
        found.append(some_time(reply[start:end]))
        start = end
    return b"".join(found)


#: Commands for which Valkey 9.1 accepts any word instead of FIELDS.
WITHOUT_A_LOOK_AT_FIELDS: Final = (b"HTTL", b"HPTTL", b"HEXPIRETIME", b"HPEXPIRETIME", b"HPERSIST", b"HGETDEL")


def is_misread(words: Words) -> bool:
    """Whether Valkey 9.1 misinterprets the words and replies accordingly; see differences.py."""
    name = words[0].upper()
    if name == b"HSETEX" and b"-9223372036854775807" in words:
        return True  # as a number of fields
    if name in WITHOUT_A_LOOK_AT_FIELDS and len(words) > 2 and words[2].upper() != b"FIELDS":
        return True
    return name in (b"HGETEX", b"HSETEX") and len(words) > 1 and words[1].upper() == b"FIELDS"


def is_newer(words: Words) -> bool:
    """Whether redis-server 7.0 refuses what later versions, such as the one we report, accept; see differences.py."""
    name = words[0].upper()
    if name in (b"ZRANK", b"ZREVRANK"):
        return len(words) == 4  # WITHSCORE
    if name in (b"XREAD", b"XREADGROUP"):
        return b"+" in words
    if name == b"BITCOUNT":
        return len(words) == 3  # a start without an end
    if name.startswith(b"B"):
        return b"9223372036854775807" in words or b"9223372036854775808" in words  # as a timeout
    return name == b"LPOS" and b"-9223372036854775808" in words


def is_late(word: bytes) -> bool:
    """Whether a number, used as an expiry, is too large for a hash field in Redis."""
    return word.isdigit() and int(word) >= 10**11 and word != b"10000000000000" and word != b"20000000000000"


def is_wider(words: Words) -> bool:
    """Whether Redis 8 refuses what Valkey or earlier versions of miniredis accept; see differences.py."""
    name = words[0].upper()
    if name == b"HSETEX":
        return any(word.upper() in (b"NX", b"XX") for word in words) or any(map(is_late, words))
    if name == b"LREM" or name == b"LSET":
        return not {b"-9223372036854775808", b"-9223372036854775807", b"9223372036854775807"}.isdisjoint(words)
    if name in (b"HEXPIRE", b"HPEXPIRE", b"HEXPIREAT", b"HPEXPIREAT"):
        return sum(word.upper() in (b"NX", b"XX", b"GT", b"LT") for word in words) > 1 or any(map(is_late, words))
    if name == b"HGETEX":
        return any(map(is_late, words))
    return name == b"BITCOUNT" and len(words) == 3


#: Commands whose replies depend on time or on random choices.
NORMALISERS: Final[dict[bytes, Normaliser]] = {
    **dict.fromkeys((b"TTL", b"PTTL", b"EXPIRETIME", b"PEXPIRETIME"), some_time),
    **dict.fromkeys((b"HTTL", b"HPTTL", b"HEXPIRETIME", b"HPEXPIRETIME"), some_times),
    **dict.fromkeys((b"HRANDFIELD", b"SRANDMEMBER", b"ZRANDMEMBER", b"XPENDING", b"XINFO"), shape),
    **dict.fromkeys((b"SMEMBERS", b"SINTER", b"SUNION", b"SDIFF", b"HKEYS", b"HVALS", b"KEYS"), unordered),
}
