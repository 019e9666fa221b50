"""A local cluster: forming it from nodes in memory, and starting its processes with a reactor that records calls."""

import os
import shutil
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from twisted.internet.defer import Deferred, succeed
from twisted.internet.task import Clock
from twisted.python.failure import Failure

from config.building import config_of
from miniredis.app.process import ENDS_UNSAVED, TRY_AGAIN
from miniredis.app.programs.cluster_forming import Access, Forming, FormingFailed, count_primaries
from miniredis.app.programs.local_cluster import POLL_S, LocalCluster, access_of, node_config
from miniredis.app.programs.options import Start
from miniredis.cluster.migration.moving import NotConnected, Replies, Target, TargetLinks
from miniredis.config.config import Config
from miniredis.dispatch.gates import GATE_LOADING
from miniredis.resp.encoder import encode_command
from miniredis.resp.reply_parser import NEEDS_MORE, ReplyParser

from cluster.harness import MemoryCluster, MemoryNode, nodes_of


class NodeTarget(Target):
    """A client of a node in memory; replies arrive immediately."""

    def __init__(self, node: MemoryNode) -> None:
        super().__init__()
        self.client = node.server.connect()

    def ask(self, commands: list[list[bytes]], timeout_s: float) -> Deferred[Replies]:
        parser = ReplyParser()
        self.client.send(b"".join([encode_command(argv) for argv in commands]))
        parser.feed(self.client.received())
        replies: list[object] = []
        while (reply := parser.next()) is not NEEDS_MORE:
            replies.append(reply)
        return succeed(replies)

    def close(self) -> None:
        self.client.disconnect()


class NodeLinks(TargetLinks):
    def __init__(self, joined: MemoryCluster) -> None:
        self.joined = joined

    def connect(self, host: bytes, port: int, timeout_s: float) -> Deferred[Target]:
        return succeed(NodeTarget(self.joined.nodes[port]))

    def give_back(self, target: Target) -> None: ...


async def reach_and_run(forming: Forming, was_interrupted: bool = False) -> None:
    await forming.reach()
    await forming.run(was_interrupted)


def form(joined: MemoryCluster, access: Access | None = None, was_interrupted: bool = False) -> list[Any]:
    def wait(seconds: float) -> Deferred[None]:
        joined.run(seconds)
        return succeed(None)

    outcome: list[Any] = []
    forming = Forming(NodeLinks(joined), list(joined.nodes), wait, access)
    Deferred.fromCoroutine(reach_and_run(forming, was_interrupted)).addBoth(outcome.append)
    return outcome


@pytest.mark.parametrize("count", [1, 3, 6])
def test_nodes_form_a_cluster(count: int) -> None:
    joined = MemoryCluster()
    for _ in range(count):
        joined.add()
    assert form(joined) == [None]
    nodes = nodes_of(joined)
    assert all(node.view.is_up for node in nodes)
    assert sum(node.view.myself.is_replica for node in nodes) == count - count_primaries(count)
    # Forming a cluster that exists already changes nothing.
    assert form(joined) == [None]


@pytest.mark.parametrize(
    "stage",
    [(0, b"ADDSLOTSRANGE"), (1, b"MEET"), (2, b"SET-CONFIG-EPOCH"), (4, b"MEET"), (3, b"REPLICATE"), (5, b"REPLICATE")],
)
def test_an_interrupted_forming_is_finished(monkeypatch: pytest.MonkeyPatch, stage: tuple[int, bytes]) -> None:
    def ask_until_stage(forming: Forming, number: int, *words: bytes) -> Any:
        assert (number, words[1]) != stage
        return ask(forming, number, *words)

    joined, ask = MemoryCluster(), Forming.ask
    for _ in range(6):
        joined.add()
    with monkeypatch.context() as patch:
        patch.setattr(Forming, "ask", ask_until_stage)
        assert form(joined)[0].check(AssertionError)
    assert form(joined, was_interrupted=True) == [None]
    assert sum(node.view.myself.is_replica for node in nodes_of(joined)) == 3


def test_a_cluster_is_not_ready_while_a_node_loads() -> None:
    joined = MemoryCluster()
    admission = joined.add().server.engine.admission
    assert form(joined) == [None]
    admission.gates |= GATE_LOADING
    outcome: list[Any] = []
    waits: list[Deferred[None]] = [Deferred()]
    forming = Forming(NodeLinks(joined), list(joined.nodes), lambda seconds: waits[0])
    Deferred.fromCoroutine(reach_and_run(forming)).addBoth(outcome.append)
    assert outcome == []
    admission.gates &= ~GATE_LOADING
    waits[0].callback(None)
    assert outcome == [None]


def test_more_nodes_than_the_cluster_has_are_refused() -> None:
    joined = MemoryCluster()
    joined.add()
    assert form(joined) == [None]
    joined.add()
    assert "a cluster of 1 already" in form(joined)[0].getErrorMessage()


def test_a_new_node_among_those_of_a_cluster_is_named_at_once() -> None:
    joined = MemoryCluster()
    for _ in range(3):
        joined.add()
    assert form(joined) == [None]
    joined.add()
    outcome: list[Any] = []
    forming = Forming(NodeLinks(joined), list(joined.nodes)[1:], lambda seconds: Deferred())
    Deferred.fromCoroutine(reach_and_run(forming)).addBoth(outcome.append)
    assert f"none of its nodes on port {max(joined.nodes)}" in outcome[0].getErrorMessage()


def test_a_node_that_refuses_to_join_is_named() -> None:
    joined = MemoryCluster()
    first = joined.add()
    joined.add()
    first.call("CLUSTER", "SET-CONFIG-EPOCH", 5)
    [failure] = form(joined)
    assert failure.check(FormingFailed)
    assert "port 7001: ERR Node config epoch" in failure.getErrorMessage()


def test_forming_fails_if_nodes_do_not_agree_in_time() -> None:
    joined = MemoryCluster()
    joined.add()
    joined.add().is_down = True
    [failure] = form(joined)
    assert failure.check(FormingFailed)


@dataclass
class NotedProcess:
    args: list[str]
    signals: list[str]
    status: int | None = None
    pid: int = 77

    def poll(self) -> int | None:
        return self.status

    def terminate(self) -> None:
        self.signals += ["TERM"] * (self.status is None)

    def kill(self) -> None:
        self.signals += ["KILL"] * (self.status is None)


class NotingReactor(Clock):
    def __init__(self) -> None:
        super().__init__()
        self.spawned: list[NotedProcess] = []
        self.stopped = 0
        self.signals: list[str] = []

    def start_process(self, args: list[str]) -> NotedProcess:
        self.spawned.append(NotedProcess(args, self.signals))
        return self.spawned[-1]

    def end(self, *processes: NotedProcess) -> None:
        for process in processes:
            process.status = 1
        self.advance(POLL_S)

    def callWhenRunning(self, call: Any, *arguments: object) -> None:
        if arguments:  # not the one that takes the signals of this process
            call(*arguments)

    def connectTCP(self, host: str, port: int, factory: Any, timeout: float, bindAddress: Any) -> None:
        self.callLater(0, factory.clientConnectionFailed, None, Failure(NotConnected()))

    def stop(self) -> None:
        self.stopped += 1


def local(
    monkeypatch: pytest.MonkeyPatch, folder: Path, has_dir: bool = True, lines: bytes = b""
) -> tuple[LocalCluster, NotingReactor]:
    config = config_of(b"dir ./\n" * has_dir + lines)
    config.assign("cluster-local", b"4")
    config.assign("port", b"8000")
    config.assign("dir", os.fsencode(folder))
    config.assign("maxmemory", b"1000000")
    reactor = NotingReactor()
    monkeypatch.setattr("miniredis.operating_system.start_dependent", reactor.start_process)
    return LocalCluster(Start(config, ""), reactor), reactor


def test_each_node_has_a_process_and_a_folder(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    parent, reactor = local(monkeypatch, tmp_path)
    parent.startService()
    assert [each.args[each.args.index("--port") + 1] for each in reactor.spawned] == ["8000", "8001", "8002", "8003"]
    assert b"maxmemory 1000000\n" in (tmp_path / "8003" / "node.conf").read_bytes()
    stopped: list[object] = []
    parent.stopService().addCallback(stopped.append)
    assert reactor.signals == ["TERM"] * 4
    reactor.end(*reactor.spawned[:3])
    reactor.advance(11)
    assert reactor.signals[4:] == [], "it may have waited for a replica until now"
    reactor.advance(10)
    assert reactor.signals[4:] == ["KILL"]
    assert not stopped
    reactor.end(reactor.spawned[3])
    assert len(stopped) == 1


def test_a_node_is_not_killed_while_it_saves_and_a_kill_is_a_failure(monkeypatch, tmp_path):
    parent, reactor = local(monkeypatch, tmp_path)
    parent.startService()
    lines = noted(parent, monkeypatch)
    (snapshot := tmp_path / "8003" / f"temp-{reactor.spawned[3].pid}.rdb").touch()
    parent.stopService()
    reactor.end(*reactor.spawned[:3])
    reactor.advance(21)
    assert (reactor.signals[4:], parent.has_failed) == ([], False)
    snapshot.unlink()
    reactor.advance(20)
    assert (reactor.signals[4:], parent.has_failed) == (["KILL"], True) and "may be lost" in lines[-1]


@pytest.mark.parametrize(("status", "said"), [(0, ""), (1, ""), (-9, ""), (0, ENDS_UNSAVED)])
def test_a_node_that_ends_badly_during_the_stop_is_a_failure(monkeypatch, tmp_path, status, said):
    parent, reactor = local(monkeypatch, tmp_path)
    parent.startService()
    parent.is_formed, lines = True, noted(parent, monkeypatch)
    parent.stopService()
    (tmp_path / "8000" / "log").write_text(said)
    reactor.spawned[0].status = status
    reactor.advance(POLL_S)
    assert parent.has_failed == ("may be lost" in "".join(lines)) == (status != 0 or said != "")


def test_a_node_that_refuses_to_stop_yet_is_told_again_once_for_each_refusal(monkeypatch, tmp_path):
    parent, reactor = local(monkeypatch, tmp_path)
    parent.startService()
    parent.stopService()
    for count in 1, 2:
        (tmp_path / "8001" / "log").write_text(count * (f"{TRY_AGAIN}\n" + 20 * "Connecting to MASTER\n"))
        reactor.pump([1, 1, 1])
        assert reactor.signals[4:] == ["TERM"] * count


def store_nodes(folder: Path, clusters: list[range]) -> None:
    for ports in clusters:
        for port in ports:
            (folder / str(port)).mkdir()
            lines = [f"id{each} :{each} {'myself,' * (each == port)}master\n" for each in ports]
            (folder / str(port) / "nodes.conf").write_text("".join(lines))


@pytest.mark.parametrize("has_dir", [True, False])
def test_all_stored_nodes_of_the_cluster_are_started(monkeypatch, tmp_path, has_dir):
    store_nodes(tmp_path, [range(8000, 8006), range(8006, 8009)])
    parent, reactor = local(monkeypatch, tmp_path, has_dir)
    parent.startService()
    assert [Path(each.args[3]).parent for each in reactor.spawned] == [tmp_path / str(n) for n in range(8000, 8006)]
    assert parent.ports()[-1] == 8005


@pytest.mark.parametrize("lines", [b"", b"appendonly no", b'save ""\nappendonly yes'])
def test_nodes_that_store_data_keep_it_without_a_dir(monkeypatch, tmp_path, lines):
    parent, reactor = local(monkeypatch, tmp_path, has_dir=False, lines=lines)
    parent.startService()
    parent.stopService()
    reactor.end(*reactor.spawned)
    assert sorted(os.listdir(tmp_path)) == ["8000", "8001", "8002", "8003"]


@pytest.mark.parametrize("lines", [b"", b"appendonly no", b"appendonly yes", b'save ""', b'save ""\nappendonly yes'])
def test_nodes_get_each_choice_of_persistence_and_no_default(lines):
    ours = config_of(lines)
    theirs = config_of(node_config(ours))
    assert theirs.chosen == ours.chosen
    assert (theirs.flag("appendonly"), theirs.save_points()) == (ours.flag("appendonly"), ours.save_points())


def test_nodes_get_several_save_points():
    assert config_of(node_config(config_of(b"save 1 2\nsave 3 4"))).save_points() == [(1, 2), (3, 4)]


@pytest.mark.parametrize(
    ("lines", "is_made"),
    [
        (b"", False),
        (b"bind 127.0.0.1 10.0.0.1", False),
        (b"requirepass a", True),
        (b"user default on >a ~* +@all", True),
        (b"aclfile users.acl", True),
        (b"bind 10.0.0.1 127.0.0.1", True),
        (b"cluster-announce-ip 10.0.0.1", True),
        (b"requirepass a\ncluster-secret b", False),
        (b"requirepass a\ntls-cluster yes", False),
        (b"requirepass a\ncluster-bus-port-protected-mode no", False),
    ],
)
def test_nodes_that_need_a_secret_get_one_that_lasts(monkeypatch, tmp_path, lines, is_made):
    secrets = set()
    for _ in range(2):
        local(monkeypatch, tmp_path, lines=lines)[0].startService()
        paths = {config_of(path.read_bytes()).string("cluster-secret-file") for path in tmp_path.glob("*/node.conf")}
        assert paths == {str(tmp_path / "8000" / "cluster-secret") * is_made}
        secrets |= {path.read_text() for path in tmp_path.glob("*/cluster-secret")}
    assert [len(each) > 32 for each in secrets] == [True] * is_made


def test_only_the_owner_reads_the_passwords_of_the_nodes(monkeypatch, tmp_path):
    (tmp_path / "8001").mkdir(0o700)
    (tmp_path / "8001" / "node.conf").touch()
    (tmp_path / "8001" / "node.conf").chmod(0o644)  # as a copy or an editor may leave it
    local(monkeypatch, tmp_path, lines=b"requirepass a")[0].startService()
    for pattern, mode in ("*", 0o700), ("*/node.conf", 0o600), ("*/cluster-secret", 0o600):
        assert {path.stat().st_mode & 0o777 for path in tmp_path.glob(pattern)} == {mode}


def test_a_dir_that_cannot_have_the_folders_is_named(monkeypatch, tmp_path):
    (tmp_path / "8002").touch()
    parent, reactor = local(monkeypatch, tmp_path)
    said = noted(parent, monkeypatch)
    parent.startService()
    assert (reactor.spawned, parent.has_failed) == ([], True)
    assert said[-1].endswith("8002. Give another --dir")


def store_shards(folder: Path, count: int, view: str = "id :0@0 myself,master\nvars\n") -> list[Path]:
    shards = [folder / f"shard-{number + 1}-of-{count}" for number in range(count)]
    for shard in shards:
        shard.mkdir()
        (shard / "nodes.conf").write_text(view)
    return shards


@pytest.mark.parametrize(("count", "replicas"), [(3, ["8003"]), (5, [])])
def test_each_shard_of_a_backup_gets_a_node(monkeypatch, tmp_path, count, replicas):
    shards = store_shards(tmp_path, count)
    parent, reactor = local(monkeypatch, tmp_path)
    parent.startService()
    assert [Path(each.args[3]).parent for each in reactor.spawned] == shards + [tmp_path / each for each in replicas]


def test_a_backup_that_lacks_a_shard_is_not_started(monkeypatch, tmp_path):
    shutil.rmtree(store_shards(tmp_path, 3)[2])
    parent, reactor = local(monkeypatch, tmp_path)
    said = noted(parent, monkeypatch)
    parent.startService()
    assert not reactor.spawned and "shard-3-of-3 is missing" in said[-1]


def test_a_restored_cluster_is_not_started_on_other_ports(monkeypatch, tmp_path):
    store_shards(tmp_path, 2, "a :9000@19000 myself,master\nb :9001@19001 master\nvars\n")
    parent, reactor = local(monkeypatch, tmp_path)
    said = noted(parent, monkeypatch)
    parent.startService()
    assert not reactor.spawned and "Give the --port of that run" in said[-1]


def test_the_temporary_folder_is_deleted_with_the_cluster(monkeypatch, tmp_path):
    parent, reactor = local(monkeypatch, tmp_path, has_dir=False, lines=b'save ""')
    parent.startService()
    folder = Path(reactor.spawned[0].args[3]).parent.parent
    assert folder != tmp_path
    assert folder.exists()
    parent.stopService()
    reactor.end(*reactor.spawned)
    assert not folder.exists()


def noted(parent: LocalCluster, monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The messages that the parent process prints."""
    lines: list[str] = []
    monkeypatch.setattr(parent, "log_line", lambda text, level="notice": lines.append(text))
    return lines


def test_a_node_that_exits_before_the_cluster_is_formed_stops_all(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    parent, reactor = local(monkeypatch, tmp_path)
    said = noted(parent, monkeypatch)
    parent.startService()
    (tmp_path / "8001" / "log").write_text("".join(f"line {number}\n" for number in range(30)) + "bind: in use\n")
    reactor.end(reactor.spawned[1])
    assert reactor.stopped == 1
    assert parent.has_failed
    assert said[-1] == "The cluster could not be created: the node on port 8001 has ended"
    assert said[-2] == "  bind: in use"
    assert "  line 29" in said
    assert "  line 3" not in said


def test_a_node_that_exits_without_a_log_is_named(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    parent, reactor = local(monkeypatch, tmp_path)
    said = noted(parent, monkeypatch)
    parent.startService()
    reactor.end(reactor.spawned[2])
    assert said[-2:] == [
        "The node on port 8002 has ended. The end of its log:",
        "The cluster could not be created: the node on port 8002 has ended",
    ]


def test_forming_times_out_if_nodes_never_answer(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    parent, reactor = local(monkeypatch, tmp_path)
    said = noted(parent, monkeypatch)
    parent.startService()
    reactor.pump([0.05] * 900)
    assert reactor.stopped == 0
    reactor.pump([0.05] * 900)
    assert reactor.stopped == 1
    assert said[-1] == "The cluster could not be created: port 8000: no server listens there"


def test_nodes_inherit_the_directives_of_the_parent() -> None:
    config = Config()
    config.assign("cluster-local", b"3")
    config.assign("port", b"8000")
    config.assign("cluster-node-timeout", b"777")
    text = node_config(config)
    assert b"cluster-node-timeout 777" in text
    assert b"8000" not in text
    assert b"cluster-local" not in text


def test_nodes_get_users_renamed_commands_modules_and_their_directives() -> None:
    lines = b'user ann on ">a b" ~* +get\nuser bob off\nrename-command KEYS ""\nloadmodule shop a\nshop.limit 5\n'
    theirs = config_of(node_config(config_of(lines)))
    assert theirs.lines("user") == [[b"ann", b"on", b">a b", b"~*", b"+get"], [b"bob", b"off"]]
    assert theirs.lines("rename-command") == [[b"KEYS", b""]]
    assert theirs.lines("loadmodule") == [[b"shop", b"a"]]
    assert [(line.name, line.words) for line in theirs.unclaimed] == [("shop.limit", [b"5"])]


def test_nodes_find_the_files_that_the_parent_was_given(tmp_path: Path) -> None:
    config = config_of(b"loadmodule shop.py a\naclfile users.acl\ntls-cert-file a.crt\ncluster-config-file own.conf\n")
    config.assign("dir", os.fsencode(tmp_path))
    theirs = config_of(node_config(config))
    assert theirs.lines("loadmodule") == [[os.fsencode(tmp_path / "shop.py"), b"a"]]
    assert theirs.string("aclfile") == str(tmp_path / "users.acl")
    assert theirs.string("tls-cert-file") == str(tmp_path / "a.crt")
    assert theirs.string("cluster-config-file") == "own.conf"


def test_each_node_has_its_own_further_ports(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    parent, reactor = local(monkeypatch, tmp_path)
    parent.config.assign("metrics-port", b"9121")
    parent.startService()
    assert [each.args[each.args.index("--metrics-port") + 1] for each in reactor.spawned] == [
        "9121",
        "9122",
        "9123",
        "9124",
    ]
    assert "--web-port" not in reactor.spawned[0].args


@pytest.mark.parametrize(
    ("lines", "login"),
    [
        (b"", []),
        (b"requirepass a", [b"a"]),
        (b"user default on >a ~* +@all", [b"a"]),
        (b"user default off\nmasteruser ann\nmasterauth b", [b"ann", b"b"]),
    ],
)
def test_the_parent_and_the_replicas_log_in_with_the_configured_password(lines: bytes, login: list[bytes]) -> None:
    assert access_of(config_of(lines)).login == login
    assert config_of(node_config(config_of(lines))).text("masterauth") == b"".join(login[-1:])


def test_nodes_with_a_password_form_a_cluster() -> None:
    joined = MemoryCluster()
    for _ in range(3):
        joined.add().call("CONFIG", "SET", "requirepass", "a")
    assert form(joined, access_of(config_of(b"requirepass a"))) == [None]


def test_the_parent_uses_renamed_commands_and_the_port_of_the_bus() -> None:
    access = access_of(config_of(b"rename-command cluster c2\ncluster-port 9000"))
    assert (access.renamed, access.bus_port) == ({b"CLUSTER": b"c2"}, 9000)


def test_another_server_on_the_port_of_a_node_is_not_taken_for_that_node(monkeypatch, tmp_path):
    (tmp_path / "8003").mkdir()
    (tmp_path / "8003" / "port").write_text("8003\n")  # from an earlier run
    parent, reactor = local(monkeypatch, tmp_path)
    asked = []

    async def reach(forming):
        asked.append(forming)
        await Deferred()

    monkeypatch.setattr(Forming, "reach", reach)
    parent.startService()
    for port in parent.ports():
        reactor.pump([0.05] * 5)
        assert not asked
        (tmp_path / str(port) / "port").write_text(f"{port}\n")
    reactor.pump([0.05] * 5)
    assert len(asked) == 1
