"""The process of an embedded server: it listens privately, reports its start, and stops after its last user."""

import os
import socket
from contextlib import suppress
from random import SystemRandom
from typing import Any, Final, cast

from twisted.internet.error import CannotListenError
from twisted.logger import ILogObserver, LogEvent, globalLogPublisher

from miniredis.app.folder_server.install import InstallWatch
from miniredis.app.folder_server.linger import Linger
from miniredis.app.folder_server.members import Members
from miniredis.app.folder_server.name_change import NameChange
from miniredis.app.folder_server.power_cut import PowerCuts
from miniredis.app.folder_server.secret_ports import SecretPorts
from miniredis.app.folder_server.settings import Settings, Unusable
from miniredis.app.folder_server.slow_close import SlowClose
from miniredis.app.folder_server.socket_watch import SocketWatch
from miniredis.app.platform import build_warning, lua_warning
from miniredis.app.process import ServerProcess
from miniredis.app.programs.options import Start
from miniredis.data_folder.copying import keep_line_ends
from miniredis.data_folder.folder import LOG_FILE, SET_ASIDE_NOTE, SLOW_CLOSE_NOTE, Directives, Folder, Purpose
from miniredis.data_folder.names import UNREAD
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.write_refusals import refuse_writes
from miniredis.embedded.channel import READY, WARNING, WORKER_SUFFIX, Launch
from miniredis.embedded.errors import cause_of
from miniredis.embedded.sockets import Sockets
from miniredis.embedded.tcp_port import LOOPBACK, LOOPBACK_PORTS, PORT_ATTEMPTS
from miniredis.operating_system import LockMode, replace_file
from miniredis.persistence.backups.folder_backup import FolderBackups
from miniredis.persistence.stop_steps import StopStep
from miniredis.scripting.runner import ScriptRunner
from miniredis.server.listener import UnixSessionPort
from miniredis.server.protocol import SessionFactory

#: A larger log file is renamed at the start, and replaces the one before it.
MAX_LOG_BYTES: Final = 1 << 20
#: The last close rewrites an append-only file that has at least so many bytes, and so many times those of the data.
SHRINK_FROM_BYTES: Final = 1 << 20
SHRINK_FROM_FACTOR: Final = 2
#: Small keys get no checkpoints.  Their log is rewritten if commands, which load slowly, are this part of it.
TAIL_PART: Final = 8
RELEASE_PAGES_AFTER_S: Final = 1.0
FIRST_EXPIRY_NS: Final = 250_000_000
#: A lingering server that cannot save tries again after this time.
SAVE_AGAIN_S: Final = 60


class EmbeddedProcess(ServerProcess):
    """`listening` has the Unix sockets, if any.  The process that started this one waits on the descriptor `report`."""

    def __init__(
        self,
        start: Start,
        reactor: Any,
        settings: Settings,
        launch: Launch,
        listening: list[socket.socket],
        report: int,
    ) -> None:
        with suppress(OSError):
            if os.path.getsize(LOG_FILE) > MAX_LOG_BYTES:
                replace_file(LOG_FILE, LOG_FILE + ".1")
        super().__init__(start, reactor)
        self.server.checklist.configuration = None  # the next program to open the folder gives the settings
        self._settings = settings
        self._folder = settings.folder
        self._name_change = NameChange(settings, launch)
        self._sockets = Sockets(self._folder, launch.outside) if listening else None
        #: The Unix sockets that wait for the data, in pairs: for clients, and for the channel.
        self._listening = [listening] if listening else []
        self._socket_watch = SocketWatch(self._sockets, self._add_sockets) if self._sockets else None
        self._report = report
        #: The warnings since the start, which tell why it failed.
        self._warnings: list[str] = []
        self._warnings_before_load = 0
        self._port = 0
        self._is_unused = False
        self._has_tried_shrinking = False
        self._slow_close: SlowClose | None = None
        #: The marks of `Folder.contents` at the end of the start, which has warned of all that it has not loaded.
        self._contents_at_start: set[object] = set()
        self._members: Members | None = None
        self._linger = Linger(self._folder, lambda: self.server.engine.time.monotonic_ns() / 1e9)
        self._power_cuts = PowerCuts(self._folder, self.server.persistence.persistence)
        self._backups = FolderBackups(self.server.persistence.persistence)
        self._install = InstallWatch(lambda: reactor.callFromThread(self._make_way))
        #: The file of the users' lock, to notice if the folder is replaced.
        self._users_file = os.stat(self._folder.file("users.lock"))
        self.log.leave_deleted()  # a warning about the missing files would make `rm -r` of the folder fail
        self._observer = cast(ILogObserver, self._note_warning)
        globalLogPublisher.addObserver(self._observer)
        self.server.engine.acl.worker_suffix = WORKER_SUFFIX.encode()
        self.server.on_ready.insert(0, self._ready)
        # First, so that persistence does not write to a folder that was replaced.
        self.server.upkeep.rounds.insert(0, self._stop_if_unused)
        self.server.persistence.persistence.live.answers_unwritten = False
        is_reader = self._folder.purpose() is Purpose.READING
        self.server.persistence.persistence.checkpoints.is_passive = is_reader
        self.server.engine.memory_limit.is_passive = is_reader
        # The last server may have had a history that the folder does not remember, and no rewrite may delete it.
        has_choice = "aof-history-seconds" in settings.keywords | settings.remembered
        self.server.persistence.persistence.history.keeps_found = not (has_choice or is_reader)
        self.server.upkeep.rounds += [
            self._make_way,
            self._watch_sockets,
            self._power_cuts.keep_note,
            self._backups.poll,
        ]
        self._serve_others = self.server.engine.process.while_busy
        self.server.engine.process.while_busy = self._while_busy

    # -- start

    def privilegedStartService(self) -> None:
        try:
            super().privilegedStartService()
        except SystemExit:
            self._die("")

    def _user_of(self, folder: Folder) -> str:
        return "a miniredis-server"

    def startService(self) -> None:
        self._warnings_before_load = len(self._warnings)
        try:
            self._name_change.begin()
        except Unusable as problem:
            self._die(str(problem))
        except OSError as problem:
            self._die(cause_of(problem))
        try:
            self._power_cuts.repair()
            super().startService()
        except SystemExit:
            self._die("")
        except Exception as defect:
            self.server.engine.log.defect("the start failed", defect)
            self._die(repr(defect))

    def _note_warning(self, event: LogEvent) -> None:
        if event.get("redis_level") == "warning" and event["text"] not in (build_warning(), lua_warning()):
            self._warnings.append(event["text"])
        elif "log_failure" in event and "redis_level" not in event:
            # The reactor has caught it, so the start may never end.
            self.reactor.callLater(0, self._die, f"{event['log_failure'].value!r}; {LOG_FILE} has the traceback")

    def _ready(self) -> None:
        """Clients are accepted only now: they wait for the data instead of getting LOADING errors."""
        controls = []
        try:
            for clients, control in self._listening:
                self._accept_clients(clients)
                controls.append(control)
            if not controls:
                self.server.add_port(self._listen_loopback)
                controls.append(socket.create_server((LOOPBACK, 0)))
                self._folder.write("control.port", str(controls[0].getsockname()[1]))
            self._name_change.commit()
        except OSError as problem:
            self._die(cause_of(problem))
            return
        self._keep_line_ends()
        with suppress(OSError):  # the disk is full
            self._contents_at_start = set(self._folder.contents().values())
            self._folder.note_serving()
        self._power_cuts.keep_note()
        if self._folder.purpose() is Purpose.READING:
            refuse_writes(self.server.engine.admission, "reading", b"READONLY The database was opened read-only.")
        self.server.persistence.persistence.live.count_growth_from_base()
        self._delete_expired()
        ports = SecretPorts(self.server, self.reactor)
        self._members = Members(
            self._settings,
            self._linger,
            self._port,
            self.reactor,
            self._stop_if_unused,
            self._retire,
            self._backups,
            ports,
            self._name_change.renaming,
        )
        for control in controls:
            self._members.start(control)
        told = [" ".join(text.splitlines()) for text in self._warnings[self._warnings_before_load :]]
        lines = [WARNING + text.encode("utf-8", "backslashreplace") for text in told]
        self._end_report(b"\n".join([*lines, READY, b""]))

    def _delete_expired(self) -> None:
        """Short programs may all end before the periodic work has got far."""
        engine = self.server.engine
        engine.begin_turn()
        end_ns = engine.time.monotonic_ns() + FIRST_EXPIRY_NS
        engine.active_expiry.run(lambda: engine.time.monotonic_ns() < end_ns)
        engine.delivery.deliver_background(engine.own_session(ClientConnection()))

    def _release_code_pages(self) -> None:
        """Not at once: a short program would pay for it, and for the page faults that follow, and gain nothing."""
        self.reactor.callLater(RELEASE_PAGES_AFTER_S, super()._release_code_pages)

    def _accept_clients(self, listening: socket.socket) -> None:
        if not self._settings.has_password():  # CONFIG SET requirepass must not make the URL invalid
            self.server.engine.acl.private_addresses.add(os.fsencode(listening.getsockname()) + b":0")
        self.server.add_port(lambda sessions: UnixSessionPort(self.reactor, sessions, listening))

    def _watch_sockets(self) -> None:
        if self._socket_watch is not None and not self._is_unused and not self._stopping:
            self._socket_watch.check()

    def _add_sockets(self, pair: list[socket.socket]) -> None:
        if self._members is None:
            self._listening.append(pair)
        else:
            self._accept_clients(pair[0])
            self._members.start(pair[1])

    def _listen_loopback(self, sessions: SessionFactory) -> object:
        """Listen on the same port as the servers before, if it is free: it is part of the URL."""
        known = self._folder.read("redis.port")
        numbers = SystemRandom().sample(LOOPBACK_PORTS, PORT_ATTEMPTS)
        for number in [int(known), *numbers] if known.isdecimal() else numbers:
            with suppress(CannotListenError):
                port = self.reactor.listenTCP(number, sessions, self.config.int("tcp-backlog"), LOOPBACK)
                self._port = number
                if str(number) != known:
                    self._folder.write("redis.port", str(number))
                return port
        raise OSError(f"no loopback port is free among {PORT_ATTEMPTS} that were tried")

    def _end_report(self, text: bytes) -> None:
        if self._report >= 0:
            globalLogPublisher.removeObserver(self._observer)
            with suppress(OSError):  # the reader was killed
                os.write(self._report, text)
            os.close(self._report)
            self._report = -1

    # -- stop

    def _die(self, reason: str, status: int = 1) -> None:
        try:
            causes = self._warnings if any(reason in each for each in self._warnings) else [*self._warnings, reason]
            self._end_report("\n".join(causes).encode("utf-8", "backslashreplace"))
            if status == 0:
                self._note_orderly_end()
        finally:
            super()._die(reason, status)

    def stop_steps(self) -> list[StopStep]:
        return [
            ("ending backups", self._backups.stop),
            ("leaving out a needless snapshot", self._stop_if_saved),
            *super().stop_steps(),
            ("noting that the log is synced", self._power_cuts.keep_note),
            ("reporting a failed save", self._report_failed_save),
            ("reporting files that were set aside", self._report_set_aside),
            ("reporting a slow close", self._report_slow_close),
            ("noting the orderly end", self._note_orderly_end),
        ]

    def _note_orderly_end(self) -> None:
        with suppress(OSError):
            if self._has_own_folder():
                self._keep_line_ends()
                self._folder.note_orderly_end()

    def _keep_line_ends(self) -> None:
        keep_line_ends(self.server.disk, self.server.persistence.persistence.files.folder())

    def _has_own_folder(self) -> bool:
        """False if the folder was replaced.  Raises `OSError` if it is gone."""
        return os.path.samestat(self._users_file, os.stat(self._folder.file("users.lock")))

    def _report_failed_save(self) -> None:
        if self._is_unused and (cause := self.server.persistence.persistence.stop_failure):
            with suppress(OSError):
                self._folder.note_failed_save(f"{cause}; see {LOG_FILE}")

    def _report_set_aside(self) -> None:
        with suppress(OSError):
            found = self._folder.contents().items()
            kept = sorted(name for name, mark in found if UNREAD in name and mark not in self._contents_at_start)
            if kept:
                news = "Data was set aside while it was open, as happens when Redis runs in the same folder"
                self._folder.write(SET_ASIDE_NOTE, f"{news}. It is not loaded, and lies in {', '.join(kept)}")

    def _report_slow_close(self) -> None:
        if self._slow_close is not None and (advice := self._slow_close.advice(self.server.engine.time.monotonic_ns())):
            self.server.log("warning", advice)
            with suppress(OSError):
                self._folder.write(SLOW_CLOSE_NOTE, advice)

    def _stop_if_saved(self) -> None:
        """Save a snapshot if one is wanted, and stop.

        A program that only reads need not wait for a snapshot, and a running Redis must keep its own.
        """
        self.server.answer_rest()
        persistence = self.server.persistence.persistence
        is_wanted = self._settings.wants_snapshot() and self._folder.running_redis() is None
        is_unwanted = not is_wanted and persistence.live.is_log_current()
        if self._is_unused and (is_unwanted or persistence.is_snapshot_current()):
            self.server.prepare_stop(save=False)
        elif self._is_unused and persistence.live.is_log_current():
            self._slow_close = SlowClose(self.config.string("dbfilename"), self.server.engine.time.monotonic_ns())

    def _restart(self, save: bool, delay_ms: int) -> bool:
        """DEBUG RESTART: the users start the next server."""
        if save and not self.server.prepare_stop(None):
            return False
        self._die("", 0)
        return True

    def _make_way(self) -> None:
        """If this server's code was removed and it needs more of it, let a process that has its own start the next."""
        if self._stopping or not self._install.lacks_code or self._members is None:
            return
        if self._members.can_start_server():
            self._install.lacks_code = False  # one attempt for each failed import
            self.server.log("warning", "This server's copy of miniredis was removed. Another server takes over.")
            if self._save_for_stop(save=None if self.config.flag("appendonly") else True, is_forced=False):
                self._die("", 0)  # at once: further requests would get wrong errors

    def _while_busy(self) -> None:
        """End a slow script that nobody waits for: the reactor does not run before that, so the server cannot stop."""
        if self._serve_others is not None:
            self._serve_others()
        if not self._is_unused:
            self._is_unused = self._lock_out_users(may_linger=False)
        runner = self.server.engine.parts.get(ScriptRunner)
        if not self._is_unused or runner.run is None:
            return
        self.server.log("warning", "No process has the database open any more: the slow script is ended.")
        log = self.server.persistence.persistence.log
        if runner.run.has_written and log is not None and log.has_base and not log.trouble():
            runner.abandon()  # the log has all other writes, and a snapshot would have half of the script
            self._save_for_stop(save=False, is_forced=True)
            self._die("", 0)
        runner.is_killed = True

    def _stop_if_unused(self) -> None:
        """The lock is kept to the end, so a process that opens the database now waits for the next server."""
        if self._stopping:
            return
        if not self._is_unused:
            self._is_unused = self._lock_out_users(may_linger=True)
        if self._is_unused and (self.server.persistence.is_stopped or self._finish_rewrites()):
            if self._folder.purpose() is not Purpose.STORAGE:
                self._folder.delete()
                self._die("", 0)
            self._stopping = True
            if self.server.persistence.is_stopped:  # clients of a port could still write
                self._end_commands()
            self.server.log("notice", "No process has the database open any more.")
            self.reactor.callLater(0, self.reactor.stop)

    def _retire(self, replacing: Directives | None) -> str:
        """Make way for a server with other keywords, unless that would lose data.  Return the reason if this one stays.

        `replacing` are the keywords of an override.  Without them, the present keywords end, as after the last close.
        """
        if self._stopping:
            return ""
        # Only a snapshot takes the data to a server without a log, or from one.  This holds also without save points.
        has_logs = self.config.flag("appendonly") and self._settings.keeps_log_with(replacing or {})
        if not self._secure_data(needs_snapshot=replacing is not None and not has_logs):
            return f"its server cannot save the data, so it goes on with the old keywords; see {LOG_FILE}"
        if replacing is None:
            with suppress(OSError):
                self._folder.forget_keywords()
        self._is_unused = True
        self._end_commands()
        self.server.log("notice", "A server with other keywords takes over.")
        self.reactor.callLater(0, self.reactor.stop)
        return ""

    def _secure_data(self, needs_snapshot: bool = False) -> bool:
        """Save what a stop would save, unless the log has everything.  False if that fails: the server then goes on."""
        self.server.answer_rest()
        if not needs_snapshot and self.server.persistence.persistence.live.is_log_current():
            return True
        return self._save_for_stop(True if needs_snapshot else None, is_forced=False)

    def _finish_rewrites(self) -> bool:
        """Begin a rewrite if much was deleted or written; True when none is left.  Short programs need the wait."""
        persistence = self.server.persistence.persistence
        if self._folder.purpose() is Purpose.STORAGE:
            persistence.rewriter.finish_checkpoints()
        if persistence.rewriter.is_running():
            return False
        # A rewrite would delete the log of a Redis that was started here later.
        if self._has_tried_shrinking or not self._is_log_oversized() or self._folder.running_redis():
            return True
        if persistence.has_child():
            return False
        self._has_tried_shrinking = True
        return not persistence.rewriter.begin()

    def _is_log_oversized(self) -> bool:
        persistence = self.server.persistence.persistence
        size = persistence.live.current_size()
        if persistence.log is None or self.config.int("auto-aof-rewrite-percentage") == 0:
            return False
        if persistence.checkpoints.is_on():
            return False
        has_small_keys = persistence.checkpoints.is_wanted() and persistence.checkpoints.small_keys.are_below()
        if has_small_keys and persistence.live.tail_size() > max(SHRINK_FROM_BYTES, size // TAIL_PART):
            return self._folder.purpose() is Purpose.STORAGE
        data_size = self.server.engine.memory.used()
        return size > max(SHRINK_FROM_BYTES, persistence.live.size_after_rewrite, SHRINK_FROM_FACTOR * data_size)

    def _lingers(self) -> bool:
        has_members = self._members is not None and not self._members.is_empty()
        return self._linger.is_on() and (has_members or not self._linger.is_over())

    def _lock_out_users(self, may_linger: bool) -> bool:
        try:
            if not self._has_own_folder():
                raise FileNotFoundError
            if may_linger and self._lingers():
                return False
            has_lingered = may_linger and self._linger.is_on()
            self._linger.release()
            if (alone := self._folder.lock_users(LockMode.EXCLUSIVE)) is None:
                self._linger.note_use()
                return False
            if has_lingered and not self._secure_data():  # no process waits to be told of the loss
                os.close(alone)
                self.server.log("warning", "The data cannot be saved, so the server stays and will try again.")
                self._linger.prolong(SAVE_AGAIN_S)
                return False
        except FileNotFoundError, NotADirectoryError:
            # Its path may belong to another database by now, so nothing more is written.
            if self._sockets is not None:
                self._sockets.remove(inside=False)
            self._die("", 0)
        except OSError:  # no descriptor is free
            return False
        if self._sockets is not None:
            self._sockets.remove()
        with suppress(OSError):
            self._folder.remove("control.port")
            self._folder.forget_keywords()
        return True
