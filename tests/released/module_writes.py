"""Writes of the built-in modules whose meaning has changed after 0.7, and a program that records them with a release.

    PYTHONPATH=tests python -m released.module_writes SERVER FOLDER

SERVER is the release's `miniredis-server`.  FOLDER gets its log, and its answers about the data.
"""

import json
import shutil
import sys
from collections.abc import Callable
from pathlib import Path
from random import Random

from modules import json_writes

from oracle.servers import ServerProcess

DOCUMENT = b"""{"n":9223372036854775807,"u":[12000000000000000001,9223372036854775807],"s":"x","l":[1,2,3],"ok":[2,3],
    "o":{"x":1},"ids":[9007199254740993,4],"far":[1e300,2.5],"r":[{"r":[1,2]},{"r":[3,4]}],"-$":{"a":1}}"""
#: Each runs on a key of its own, which has DOCUMENT.  A bar separates the arguments, and K is the key.
ON_DOCUMENT = """
SET|K|$|2026-01-05
SET|K|$.s|{"id":1} {"id":2}
SET|K|$.new|truest
SET|K|-$.a|2
MERGE|K|$.o|{"y":2}}
MSET|K|$.s|19,90|K|$.none.x|1|K|$.o.y|2
MSET|K|$.o|{}|K|$.o.x|5|K|$.new|1|K|$.new|2
ARRAPPEND|K|$.l|4 5
ARRINSERT|K|$.l|0|12:30
ARRINSERT|K|$..r|0|0
ARRINSERT|K|$['l','ok']|3|0
ARRTRIM|K|$..r|0|0
ARRPOP|K|$..r|0
ARRPOP|K|$.l|first|more
NUMINCRBY|K|$.n|1
NUMMULTBY|K|$.ids[0]|1000000
NUMPOWBY|K|$.l[2]|-1
NUMINCRBY|K|$.u[*]|2
NUMMULTBY|K|$..[?(@>2)]|1e9
NUMINCRBY|K|$.l[0,0]|1
NUMINCRBY|K|$.o.x[?(@==1)]|1
STRAPPEND|K|$.s|"y"|"z"
DEL|K|$.l|$.o
CLEAR|K|$.l|$.o
DEL|K|$.l[?(@ nin $.ok[*])]
DEL|K|$.l[?($.ok[*] != @)]
DEL|K|$[?(@ noneof [1])]
DEL|K|$.l[?(@ / 0 != 1 || @ == 1)]
DEL|K|$.l[?false]
DEL|K|$.ids[?(@ % 2 == 0)]
DEL|K|$.far[?(ceiling(@) > 2)]
DEL|K|$[?(@.sum() == 9007199254740997)]
DEL|K|$[?(@.keys().length() == 1 && @.keys() != "x")]
DEL|K|$[?(@.length().count() == 0 || @ == "x")]
DEL|K|$[?(match(@, "y") == false)]
DEL|K|$[?(@.append(4).count() == 4 && !(@.append(4) size 4))]
"""
OTHERS = """
TS.CREATE s; TS.CREATE t; TS.CREATERULE s t AGGREGATION sum 100; TS.MADD s 10 4 s 20 5 s 9000 1; TS.DEL s 9000 9000
BF.RESERVE b 0.9 10; BF.MADD b 1 2 3; CF.RESERVE expansion 64; CF.ADD expansion a
"""
QUESTIONS = ("TS.RANGE s - +", "TS.RANGE t - +", "BF.DEBUG b", "CF.DEBUG expansion")
GENERATED = 400


def writes() -> list[list[bytes]]:
    commands = [line.encode().split() for line in OTHERS.strip().replace("\n", ";").split(";")]
    for number, line in enumerate(ON_DOCUMENT.strip().splitlines()):
        key = b"json:%d" % number
        words = ("JSON." + line).replace(" || ", " OR ").encode().split(b"|")
        commands.append([b"JSON.SET", key, b"$", DOCUMENT])
        commands.append([key if word == b"K" else word.replace(b" OR ", b" || ") for word in words])
    random = Random(7)
    for number in range(GENERATED):
        key = b"json:generated:%d" % number
        commands.append([b"JSON.SET", key, b"$", json_writes.text_of(json_writes.document(random, 3))])
        commands.append(json_writes.request(key, json_writes.steps(random), random.choice(json_writes.COMMANDS)))
    return commands


def answers(call: Callable[..., bytes]) -> dict[str, str]:
    keys = sorted(call(b"KEYS", b"json:*").split()[2::2])
    questions = [*QUESTIONS, *[f"JSON.GET {key.decode()}" for key in keys]]
    return {question: call(*question.encode().split()).decode() for question in questions}


def record(program: str, folder: Path) -> None:
    words = "--port {port} --bind 127.0.0.1 --dir {dir} --appendonly yes --appendfsync always"
    server = ServerProcess([program, *words.split()], env={"PATH": "/usr/bin:/bin"})
    try:
        server.wait_ready()
        client = server.connect()
        client.pipeline(writes())
        found = answers(client)
        for path in Path(server.folder, "appendonlydir").glob("*.incr.aof"):
            shutil.copy(path, folder / "appendonly.aof")
        (folder / "answers.json").write_text(json.dumps(found, indent=0) + "\n")
    finally:
        server.remove()


if __name__ == "__main__":
    record(sys.argv[1], Path(sys.argv[2]))
