"""Draws calls of the commands on data, from their declared syntax or from templates.py.

A key is a tag, a kind and a number, such as `{a}list:1`.  Commands get keys of their kind, and values from small pools,
so that most of them succeed and find each other's data.
"""

import json
import re
from fnmatch import fnmatchcase
from functools import cache
from hashlib import sha1

from miniredis.app.assembly import declared_commands
from miniredis.commands.syntax import parse_syntax
from miniredis.formats.crc64 import crc64
from simulation import templates
from simulation.world import EPOCH_S

KINDS = list(templates.FREQUENT)
KEYS_OF_KIND = {"doc": 12, "string": 8, "json": 5, "stream": 2, "queue": 2, "tenant": 60, "ledger": 2}
KEYED = {*KINDS, *KEYS_OF_KIND}
#: Clients send these with their own logic.
OF_CLIENTS = (b"migrate", b"wait", b"waitaof", b"rm")
MEMBERS = "a b c d 1 2 30 naïve"
POOLS = {
    names: pool.encode().split()
    for names, pool in {
        "small start stop end increment decrement integer": "0 0 1 1 2 3 5 -1 -1 -2 10",
        "count limit exactly size rank weight len num-matches length maxcount idmp-maxsize": "1 1 2 3 9",
        "index offset min-match-len threshold": "0 1 2 3 7 64 300",
        "score min max score-min score-max float": "0 1 1.5 -2 3.25 100",
        "lowerbound": "-100 0",
        "upperbound maxsize idmp-duration radius width height": "200 5000",
        "longitude": "13.361389 15.087269 13.5",
        "latitude": "38.115556 37.502669 38",
        "cursor entries-read": "0",
        "bit": "0 1",
        "timeout": "0.02 0.1",
        "group": "g g h",
        "consumer": "alice bob",
        "min-idle-time ms": "0 0 20",
        "pattern": "* *a* *1",
        "type": "string hash list",
        "path prefix": "a ab abc b",
        "colour": "red green blue",
        "query": "* * hello world @g:{red} @g:{green|blue} -@g:{red} hel* @n:[0,2]",
        "ifdeq-digest ifdne-digest": "e6c632b61e964e1f 65cd25028f98f158",
    }.items()
}
POOLS = {name: pool for names, pool in POOLS.items() for name in names.split()}
PAYLOAD = b"\0\x05moved\x09\0"
CONSTANT_WORDS = {
    "script": templates.SCRIPT,
    "sha": sha1(templates.SCRIPT).hexdigest().encode(),
    "library": templates.LIBRARY,
    "payload": PAYLOAD + crc64(PAYLOAD).to_bytes(8, "little"),
}


def is_excused(name: str, excuses: dict[str, str]) -> bool:
    return any(fnmatchcase(name, pattern) for patterns in excuses.values() for pattern in patterns.split())


@cache
def repertoire(kind: str) -> list:
    """The rarer calls of a kind, or of "generic": each is a template, or a name with its parsed syntax."""
    instead = {each: templates.calls_in(text) for each, text in templates.INSTEAD.items()}
    replaced = [f"{call} " for calls in instead.values() for call in calls]

    def is_wanted(name: str) -> bool:
        is_replaced = any(call.startswith(f"{name.upper().replace('|', ' ')} ") for call in replaced)
        return not is_replaced and not is_excused(name, templates.EXCUSED)

    found = [call for call in templates.examples_of(kind) if is_wanted(call.split()[0])]
    for command in declared_commands():
        is_drawn = command.group == kind and command.code and command.name not in OF_CLIENTS
        if is_drawn and is_wanted(command.full_name.decode()):
            found.append((command.full_name.upper().split(b"|"), parse_syntax(command.syntax)))
    return found + instead.get(kind, [])


class Calls:
    """The calls of one client.  All keys have `tag`."""

    def __init__(self, world, plan, chance) -> None:
        self.world, self.plan, self.chance = world, plan, chance
        self.tag = "a"
        self._kind = "string"

    def draw(self) -> list[bytes]:
        chance = self.chance
        self._kind, luck = chance.choice(self.plan.kinds), chance.random()
        if luck < 0.03 and "expiry" in self.plan.features:
            return self.fill(f"PEXPIRE <{self._kind}> <10|100|1000>")
        if luck < (0.75 if self._kind == "doc" else 0.4):
            return self.fill(chance.choice(templates.calls_in(templates.FREQUENT[self._kind])))
        words = self.words(self._kind, chance.choice(repertoire("generic" if luck > 0.9 else self._kind)))
        return self.draw() if words[0] in self.refused() else words

    def refused(self) -> list[bytes]:
        """The commands that this installation cannot run."""
        features = self.plan.features
        refused = [b"RESTORE"] * ("renamed" in features) + [b"BLESS"] * ("common-data" in features)
        return refused + [b"MOVE"] * (self.plan.databases == 1)

    def words(self, kind: str, call) -> list[bytes]:
        """For a call of `repertoire`, on keys of this kind."""
        self._kind = kind
        return self.fill(call) if isinstance(call, str) else call[0] + self._sequence(call[1])

    def fill(self, template: str) -> list[bytes]:
        words = []
        for word in template.split():
            if not re.fullmatch("<.+>", word):
                words.append(word.encode())
            elif word == "<many>":
                first = self.chance.randrange(100)
                words += [b"%d" % (first + step) for step in range(self.chance.choice([2, 2, 2, 8, 8, 30, 30, 300]))]
            elif "|" in word or word.isupper():
                words.append(self.chance.choice(word[1:-1].split("|")).encode())
            else:
                words.append(self.key(word[1:-1]) if word[1:-1] in KEYED else self.value(word[1:-1]))
        return words

    def key(self, kind: str) -> bytes:
        return f"{{{self.tag}}}{kind}:{self.chance.randrange(KEYS_OF_KIND.get(kind, 3))}".encode()

    def _sequence(self, arguments: list) -> list[bytes]:
        words, times = [], 0
        for argument in arguments:
            token = [argument.token.encode()] if argument.token else []
            if argument.name.startswith("num") and argument.name != "num-matches":
                times = 3 if argument.name == "num-vertices" else self.chance.choice([1, 2, 2])
                words += [*token, b"%d" % times]
            elif not argument.optional or self.chance.random() < 0.3:
                for number in range((times or self.chance.choice([1, 2])) if argument.multiple else 1):
                    words += token * (number == 0 or argument.repeats_token) + self._one(argument)
        return words

    def _one(self, argument) -> list[bytes]:
        name, kind = argument.name, argument.kind
        if kind == "oneof":
            return self._sequence([self.chance.choice(argument.parts)])
        if kind in ("block", "pure-token"):
            return self._sequence(argument.parts)
        if kind == "key":
            return [self.key(self._kind)]
        if name in ("start", "end") and self._kind in ("stream", "array"):
            return [{"start": b"0", "end": b"70"}[name]]
        return [self.value("bit" if name == "value" and kind == "integer" else name)]

    def value(self, name: str) -> bytes:
        chance = self.chance
        if name in POOLS:
            return chance.choice(POOLS[name])
        if name.endswith("seconds"):
            ms = chance.choice([30, 1000, 2000, 9_000_000] if "expiry" in self.plan.features else [9_000_000])
            ms += int((EPOCH_S + self.world.now) * 1000) if name.startswith("unix") else 0
            return b"%d" % (ms if name.endswith("milliseconds") else max(ms // 1000, 1))
        if name in ("id", "lastid", "stream-id"):
            return b"1-%d" % chance.expovariate(0.15)
        if name in ("db", "destination-db"):
            return b"%d" % chance.randrange(self.plan.databases)
        if name == "time":
            return b"%d" % (100 + self.world.now * 300 - chance.choice([0, 0, 0, 70]))
        if name == "text":
            return b" ".join(chance.choices([b"hello", b"world", b"help", b"tree"], k=chance.choice([1, 2, 2, 50])))
        if name == "number":
            return b"%d" % chance.randrange(100)
        if name == "serial":
            return b"%d" % chance.getrandbits(40)
        if name == "job":
            return b"x" + chance.randbytes(chance.randrange(1000, 3000))
        if name == "essay":  # an index takes it in several steps; all those of a pipeline are long, or none
            return self.value("text") + (b" " + b"tree" * 25) * (1 if int(self.world.now * 1e4) % 3 else 210)
        if name == "accounts":
            return json.dumps({"n": 0, "all": [{"name": chance.randbytes(200).hex()} for _ in range(12)]}).encode()
        if name == "deep-path":
            return chance.choice([b"$.all[*].p%d.q", b"$.p%d.q"]) % chance.randrange(30)
        if name == "tree":
            texts = {
                "s": self.value("text").decode(),
                "g": self.value("colour").decode(),
                "x": self.value("value").hex(),
            }
            return json.dumps({"a": [1, 2], "n": chance.randrange(9), "b": True} | texts).encode()
        if name == "large" or (name in ("value", "element") and chance.random() < 0.1):
            size = chance.randrange(self.plan.large_bytes)
            return b"x" + (chance.randbytes(size) if chance.random() < 0.7 else b"x" * size)
        return CONSTANT_WORDS.get(name) or chance.choice(MEMBERS.split()).encode()
