"""`--cluster-local N` and miniredis-cluster: runs a test cluster on this machine, which stops with its parent process.

Each node is a process with a folder of its own in `dir`, which is named after its port.  If `dir` is the backup of a
cluster, the first nodes run in the folders of its shards instead.  Nodes that store no data and were given no `dir`
get a temporary folder, which is deleted at the end.
"""

import os
import re
import shutil
import sys
import tempfile
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from itertools import count, takewhile
from pathlib import Path
from secrets import token_hex
from typing import Any, Final

from twisted.application.service import Service
from twisted.internet.defer import Deferred, DeferredList
from twisted.internet.task import LoopingCall, deferLater
from twisted.logger import Logger, LogLevel
from twisted.python.failure import Failure

from miniredis import operating_system
from miniredis.app.configuration.password_files import read_password
from miniredis.app.log import ServerLog
from miniredis.app.process import ENDS_UNSAVED, TRY_AGAIN, open_log_file
from miniredis.app.programs.cluster_forming import ANSWER_S, Access, Forming, FormingFailed
from miniredis.app.programs.options import Start, fatal, find_files
from miniredis.app.users import user_lines
from miniredis.cluster.bus.protection import needs_own_secret
from miniredis.cluster.migration.link import ReactorLinks
from miniredis.config.config import Config
from miniredis.config.directive import FROM_FILE
from miniredis.config.reader import ConfigError
from miniredis.config.rewriter import rewrite, written_line
from miniredis.config.values import Refused
from miniredis.data_folder.cluster_backup import shard_folders
from miniredis.data_folder.disk import Disk
from miniredis.dispatch.acl.filed_passwords import PASSWORD_FILE
from miniredis.embedded.errors import cause_of
from miniredis.modules.files import is_file_name
from miniredis.operating_system.sharing import make_private_folder

FIRST_PORT: Final = 30001
#: A node that is told to stop is killed after this time, unless it is writing a snapshot.  A node whose folder is kept
#: also gets `shutdown-timeout`, since it waits that long for its replicas before it saves.
KILL_AFTER_S: Final = 10.0
#: How often the parent looks whether a node has exited.
POLL_S: Final = 0.05
REPEAT_S: Final = 0.5
START_TRIES: Final = 600
NODE_FILE: Final = "node.conf"
#: The log file of a node in its folder, and how many of its last lines are shown when the node exits.
LOG: Final = "log"
LAST_LINES: Final = 10
#: A node writes this file once it has its port.  Until then another server may answer there.
PORT_FILE: Final = "port"
#: This file is in the folder of the first node until a new cluster is complete.  It has the number of the nodes.
FORMING_FILE: Final = "forming"
#: The cluster-secret that the parent has made, if the nodes need one.  It is in the folder of the first node, too.
SECRET_FILE: Final = "cluster-secret"
RUN_NODE: Final = "from miniredis.app.main import run_node; run_node()"
#: Directives that the nodes do not get; the lines of an `include` are part of the configuration already.
OF_PARENT: Final = (
    "cluster-local", "port", "dir", "daemonize", "pidfile", "port-file", "logfile", "supervised", "include"
)  # fmt: skip
#: The default of one of these depends on the other, so a choice is passed on even if it equals the usual default.
PERSISTENCE: Final = ("appendonly", "save")
#: Files that all nodes read.  Other relative paths, such as `unixsocket`, are in the folder of each node.
SHARED_FILES: Final = (
    "aclfile", "tls-cert-file", "tls-key-file", "tls-client-cert-file", "tls-client-key-file", "tls-ca-cert-file",
    "tls-ca-cert-dir", "tls-dh-params-file",
)  # fmt: skip
#: Like `port`, these are the ports of the first node; the others use the next ones.
FURTHER_PORTS: Final = ("tls-port", "cluster-port", "metrics-port", "web-port")


def node_config(config: Config) -> bytes:
    """The text of a configuration file for all nodes, with the directives that the parent was started with."""
    theirs = Config()
    folder = config.text("dir")
    for directive in config.directives():
        name = directive.name
        if config.is_default(name) or name in (*OF_PARENT, *PERSISTENCE, *config.passwords_from_files):
            continue
        if name == "loadmodule":
            theirs.assign_lines(name, [[_module_path(folder, path), *words] for path, *words in config.lines(name)])
        elif name == "user":
            theirs.assign_lines(name, [[_user_rule(folder, word) for word in words] for words in user_lines(config)])
        elif directive.file_only:
            theirs.assign_lines(name, config.lines(name))
        elif name in SHARED_FILES or name.removesuffix(FROM_FILE) in config.passwords_from_files:
            theirs.assign(name, os.path.join(folder, config.text(name)))
        else:
            theirs.assign(name, config.render(name))
    if config.is_default("masterauth"):  # the replicas must be able to log in
        rule = _default_password_rule(config)
        if rule.startswith(PASSWORD_FILE):
            theirs.assign("masterauth-file", os.path.join(folder, rule.removeprefix(PASSWORD_FILE)))
        else:
            theirs.assign("masterauth", rule[1:])
    lines = [written_line(name, [config.render(name)]) for name in PERSISTENCE if name in config.chosen]
    lines += [written_line(line.name, line.words) for line in config.unclaimed]
    return rewrite(b"", theirs, find_files) + b"".join(line + b"\n" for line in lines)


def _module_path(folder: bytes, path: bytes) -> bytes:
    return os.path.join(folder, path) if is_file_name(os.fsdecode(path)) else path


def _user_rule(folder: bytes, rule: bytes) -> bytes:
    path = rule.removeprefix(PASSWORD_FILE)
    return rule if path == rule else PASSWORD_FILE + os.path.join(folder, path)


def _default_password_rule(config: Config) -> bytes:
    """The ACL rule that gives the default user a password in clear text or from a file; `>` if there is none."""
    rules = [rule for name, *rules in user_lines(config) if name == b"default" for rule in rules]
    if found := [rule for rule in rules if rule.startswith((b">", PASSWORD_FILE))]:
        return found[-1]
    path = config.text("requirepass-file")
    return PASSWORD_FILE + path if path else b">" + config.text("requirepass")


def _default_password(config: Config) -> bytes:
    rule = _default_password_rule(config)
    if not rule.startswith(PASSWORD_FILE):
        return rule[1:]
    try:
        return read_password(config, rule.removeprefix(PASSWORD_FILE))
    except Refused as refused:
        fatal(ConfigError("", 0, b"", refused.reason))


def access_of(config: Config) -> Access:
    """How the parent talks to its nodes: as the default user if it knows that password, else as replicas do."""
    password = _default_password(config)
    login = [password] if password else [config.text("masteruser"), config.text("masterauth")]
    renamed = {old.upper(): new for old, new in config.lines("rename-command") if new}
    return Access([word for word in login if word], renamed, config.int("cluster-port"))


def _knows_others(view: bytes) -> bool:
    """Whether a nodes.conf has more than the line of its node and that of the epochs."""
    return len(view.splitlines()) > 2


class NodeProcess:
    """The process of one node.  `ended` fires when it has exited.

    Twisted's spawnProcess is not used, because on Windows it needs pywin32 and cannot ask a process to stop.
    """

    def __init__(self, port: int, folder: str, words: list[str], on_end: Callable[[NodeProcess], None]) -> None:
        self.port = port
        self.folder = folder
        self.on_end = on_end
        self.ended: Deferred[None] = Deferred()
        self.is_gone = self.is_killed = False
        #: The size of its log when it was last told to stop.
        self._log_size = 0
        self.process = operating_system.start_dependent([sys.executable, "-c", RUN_NODE, *words])

    def poll(self) -> None:
        if not self.is_gone and self.process.poll() is not None:
            self.is_gone = True
            self.on_end(self)
            self.ended.callback(None)

    def stop(self) -> None:
        with suppress(OSError):
            self._log_size = os.path.getsize(os.path.join(self.folder, LOG))
        operating_system.stop_dependent(self.process)

    def repeat_stop(self) -> None:
        """Tell the node to stop again after each refusal.  It refuses until its first log is whole."""
        with suppress(OSError), open(os.path.join(self.folder, LOG), "rb") as file:
            file.seek(self._log_size)
            if not self.is_gone and TRY_AGAIN.encode() in file.read():
                self.stop()

    def has_ended_unsaved(self) -> bool:
        return self.process.poll() != 0 or any(ENDS_UNSAVED in line for line in self.last_words())

    def last_words(self) -> list[str]:
        """The last lines of its log; none if the node exited before it wrote one."""
        try:
            with open(os.path.join(self.folder, LOG), encoding="utf-8", errors="replace") as file:
                return [line.rstrip("\n") for line in deque(file, LAST_LINES)]
        except OSError:
            return []


class LocalCluster(Service):
    """The parent process: starts the nodes, creates the cluster and stops the nodes."""

    def __init__(self, start: Start, reactor: Any) -> None:
        self.config = start.config
        self.reactor = reactor
        self._launcher = start.launcher
        self.log = ServerLog(self.config, open_log_file(start.log_path), lambda: "M")
        self._log = Logger(namespace="miniredis")
        self.nodes: list[NodeProcess] = []
        self.on_ready: Deferred[None] = Deferred()
        self.is_formed = False
        #: The cluster could not be created, or a node could not save: the parent exits with a non-zero status.
        self.has_failed = False
        self._stopping = False
        self._temporary = ""
        #: The folders of the shards, if `dir` is the backup of a cluster.
        self._shards = shard_folders(self.config.string("dir"))

    def log_line(self, text: str, level: str = "notice") -> None:
        kind = LogLevel.warn if level == "warning" else LogLevel.info
        self._log.emit(kind, "{text}", text=text, redis_level=level)

    def ports(self) -> list[int]:
        first = FIRST_PORT if self.config.is_default("port") else self.config.int("port")
        wanted = max(self.config.int("cluster-local"), len(self._shards))
        return [first + number for number in range(len(self.nodes) or wanted)]

    def _folder_of(self, port: int) -> str:
        number = port - self.ports()[0]
        name = self._shards[number] if number < len(self._shards) else str(port)
        return os.path.join(self._temporary or self.config.string("dir"), name)

    def setServiceParent(self, parent: Any) -> None:
        self.log.serve(parent)
        super().setServiceParent(parent)  # type: ignore[no-untyped-call]

    def privilegedStartService(self) -> None:
        self._launcher.begin()
        self.reactor.addSystemEventTrigger("after", "shutdown", self._exit_if_failed)

    def startService(self) -> None:
        self.running = 1
        self.reactor.callWhenRunning(self._install_signal_handlers)
        folder, ports = self.config.string("dir"), self.ports()
        if self._needs_temporary_folder():
            folder = self._temporary = tempfile.mkdtemp(prefix="miniredis-cluster-")
        elif more := self._stored_partners(ports[-1]):
            self.log_line(f"The cluster in {folder} has {len(more)} more nodes, which are started too", "warning")
            ports += more
        try:
            self._check_shards()
            self._prepare_folders(ports)
        except (FormingFailed, OSError) as problem:
            why = f"{cause_of(problem)}. Give another --dir" if isinstance(problem, OSError) else str(problem)
            self.reactor.callWhenRunning(self._give_up, why)
            return
        for port in ports:
            self._start_node(port, self._folder_of(port))
        self.log_line(f"Starting {len(self.nodes)} nodes in {folder}")
        self._poll_nodes()
        self._try_to_reach(START_TRIES)

    def _check_shards(self) -> None:
        """Raises `FormingFailed` if the shards of a backup cannot form their cluster on these ports."""
        for name, port in zip(self._shards, self.ports(), strict=False):
            if not (view := self._stored_view(port)):
                raise FormingFailed(f"{name} is missing in dir, or has no cluster-config-file. Copy the backup again")
            if _knows_others(view) and not re.search(rb":%d@\S+ myself" % port, view):
                raise FormingFailed(f"{name} has run on another port than {port}. Give the --port of that run")

    def _prepare_folders(self, ports: list[int]) -> None:
        """Give each node a private folder with its configuration, which may have passwords.  Raises `OSError`."""
        folders, views = list(map(self._folder_of, ports)), list(map(self._stored_view, ports))
        for folder in folders:
            if not os.path.isdir(folder):
                make_private_folder(folder, trusts_mount=True)
        text, disk = node_config(self.config), Disk()
        if needs_own_secret(self.config):
            if not os.path.exists(path := os.path.abspath(os.path.join(folders[0], SECRET_FILE))):
                disk.replace(path, f"{token_hex()}\n".encode(), is_private=True)
            text += written_line("cluster-secret-file", [os.fsencode(path)]) + b"\n"
        for folder in folders:
            disk.replace(os.path.join(folder, NODE_FILE), text, is_private=True)
        if not any(map(_knows_others, views)) and not any(views[len(self._shards) :]):
            self._forming_file().write_text(str(len(ports)))

    def _forming_file(self) -> Path:
        return Path(self._folder_of(self.ports()[0]), FORMING_FILE)

    def _needs_temporary_folder(self) -> bool:
        config = self.config
        stores_data = config.save_points() or ("appendonly" in config.chosen and config.flag("appendonly"))
        return not (stores_data or self._shards or any(line.name == "dir" for line in config.loaded_lines))

    def _stored_view(self, port: int) -> bytes:
        """The nodes that the node on this port knew when it last ran; empty if it never did."""
        path = os.path.join(self._folder_of(port), self.config.string("cluster-config-file"))
        with suppress(OSError), open(path, "rb") as file:
            return file.read()
        return b""

    def _stored_partners(self, port: int) -> list[int]:
        """The following ports whose folders have nodes of this cluster.  It would lack slots without these nodes."""
        own = next((line.split()[0] for line in self._stored_view(port).splitlines() if b"myself" in line), b"")
        return list(takewhile(lambda other: own in self._stored_view(other), count(port + 1))) if own else []

    def _start_node(self, port: int, folder: str) -> None:
        path = os.path.join(folder, NODE_FILE)
        words = [path, "--port", str(port), "--cluster-enabled", "yes", "--dir", folder, "--logfile", LOG]
        with suppress(FileNotFoundError):
            os.unlink(os.path.join(folder, PORT_FILE))
        words += ["--port-file", PORT_FILE]
        for name in FURTHER_PORTS:
            if self.config.int(name):
                words += [f"--{name}", str(self.config.int(name) + len(self.nodes))]
        self.nodes.append(NodeProcess(port, folder, words, self._node_ended))

    def _poll_nodes(self) -> None:
        for node in self.nodes:
            node.poll()
        if not all(node.is_gone for node in self.nodes):
            self.reactor.callLater(POLL_S, self._poll_nodes)

    def _install_signal_handlers(self) -> None:
        operating_system.take_signals(operating_system.STOP_SIGNALS, lambda *_: self.reactor.callFromThread(self.end))

    def end(self) -> None:
        if not self._stopping:
            self._stopping = True
            self.reactor.stop()

    def _try_to_reach(self, tries: int) -> None:
        """Connect to all nodes; retry while they are starting."""
        if self._stopping or not self.running:
            return
        links = ReactorLinks(self.reactor)
        access = access_of(self.config)
        forming = Forming(links, self.ports(), lambda seconds: deferLater(self.reactor, seconds, lambda: None), access)

        def failed(failure: Failure) -> None:
            if tries > 0:
                self.reactor.callLater(ANSWER_S / 100, self._try_to_reach, tries - 1)
            else:
                self._give_up(failure.getErrorMessage())

        if late := [node for node in self.nodes if not os.path.exists(os.path.join(node.folder, PORT_FILE))]:
            failed(Failure(FormingFailed(f"port {late[0].port}: no server listens there")))
        else:
            Deferred.fromCoroutine(forming.reach()).addCallbacks(lambda _: self._form(forming), failed)

    def _form(self, forming: Forming) -> None:
        if not self._stopping:
            note = self._forming_file()
            was_interrupted = note.exists() and note.read_text() == str(len(self.nodes))
            formed = Deferred.fromCoroutine(forming.run(was_interrupted, len(self._shards)))
            formed.addCallbacks(self._formed, lambda failure: self._give_up(failure.getErrorMessage()))

    def _formed(self, _: None) -> None:
        ports = self.ports()
        self.is_formed = True
        with suppress(OSError):
            self._forming_file().unlink()
        if web_port := self.config.int("web-port"):
            self.log_line(
                f"Each node has a console with the keys of all: ports {web_port} to {web_port + len(ports) - 1}"
            )
        self.log_line(f"The cluster is ready: {len(ports)} nodes, ports {ports[0]} to {ports[-1]}. "
                 f"Try: redis-cli -c -p {ports[0]}")  # fmt: skip
        self._launcher.report_start()
        self.on_ready.callback(None)

    def _give_up(self, why: str) -> None:
        if not self._stopping:
            self.has_failed = True
            self.log_line(f"The cluster could not be created: {why}", "warning")
            self.end()

    def _exit_if_failed(self) -> None:
        """twistd has no way for a service to choose the exit status."""
        if self.has_failed:
            self._launcher.report_exit()
            os._exit(1)

    def _node_ended(self, node: NodeProcess) -> None:
        """Log that a node has exited, with the end of its log, because a temporary folder is deleted soon."""
        if self._stopping or not self.running:
            if self.is_formed and not self._temporary and not node.is_killed and node.has_ended_unsaved():
                self.has_failed = True
                self._show_end_of(node, "has not stopped in the regular way, so its latest writes may be lost")
            return
        self._show_end_of(node, "has ended")
        if not self.is_formed:
            self._give_up(f"the node on port {node.port} has ended")

    def _show_end_of(self, node: NodeProcess, event: str) -> None:
        self.log_line(f"The node on port {node.port} {event}. The end of its log:", "warning")
        for line in node.last_words():
            self.log_line(f"  {line}", "warning")

    def stopService(self) -> Deferred[Any]:
        self.running = 0
        self._stopping = True
        for node in self.nodes:
            node.stop()
        self.reactor.callLater(REPEAT_S, self._repeat_stops)
        killing = LoopingCall(self._kill)
        killing.clock = self.reactor
        patience_s = KILL_AFTER_S + (0 if self._temporary else self.config.int("shutdown-timeout"))
        killing.start(patience_s, now=False).addErrback(partial(self._log.failure, "The nodes cannot be killed"))

        def done(result: object) -> None:
            if killing.running:
                killing.stop()
            if self._temporary:
                shutil.rmtree(self._temporary, ignore_errors=True)

        return DeferredList([node.ended for node in self.nodes]).addCallback(done)

    def _repeat_stops(self) -> None:
        for node in self.nodes:
            node.repeat_stop()
        if not all(node.is_gone for node in self.nodes):
            self.reactor.callLater(REPEAT_S, self._repeat_stops)

    def _kill(self) -> None:
        for node in [node for node in self.nodes if not node.is_gone]:
            if not self._temporary and Path(node.folder, f"temp-{node.process.pid}.rdb").exists():
                self.log_line(f"The node on port {node.port} is still saving")
                continue
            node.process.kill()
            node.is_killed = True
            if not self._temporary:
                self.has_failed = True
                self._show_end_of(node, "has not stopped, and is killed, so its latest writes may be lost")
