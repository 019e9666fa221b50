"""Faults of a test server: delayed, lost or wrong replies, selected by client, command and the number of the call.

A gate of the engine is set while there are faults, so the check costs nothing without them.  Faults never apply to
commands of the server itself, of the replication link, or to FAULT.  In a transaction, a fault applies when the command
is queued.
"""

from collections.abc import Callable
from math import isfinite
from typing import Any, Final

from twisted.internet.defer import Deferred

from miniredis.commands.declaration import Command
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_INTERCEPTED
from miniredis.dispatch.postponing.queues import WaitQueue
from miniredis.dispatch.rules import Rule
from miniredis.resp.drawn import DrawnReply
from miniredis.resp.encoder import append_reply
from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import Preencoded

DELAY: Final = "delay"
DROP: Final = "drop"
LOSE: Final = "lose"
ERROR: Final = "error"
TRUNCATE: Final = "truncate"
RESET: Final = "reset"
#: Each kind of fault -> the type of its argument.
KINDS: Final[dict[str, type | None]] = {
    DELAY: float,
    DROP: None,
    LOSE: None,
    ERROR: bytes,
    TRUNCATE: int,
    RESET: None,
}


class Fault:
    """One fault: its effect (`kind`, `argument`), the calls that it applies to, and how often."""

    def __init__(
        self,
        number: int,
        kind: str,
        argument: float | bytes | None,
        command: str | None,
        client: int | str | None,
        nth: int,
        times: int | None,
    ) -> None:
        self.number = number
        self.kind = kind
        self.argument = argument
        self.command = command.upper().replace("|", " ") if command is not None else None
        self.client = client
        self.nth = nth
        #: None: no limit.
        self.times = times
        self.seen = 0
        self.done = 0

    def meets(self, session: Session, command: Command) -> bool:
        """Whether the fault applies to this call; counts the matching calls."""
        if self.command is not None:
            name = command.full_name.decode().replace("|", " ").upper()
            if self.command not in (name, name.split(" ")[0]):
                return False
        if isinstance(self.client, int) and session.id != self.client:
            return False
        if isinstance(self.client, str) and session.name.decode("utf-8", "replace") != self.client:
            return False
        self.seen += 1
        if self.seen < self.nth or self.is_over():
            return False
        self.done += 1
        return True

    def is_over(self) -> bool:
        return self.times is not None and self.done >= self.times

    def describe(self) -> str:
        """The fault as FAULT LIST shows it, with the words of FAULT ADD."""
        words = [self.kind]
        if self.argument is not None:
            argument = self.argument
            words.append(argument.decode("utf-8", "replace") if isinstance(argument, bytes) else f"{argument:g}")
        if self.command is not None:
            words += ["command", self.command.replace(" ", "|")]
        if self.client is not None:
            words += ["client", str(self.client)]
        words += ["nth", str(self.nth), "times", "0" if self.times is None else str(self.times)]
        return " ".join(words)


class FaultRule(Rule):
    """The faults of one engine; use it in the engine's turns only."""

    def __init__(self, engine: Engine) -> None:
        self.engine = engine
        self.faults: list[Fault] = []
        self._next_number = 1
        self._is_running_command = False
        self._delayed = WaitQueue()
        #: By client ID: the fault for the reply to a request that another rule has postponed.
        self._unfinished: dict[int, Fault] = {}
        engine.admission.rules[GATE_INTERCEPTED] = self

    def add(
        self,
        kind: str,
        argument: float | bytes | None,
        command: str | None,
        client: int | str | None,
        nth: int,
        times: int | None,
    ) -> Fault:
        if nth < 1 or (times is not None and times < 1):
            raise ValueError("calls are counted from 1")
        if isinstance(argument, float) and not isfinite(argument):
            raise ValueError("a delay is a finite number of seconds")
        fault = Fault(self._next_number, kind, argument, command, client, nth, times)
        self._next_number += 1
        self.faults.append(fault)
        self.engine.admission.gates |= GATE_INTERCEPTED
        return fault

    def remove(self, fault: Fault) -> None:
        if fault in self.faults:
            self.faults.remove(fault)
        if not self.faults:
            self.engine.admission.gates &= ~GATE_INTERCEPTED

    def clear(self) -> None:
        for fault in list(self.faults):
            self.remove(fault)

    # -- applying faults to a command

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        if self._is_running_command or session.id == 0 or session.is_primary or command.name == b"fault":
            return None
        if session.retried is not None:  # the call was counted when it arrived
            session.gates &= ~GATE_INTERCEPTED
            unfinished = self._unfinished.pop(session.id, None)
            return None if unfinished is None else self._apply_fault(unfinished, session, argv)
        for fault in list(self.faults):
            if fault.meets(session, command):
                if fault.is_over():
                    self.remove(fault)
                return self._apply_fault(fault, session, argv)
        return None

    def _apply_fault(self, fault: Fault, session: Session, argv: list[bytes]) -> object:
        argument = fault.argument
        if fault.kind == ERROR:
            assert isinstance(argument, bytes)
            raise ReplyError(argument)
        if fault.kind == DELAY:
            assert isinstance(argument, float | int)
            session.is_blocked = True
            self.engine.time.call_later(argument, lambda: self._delayed.wake(session.id))
            return self._delayed
        if fault.kind == RESET:
            session.closing = True
            session.connection.close(abort=True)
            return Preencoded(b"")
        reply = None if fault.kind == DROP else self._run_command(session, argv)
        if isinstance(reply, WaitQueue):
            self._unfinished[session.id] = fault
            session.gates |= GATE_INTERCEPTED  # the server's gate ends with its last fault
            return reply
        if fault.kind == TRUNCATE:
            assert isinstance(argument, int)
            return self._truncated(session, reply, argument)
        # DROP and LOSE send no reply, neither to this command nor to the client's later ones.
        session.is_blocked = True
        no_reply: Deferred[object] = Deferred()
        return no_reply

    def _run_command(self, session: Session, argv: list[bytes]) -> object:
        """Run the command without further faults, and return its reply."""
        self._is_running_command = True
        try:
            return self.engine.execute(session, argv)
        finally:
            self._is_running_command = False

    def _truncated(self, session: Session, reply: object, size: int) -> object:
        if isinstance(reply, Deferred):
            return reply.addCallback(lambda value: self._truncated(session, value, size))
        out: list[bytes] = []
        if isinstance(reply, DrawnReply):
            while reply.append_piece(out):
                pass
        else:
            append_reply(out, reply, session.context.resp)
        session.close_after_output()
        return Preencoded(b"".join(out)[:size])


class Faults:
    """`server.faults`: each method adds a fault for the next `times` calls (None: until it is cleared)."""

    def __init__(self, rule: FaultRule, in_turn: Callable[[Callable[[], Any]], Any]) -> None:
        self._rule = rule
        self._in_turn = in_turn

    def _add(
        self,
        kind: str,
        argument: float | bytes | None,
        command: str | None,
        client: int | str | None,
        nth: int,
        times: int | None,
    ) -> Fault:
        fault: Fault = self._in_turn(lambda: self._rule.add(kind, argument, command, client, nth, times))
        return fault

    def delay(
        self,
        seconds: float,
        command: str | None = None,
        *,
        client: int | str | None = None,
        nth: int = 1,
        times: int | None = 1,
    ) -> Fault:
        """Run the command after this delay, measured in the server's time."""
        return self._add(DELAY, seconds, command, client, nth, times)

    def drop(
        self, command: str | None = None, *, client: int | str | None = None, nth: int = 1, times: int | None = 1
    ) -> Fault:
        """Lose the request: the command does not run, and the connection sends no more replies."""
        return self._add(DROP, None, command, client, nth, times)

    def lose_reply(
        self, command: str | None = None, *, client: int | str | None = None, nth: int = 1, times: int | None = 1
    ) -> Fault:
        """Run the command, but lose its reply; the connection sends no more replies."""
        return self._add(LOSE, None, command, client, nth, times)

    def error(
        self,
        message: str,
        command: str | None = None,
        *,
        client: int | str | None = None,
        nth: int = 1,
        times: int | None = 1,
    ) -> Fault:
        """Reply with this error ("LOADING ...", "MOVED 3999 127.0.0.1:6381") instead of running the command."""
        return self._add(ERROR, message.encode(), command, client, nth, times)

    def truncate(
        self,
        size: int,
        command: str | None = None,
        *,
        client: int | str | None = None,
        nth: int = 1,
        times: int | None = 1,
    ) -> Fault:
        """Run the command, send the first `size` bytes of its reply, then close the connection."""
        return self._add(TRUNCATE, size, command, client, nth, times)

    def reset(
        self, command: str | None = None, *, client: int | str | None = None, nth: int = 1, times: int | None = 1
    ) -> Fault:
        """Close the connection without running the command."""
        return self._add(RESET, None, command, client, nth, times)

    def remove(self, fault: Fault) -> None:
        self._in_turn(lambda: self._rule.remove(fault))

    def clear(self) -> None:
        self._in_turn(self._rule.clear)

    def pending(self) -> list[str]:
        """The faults that can still apply, with the words of FAULT ADD."""
        described: list[str] = self._in_turn(lambda: [fault.describe() for fault in self._rule.faults])
        return described
