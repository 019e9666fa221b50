"""JSON commands compared with RedisJSON 2.8.

`is_mended` leaves out the commands for which that version is wrong; tests/modules/test_json_writes.py has those.
"""

import json
import re
from contextlib import suppress
from random import Random
from typing import Any

import pytest

from budget import nightly_except
from miniredis.modules.json.path import Path
from miniredis.resp.errors import ReplyError
from miniredis.testing.memory import MemoryClient, MemoryServer

from oracle.comparison import Peer
from oracle.module_words import WordMaker, value_of

#: No name is a prefix of another one, so the order of deletions shows in the order of the remaining names.
NAMES = ["a", "b", "list", "text", "x y"]
READS = {b"JSON." + name for name in b"GET MGET TYPE RESP STRLEN OBJKEYS OBJLEN ARRLEN ARRINDEX".split()}
SYNTAX = """
JSON.SET k $ {document}
JSON.SET k $ {document}
JSON.SET k {path} {value} ?[NX]
JSON.SET k {path} {value} ?[XX]
JSON.SET k {path} {value} {word}
JSON.MSET k {path} {value} m $ {document}
JSON.MERGE k {path} {value}
JSON.DEL k {path}
JSON.CLEAR k {path}
JSON.GET k ?[{look}]
JSON.GET k INDENT _ NEWLINE | SPACE - {look}
JSON.MGET k none m {look}
JSON.TYPE k ?[{look}]
JSON.RESP k ?[{look}]
JSON.NUMINCRBY k {path} {number}
JSON.NUMMULTBY k {path} {number}
JSON.NUMPOWBY k {path} {power}
JSON.STRAPPEND k {path} {string}
JSON.STRLEN k ?[{look}]
JSON.TOGGLE k {path}
JSON.OBJKEYS k ?[{look}]
JSON.OBJLEN k ?[{look}]
JSON.ARRAPPEND k {path} {value} ?[{value}]
JSON.ARRINSERT k {path} {position} {value} ?[{value}]
JSON.ARRLEN k ?[{look}]
JSON.ARRINDEX k {look} {value} ?[{position}] ?[{position}]
JSON.ARRPOP k ?[{path}]
JSON.ARRPOP k {path} {position}
JSON.ARRTRIM k {path} {position} {position}
"""


def drawn(random: Random, depth: int = 4) -> Any:
    kind = random.randrange(12 if depth else 8)
    if kind < 8:
        return random.choice([None, True, False, 0, 1, 3, -7, 1.5, 3.0, 1e30, "", "ab", "\u00e9\n", 1 << 62])
    if kind < 10:
        return [drawn(random, depth - 1) for _ in range(random.randrange(5))]
    return {name: drawn(random, depth - 1) for name in random.sample(NAMES, random.randrange(5))}


def document(random: Random) -> bytes:
    return json.dumps({name: drawn(random) for name in NAMES}, ensure_ascii=random.random() < 0.5).encode()


def value(random: Random) -> bytes:
    if random.random() < 0.03:
        return random.choice([b"", b"x", b"[1,", b'{"a"}', b"nul", b"01", b"'a'", b"1 2", b"[1 2]", b'"\\x"', b"-"])
    return json.dumps(drawn(random, 2)).encode()


def path(random: Random, more: tuple[str, ...] = ()) -> bytes:
    if random.random() < 0.03:
        return random.choice([b"$[", b"$..", b"$.a[", b"$.a b", b".a.", b"$[?(@.a==]", b"", b"$[1:2:0]", b"..a", b"$$"])
    text = random.choice(["$", "$", "$", ".", ""])
    for _ in range(random.randrange(1, 4)):
        name = random.choice(NAMES[:4])
        step = random.choice(
            [f".{name}"] * 9
            + ["[0]", "[1]", "[-1]", ".*", "[*]", f"..{name}", '["x y"]', f'["{name}","x y"]', "[0,1]", "[1:]", "[-2:]"]
            + ["[::2]", *more]
        )
        text += step[1:] if text in (".", "") and step[0] == "." and step[1] != "." else step
    return text.encode()


def look(random: Random) -> bytes:
    """Paths for reading may contain filters; RedisJSON cannot change what they find in objects (its issue 1374)."""
    return path(random, ("[?(@.a)]", "[?(@.b)]", "[?(@>1)]", "[?(@.a==1||@.b=='ab')]", '[?(@.text!="")]'))


VALUES = {
    "document": document,
    "value": value,
    "path": path,
    "look": look,
    "number": lambda random: random.choice([b"1", b"2", b"-3", b"0.5", b"1e10", b"x", b"true", b"9223372036854775807"]),
    "power": lambda random: random.choice([b"1", b"2", b"0", b"0.5", b"-1", b"3"]),
    "string": lambda random: random.choice([b'"x"', b'"\\u00e9"', b'""', b"1", b"x", b"null"]),
    "position": lambda random: random.choice([b"0", b"1", b"-1", b"2", b"-2", b"9", b"-9", b"x"]),
    "word": lambda random: random.choice([b"nx", b"NX", b"xx", b"XX", b"NXX"]),
}


def is_mended(client: MemoryClient, command: list[bytes]) -> bool:
    """Run the command, unless Redis 8.10 or miniredis treat it otherwise than RedisJSON 2.8 does."""
    name, stored = command[0].upper(), client.call(b"JSON.GET", b"k").split(b"\r\n")[1]
    text = command[-1] if name in (b"JSON.GET", b"JSON.MGET") else command[2] if command[2:] else b"$"
    places: list[list[str | int]] = []
    with suppress(ReplyError):
        root = json.loads(stored or b"null")
        if Path(text).find(root, places) != Path(text, is_earlier=True).find(root):
            return True  # a filter tests a node that is no container
    if name == b"JSON.MGET" and b"?" in command[-1]:
        return True
    overlaps = any(one is not other and other[: len(one)] == one for one in places for other in places)
    if overlaps and name not in READS:
        return True
    reply = client.call(*command)
    if reply.startswith(b"-") and len(places) > 1 and name not in READS:
        return True  # RedisJSON keeps the changes before the error
    if name in (b"JSON.ARRINSERT", b"JSON.ARRPOP", b"JSON.ARRTRIM") and len(places) > 1 and text[:1] != b"$":
        client.call(b"JSON.SET", b"k", b"$", stored)
        return True  # the reply is about another of the arrays
    is_refused = reply.startswith((b"-trailing characters", b"-ERR numeric overflow"))
    is_refused |= name == b"JSON.ARRPOP" and reply.startswith(b"-Couldn't parse")
    numbers = re.findall(rb"(?<![-.\d])\d{19,20}(?![.\d])", stored + client.call(b"JSON.GET", b"k"))
    is_unsigned = name.startswith(b"JSON.NUM") and any(int(number) >= 1 << 63 for number in numbers)
    if is_unsigned and stored:
        client.call(b"JSON.SET", b"k", b"$", stored)
    return is_refused or is_unsigned or (name == b"JSON.MSET" and reply == b"$-1\r\n")


@pytest.mark.parametrize("resp", [2, 3])
@pytest.mark.parametrize("seed", nightly_except(range(40), *range(8)))
def test_random_json_commands_agree_with_redisjson(search_oracle: Peer, seed: int, resp: int) -> None:
    maker = WordMaker(SYNTAX, Random(seed * 2 + resp), VALUES)
    rehearsal = MemoryServer().connect()
    commands = [command for command in [maker.command() for _ in range(400)] if not is_mended(rehearsal, command)]
    assert len(commands) > 340
    search_oracle.compare(commands, resp=resp)


DOCUMENT = {
    "store": {"book": [{"price": 8.95, "tags": ["a", "b"]}, {"price": 12, "title": 'T\u00f6 "x"'}], "open": True},
    "none": None,
    "large": [1 << 62, -(1 << 63), 1e300, -0.5, 0.1, 1e-7],
    "empty": [[], {}, ""],
}


def test_json_payloads_are_restored_in_both_directions(search_oracle: Peer) -> None:
    search_oracle.compare([[b"JSON.SET", b"k", b"$", json.dumps(DOCUMENT).encode()]])
    dumps = [value_of(backend, b"DUMP", b"k") for backend in (search_oracle.theirs, search_oracle.ours)]
    for dump in dumps:
        search_oracle.compare([[b"RESTORE", b"k", b"0", dump, b"REPLACE"], "JSON.GET k", "TYPE k"])


def test_formats_of_resp3_agree_with_redisjson(search_oracle: Peer) -> None:
    commands = ['JSON.SET k $ {"s":"x","l":["y",[1],2.5,"z"],"t":true,"n":null}']
    for form in ("EXPAND1", "EXPAND"):
        commands += [f"JSON.GET k FORMAT {form} $.* $.l[*]", f"JSON.ARRPOP k FORMAT {form} $.l 0"]
    search_oracle.compare(commands, resp=3)


NEST = 128


@pytest.mark.parametrize("resp", [2, 3])
def test_the_maximum_depth_of_json_agrees_with_redisjson(search_oracle: Peer, resp: int) -> None:
    commands: list[list[bytes] | str] = []
    for depth in (NEST - 2, NEST - 1, NEST, NEST + 1):
        deep = b"[" * depth + b"]" * depth
        commands += [[b"JSON.SET", b"k", b"$", deep], [b"JSON.SET", b"k", b"$", b'{"a":' + deep + b"}"]]
    search_oracle.compare(commands, resp=resp)
