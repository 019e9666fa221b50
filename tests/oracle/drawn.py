"""Random valid and invalid commands, drawn with a seed from the COMMAND DOCS of a real server.

`Drawer.sequence` draws calls of commands: tokens, alternatives, repetitions, and counts that are right or wrong.
Words come from the pools of grammar.py and of this module, which are small, so that commands use each other's keys.
"""

from collections.abc import Sequence
from random import Random
from typing import Final

from oracle.grammar import (
    AWKWARD_DOUBLES,
    AWKWARD_INTEGERS,
    COUNTS,
    DOUBLES,
    ENTRY_IDS,
    FUTURE_MS,
    FUTURE_SECONDS,
    KEYS,
    OFFSETS,
    PATTERNS,
    RANGE_IDS,
    RELATIVE,
    SMALL,
    SPECIAL,
    WHOLE,
    WORDS,
    Tree,
    Words,
    children,
    flags,
    text,
)

#: Digests of XXH3 as DIGEST replies them: of "a", of "1", and some invalid ones.  With an invalid one, SET with GET
#: sends two replies in Redis 8.8.
DIGESTS: Final = (b"e6c632b61e964e1f", b"65cd25028f98f158", b"E6C632B61E964E1F", b"0" * 16, b"xyz", b"")
#: Array indexes, close together and at the edges of blocks.  DEBUG DIGEST visits every index up to the highest, which
#: therefore must not be 2**64 - 2.
INDEXES: Final = (
    *(b"0", b"1", b"2", b"3", b"5", b"10", b"0", b"1", b"2", b"63", b"64", b"4095", b"4096", b"70000"),
    *(b"18446744073709551615", b"18446744073709551616", b"-1", b"x", b"", b"01", b"1.0"),
)
HIGH_INDEXES: Final = (b"9223372036854775807", b"2147483648", b"9223372036854775808")
ELEMENTS: Final = (
    b"1",
    b"2",
    b"3.5",
    b"-7",
    b"10",
    b"abc",
    b"ABC",
    b"a1",
    b"",
    b"12345678",
    b"1e2",
    b"nan",
    b"long" * 20,
)
OF_ARRAYS: Final[dict[bytes, Sequence[bytes]]] = {
    b"index": INDEXES,
    b"start": (*INDEXES, b"-", b"+"),
    b"end": (*INDEXES, b"-", b"+"),
    b"value": ELEMENTS,
    b"size": (b"1", b"2", b"3", b"5", b"100", b"0", b"-1", b"x"),
    b"count": (b"1", b"2", b"3", b"0", b"100", b"-1", b"x"),
    b"limit": (b"1", b"2", b"3", b"0", b"100", b"-1", b"x"),
    b"string": (b"a", b"1", b"abc", b"A", b""),
    b"pattern": (b"*", b"?*", b"a*", b"?", b"[0-9]*", b"^a", b"[a-c]+$", b".", b"(", b"1|2", b""),
}
#: Values for arguments of a name, whatever the command.
NAMED: Final[dict[bytes, Sequence[bytes]]] = {
    **SPECIAL,
    b"ifdeq-digest": DIGESTS,
    b"ifdne-digest": DIGESTS,
    b"ifeq-value": (b"a", b"1", b"2", b"", b"b"),
    b"ifne-value": (b"a", b"1", b"2", b"", b"b"),
    b"lowerbound": (*SMALL, b"1.5", b"x", b"-9223372036854775808", b"inf", b""),
    b"upperbound": (*SMALL, b"1.5", b"x", b"9223372036854775807", b"nan", b"10", b"100"),
    b"pid": (b"p", b"q", b"p", b""),
    b"iid": (b"1", b"2", b"x", b"1", b""),
    b"idmp-duration": (b"1", b"100", b"86400", b"86401", b"0", b"x"),
    b"idmp-maxsize": (b"1", b"2", b"100", b"10000", b"10001", b"0", b"x"),
    b"stream-id": ENTRY_IDS,
}


#: The first command of half of the sequences of a group, so that later commands find data.
OPENINGS: Final[dict[str, str]] = {
    "stream": "XADD a 1-1 f v|XADD a 1-2 f v g w|XADD a 3-1 h x|XADD a 5-0 f v|XGROUP CREATE a g 0|XGROUP CREATE a h 1-2"
    "|XREADGROUP GROUP g alice COUNT 3 STREAMS a >|XREADGROUP GROUP g bob STREAMS a >|XREADGROUP GROUP h bob STREAMS a >"
    "|XADD b 2-1 f v|XADD b 7-7 f v|XGROUP CREATE b g 0|XREADGROUP GROUP g alice STREAMS b >",
    "hash": "HSET a a 1 b 2 c 3.5 d x|HSET b a 1 e 5|HEXPIREAT a 100000000000 FIELDS 1 b",
    "set": "SADD a a b c d|SADD b 1 2 30 -5|SADD c a b 1",
    "sorted-set": "ZADD lex 0 a 0 b 0 c 0 d 0 A 0 30|ZADD a 0 a 0 b 0 c 0 d|ZADD b 1 a 2 b 3 c 3.5 d|ZADD c 1 a 2 30 -2 e",
    "geo": "GEOADD a 13.361389 38.115556 a 15.087269 37.502669 b|GEOADD b 0 0 a -122.4 37.7 c 13.4 38.2 d",
    "list": "RPUSH a a b c d a|RPUSH b 1 2 30",
    "string": "SET a 1|SET b abcabc|SET c 3.5",
    "bitmap": "SET a abc|SET b 12345678|SETBIT c 100 1",
    "hyperloglog": "PFADD a a b c|PFADD b a 1 2",
    "array": "ARSET a 0 a 1 2 abc|ARINSERT b 1 2 3|ARRING c 3 a b 10 1.5",
    "generic": "SET a 5|RPUSH b 3 1 2|HSET c f 1",
}


class Drawer:
    """Draws commands of one group of a server's COMMAND DOCS, parsed as `docs`.

    The other arguments are names in upper case.  `left_out` are never drawn, and `also` are drawn in any group.
    `tame` get plain values only, because another server is the reference for difficult ones.
    """

    def __init__(self, docs: dict[bytes, Tree], groups: Sequence[str], left_out: set[bytes], also=(), tame=()) -> None:
        self._tame = tame
        self.groups = groups
        self.trees: dict[bytes, Tree] = {}
        for name, tree in sorted(docs.items()):
            if text(tree, b"group").decode() not in groups and name.upper() not in also:
                continue
            subcommands = tree.get(b"subcommands")
            assert subcommands is None or isinstance(subcommands, dict)
            for full_name, each in sorted((subcommands or {name: tree}).items()):
                readable = full_name.upper().replace(b"|", b" ")
                if readable not in left_out:
                    self.trees[readable] = each
        self.names = list(self.trees)

    def sequence(self, random: Random, length: int) -> list[Words]:
        """Commands of the group, one in twelve with a mistake, mixed with commands that create and delete keys."""
        found: list[Words] = []
        if random.random() < 0.5:
            for group in self.groups:
                found += [command.encode().split() for command in OPENINGS[group].split("|")]
        for _ in range(length):
            chance = random.random()
            if chance < 0.03:
                found.append(
                    random.choice([[b"SET", b"other", b"v"], [b"RPUSH", b"other", b"v"], [b"DEL", b"a", b"b"]])
                )
                continue
            name = random.choice(self.names)
            is_tame = name in self._tame
            words = [*name.split(), *_Call(random, name, is_tame).sequence(children(self.trees[name]))]
            if chance > 0.92 and not is_tame and len(words) > 1 and not name.endswith((b"RANDMEMBER", b"RANDFIELD")):
                words = spoiled(random, words)
            if name == b"SET" and b"GET" in map(bytes.upper, words):
                words = [DIGESTS[0] if word in DIGESTS else word for word in words]
            if (b"LEX" in name and name[:1] == b"Z") or b"BYLEX" in words:
                # Ranges by member are defined only where all scores are equal.
                words = [*words[:1], *(b"lex" if word in KEYS else word for word in words[1:3]), *words[3:]]
            if name == b"BITFIELD":
                # Where FAIL applies, Redis creates a key but logs nothing.
                words = [b"SAT" if word == b"FAIL" else word for word in words]
            if name.startswith(b"AR"):
                words = [b"7" if word in HIGH_INDEXES else word for word in words]
            found.append(words)
        return found


class _Call:
    """Draws the arguments of one call."""

    def __init__(self, random: Random, name: bytes, is_tame: bool) -> None:
        self.random = random
        self.name = name
        self.is_tame = is_tame

    def sequence(self, arguments: list[Tree]) -> Words:
        found: Words = []
        at = 0
        while at < len(arguments):
            tree = arguments[at]
            counted = arguments[at + 1] if at + 1 < len(arguments) else None
            if text(tree, b"name") in (*COUNTS, b"numids") and counted is not None and b"multiple" in flags(counted):
                times = self.random.choice((1, 1, 1, 2, 3))
                off = self.random.choice((1, -1)) if self.random.random() < 0.05 and not self.is_tame else 0
                token = text(tree, b"token")
                found += [token] if token else []
                found += [b"%d" % (times + off), *(word for _ in range(times) for word in self.one(counted))]
                at += 2
            else:
                found += self.argument(tree)
                at += 1
        return found

    def argument(self, tree: Tree) -> Words:
        """An argument as often as it may be repeated; an optional one is present in two of five calls."""
        if b"optional" in flags(tree) and self.random.random() < 0.6:
            return []
        if b"multiple" not in flags(tree):
            return self.one(tree)
        found = [word for _ in range(self.random.choice((1, 1, 2, 3))) for word in self.one(tree)]
        token = text(tree, b"token")
        return [token, *found] if token and b"multiple_token" not in flags(tree) else found

    def one(self, tree: Tree) -> Words:
        kind, token = text(tree, b"type"), text(tree, b"token").strip(b'"')
        if self.name in (b"XREAD", b"XREADGROUP") and token == b"STREAMS":
            count = self.random.choice((1, 1, 2))
            known = (
                (b"0", b"1-1", b"3", b"$", b"+", b">", b"x")
                if self.name == b"XREAD"
                else (b">", b">", b">", b"0", b"1-1", b"$")
            )
            return [b"STREAMS", *self.random.choices(KEYS, k=count), *self.random.choices(known, k=count)]
        if kind == b"oneof":
            found = self.argument(self.random.choice(children(tree)))
        elif kind == b"block":
            found = self.sequence(children(tree))
        elif kind == b"pure-token":
            return [b"8-*" if token == b"*" else token]
        else:
            found = [self.value(tree)]
        once = token and not (b"multiple" in flags(tree) and b"multiple_token" not in flags(tree))
        return [token, *found] if once else found

    def value(self, tree: Tree) -> bytes:
        """A value for an argument, mostly of the right type."""
        return self.random.choice(self.pool(text(tree, b"type"), text(tree, b"name")))

    def pool(self, kind: bytes, own_name: bytes) -> Sequence[bytes]:
        name = self.name
        if kind == b"key":
            return KEYS
        if name.startswith(b"AR") and own_name in OF_ARRAYS:
            return OF_ARRAYS[own_name]
        if name.startswith(b"X"):
            if own_name in (b"id", b"last-id", b"lastid", b"max-deleted-id"):
                return ENTRY_IDS if name != b"XREAD" else RANGE_IDS
            if own_name == b"milliseconds":
                return (b"1", b"-1", b"x")
        if own_name == b"offset" and name in OFFSETS:
            return OFFSETS[name]
        if own_name in (b"seconds", b"milliseconds"):
            return RELATIVE[:2] if self.is_tame else RELATIVE
        if self.is_tame and own_name.startswith(b"unix-time"):
            return FUTURE_MS[:2] if own_name.endswith(b"milliseconds") else FUTURE_SECONDS[:2]
        by_rank = own_name in (b"start", b"end") and not name.startswith((b"X", b"ZRANGE"))
        if own_name in NAMED and not by_rank:
            return NAMED[own_name]
        if name.endswith((b"RANDMEMBER", b"RANDFIELD")):
            return SMALL
        awkward = self.random.random() < 0.12 and not self.is_tame
        if kind == b"integer" or by_rank:
            return AWKWARD_INTEGERS if awkward else SMALL
        if kind == b"double":
            return WHOLE if self.is_tame else AWKWARD_DOUBLES if awkward else DOUBLES  # Valkey has other fractions
        if kind == b"unix-time":
            return FUTURE_MS if own_name.endswith(b"milliseconds") else FUTURE_SECONDS
        return PATTERNS if kind == b"pattern" else WORDS


def spoiled(random: Random, words: Words) -> Words:
    """The call with one mistake: an argument too many or too few, repeated, replaced, or in another letter case."""
    words = list(words)
    at = random.randrange(1, len(words))
    match random.randrange(6):
        case 0:
            del words[at]
        case 1:
            words.insert(at, words[at])
        case 2:
            words[at] = random.choice([*AWKWARD_INTEGERS[:5], b"x", b"", b"COUNT", b"LIMIT", b"NX"])
        case 3:
            other = random.randrange(1, len(words))
            words[at], words[other] = words[other], words[at]
        case 4:
            words[at] = words[at].swapcase()
        case _:
            words.append(random.choice([b"x", b"1", b"COUNT", b"WITHSCORES"]))
    return words
