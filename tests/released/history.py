"""Writes whose rules have changed since the first release, and the questions that show their results.

`python history.py PORT FOLDER` sends them to a server of that release with an append-only file and all modules, and
stores its answers.  The folder history_214acce has these, that server's files, and the log that a replica of release
0.9 wrote for the same writes.
"""

import json
import shlex
import socket
import sys
from collections.abc import Callable
from pathlib import Path

DEEP = "[" * 128 + "]" * 128
DOCUMENT = """'{"a":[1,2,{"a":3,"b":"x"},[4]],"b":{"a":true,"c":null},"c":"x","d":9223372036854775807,"e":1e308}'"""
ITEMS = " ".join(map(str, range(1000)))
FEW = " ".join(map(str, range(90)))

#: Each runs on a new copy of DOCUMENT.
EDITS = r"""
JSON.SET % $.*.new 1
JSON.SET % '$[a,b]' 0
JSON.SET % "$.'a b'" 0
JSON.SET % '$.a[?(@.b=x & @.a>=2.5)].a' 7
JSON.SET % '$.a[?(@.b!="x" || (!@.a && @<$.d))]' 7
JSON.SET % '$.b[?(@==true)]' 7
JSON.SET % '' 7
JSON.MSET %new $ '{}' %new .a '[]' % $.1.5 1 % c 2
JSON.MERGE % $.a null
JSON.MERGE % $ '{"a":null,"b":{"z":{"y":null}}}'
JSON.MERGE % $.z '{"a":null}'
JSON.DEL % $.a
JSON.DEL % $.a[::-2]
JSON.FORGET % $..a
JSON.DEL %
JSON.CLEAR % $..*
JSON.ARRAPPEND % $..[3] 5 6
JSON.ARRINSERT % $..* 2 0
JSON.ARRPOP % $.a -9
JSON.ARRTRIM % .a 1 -2
JSON.NUMINCRBY % $.d 1
JSON.NUMMULTBY % $.* 10
JSON.NUMINCRBY % $.a[-9,0] 1
JSON.STRAPPEND % $.(c) '"y"'
JSON.TOGGLE % $..a
""".strip().splitlines()

WRITES = [
    "BF.RESERVE bloom 0.01 100",
    f"BF.MADD bloom {ITEMS}",
    "BF.RESERVE fixed 0.001 5000 NONSCALING",
    f"BF.MADD fixed {FEW}",
    "CF.RESERVE cuckoo 3 EXPANSION 3",
    f"CF.INSERTNX cuckoo ITEMS {FEW}",
    "CF.DEL cuckoo 5",
    "CF.RESERVE layers 1 BUCKETSIZE 1",
    "CF.INSERT layers ITEMS" + " a" * 40,
    "CF.ADD layers b",
    f"JSON.SET deep $ {DEEP}",
    "JSON.SET flag $ true",
    "JSON.TOGGLE flag",
    "TS.ADD infinite 1 inf",
    "TS.CREATE labels LABELS place a,(b) retention long empty ''",
    "TS.ALTER labels RETENTION 5 RETENTION 50 IGNORE 1 1 LABELS ignore 1,2",
    "TS.MADD labels 1 1 labels 100 2",
    "TS.ALTER labels RETENTION 0",
    "TS.ADD source 1 1000000001",
    *[f"TS.CREATE {name}" for name in ("sum", "std.s", "twa", "max", "gone")],
    *[f"TS.CREATERULE source {name} AGGREGATION {name} 10 23" for name in ("sum", "std.s", "twa", "max")],
    "TS.CREATERULE source gone AGGREGATION avg 10",
    "DEL gone",
    "TS.MADD source 2 1000000002 source 15 3 source 16 8 source 27 4",
    "RENAME source renamed",
    "TS.MADD renamed 44 5 renamed 14 1",
    "TS.DEL renamed 27 27",
    "TS.DELETERULE renamed max",
    "TS.ADD renamed 60 1",
    *[line.replace("%", f"json{n}") for n, edit in enumerate(EDITS) for line in (f"JSON.SET % $ {DOCUMENT}", edit)],
]
QUESTIONS = [
    f"BF.MEXISTS bloom {ITEMS}",
    f"CF.MEXISTS cuckoo {FEW}",
    "BF.INFO fixed CAPACITY",
    "DEBUG DIGEST-VALUE bloom fixed cuckoo layers",
    *[f"JSON.GET {key}" for key in ("deep", "flag", "json7new", *[f"json{n}" for n in range(len(EDITS))])],
    *[f"TS.RANGE {key} - +" for key in ("infinite", "labels", "renamed", "sum", "std.s", "twa", "max")],
]


def words(line: str) -> list[bytes]:
    return [word.encode() for word in shlex.split(line)]


def answers(call: Callable[..., bytes]) -> list[list[str]]:
    """The replies to QUESTIONS, without what releases encode differently: kinds of strings, digits of numbers."""
    found = []
    for question in QUESTIONS:
        lines = call(*words(question)).decode().replace("e+", "e").split("\r\n")
        parts = [line.lstrip("+:") for line in lines if line and not line.startswith(("$", "*"))]
        found.append(
            [f"{float(part):.12g}".replace("e+", "e") for part in parts] if question.startswith("TS.") else parts
        )
    return found


def record(port: int, folder: Path) -> None:
    def exchange(connection: socket.socket, request: bytes, end: bytes) -> bytes:
        connection.sendall(request)
        data = b""
        while end not in data:
            data += connection.recv(1 << 16)
        return data

    def call(*argv: bytes) -> bytes:
        request = b"*%d\r\n" % len(argv) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in argv)
        return exchange(client, request + b"ECHO END\r\n", b"$3\r\nEND\r\n").removesuffix(b"$3\r\nEND\r\n")

    with socket.create_connection(("127.0.0.1", port)) as client:
        for line in WRITES:
            call(*words(line))
        (folder / "answers.json").write_text(json.dumps(answers(call), separators=(",", ":")) + "\n")
        call(b"SET", b"last", b"write")
        call(b"SAVE")


if __name__ == "__main__":
    record(int(sys.argv[1]), Path(sys.argv[2]))
