"""A server that runs in a process of its own: its log, signals, pid file and messages to systemd.

The order at the start matters.  The log is opened first.  Addresses are bound while the process may still use low
ports.  Signal handlers are installed before the server reports that it is ready, and again once the reactor runs,
because the reactor installs its own at that moment.
"""

import faulthandler
import os
import signal
import socket
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from types import FrameType
from typing import Any, Final

from twisted.internet.defer import Deferred

from miniredis import operating_system
from miniredis.app.configuration.config_file import ConfigFile, drop_foreign_identity
from miniredis.app.configuration.health import ConfigurationHealth
from miniredis.app.launcher import STANDARD_ERROR
from miniredis.app.log import LogFile, ServerLog
from miniredis.app.open_files import ClientCapacity, TooFewFiles
from miniredis.app.platform import build_warning, lua_warning
from miniredis.app.ports.activation import handed_over, inherited_sockets
from miniredis.app.programs.options import Start, fatal
from miniredis.app.reclaiming.free_pages import WORTH_BYTES, growth_switch
from miniredis.app.service import ListenFailed, MiniRedisService
from miniredis.app.services.ordered import OrderedService
from miniredis.app.supervisor import Supervisor
from miniredis.config.reader import ConfigError
from miniredis.data_folder.file_claim import FileClaim
from miniredis.data_folder.folder import Folder
from miniredis.dispatch.environment import is_failed_allocation
from miniredis.dispatch.gates import GATE_BUSY
from miniredis.dispatch.hooks import ShutdownRequest
from miniredis.dispatch.postponing.pause import FOR_SHUTDOWN
from miniredis.dispatch.problems import ProblemKind
from miniredis.operating_system import RELOAD_SIGNALS, REOPEN_SIGNALS, STOP_SIGNALS, LockMode
from miniredis.operating_system.allocator import Allocator, release_code_pages
from miniredis.persistence.stop_steps import StopStep, run_stop_steps
from miniredis.resp.errors import ReplyError, error

#: Longer than any shutdown takes.
STOP_MS: Final = 1 << 40
#: Encoded in advance, since there may be no memory for a line of the log.
PANIC_LINE: Final = b"miniredis: out of memory or a fatal internal error; exiting without saving\n"

#: While data cannot be saved, the folder is tried again after this time.
FOLDER_CHECK_MS: Final = 5000
CANNOT_SAVE: Final = ProblemKind(
    "folder_not_writable", "Choose another folder by --dir, or keep nothing on disk by --save '' --appendonly no."
)
LOG_FAILS: Final = ProblemKind("log_not_written", "Make room for the logfile, or let this user write it.")
#: Words of the log about a stop by a signal.  The parent of a local cluster looks for them.
TRY_AGAIN: Final = "Try again when the AOF is written."
ENDS_UNSAVED: Final = "The server ends although it could not save."


class ServerProcess(OrderedService):
    """The service that both twistd and miniredis-server run; its child is the server."""

    def __init__(self, start: Start, reactor: Any) -> None:
        self.start = start
        self.config = start.config
        self.reactor = reactor
        #: Called at SIGHUP, to read files such as certificates again.
        self.on_reload: list[Callable[[], None]] = []
        self._stopping = False
        #: A signal has made the server save, so a further one loses nothing.
        self._has_saved = False
        self._is_saving = False
        self._was_signalled = False
        #: The last signal did not stop the server because its data could not be saved; the next one stops it without
        #: saving.
        self._could_not_stop = False
        #: The clients whose SHUTDOWN waits for replicas.
        self._waiting: list[Deferred[object]] = []
        self._folder_lock: int | None = None
        self._choose_port()
        self.log = ServerLog(self.config, open_log_file(start.log_path), self._role)
        self._claim = claim = FileClaim(start.config_file)
        try:
            self.server = MiniRedisService(self.config, reactor)
            # All threads of this process are the server's.
            self.server.persistence.persistence.snapshots.writers.has_other_threads = lambda: False
        except ConfigError as problem:
            fatal(self.config.located(problem))
        self.server.claims.append(claim)
        super().__init__(self.server.engine)
        self.add_child("miniredis", self.server)
        self.on_reload.append(self.server.tls.reload)
        self.supervisor = Supervisor(self.config.text("supervised"), self.server.steady_reactor)
        self.engine.platform.supervised = self.supervisor.name
        self.server.on_ready += [self.supervisor.ready, self._release_code_pages]
        self.engine.process.shutdown = self._shut_down
        self.engine.process.abort_shutdown = self._cancel_shutdown
        self.engine.process.restart = self._restart
        self.server.on_fatal = self._die
        self.log.on_unhandled = self._check_unhandled
        self._config_file = ConfigFile(start, self.engine, self.server.disk, claim)
        if start.config_file:
            self.engine.process.config_file = start.config_file
            self.engine.process.rewrite_config = self._config_file.rewrite
            self.engine.process.store_users = self._config_file.store_users
            self._config_file.drop_retired_passwords()
        self.server.checklist.configuration = ConfigurationHealth(self.engine, self._config_file)
        self._folder_check_ms = 0
        self.server.upkeep.rounds += [self._check_log, self._check_folder_again]

    def _release_code_pages(self) -> None:
        engine = self.engine
        before = engine.platform.rss_bytes()
        release_code_pages()
        if before < WORTH_BYTES:
            # Takes a millisecond.  With more memory, `MemoryReturn` decides.
            Allocator().give_back()
        # start_memory shows what the start needed: subtract the released pages.
        engine.memory.at_start -= max(before - engine.platform.rss_bytes(), 0)

    def _role(self) -> str:
        if self.config.sentinel:
            return "X"
        return "S" if self.server.engine.role.is_replica else "M"

    def _shut_down(self, request: ShutdownRequest) -> object:
        """Handle SHUTDOWN: stop after this turn of the reactor, or return a Deferred to wait for replicas first."""
        may_wait = not request.now and not self.engine.admission.gates & GATE_BUSY
        if may_wait and self._waits_for_replicas(partial(self._stop_after_waiting, request)):
            waiting: Deferred[object] = Deferred()
            self._waiting.append(waiting)
            return waiting
        self._stop_now(request)
        return None

    def _waits_for_replicas(self, done: Callable[[], None]) -> bool:
        replication = self.engine.role.replication
        return replication is not None and replication.wait_for_replicas(
            self.config.int("shutdown-timeout") * 1000, done
        )

    def _stop_after_waiting(self, request: ShutdownRequest) -> None:
        try:
            self._stop_now(request)
        except ReplyError:
            self._cancel_shutdown()

    def _cancel_shutdown(self) -> bool:
        """Cancel a shutdown that waits for replicas; returns whether there was one."""
        replication = self.engine.role.replication
        was_waiting = replication is not None and replication.stop_waiting_for_replicas()
        self._was_signalled = False
        waiting, self._waiting = self._waiting, []
        for each in waiting:
            each.callback(error(b"Errors trying to SHUTDOWN. Check logs."))
        return was_waiting

    def _stop_now(self, request: ShutdownRequest) -> None:
        if not self._save_for_stop(request.save, request.force) and not request.force:
            raise error(b"Errors trying to SHUTDOWN. Check logs.")
        self._end_commands()
        if self.engine.admission.gates & GATE_BUSY:
            # Called within a script that may never end: the reactor would not get to stop.
            self._die("", 0)
        self.reactor.callLater(0, self.reactor.stop)

    def _save_for_stop(self, save: bool | None, is_forced: bool) -> bool:
        """Write all data to disk; False if that failed."""
        if is_forced:
            self.server.persistence.persistence.abandon_first_base()
        self._is_saving = True
        try:
            return self.server.prepare_stop(save)
        finally:
            self._is_saving = False
            if is_forced:
                self.server.persistence.close()

    def _end_commands(self) -> None:
        """Block all commands after the data was saved: later changes would be lost although the client gets a reply."""
        self._stopping = True
        self.engine.pause.begin(STOP_MS, writes_only=False, reason=FOR_SHUTDOWN)

    def _die(self, reason: str, status: int = 1) -> None:
        """Exit at once, without saving anything."""
        try:
            if self.engine.panic.has_begun:
                with suppress(OSError):
                    os.write(STANDARD_ERROR, PANIC_LINE)
            with suppress(OSError):
                pidfile = self.config.string("pidfile")
                if pidfile:
                    os.unlink(pidfile)
            self.start.launcher.report_exit()
        finally:
            os._exit(status)

    def _check_unhandled(self, defect: BaseException | None) -> None:
        """Twisted drops a timer, a port or a callback that runs out of memory, and clients may depend on any."""
        if defect is not None and is_failed_allocation(defect):
            self.engine.panic.begin(defect)

    def _restart(self, save: bool, delay_ms: int) -> bool:
        """Replace the process by a new one with the same arguments; return False if the data could not be saved."""
        if save:
            try:
                if self.start.config_file:
                    self._config_file.rewrite()
            except (OSError, ConfigError) as problem:
                self.server.log("warning", f"Can't restart: the configuration was not written: {problem}")
                return False
            if not self.server.prepare_stop(None):
                return False
        self.server.log("warning", "Restarting, as asked by DEBUG.")
        self.engine.time.sleep(delay_ms / 1000)
        os.chdir(self.start.folder)
        operating_system.replace_process([sys.executable, *sys.orig_argv[1:]])

    def _choose_port(self) -> None:
        """With port-file, and no port configured, choose a free port."""
        if not self.config.text("port-file") or not (self.config.is_default("port") or self.config.int("port") == 0):
            return
        with socket.socket() as probe:
            probe.bind(("", 0))
            self.config.assign("port", b"%d" % probe.getsockname()[1])

    def setServiceParent(self, parent: Any) -> None:
        self.log.serve(parent)
        super().setServiceParent(parent)  # type: ignore[no-untyped-call]

    def privilegedStartService(self) -> None:
        self.start.launcher.begin()
        for line in self.server.banner():
            self.server.log("notice", line)
        for line in filter(
            None, [build_warning(), "" if self.config.sentinel else lua_warning(), *self.start.warnings]
        ):
            self.server.log("warning", line)
        self._config_file.list_overridden(self.config.loaded_lines)
        if self._keeps_data():
            self._lock_folder()
            self._check_folder()
        else:
            self.server.persistence.persistence.snapshots.is_guest = self._is_folder_taken
        capacity, sessions = ClientCapacity(self.config, self.server.log), self.server.engine.clients.sessions
        self.server.engine.storage.reserve_descriptors = lambda count: capacity.reserve(count, len(sessions))
        try:
            capacity.begin()
        except TooFewFiles as problem:
            self.server.log("warning", str(problem))
            raise SystemExit(1) from problem
        self.server.inherited = inherited_sockets(handed_over())
        try:
            super().privilegedStartService()  # type: ignore[no-untyped-call]
        except ListenFailed as problem:
            # The reasons are in the log.
            self._unlock_folder()
            raise SystemExit(1) from problem
        self.take_own_identity()

    def take_own_identity(self) -> None:
        """A sentinel must not take the ID of another one that uses the same file."""
        if self._claim.is_shared and self.server.sentinel is not None:
            drop_foreign_identity(self.config, self.start.config_file)
            self.server.sentinel.load_state()

    def _keeps_data(self) -> bool:
        return not self.config.sentinel and bool(self.config.save_points() or self.config.flag("appendonly"))

    def _check_folder(self) -> None:
        """Say now if data cannot be saved, not only when the first snapshot fails and writes are refused."""
        problems, name = self.engine.problems, self.config.string("dbfilename")
        self._folder_check_ms = problems.now_ms() + FOLDER_CHECK_MS
        effect = "saving will fail, and writes will then be refused"
        if reason := why_not_writable(".") if self._keeps_data() else "":
            problems.enter(
                CANNOT_SAVE, "", f"The folder {self.config.string('dir')} cannot be written ({reason}): {effect}"
            )
        elif self.config.save_points() and not name:
            problems.enter(CANNOT_SAVE, "", f"dbfilename is empty: {effect}", "Set dbfilename, or add --save ''.")
        elif self.config.save_points() and operating_system.is_mounted_alone(name):
            remedy = "Mount its folder instead, or add --save '' to only load it."
            problems.enter(CANNOT_SAVE, "", f"{name} is mounted alone and cannot be replaced: {effect}", remedy)
        else:
            problems.remove(CANNOT_SAVE)

    def _check_folder_again(self) -> None:
        problems = self.engine.problems
        if problems.find(CANNOT_SAVE) is not None and problems.now_ms() >= self._folder_check_ms:
            self._check_folder()

    def _check_log(self) -> None:
        """The log cannot report its own failure: that would be one more event for it."""
        if reason := self.log.failure():
            self.engine.problems.enter(LOG_FAILS, "", f"The log cannot be written: {reason}")
        else:
            self.engine.problems.remove(LOG_FAILS)

    def _is_folder_taken(self) -> bool:
        return Folder(self.config.string("dir")).is_locked()

    def _lock_folder(self) -> None:
        """Lock the folder: with appendonly off, no other lock keeps two servers from exchanging their data."""
        try:
            folder = Folder(os.getcwd())
            self._folder_lock = folder.lock_data(LockMode.EXCLUSIVE)
        except OSError:  # the folder cannot be locked
            return
        if self._folder_lock is None:
            remedy = "Stop that one first, or give each server a dir of its own."
            self.server.log("warning", f"The folder {folder.path} is in use by {self._user_of(folder)}. {remedy}")
            raise SystemExit(1)

    def _user_of(self, folder: Folder) -> str:
        return "miniredis.open()" if folder.is_served() else "a miniredis-server, or a program that has locked it"

    def startService(self) -> None:
        self.running = 1
        if not faulthandler.is_enabled():
            faulthandler.enable(STANDARD_ERROR, all_threads=False)  # a library in C may crash when it gets no memory
        Allocator().keep_ready()
        self.engine.platform.map_growing_memory = growth_switch()
        # Before other programs can see that the server is ready, and again after the reactor has installed its own.
        self._install_signal_handlers()
        self.reactor.callWhenRunning(self._install_signal_handlers)
        self.supervisor.starting()
        # Data may be loaded at once, but the start is not complete before the reactor runs.
        self.server.on_ready.append(partial(self.reactor.callWhenRunning, self.start.launcher.report_start))
        self.start.launcher.limit_wait(self.reactor)
        self._write_port_file()  # before the log says that the server is ready
        super().startService()

    def _write_port_file(self) -> None:
        path = self.config.string("port-file")
        if path:
            try:
                text = b"%d\n" % (self.server.tcp_port() or self.server.tls_port())
                self.server.disk.replace(path, text, is_lasting=False, is_shared=True, is_public=True)
            except OSError as problem:
                # Another program waits for this file.
                self.server.log("warning", f"Failed to write the port file {path}: {problem.strerror}")
                raise SystemExit(1) from problem

    def stopService(self) -> Deferred[None]:
        self.running = 0
        self._stopping = True
        # The server limits the time of each of its children, and must get as far as saving.
        return run_stop_steps(self.engine, self.stop_steps(), may_give_up=False)

    def stop_steps(self) -> list[StopStep]:
        return [
            ("telling the supervisor", self.supervisor.stopping),
            *super().stop_steps(),
            ("unlocking the folder", self._unlock_folder),
        ]

    def _unlock_folder(self) -> None:
        if self._folder_lock is not None:
            os.close(self._folder_lock)
            self._folder_lock = None

    # -- signals

    def _install_signal_handlers(self) -> None:
        operating_system.take_signals((*STOP_SIGNALS, *RELOAD_SIGNALS, *REOPEN_SIGNALS), self._signalled)

    def _signalled(self, number: int, frame: FrameType | None) -> None:
        """Pass the signal to the reactor and wake it: Python calls this between two instructions of any function."""
        if number in STOP_SIGNALS and self._stopping:
            # A supervisor may signal a process both directly and through its parent.
            os._exit(0 if self._has_saved and number == signal.SIGTERM else 1)
        if number == signal.SIGINT and self._is_saving:
            # The old RDB file stays.  What the log has acknowledged is written.
            with suppress(OSError):
                os.unlink(self.server.persistence.persistence.snapshots.temporary_path(os.getpid()))
            self.server.log("warning", "You insist... exiting now, without the final snapshot.")
            self._die("")
        self.reactor.callFromThread(self.handle_signal, number)

    def handle_signal(self, number: int) -> None:
        """Handle a signal in the reactor's thread."""
        if number in REOPEN_SIGNALS:
            self.log.reopen()
            self.server.log("notice", "Reopened the log file.")
        elif number in RELOAD_SIGNALS:
            self.server.log("notice", "Received SIGHUP, reloading files.")
            self.supervisor.reloading()
            self.log.reopen()
            for reload in self.on_reload:
                try:
                    reload()
                except Exception as problem:
                    # The data that was read before stays in use.
                    self.engine.log.defect("reloading files failed", problem)
            self.supervisor.ready()
        elif not self._stopping:
            self.server.log("warning", f"Received {signal.Signals(number).name} scheduling shutdown...")
            self.server.log("warning", "User requested shutdown...")
            words = self.config.words("shutdown-on-sigint" if number == signal.SIGINT else "shutdown-on-sigterm")
            self._shut_down_with(words)

    def _shut_down_with(self, words: Sequence[bytes]) -> None:
        """After a second signal, nothing waits for replicas."""
        save = True if b"save" in words else False if b"nosave" in words else None
        stop = partial(self._stop_by_signal, save, b"force" in words)
        is_repeated, self._was_signalled = self._was_signalled, True
        resign = self.engine.role.resign

        def go_on() -> None:
            if not self._stopping and (is_repeated or b"now" in words or not self._waits_for_replicas(stop)):
                stop()

        for word in words:
            if word == b"safe" or (word == b"failover" and resign is None):
                self.server.log("warning", f"'{word.decode()}' in shutdown-on-sigterm or -sigint has no effect here.")
        if is_repeated or b"failover" not in words or resign is None or not resign(go_on):
            go_on()

    def _stop_by_signal(self, save: bool | None, is_forced: bool) -> None:
        self.server.answer_rest()
        persistence = self.server.persistence.persistence
        # A first log that is being written is no failure: it needs only time, however many signals come.
        needs_time = persistence.live.is_writing_first_base() and persistence.rewriter.last_ok
        is_forced = is_forced or (self._could_not_stop and not needs_time)
        self._has_saved = self._save_for_stop(save, is_forced)
        if not self._has_saved and not is_forced:
            advice = TRY_AGAIN if needs_time else "Another signal ends it without saving."
            self.server.log("warning", f"Errors trying to shut down the server, check the logs. {advice}")
            self._could_not_stop = not needs_time
            self._cancel_shutdown()
            return
        if not self._has_saved:
            self.server.log("warning", ENDS_UNSAVED)
        self._end_commands()
        self.reactor.stop()


def open_log_file(path: str) -> LogFile:
    """Open the log file; if that fails, print the error and exit."""
    try:
        return LogFile(path)
    except OSError as problem:
        fatal(ConfigError("", 0, b"", f"Can't open the log file: {problem.strerror}".encode()))


def why_not_writable(folder: str) -> str:
    """The system's error for a new file in this folder; empty if a file can be created.

    A file is created to find out: permissions and os.access() do not show that a disk is mounted read-only.
    """
    path = os.path.join(folder, f"temp-{os.getpid()}.try")
    try:
        os.close(operating_system.open_file(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600))
        os.unlink(path)
    except OSError as problem:
        return problem.strerror or str(problem)
    return ""
