"""Random calls of any command, made from its declared syntax, with usual and extreme values on keys of every type."""

import struct
from random import Random

from miniredis.commands.syntax import Argument, parse_syntax

type Words = list[bytes]

#: For each family of commands: the prefixes of their names, and the commands that make its keys; % is 1 and 2.
FAMILIES = {
    "bloom": ("BF.", ["BF.RESERVE bloom% 0.1 2", "BF.ADD bloom% a"]),
    "cuckoo": ("CF.", ["CF.RESERVE cuckoo% 4", "CF.INSERT cuckoo% ITEMS a a a a a a b c d"]),
    "sketch": ("CMS.", ["CMS.INITBYDIM sketch% 4 2", "CMS.INCRBY sketch% a 4000000000"]),
    "top": ("TOPK.", ["TOPK.RESERVE top% 2 4 2 0.9", "TOPK.ADD top% a b c a"]),
    "digest": ("TDIGEST.", ["TDIGEST.CREATE digest% COMPRESSION 10", "TDIGEST.ADD digest% 1 2 1e308"]),
    "series": ("TS.", ["TS.ADD series% 1 1e200 DUPLICATE_POLICY sum", "TS.CREATE target%",
                       "TS.CREATERULE series% target% AGGREGATION std.p 10", "TS.ADD series% 2 1.7e308"]),
    "json": ("JSON.", ['JSON.SET json% $ {"a":[1,"x",{"a":[]}],"b":{"a":1e308,"b":true},"c":"x","d":1}']),
    "vectors": ("VADD VREM VSETATTR", ["VADD vectors% VALUES 2 1 2 a", "VADD vectors% VALUES 2 3 1 b"]),
    "words": ("FT.SUG", ["FT.SUGADD words% a 1"]),
    "hash": ("H FT.", ["HSET hash% a 1 b 9223372036854775807 c 1.7e308", "HEXPIRE hash% 1000 FIELDS 1 a"]),
    "stream": ("X", ["XADD stream% 1-1 a b", "XADD stream% 2-0 a b", "XGROUP CREATE stream% a 0",
                     "XREADGROUP GROUP a a COUNT 1 STREAMS stream% >"]),
    "zset": ("Z BZ", ["ZADD zset% 1 a inf b -inf c"]),
    "places": ("GEO", ["GEOADD places% 1 1 a 2 2 b"]),
    "list": ("L R BL BR SORT", ["RPUSH list% a b 1 2 a"]),
    "counter": ("PF", ["PFADD counter% a b"]),
    "array": ("AR", ["ARSET array% 1 a b 1"]),
    "set": ("SA SR SM SP SI SU SD SEX", ["SADD set% a b 1"]),
    "text": ("", ["SET text1 9223372036854775800", "SET text2 1.7e308 EX 1000"]),
}  # fmt: skip
SETUP = [
    line.replace("%", number).encode().split() for _, lines in FAMILIES.values() for number in "12" for line in lines
] + [b"FT.CREATE index PREFIX 1 hash SCHEMA a TEXT b NUMERIC".split()]

INTEGERS = b"0 1 1 1 2 2 3 10 15 48 100 -1".split()
EXTREME = [
    *b"9223372036854775807 -9223372036854775808 9223372036854775806 18446744073709551615 4611686018427387904".split(),
    *b"1e200 1.7e308 -1.7e308 5e-324 inf -inf nan -0 0.5".split(),
    b"0x" + b"f" * 300, b"9" * 400, b"", b"\xff\x00", b"labels",
]  # fmt: skip
DOCUMENTS = [b"1", b"1e308", b'"x"', b"null", b"[]", b'{"a":{"a":null}}', b"[" * 125 + b"]" * 125]
#: Usual values, by a part of the argument's name; the first that fits is taken.
BY_NAME = {
    "path": b"$ . $.a .b.a $..a $.* $..* $.a[0] $.b.new $.d $.c $..[0] $.a[-1].a $.*.b".split(),
    "json": DOCUMENTS,
    "attributes": [b'{"a":1}'],
    "aggregator": b"avg sum std.s var.p twa range count".split(),
    "num": [b"1", b"1", b"2"],
    "rate error prob decay": [b"0.5", b"0.01", b"1e-300"],
    "encoding": b"u8 i64 u63 i1".split(),
    "options": b"TEXT TAG NUMERIC".split(),
    "vector": [struct.pack("<2f", 1, 3e38), struct.pack("<2f", 0, 0)],
    "member field element item group consumer pivot term string alias dict label": b"a a b c new".split(),
}
IDS = b"1-1 2-0 0 3-* * > $ 18446744073709551615-18446744073709551615".split()


class Calls:
    """Draws calls; `extreme` is the share of values that are not usual ones."""

    def __init__(self, random: Random, extreme: float = 0.2) -> None:
        self._random = random
        self._extreme = extreme
        self._name = ""
        self._family = ""

    def draw(self, name: str, syntax: str) -> Words:
        self._name = name
        self._family = next(
            family for family, (starts, _) in FAMILIES.items() if name.startswith(tuple(starts.split() or [""]))
        )
        return [*name.encode().split(), *self._sequence(parse_syntax(syntax))]

    def _sequence(self, arguments: list[Argument]) -> Words:
        words: Words = []
        for argument in arguments:
            if argument.optional and self._random.random() < 0.65:
                continue
            for turn in range(self._random.choice((1, 1, 2)) if argument.multiple else 1):
                if argument.token and (turn == 0 or argument.repeats_token):
                    words.append(argument.token.encode())
                words += self._one(argument)
        return words

    def _one(self, argument: Argument) -> Words:
        if argument.kind == "pure-token":
            return []
        if argument.kind == "oneof":
            return self._sequence([self._random.choice(argument.parts)])
        if argument.kind == "block":
            return self._sequence(argument.parts)
        return [self._value(argument)]

    def _value(self, argument: Argument) -> bytes:
        random, name = self._random, argument.name.lower()
        if argument.kind == "key" or name.endswith("-key"):
            family = self._family if random.random() < 0.95 else random.choice(list(FAMILIES))
            own = ["target1", "target2"] if family == "series" else []
            return random.choice((f"{family}1", f"{family}1", f"{family}2", "new", "labels", *own)).encode()
        if random.random() < self._extreme:
            return random.choice(EXTREME)
        if argument.token == "CHUNK_SIZE":
            return b"48"
        if name == "index" and self._name.startswith("FT."):
            return random.choice((b"index", b"other"))
        if name.endswith("id") and self._family == "stream":
            return random.choice(IDS)
        for parts, values in BY_NAME.items():
            if any(part in name for part in parts.split()):
                return random.choice(values)
        return random.choice(INTEGERS)
