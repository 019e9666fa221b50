"""Files written by released versions of miniredis are loaded completely."""

import json
import re
import shutil
import socket
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from itertools import count
from pathlib import Path

import hiredis
import pytest

import miniredis
from embedded.processes import ENVIRONMENT
from machines.forked_python import forked_python
from miniredis.testing import MiniRedis
from released import content, extensions, pages, pending, queries, segments, slots

from oracle.servers import ServerProcess
from oracle.wire import SocketConnection
from system.nodes import free_node_port, until

pytestmark = pytest.mark.slow

FILES = Path(__file__).resolve().parent / "files"
RELEASES = sorted(path.name for path in FILES.iterdir())


def releases_with(name: str) -> pytest.MarkDecorator:
    return pytest.mark.parametrize(
        "stored", [each for each in RELEASES if (FILES / each / name).exists()], indirect=True
    )


#: Indexes, vector sets and a mixed cluster.
WITH_SEARCH = releases_with("answers.json")
#: The extensions, folders of `open` and a synchronous group.
WITH_EXTENSIONS = releases_with("extensions")
#: Segments, and a cluster with moved slots.
WITH_SEGMENTS = releases_with("segments.zip")
#: Pages, and a rewritten configuration with an included file.
WITH_PAGES = releases_with("pages.zip")
WITH_PENDING = releases_with("pending.zip")
MODULES = [word for name in content.MODULES for word in ("--loadmodule", f"miniredis.modules.{name}")]

type Start = Callable[..., content.Call]


@pytest.fixture(params=RELEASES)
def stored(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    """A copy of the files that a release wrote."""
    return Path(shutil.copytree(FILES / request.param, tmp_path / "stored"))


@pytest.fixture
def start(stored: Path) -> Iterator[Start]:
    """Starts a server in a thread: a process would take longer for its imports than for the files."""
    seeds = count()

    def run(*words: str, folder: str = "") -> content.Call:
        directives = {"dir": stored / folder, "cluster-config-file": stored / folder / "nodes.conf"}
        directives |= {name.removeprefix("--"): value for name, value in zip(words[::2], words[1::2], strict=True)}
        if "replicaof" in directives:
            directives["replicaof"] = directives["replicaof"].split()
        server = servers.enter_context(MiniRedis("thread", seed=next(seeds), **directives))
        return content.caller(servers.enter_context(closing(SocketConnection((server.host, server.port)))))

    with ExitStack() as servers:
        yield run


@pytest.fixture
def start_program(stored: Path) -> Iterator[Start]:
    servers: list[ServerProcess] = []

    def run(*words: str, program: str = "server", folder: str = "") -> content.Call:
        python = [forked_python(), "-c", f"from miniredis.app.main import {program}; {program}()"]
        server = ServerProcess([*python, *words, "--port", "{port}", "--dir", str(stored / folder)], env=ENVIRONMENT)
        servers.append(server)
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


def expected(stored: Path) -> dict[str, str]:
    return json.loads((stored / "contents.json").read_text())


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_released_snapshots_and_logs_are_loaded_completely(stored: Path, start: Start, appendonly: str) -> None:
    call = start("--appendonly", appendonly)
    assert content.read(call) == expected(stored)


def test_a_released_append_only_log_is_loaded_without_a_snapshot(stored: Path, start_program: Start) -> None:
    (stored / "dump.rdb").unlink()
    call = start_program("--appendonly", "yes", *MODULES)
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
    call = start("--cluster-enabled", "yes", "--dbfilename", "none.rdb")
    assert nodes(call("CLUSTER", "NODES").decode()) == nodes(text)
    assert len(nodes(text)) == 3


@WITH_EXTENSIONS
@pytest.mark.parametrize("source", ["dump.rdb", "valkey-9.2.rdb", "commands", "preamble", "plain"])
def test_released_path_hashes_expiring_members_and_events_are_loaded(stored: Path, start: Start, source: str) -> None:
    if source.endswith(".rdb"):
        call = start("--dbfilename", source, folder="extensions")
    else:
        (stored / "extensions" / "dump.rdb").unlink()
        call = start("--appendonly", "yes", "--appenddirname", source, folder="extensions")
    assert extensions.answers(call) == json.loads((stored / "extensions" / "answers.json").read_text())


@WITH_EXTENSIONS
def test_released_roles_and_categories_give_the_same_rights(stored: Path, start: Start) -> None:
    call = start("--aclfile", str(stored / "extensions" / "users.acl"))
    assert extensions.rights(call) == json.loads((stored / "extensions" / "rights.json").read_text())


@WITH_EXTENSIONS
@pytest.mark.parametrize("state", ["closed", "killed"])
def test_a_released_folder_of_open_is_loaded_completely(stored: Path, state: str) -> None:
    wanted = json.loads((stored / f"open-{state}.json").read_text())
    for _ in ("as it was stored", "as this release has closed it"):
        with (
            miniredis.open(stored / f"open-{state}") as db,
            closing(SocketConnection(db.url.removeprefix("unix://"))) as connection,
        ):
            call = content.caller(connection)
            assert content.read(call) | extensions.answers(call) == wanted


@WITH_EXTENSIONS
def test_a_released_synchronous_group_serves_its_data_again(stored: Path, start: Start) -> None:
    group = stored / "group"
    old_primary = (group / "primary").read_text().strip()
    ports = {path.name: str(free_node_port()) for path in group.iterdir() if path.is_dir()}
    for old, new in ports.items():
        state = group / old / f"sync-{old}.state"
        text = re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda found: ports[found[0]], state.read_text())
        text = re.sub(r"(?m)^(written \S+) .*", r"\1 another-boot-id", text)  # also on the machine that wrote it
        state.with_name(f"sync-{new}.state").write_text(text)
        state.unlink()
    words = ["--min-sync-replicas", "1", "--appendonly", "yes", "--repl-diskless-sync-delay", "0"]
    for old, new in ports.items():
        role = [] if old == old_primary else ["--replicaof", f"127.0.0.1 {ports[old_primary]}"]
        start(*words, *role, "--port", new, folder=f"group/{old}")
    until(lambda: has_orders(int(ports[old_primary]), 100), "the primary serves")
    with closing(SocketConnection(("127.0.0.1", int(ports[old_primary])))) as connection:
        assert content.caller(connection)("RPUSH", "orders", 100) == 101
    until(lambda: all(has_orders(int(port), 101) for port in ports.values()), "all members have the data")


@WITH_SEGMENTS
@pytest.mark.parametrize("settings", [segments.SETTINGS, ("--appendonly", "yes")], ids=["on disk", "in memory"])
def test_released_segments_are_loaded_completely(stored: Path, start: Start, settings: tuple[str, ...]) -> None:
    shutil.unpack_archive(stored / "segments.zip", stored / "segments")
    call = start(*settings, folder="segments")
    assert segments.read(call) == json.loads((stored / "segments.json").read_text())


@WITH_PAGES
@pytest.mark.parametrize("settings", [pages.SETTINGS, ("--appendonly", "yes")], ids=["on disk", "in memory"])
def test_released_pages_patches_and_expiries_are_loaded(stored: Path, start: Start, settings: tuple[str, ...]) -> None:
    shutil.unpack_archive(stored / "pages.zip", stored / "pages")
    assert re.search(r"#FORMAT:\d+ segments", (stored / "pages/appendonlydir/appendonly.aof.manifest").read_text())
    call = start(*settings, folder="pages")
    assert pages.read(call) == json.loads((stored / "pages.json").read_text())


@WITH_PENDING
@pytest.mark.parametrize("settings", [pages.SETTINGS, ("--appendonly", "yes")], ids=["on disk", "in memory"])
def test_released_pages_of_pending_entries_are_loaded(stored: Path, start: Start, settings: tuple[str, ...]) -> None:
    shutil.unpack_archive(stored / "pending.zip", stored / "pending")
    assert " pending-pages" in (stored / "pending/appendonlydir/appendonly.aof.manifest").read_text()
    call = start(*settings, folder="pending")
    assert pending.read(call) == json.loads((stored / "pending.json").read_text())


@WITH_PAGES
def test_a_released_rewritten_configuration_keeps_its_users_and_loses_its_copies(stored, start_program):
    file = stored / "rewritten" / "redis.conf"
    file.write_text(file.read_text().replace("include ", f"include {file.parent}/"))
    call = start_program(str(file), folder="rewritten")
    assert call("ACL", "DRYRUN", "till", "SET", "key", "value") == b"OK"
    assert b"kind=password_overridden,subject=user till" in call("INFO", "problems")
    assert call("CONFIG", "REWRITE") == b"OK"
    assert re.findall(r"(?m)^user (\w+)", file.read_text()) == ["till"]
    assert call("AUTH", "shop", "spring") == call("AUTH", "till", "summer") == b"OK"


@WITH_SEGMENTS
@pytest.mark.parametrize("appendonly", ["yes", pytest.param("no", marks=pytest.mark.nightly)])
def test_a_released_cluster_keeps_its_moved_and_moving_slots(stored: Path, start: Start, appendonly: str) -> None:
    shutil.unpack_archive(stored / "moved-slots.zip", stored)
    files = [stored / name / "nodes.conf" for name in slots.NODES]
    ports = {re.search(r":(\d+)@\S+ myself", file.read_text())[1]: free_node_port() for file in files}
    for file in files:
        text = re.sub(r":(\d+)@\d+", lambda old: f":{ports[old[1]]}@{ports[old[1]] + 10000}", file.read_text())
        file.write_text(text)
        if appendonly == "yes":
            file.with_name("dump.rdb").unlink()
        else:
            shutil.rmtree(file.with_name("appendonlydir"))
    source, target = (
        start(*slots.SETTINGS, "--appendonly", appendonly, "--port", str(port), folder=name)
        for name, port in zip(slots.NODES, ports.values(), strict=True)
    )
    slots.wait_until_up(source, target)
    assert sorted(source("KEYS", "*")) == [b"{c}1", b"{f}2"]
    for key, redirection in (("{b}1", "MOVED"), ("{f}1", "ASK")):
        with pytest.raises(hiredis.ReplyError, match=redirection):
            source("GET", key)
        target("ASKING")
        assert target("GET", key) == key.encode()
    slots.migrate(target, source, slots.MOVED)
    assert source("MGET", "{b}1", "{b}2") == [b"{b}1", b"{b}2"]


def has_orders(port: int, total: int) -> bool:
    try:
        with closing(SocketConnection(("127.0.0.1", port))) as connection:
            return content.caller(connection)("LRANGE", "orders", 0, -1) == [b"%d" % number for number in range(total)]
    except OSError, hiredis.ReplyError:  # it starts, loads or takes over
        return False


def test_users_of_a_released_acl_file_keep_their_rules(stored: Path, start: Start) -> None:
    call = start("--aclfile", str(stored / "users.acl"))
    assert call("ACL", "DRYRUN", "ann", "GET", "cached:1") == b"OK"
    assert call("ACL", "DRYRUN", "ann", "SET", "own:1", "value") == b"OK"
    assert call("ACL", "DRYRUN", "ann", "SET", "cached:1", "value") != b"OK"
    assert call("ACL", "DRYRUN", "ann", "KEYS", "*") != b"OK"
    assert call("AUTH", "ann", "secret") == b"OK"


def test_a_released_cluster_node_keeps_its_id_and_slots(stored: Path, start: Start) -> None:
    name = (stored / "nodes.conf").read_text().split()[0]
    call = start("--cluster-enabled", "yes", "--dbfilename", "none.rdb")
    assert call("CLUSTER", "MYID") == name.encode()
    assert [part[:2] for part in call("CLUSTER", "SLOTS")] == [[0, 5000], [6000, 16383]]


def test_a_released_sentinel_file_keeps_its_primaries(stored: Path, start_program: Start, dead_port: int) -> None:
    file = stored / "sentinel.conf"
    lines = [line for line in file.read_text().splitlines() if not line.startswith(("dir", "port"))]
    file.write_text(re.sub(r"127\.0\.0\.1 \d+", f"127.0.0.1 {dead_port}", "\n".join(lines) + "\n"))
    name = next(line.split()[2] for line in lines if line.startswith("sentinel myid"))
    call = start_program(str(file), program="sentinel")
    assert call("SENTINEL", "MYID") == name.encode()
    primaries = call("SENTINEL", "PRIMARIES")
    fields = dict(zip(primaries[0][::2], primaries[0][1::2], strict=True))
    assert fields[b"name"] == b"mymaster"
    assert fields[b"quorum"] == b"2"
    assert fields[b"down-after-milliseconds"] == b"5000"
