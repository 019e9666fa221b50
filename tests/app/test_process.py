"""A server process: log, signals, files, supervision.  The reactor is one in memory."""

import gc
import json
import os
import shutil
import signal
import socket
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from random import SystemRandom
from types import FrameType
from typing import Any

import pytest
from twisted.application.service import Application
from twisted.internet.defer import Deferred
from twisted.internet.error import CannotListenError
from twisted.internet.testing import MemoryReactorClock
from twisted.logger import ILogObserver, globalLogPublisher

from miniredis.app.ports.activation import Inherited
from miniredis.app.process import ServerProcess, why_not_writable
from miniredis.app.programs.options import start_or_exit
from miniredis.app.services.upkeep import GC_THRESHOLDS
from miniredis.app.tap import Options, makeService
from miniredis.config.config import SetFailed
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.gates import GATE_BUSY
from miniredis.dispatch.hooks import ShutdownRequest
from miniredis.dispatch.postponing.queues import WaitQueue
from miniredis.resp.errors import ReplyError

from oracle.servers import free_port

type Start = Callable[..., ServerProcess]


class Reactor(MemoryReactorClock):
    """A reactor in memory that counts the calls of stop()."""

    def __init__(self) -> None:
        super().__init__()
        self.stops = 0
        self.adoptedPorts: list[tuple[int, int, object]] = []

    def stop(self) -> None:
        self.stops += 1

    def adoptStreamPort(self, descriptor: int, family: int, factory: object) -> Any:
        self.adoptedPorts.append((descriptor, family, factory))
        return self.listenTCP(0, factory)

    def callFromThread(self, call: Callable[..., object], *words: object) -> None:
        call(*words)


@pytest.fixture
def start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Start]:
    """`start("--hz", "20")` makes a server process whose log is the file `log` in its folder."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(signal, "signal", lambda number, call: None)
    made: list[ServerProcess] = []

    def make(*words: str) -> ServerProcess:
        given = start_or_exit([*words, "--dir", str(tmp_path), "--logfile", "log", "--bind", "127.0.0.1"], "x")
        made.append(ServerProcess(given, Reactor()))
        globalLogPublisher.addObserver(made[-1].log)
        return made[-1]

    yield make
    for each in made:
        if each.running:
            each.stopService()
        globalLogPublisher.removeObserver(each.log)
        each.log.close()


def running(process: ServerProcess) -> ServerProcess:
    process.privilegedStartService()
    process.startService()
    return process


def port_of(process: ServerProcess) -> str:
    return process.config.render("port").decode()


def log_of(process: ServerProcess) -> str:
    return (Path(process.config.string("dir")) / "log").read_text()


@pytest.fixture
def process(start):
    return start("--port", "0")


def test_the_server_chooses_a_free_port_and_writes_the_port_file(start: Start, tmp_path: Path) -> None:
    process = running(start("--port-file", "port"))
    assert (tmp_path / "port").read_text() == f"{port_of(process)}\n"
    assert process.server.tcp_port() == int(port_of(process)) != 6379
    with socket.create_connection(("127.0.0.1", process.server.tcp_port())):
        process.stopService()


def test_a_configured_port_takes_precedence_over_a_free_one(start: Start) -> None:
    assert port_of(start("--port-file", "port", "--port", "1234")) == "1234"
    assert port_of(start("--port-file", "port", "--port", "0")) != "0"
    assert port_of(start("--port", "0")) == "0"


def test_a_port_in_use_stops_the_start(start: Start) -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        process = start("--port", str(taken.getsockname()[1]))
        with pytest.raises(SystemExit) as ended:
            process.privilegedStartService()
    assert ended.value.code == 1


def test_twistd_receives_the_log_observer_before_the_start(process):
    application: Any = Application("test")
    process.setServiceParent(application)
    assert application.getComponent(ILogObserver) is process.log


def test_a_log_that_cannot_be_opened_stops_the_start(
    start: Start, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    (tmp_path / "log").mkdir()
    with pytest.raises(SystemExit):
        start()
    assert "Can't open the log file: Is a directory" in capsys.readouterr().err


def test_the_log_begins_with_version_and_warnings(process):
    process.start.warnings.append("something has no effect.")
    process.privilegedStartService()
    lines = log_of(process).splitlines()
    assert lines[0].split(" * ")[1].startswith("miniredis ")
    assert any(line.endswith(f"* PID: {os.getpid()}") for line in lines)
    assert lines[-1].endswith("# something has no effect.")
    process.startService()


def test_the_twistd_plugin_creates_the_server_process(start: Start, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("twisted.internet.reactor", Reactor(), raising=False)
    options = Options()
    options.parseOptions(["--port", "0", "--logfile", "log"])
    made = makeService(options)
    assert isinstance(made, ServerProcess)
    made.log.close()


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("port 0\nsentinel monitor a 127.0.0.1 1 1\nsentinel monitr b\n", "Unrecognized sentinel configuration"),
        ("port 0\n\nsentinel monitor a 127.0.0.1 1 0\n", "Quorum must be 1 or greater"),
    ],
)
def test_an_error_in_a_sentinel_file_names_the_line(
    start: Start, tmp_path: Path, capsys: pytest.CaptureFixture[str], text: str, reason: str
) -> None:
    (tmp_path / "sentinel.conf").write_text(text)
    with pytest.raises(SystemExit):
        start("sentinel.conf", "--sentinel")
    shown = capsys.readouterr().err
    assert f"Reading the configuration file {tmp_path}/sentinel.conf, at line 3" in shown and reason in shown


def test_log_lines_show_the_role_of_the_server(start, process, tmp_path):
    assert process._role() == "M"
    process.server.engine.role.is_replica = True
    assert process._role() == "S"
    (tmp_path / "sentinel.conf").write_text("port 0\n")
    assert start("sentinel.conf", "--sentinel")._role() == "X"


def test_config_rewrite_updates_the_file(start: Start, tmp_path: Path) -> None:
    path = tmp_path / "redis.conf"
    path.write_text("# mine\nhz 20\n")
    path.chmod(0o640)
    process = start("redis.conf", "--port", "0")
    process.config.set_many([(b"hz", b"30")])
    process.server.engine.process.rewrite_config()
    assert path.read_text().startswith("# mine\nhz 30\n\n# Generated by CONFIG REWRITE\n")
    assert path.stat().st_mode & 0o777 == 0o640
    assert start("--port", "0").server.engine.process.rewrite_config is None


def test_a_restart_begins_in_the_first_folder_with_the_same_arguments(
    start: Start, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    begun: list[tuple[str, list[str], str]] = []
    monkeypatch.setattr(os, "execv", lambda path, words: begun.append((path, words, os.getcwd())))
    monkeypatch.setattr(sys, "orig_argv", ["python3", "bin/miniredis-server", "redis.conf"])
    path = tmp_path / "redis.conf"
    path.write_text("hz 20\n")
    process = start("redis.conf", "--port", "0", "--save", "3600 1")
    process.config.set_many([(b"hz", b"30")])
    (tmp_path / "other").mkdir()
    os.chdir(tmp_path / "other")
    restart = process.server.engine.process.restart
    restart(False, 0)
    assert begun == [(sys.executable, [sys.executable, "bin/miniredis-server", "redis.conf"], str(tmp_path))]
    assert "hz 20" in path.read_text()
    restart(True, 0)
    assert len(begun) == 2
    assert "hz 30" in path.read_text()


def test_a_restart_that_could_lose_something_is_refused(
    start: Start, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "execv", lambda path, words: pytest.fail("the process was replaced"))
    path = tmp_path / "redis.conf"
    path.write_text("hz 20\n")
    process = start("redis.conf", "--port", "0")
    restart = process.server.engine.process.restart
    assert restart is not None
    monkeypatch.setattr(process.server, "prepare_stop", lambda save: False)
    assert not restart(True, 0)
    path.unlink()
    assert not restart(True, 0)
    assert "Can't restart: the configuration was not written" in log_of(process)


# Signals


def test_repeated_sigterm_stops_the_reactor_once(process):
    process.handle_signal(signal.SIGTERM)
    process.handle_signal(signal.SIGTERM)
    assert process.reactor.stops == 1
    assert "# Received SIGTERM scheduling shutdown..." in log_of(process)


@pytest.mark.parametrize(
    ("words", "save", "works", "stops"),
    [
        ("default", None, True, 1),
        ("save", True, True, 1),
        ("nosave", False, True, 1),
        ("save", True, False, 0),
        ("save force", True, False, 1),
    ],
)
def test_shutdown_on_sigterm_selects_the_shutdown(
    start: Start, monkeypatch: pytest.MonkeyPatch, words: str, save: bool | None, works: bool, stops: int
) -> None:
    process = start("--port", "0", "--shutdown-on-sigterm", *words.split())
    asked: list[bool | None] = []

    def prepare_stop(save: bool | None) -> bool:
        asked.append(save)
        return works

    monkeypatch.setattr(process.server, "prepare_stop", prepare_stop)
    process.handle_signal(signal.SIGTERM)
    assert asked == [save]
    assert process.reactor.stops == stops


def test_no_signal_stops_a_server_that_writes_its_first_log(start: Start) -> None:
    process = start("--port", "0", "--save", "")
    process.startService()
    persistence = process.server.persistence.persistence
    persistence.snapshots.is_other_child_active = persistence.has_child = lambda: True  # type: ignore[method-assign]
    process.config.set_many([(b"appendonly", b"yes")])
    for _ in range(3):
        process.handle_signal(signal.SIGTERM)
    with pytest.raises(ReplyError):
        process.server.engine.process.shutdown(ShutdownRequest(False, False, False))
    assert process.reactor.stops == 0
    process.server.engine.process.shutdown(ShutdownRequest(False, False, True))
    process.reactor.advance(0)
    assert process.reactor.stops == 1


def test_sigint_ends_the_final_save(process, monkeypatch):

    def prepare_stop(save: bool | None) -> bool:
        process._signalled(signal.SIGINT, None)
        return True

    monkeypatch.setattr(process.server, "prepare_stop", prepare_stop)
    monkeypatch.setattr(os, "_exit", sys.exit)
    with pytest.raises(SystemExit) as ended:
        process.handle_signal(signal.SIGINT)
    assert ended.value.code == 1


def test_a_second_signal_stops_a_server_that_cannot_save(process, monkeypatch):
    monkeypatch.setattr(process.server, "prepare_stop", lambda save: False)
    process.handle_signal(signal.SIGINT)
    assert process.reactor.stops == 0
    assert "Another signal ends it without saving." in log_of(process)
    process.handle_signal(signal.SIGINT)
    assert process.reactor.stops == 1 and "ends although it could not save" in log_of(process)


@pytest.mark.parametrize(("words", "warns"), [(["--save", "60 1"], True), (["--save", ""], False)])
def test_a_read_only_folder_causes_a_warning_at_startup(
    start: Start, monkeypatch: pytest.MonkeyPatch, words: list[str], warns: bool
) -> None:
    process = start("--port", "0", *words)
    monkeypatch.setattr("miniredis.app.process.why_not_writable", lambda folder: "Read-only file system")
    process.privilegedStartService()
    assert ("cannot be written (Read-only file system)" in log_of(process)) == warns


def test_why_not_writable_names_the_reason(tmp_path: Path) -> None:
    assert why_not_writable(str(tmp_path)) == ""
    assert list(tmp_path.iterdir()) == []
    assert why_not_writable(str(tmp_path / "missing")) == "No such file or directory"


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        (["--unixsocket", "file"], "Failed opening Unix socket {here}/file: there is a file of this name that is no"),
        (["--port-file", "no/port"], "Failed to write the port file no/port: No such file or directory"),
    ],
)
def test_a_file_that_cannot_be_opened_stops_the_start_with_one_line(
    start: Start, tmp_path: Path, words: list[str], reason: str
) -> None:
    (tmp_path / "file").write_text("of a user")
    process = start("--port", "0", *words)
    with pytest.raises(SystemExit) as ended:
        process.privilegedStartService()
        process.startService()
    assert ended.value.code == 1
    assert reason.format(here=tmp_path) in log_of(process).splitlines()[-1]
    assert (tmp_path / "file").read_text() == "of a user"


def test_a_stale_unix_socket_is_replaced(start: Start, tmp_path: Path) -> None:
    with socket.socket(socket.AF_UNIX) as old:
        old.bind(str(tmp_path / "s"))
    process = start("--port", "0", "--unixsocket", "s")
    process.privilegedStartService()
    with socket.socket(socket.AF_UNIX) as client:
        client.connect("s")


@pytest.mark.parametrize("has_hub", ["yes", "no"])
@pytest.mark.parametrize("is_deleted", [False, True])
def test_the_stop_removes_the_unix_socket_if_it_still_exists(start: Start, has_hub: str, is_deleted: bool) -> None:
    process = start("--port", "0", "--unixsocket", "s", "--fast-endpoint", has_hub)
    process.privilegedStartService()
    if is_deleted:
        os.unlink("s")
    process.server.ports.close()
    assert not os.path.exists("s")


def test_an_http_port_in_use_stops_the_start_with_one_line(start: Start, monkeypatch: pytest.MonkeyPatch) -> None:
    process = start("--port", "0", "--metrics-port", "7")

    def refuse(port: int, *words: object, **named: object) -> None:
        raise CannotListenError("127.0.0.1", port, OSError(98, "Address already in use"))

    monkeypatch.setattr(process.reactor, "listenTCP", refuse)
    with pytest.raises(SystemExit):
        process.privilegedStartService()
    assert "Could not open an HTTP port" in log_of(process).splitlines()[-1]


def test_unixsocketgroup_sets_the_group_of_the_socket(start: Start, monkeypatch: pytest.MonkeyPatch) -> None:
    given: list[tuple[str, str]] = []
    monkeypatch.setattr(shutil, "chown", lambda path, group: given.append((path, group)))
    process = start("--port", "0", "--unixsocket", "s", "--unixsocketperm", "770", "--unixsocketgroup", "staff")
    process.privilegedStartService()
    assert given == [("s", "staff")]


@pytest.mark.parametrize(("asked", "most"), [("0", 0o700), ("700", 0o700), ("660", 0o660), ("777", 0o777)])
def test_a_unix_socket_never_has_wider_permissions_than_configured(
    start: Start, monkeypatch: pytest.MonkeyPatch, asked: str, most: int
) -> None:
    process = start("--port", "0", "--unixsocket", "s", "--unixsocketperm", asked)
    masks: list[int] = []
    bind = socket.socket.bind

    def note_mask(*words: Any, **options: Any) -> Any:
        masks.append(os.umask(0))
        os.umask(masks[-1])
        return bind(*words, **options)

    monkeypatch.setattr(socket.socket, "bind", note_mask)
    before = os.umask(0o022)
    try:
        process.privilegedStartService()
        assert os.umask(before) == 0o022
    finally:
        os.umask(before)
    assert [0o777 & ~mask for mask in masks] == [most]


def test_identifiers_come_from_the_random_source_of_the_system(start: Start) -> None:
    assert isinstance(start("--port", "0").server.engine.random, SystemRandom)


def test_objects_of_the_start_are_frozen_for_the_garbage_collector(process):
    before = gc.get_freeze_count()
    running(process)
    assert gc.get_freeze_count() > before + 1000
    assert gc.get_threshold() == GC_THRESHOLDS


def test_an_unknown_unixsocketgroup_stops_the_start(start: Start) -> None:
    process = start("--port", "0", "--unixsocket", "s", "--unixsocketgroup", "no-such-group")
    with pytest.raises(SystemExit):
        process.privilegedStartService()
    assert "The unix socket cannot be given to the group no-such-group" in log_of(process)


def test_a_second_signal_before_the_reactor_runs_exits_immediately(process, monkeypatch):
    ended: list[int] = []
    monkeypatch.setattr(os, "_exit", ended.append)
    process._signalled(signal.SIGINT, None)
    assert ended == []
    process._signalled(signal.SIGINT, None)
    assert ended == [1]


def test_sigterm_after_the_last_save_is_no_failure(process, monkeypatch):
    ended: list[int] = []
    monkeypatch.setattr(os, "_exit", ended.append)
    process._signalled(signal.SIGINT, None)
    process._signalled(signal.SIGTERM, None)
    assert ended == [0]


def test_shutdown_during_a_script_exits_immediately(process, monkeypatch):
    ended: list[int] = []
    monkeypatch.setattr(os, "_exit", ended.append)
    process.server.engine.admission.gates |= GATE_BUSY
    process.server.engine.process.shutdown(ShutdownRequest(False, False, False))
    assert ended == [0]


def test_sigusr1_reopens_the_log_and_sighup_reloads_files(process, tmp_path):
    reloaded: list[str] = []

    def fails() -> None:
        raise ZeroDivisionError

    process.on_reload.append(fails)
    process.on_reload.append(lambda: reloaded.append("tls"))
    (tmp_path / "log").rename(tmp_path / "old")
    process.handle_signal(signal.SIGUSR1)
    process.handle_signal(signal.SIGHUP)
    assert reloaded == ["tls"]
    assert "ZeroDivisionError" in log_of(process)
    assert (tmp_path / "log").exists()
    assert process.reactor.stops == 0


def test_signal_handlers_are_installed_at_startup_and_when_the_reactor_runs(process, monkeypatch):
    taken: dict[int, Callable[[int, FrameType | None], None]] = {}
    monkeypatch.setattr(signal, "signal", taken.__setitem__)
    process.startService()
    assert len(taken) == 4
    taken.clear()
    for call, words, named in process.reactor.whenRunningHooks:
        call(*words, **named)
    assert set(taken) == {signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGUSR1}


def test_an_exception_is_logged_as_json_with_client_and_traceback(start: Start) -> None:
    process = start("--port", "0", "--log-format", "json")
    try:
        raise RuntimeError("100% {broken}")
    except RuntimeError as defect:
        process.server.engine.log.defect("a command failed", defect, 7)
    process.server.engine.log.about_client("warning", "{text} %s", 8)
    failed, plain = (json.loads(line) for line in log_of(process).splitlines()[-2:])
    assert (failed["level"], failed["message"], failed["client"]) == ("warning", "a command failed", 7)
    assert "RuntimeError: 100% {broken}" in failed["failure"]
    assert failed["namespace"] == "miniredis"
    assert (plain["message"], plain["client"]) == ("{text} %s", 8)


# Supervision


@pytest.fixture
def supervisor(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[socket.socket]:
    """The socket on which systemd would receive notifications."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as listener:
        listener.bind(str(tmp_path / "notify"))
        listener.settimeout(5)
        monkeypatch.setenv("NOTIFY_SOCKET", str(tmp_path / "notify"))
        yield listener


def test_config_set_changes_the_port(start: Start) -> None:
    process = running(start("--port-file", "port"))
    first, second = process.server.tcp_port(), free_port()
    process.config.set_many([(b"port", b"%d" % second)])
    assert process.server.tcp_port() == second
    socket.create_connection(("127.0.0.1", second)).close()
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", first))
    process.config.set_many([(b"port", b"0")])
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", second))


def test_config_set_refuses_a_port_in_use_and_keeps_the_old_one(start: Start) -> None:
    process = running(start("--port-file", "port"))
    port = process.server.tcp_port()
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        with pytest.raises(SetFailed, match="Unable to listen on this port"):
            process.config.set_many([(b"port", b"%d" % taken.getsockname()[1])])
    with pytest.raises(SetFailed, match="Failed to bind to specified addresses"):
        process.config.set_many([(b"bind", b"203.0.113.7")])
    assert process.server.tcp_port() == port
    socket.create_connection(("127.0.0.1", port)).close()


def test_an_empty_bind_stops_listening_on_tcp(start: Start) -> None:
    process = running(start("--port-file", "port"))
    process.config.set_many([(b"bind", b"")])
    assert process.server.ports.tcp == []
    process.config.set_many([(b"bind", b"127.0.0.1")])
    assert [port.getHost().host for port in process.server.ports.tcp] == ["127.0.0.1"]


def test_an_empty_bind_at_the_start_opens_only_the_unix_socket(start: Start) -> None:
    process, without_socket = start("--port-file", "port", "--unixsocket", "s"), start("--port-file", "port")
    for each in (process, without_socket):
        each.config.assign("bind", b"")
    running(process)
    assert process.server.ports.tcp == []
    with pytest.raises(SystemExit):
        without_socket.privilegedStartService()


def test_config_set_applies_hz_and_keepalive_immediately(start: Start) -> None:
    process = running(start("--port-file", "port"))
    process.config.set_many([(b"hz", b"50"), (b"tcp-keepalive", b"7")])
    assert process.server.upkeep.loop.interval == 1 / 50
    assert process.server.factory.keepalive_s() == 7


def test_systemd_is_notified_of_start_reload_and_stop(start: Start, supervisor: socket.socket) -> None:
    process = start("--port", "0", "--supervised", "systemd", "--appendonly", "yes")
    assert process.server.engine.platform.supervised == "systemd"
    running(process)
    assert supervisor.recv(200) == b"STATUS=Loading the data\n"
    assert supervisor.recv(200) == b"READY=1\nSTATUS=Ready to accept connections\n"
    process.handle_signal(signal.SIGHUP)
    assert supervisor.recv(200).startswith(b"RELOADING=1\nMONOTONIC_USEC=")
    assert supervisor.recv(200).startswith(b"READY=1\n")
    process.stopService()
    assert supervisor.recv(200).startswith(b"STOPPING=1\n")


def test_a_tcp_socket_passed_by_systemd_is_served(start: Start, monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.socket() as listening, socket.socket() as web:
        for each in (listening, web):
            each.bind(("127.0.0.1", 0))
            each.listen()
        port = listening.getsockname()[1]
        handed = Inherited()
        handed.tcp.append(socket.socket(fileno=os.dup(listening.fileno())))
        handed.http["web"].append(web)
        monkeypatch.setattr("miniredis.app.process.inherited_sockets", lambda descriptors: handed)
        process = start("--port", "1")
        process.privilegedStartService()
        assert process.server.tcp_port() == port
        process.startService()
        assert "HTTP (web) on a socket from systemd" in log_of(process)
        assert len(process.reactor.adoptedPorts) == 1
        process.stopService()


def test_a_unix_socket_passed_by_systemd_is_served_and_its_file_left_as_it_is(
    start: Start, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    with socket.socket(socket.AF_UNIX) as listening:
        listening.bind(str(tmp_path / "socket"))
        listening.listen()
        handed = Inherited()
        handed.unix.append(listening)
        monkeypatch.setattr("miniredis.app.process.inherited_sockets", lambda descriptors: handed)
        (tmp_path / "socket").chmod(0o600)
        process = start()
        process.privilegedStartService()
        with socket.socket(socket.AF_UNIX) as client:
            client.connect(str(tmp_path / "socket"))
            process.server.ports.unix[0].doRead()
            assert len(process.server.engine.clients.sessions) == 1
        process.stopService()
    assert (tmp_path / "socket").stat().st_mode & 0o777 == 0o600


class Lagging:
    """Replication with a replica that is behind."""

    def __init__(self, process: ServerProcess) -> None:
        self.done: list[Callable[[], None]] = []
        self.ended = 0
        replication = process.server.replication.replication
        replication.shutdown_wait.begin = self.begin
        replication.shutdown_wait.end = self.end

    def begin(self, timeout_ms: int, done: Callable[[], None]) -> bool:
        assert timeout_ms == 10_000
        self.done.append(done)
        return True

    def end(self) -> bool:
        self.ended += 1
        return True


def test_shutdown_waits_for_replicas_and_can_be_aborted(start: Start) -> None:
    process = start("--port", "0", "--save", "")
    lagging = Lagging(process)
    engine = process.server.engine
    assert engine.process.shutdown is not None and engine.process.abort_shutdown is not None
    replies: list[object] = []
    waiting = engine.process.shutdown(ShutdownRequest(None, False, False))
    assert isinstance(waiting, Deferred)
    waiting.addCallback(replies.append)
    assert engine.process.abort_shutdown()
    assert isinstance(replies[0], ReplyError)
    assert lagging.ended == 1
    engine.process.shutdown(ShutdownRequest(None, False, False))
    process.server.prepare_stop = lambda save: False  # type: ignore[method-assign]
    lagging.done[-1]()
    assert lagging.ended == 2
    process.server.prepare_stop = lambda save: True  # type: ignore[method-assign]
    lagging.done[-1]()
    process.reactor.advance(0)
    assert process.reactor.stops == 1


def test_shutdown_now_does_not_wait_for_replicas(start: Start) -> None:
    process = start("--port", "0", "--save", "")
    Lagging(process)
    assert process.server.engine.process.shutdown(ShutdownRequest(None, True, False)) is None
    process.reactor.advance(0)
    assert process.reactor.stops == 1


def test_no_write_is_run_after_the_last_snapshot(start: Start) -> None:
    process = start("--port", "0", "--save", "3600 1")
    engine = process.server.engine
    client = engine.connect(ClientConnection())
    process.handle_signal(signal.SIGTERM)
    assert process.reactor.stops == 1
    assert isinstance(engine.execute(client, [b"SET", b"k", b"v"]), WaitQueue)


def test_a_second_signal_does_not_wait_for_replicas(start: Start) -> None:
    process = start("--port", "0", "--save", "")
    lagging = Lagging(process)
    process.handle_signal(signal.SIGTERM)
    assert process.reactor.stops == 0
    process.server.prepare_stop = lambda save: False  # type: ignore[method-assign]
    lagging.done[-1]()
    assert lagging.ended == 1
    process.handle_signal(signal.SIGTERM)
    process.server.prepare_stop = lambda save: True  # type: ignore[method-assign]
    process.handle_signal(signal.SIGTERM)
    assert process.reactor.stops == 1


def test_a_signal_after_an_aborted_shutdown_waits_for_replicas_again(start: Start) -> None:
    process = start("--port", "0", "--save", "")
    Lagging(process)
    process.handle_signal(signal.SIGTERM)
    process.server.engine.process.abort_shutdown()
    process.handle_signal(signal.SIGTERM)
    assert process.reactor.stops == 0


def test_the_log_names_directives_without_effect_once(start: Start, tmp_path: Path) -> None:
    process = running(start("--io-threads", "4", "--search-workers", "4", "--save", ""))
    process.config.set_many([(b"search-workers", b"2"), (b"dynamic-hz", b"no")])
    lines = [line for line in (tmp_path / "log").read_text().splitlines() if "have no effect" in line]
    assert [line.rpartition(": ")[2] for line in lines] == ["io-threads, search-workers", "dynamic-hz"]


def test_a_folder_that_cannot_be_written_is_a_problem_until_it_can(process, monkeypatch):
    with monkeypatch.context() as patches:
        patches.setattr("miniredis.app.process.why_not_writable", lambda folder: "Read-only file system")
        patches.setattr("miniredis.app.process.FOLDER_CHECK_MS", 0)
        process.privilegedStartService()
    process.startService()
    assert [each.title() for each in process.engine.problems.listed()] == ["folder_not_writable"]
    process.reactor.advance(1)
    assert process.engine.problems.listed() == []


@pytest.mark.parametrize(("save", "problems"), [("", 0), ("60 1", 1)])
def test_a_server_starts_with_an_empty_dbfilename(start: Start, save: str, problems: int) -> None:
    process = start("--port", "0", "--dbfilename", "", "--save", save)
    process.server.on_fatal = pytest.fail
    running(process)
    process.reactor.advance(1)
    assert process.server.persistence.persistence.startup.loaded is not None
    assert len(process.engine.problems.listed()) == log_of(process).count("dbfilename is empty") == problems


def test_a_log_that_cannot_be_written_is_a_problem_until_it_can(start: Start, monkeypatch: pytest.MonkeyPatch) -> None:
    def no_room(descriptor: int, data: bytes) -> int:
        raise OSError(28, "No space left on device")

    process = start("--port", "0")
    with monkeypatch.context() as patches:
        patches.setattr("miniredis.operating_system.write_text", no_room)
        process.startService()
        process.reactor.advance(1)
    assert [(each.title(), each.cause) for each in process.engine.problems.listed()] == [
        ("log_not_written", "The log cannot be written: No space left on device.")
    ]
    process.server.log("notice", "There is room again")
    process.reactor.advance(1)
    assert process.engine.problems.listed() == []


@pytest.mark.parametrize(("given", "is_kept"), [("twistd.pid", False), ("own.pid", True)])
def test_twistd_needs_a_writable_pid_file_only_if_its_option_names_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, given: str, is_kept: bool
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("miniredis.app.tap.why_not_writable", lambda folder: "Read-only file system")
    monkeypatch.setattr("miniredis.app.tap.install_reactor", lambda: None)
    (tmp_path / given).write_text(str(os.getpid()))  # that of a killed server in the same container
    options = Options()
    options.parent = twistd = {"nodaemon": True, "pidfile": given}
    options.parseOptions([])
    assert bool(twistd["pidfile"]) == is_kept
    assert not (tmp_path / given).exists()


def test_a_snapshot_that_is_a_mount_point_is_a_problem(start, process, tmp_path):
    process.privilegedStartService()
    assert "mounted alone" not in log_of(process)
    (tmp_path / "mounted.rdb").symlink_to("/proc")  # a mount point that needs no rights
    process._unlock_folder()
    start("--port", "0", "--dbfilename", "mounted.rdb").privilegedStartService()
    assert ("mounted.rdb is mounted alone" in log_of(process)) == os.path.exists("/proc/self/mountinfo")
