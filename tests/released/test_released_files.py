"""Files written by released versions of miniredis are loaded completely."""

from __future__ import annotations

import json
import re
import shutil
import socket
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from released import content, queries

from oracle.servers import ServerProcess, free_port
from system.nodes import free_node_port

pytestmark = pytest.mark.slow

FILES = Path(__file__).resolve().parent / "files"
RELEASES = sorted(path.name for path in FILES.iterdir())
#: The releases that also stored indexes, vector sets and a mixed cluster.
WITH_SEARCH = pytest.mark.parametrize(
    "stored", [name for name in RELEASES if (FILES / name / "answers.json").exists()], indirect=True
)
MODULES = [word for name in content.MODULES for word in ("--loadmodule", f"miniredis.modules.{name}")]

Start = Callable[..., content.Call]


@pytest.fixture(params=RELEASES)
def stored(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    """A copy of the files that a release wrote."""
    return Path(shutil.copytree(FILES / request.param, tmp_path / "stored"))


@pytest.fixture
def start(stored: Path) -> Iterator[Start]:
    servers: list[ServerProcess] = []

    def run(*words: str, program: str = "miniredis-server", port: str = "{port}") -> content.Call:
        command = [*interpreted(program), *words, "--port", port, "--dir", str(stored)]
        server = ServerProcess(command)
        servers.append(server)
        if port.isdigit():
            server.port = int(port)
        server.wait_ready()
        return content.caller(server.connect())

    yield run
    for server in servers:
        server.remove()


@pytest.fixture
def dead_port() -> Iterator[int]:
    """A port that refuses connections, to replace those in stored files: any program may have them by now."""
    with socket.socket() as holder:
        holder.bind(("127.0.0.1", 0))
        yield holder.getsockname()[1]


def interpreted(program: str) -> list[str]:
    """The command line of a program of this source tree."""
    function = program.removeprefix("miniredis-")
    source = str(FILES.parents[2])
    start = f"import sys; sys.path.insert(0, {source!r}); from miniredis.app.main import {function}; {function}()"
    return [sys.executable, "-c", start]


def expected(stored: Path) -> dict[str, str]:
    return json.loads((stored / "contents.json").read_text())


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_released_snapshots_and_logs_are_loaded_completely(stored: Path, start: Start, appendonly: str) -> None:
    call = start("--appendonly", appendonly, *MODULES)
    assert content.read(call) == expected(stored)


def test_a_released_append_only_log_is_loaded_without_a_snapshot(stored: Path, start: Start) -> None:
    (stored / "dump.rdb").unlink()
    call = start("--appendonly", "yes", *MODULES)
    assert content.read(call) == expected(stored)


@WITH_SEARCH
@pytest.mark.parametrize("source", ["dump.rdb", "appendonlydir", "without-preamble"])
def test_released_indexes_vector_sets_and_sketches_give_the_same_answers(
    stored: Path, start: Start, source: str
) -> None:
    if source == "dump.rdb":
        shutil.rmtree(stored / "appendonlydir")
        call = start()
    else:
        (stored / "dump.rdb").unlink()
        call = start("--appendonly", "yes", "--appenddirname", source)
    answers = json.loads((stored / "answers.json").read_text())
    assert queries.answers(call, [query for query in answers if query != "indexes"]) == answers
    call("HSET", "book:4", "title", "written later")
    assert call("FT.SEARCH", "library", "later", "NOCONTENT") == [1, b"book:4"]


@WITH_SEARCH
def test_a_released_node_of_a_mixed_cluster_keeps_its_peers(stored: Path, start: Start, dead_port: int) -> None:
    def nodes(text: str) -> set[tuple[str, ...]]:
        """The ID, primary, epoch and slots of each node."""
        rows = [line.split() for line in text.splitlines() if not line.startswith("vars")]
        return {(row[0], row[3], row[6], *row[8:]) for row in rows}

    text = (stored / "mixed-nodes.conf").read_text()
    (stored / "nodes.conf").write_text(re.sub(r":\d+@\d+", f":{dead_port}@{dead_port}", text))
    call = start("--cluster-enabled", "yes", "--dbfilename", "none.rdb", "--save", "", port=str(free_node_port()))
    assert nodes(call("CLUSTER", "NODES").decode()) == nodes(text)
    assert len(nodes(text)) == 3


def test_users_of_a_released_acl_file_keep_their_rules(stored: Path, start: Start) -> None:
    call = start("--aclfile", str(stored / "users.acl"), *MODULES)
    assert call("ACL", "DRYRUN", "ann", "GET", "cached:1") == b"OK"
    assert call("ACL", "DRYRUN", "ann", "SET", "own:1", "value") == b"OK"
    assert call("ACL", "DRYRUN", "ann", "SET", "cached:1", "value") != b"OK"
    assert call("ACL", "DRYRUN", "ann", "KEYS", "*") != b"OK"
    assert call("AUTH", "ann", "secret") == b"OK"


def test_a_released_cluster_node_keeps_its_id_and_slots(stored: Path, start: Start) -> None:
    name = (stored / "nodes.conf").read_text().split()[0]
    port = str(free_node_port())  # the bus port is 10,000 above it
    call = start("--cluster-enabled", "yes", "--dbfilename", "none.rdb", "--save", "", port=port)
    assert call("CLUSTER", "MYID") == name.encode()
    assert [part[:2] for part in call("CLUSTER", "SLOTS")] == [[0, 5000], [6000, 16383]]


def test_a_released_sentinel_file_keeps_its_primaries(stored: Path, start: Start, dead_port: int) -> None:
    port = free_port()
    file = stored / "sentinel.conf"
    lines = [line for line in file.read_text().splitlines() if not line.startswith(("dir", "port"))]
    file.write_text(re.sub(r"127\.0\.0\.1 \d+", f"127.0.0.1 {dead_port}", "\n".join(lines) + "\n"))
    name = next(line.split()[2] for line in lines if line.startswith("sentinel myid"))
    call = start(str(file), program="miniredis-sentinel", port=str(port))
    assert call("SENTINEL", "MYID") == name.encode()
    primaries = call("SENTINEL", "PRIMARIES")
    fields = dict(zip(primaries[0][::2], primaries[0][1::2], strict=True))
    assert fields[b"name"] == b"mymaster"
    assert fields[b"quorum"] == b"2"
    assert fields[b"down-after-milliseconds"] == b"5000"
