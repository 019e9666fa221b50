"""Sends every command to the clients that use MONITOR."""

from miniredis.commands.declaration import ADMIN, SKIP_MONITOR, Command
from miniredis.dispatch.acl.secrets import without_secrets
from miniredis.dispatch.clients.session import REPLY_OFF, Session
from miniredis.dispatch.environment import TimeSource
from miniredis.dispatch.gates import GATE_MONITOR
from miniredis.dispatch.stats.call_timer import CallTimer
from miniredis.resp.quoting import quote


class Monitors:
    """The clients that use MONITOR."""

    def __init__(self, timer: CallTimer, time: TimeSource) -> None:
        self._timer = timer
        self._time = time
        self.sessions: list[Session] = []

    def add(self, session: Session) -> None:
        if session.is_monitor:
            return
        session.is_monitor = True
        session.gates |= GATE_MONITOR
        session.on_closed.append(self.remove)
        self.sessions.append(session)
        if len(self.sessions) == 1:
            self._timer.on_call.append(self.show)

    def remove(self, session: Session) -> None:
        if session.is_monitor:
            session.is_monitor = False
            session.gates &= ~GATE_MONITOR
            session.end_answer()
            self.sessions.remove(session)
            session.on_closed.remove(self.remove)
            if not self.sessions:
                self._timer.on_call.remove(self.show)

    def show(self, session: Session, command: Command, argv: list[bytes]) -> None:
        if not command.flags & (SKIP_MONITOR | ADMIN):
            if session.is_monitor:
                session.is_answering = True  # its reply comes first
            self._show(session, command, argv)

    def show_script(self, session: Session, command: Command, argv: list[bytes]) -> None:
        """Show a script before it runs, so that it comes before its commands."""
        if self.sessions:
            self._show(session, command, argv)

    def _show(self, session: Session, command: Command, argv: list[bytes]) -> None:
        now_us = self._time.wall_us()
        peer = session.connection.peer or b"lua"
        line = b"+%d.%06d [%d %b]" % (now_us // 1_000_000, now_us % 1_000_000, session.context.db.index, peer)
        data = b" ".join([line, *[quote(argument) for argument in without_secrets(command, argv)]]) + b"\r\n"
        for monitor in self.sessions:
            if monitor.reply_mode != REPLY_OFF and not monitor.closing:
                monitor.push(data)
