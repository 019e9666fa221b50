"""Holds the output of clients until replicas have confirmed the data behind it (min-sync-replicas).

Commands run at once; only their output waits.  It gets a *ticket*, an offset of the replication stream, and is sent
when `committed` reaches it.  A held client runs no further requests.  replication/synchronous chooses the tickets and
reports the commits; this module is the part that runs for every command.
"""

from collections.abc import Callable
from typing import Final

from miniredis.commands.declaration import MAY_REPLICATE, PREPARES_NODE, READONLY, SHOWS_DATA, WRITE, Command
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.gates import GATE_MULTI, GATE_SUBSCRIBED, GATE_TRACKING
from miniredis.dispatch.rules import Rule
from miniredis.resp.encoder import encode_error
from miniredis.resp.errors import ReplyError

UNCONFIRMED: Final = (
    b"UNCONFIRMED The outcome is unknown: not enough replicas have confirmed it. A write may or may not take effect."
)
#: Sentinels must be able to talk to each other through a server that has no replicas.
HELLO_CHANNEL: Final = b"__sentinel__:hello"
USES_DATA: Final = WRITE | READONLY | MAY_REPLICATE | SHOWS_DATA
RECEIVES_PUSHES: Final = GATE_SUBSCRIBED | GATE_TRACKING
OK_LINE: Final = b"+OK\r\n"
QUEUED_LINE: Final = b"+QUEUED\r\n"
#: How a pushed message begins in RESP3, and in RESP2.
MESSAGE_HEADS: Final = [b">", b"*3\r\n$7\r\nmessage\r\n", b"*4\r\n$8\r\npmessage\r\n", b"*3\r\n$8\r\nsmessage\r\n"]


class HeldOutput:
    """The first `chunks` chunks of a client's output; what is pushed later needs a ticket of its own."""

    def __init__(self, session: Session, ticket: int, since_ms: int, is_partial: bool) -> None:
        self.session = session
        self.chunks: int = len(session.out)
        self.ticket: int = ticket
        self.since_ms: int = since_ms
        #: Whether it contains a part of a reply that is created while it is sent.
        self.is_partial = is_partial


class ReplyBarrier(Rule):
    """The held output of one server.

    `ticket` returns the offset that output must wait for; its argument says whether a command has used the data, or
    whether there are only pushed messages.  `ask_replicas` is called once for all output of a turn.
    """

    def __init__(
        self,
        ticket: Callable[[bool], int],
        ask_replicas: Callable[[], None],
        call_soon: Callable[[Callable[[], None]], object],
        count_error: Callable[[bytes], None],
    ) -> None:
        self.ticket = ticket
        self._ask_replicas = ask_replicas
        self._call_soon = call_soon
        self._count_error = count_error
        self.committed: int = 0
        #: The errors for commands on data, and for PING; empty while they may run.
        self.refusal: bytes = b""
        self.ping_refusal: bytes = b""
        #: Returns whether this is a cluster node that has no slots, and has never had replicas.
        self.is_new_node: Callable[[], bool] = lambda: False
        #: The monotonic time of the last `expire`.
        self.now_ms: int = 0
        self.held: list[HeldOutput] = []
        self.unconfirmed_replies: int = 0
        self._is_due = False

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        if _uses_data(session, command, argv):
            if self.refusal:
                if command.flags & PREPARES_NODE and self.is_new_node():
                    return None
                raise ReplyError(self.refusal)
            session.connection.has_used_data = True
        elif self.ping_refusal and command.name == b"ping":
            raise ReplyError(self.ping_refusal)
        elif session.out and _receives_pushes(session):
            session.connection.has_used_data = True  # this command may end the subscription that the output came from
        return None

    def take(self, session: Session, is_in_turn: bool) -> bool:
        """Send a client's output now or later; False if it reveals no data, and the caller must send it.

        `is_in_turn`: the caller calls `settle` at the end of its turn.
        """
        port = session.connection
        has_used_data = port.has_used_data
        if not session.out:
            return False
        if not has_used_data and not _receives_pushes(session):
            if session.waiting is None:
                return False
            port.release()  # if the log held it, the reply of the delayed command could leave with it
            return True
        if session.waiting is None and session.drawn is None:
            port.has_used_data = False
        is_partial = port.is_in_reply or session.drawn is not None
        port.is_in_reply = session.drawn is not None
        ticket = self.ticket(has_used_data)
        if ticket <= self.committed:
            port.release()
            return True
        port.is_held = True
        self.held.append(HeldOutput(session, ticket, self.now_ms, is_partial))
        if not self._is_due:
            self._is_due = True
            if not is_in_turn:
                self._call_soon(self.settle)
        return True

    def settle(self) -> None:
        """End a turn: ask the replicas to confirm what was held in it."""
        if self._is_due:
            self._is_due = False
            self._ask_replicas()

    def commit(self, offset: int) -> None:
        """Send the output that waits for this offset or a lower one."""
        self.committed = offset
        held = self.held
        self.held = [each for each in held if each.ticket > offset]
        for each in held:
            if each.ticket <= offset:
                _release(each)

    def expire(self, now_ms: int, timeout_ms: int) -> None:
        """Give up the output that has waited too long."""
        for each in self.held:
            if each.since_ms == self.now_ms:
                each.since_ms = now_ms - 1  # it was held at some time since the last call: never give up early
        self.now_ms = now_ms
        held = self.held
        self.held = [each for each in held if now_ms - each.since_ms <= timeout_ms]
        for each in held:
            if now_ms - each.since_ms > timeout_ms:
                self._give_up(each)

    def reset(self) -> None:
        """Give up all output, because offsets get another meaning."""
        held = self.held
        self.held = []
        self.committed = 0
        for each in held:
            self._give_up(each)

    def _give_up(self, held: HeldOutput) -> None:
        """Replace each reply by an error.  A client that would miss pushed messages is disconnected.

        It may have unsubscribed after them.
        """
        session = held.session
        if session.closed:
            return
        # rare: replies stay unconfirmed
        data = b"".join(session.out)
        session.out.clear()
        frames: list[bytes] = [] if held.is_partial or session.drawn is not None else _frames(data)
        has_message = any(frame.startswith(head) for frame in frames for head in MESSAGE_HEADS)
        if session.gates & RECEIVES_PUSHES or has_message or held.is_partial or session.drawn is not None:
            session.closing = True
            session.connection.is_held = False
            session.connection.close(abort=True)
            return
        for at in range(len(frames)):
            if _belongs_to_multi(frames, at, session):
                session.out.append(frames[at])
            else:
                session.out.append(encode_error(UNCONFIRMED))
                self.unconfirmed_replies += 1
                self._count_error(UNCONFIRMED)
        held.chunks = len(session.out)
        _release(held)


def _uses_data(session: Session, command: Command, argv: list[bytes]) -> bool:
    if command.flags & USES_DATA:
        return command.name != b"publish" or argv[1] != HELLO_CHANNEL
    if command.name != b"exec":
        return False
    if len(session.watched) > 0 or session.watch_is_broken or len(argv) > 1:
        return True
    return any(each.command.flags & USES_DATA for each in session.queued)


def _receives_pushes(session: Session) -> bool:
    if not session.gates & RECEIVES_PUSHES:
        return False
    return session.subscriptions() != 1 or HELLO_CHANNEL not in session.channels


def _release(held: HeldOutput) -> None:
    session = held.session
    if session.closed:
        return
    out = session.out
    port = session.connection
    port.is_held = False
    if len(out) == held.chunks:
        port.release()
        return
    later = out[held.chunks :]
    del out[held.chunks :]
    closing = session.closing
    session.closing = False
    port.release()
    if not session.closed:
        session.closing = closing
        out.extend(later)
        port.has_used_data = True
        port.wake()


def _belongs_to_multi(frames: list[bytes], at: int, session: Session) -> bool:
    """Whether this is the reply to MULTI or to a queued command, which says nothing about data."""
    if frames[at] != OK_LINE:
        return frames[at] == QUEUED_LINE
    if at + 1 < len(frames):
        return frames[at + 1] == QUEUED_LINE
    return session.gates & GATE_MULTI != 0


def _frames(data: bytes) -> list[bytes]:
    """Split whole encoded replies."""
    frames: list[bytes] = []
    start = at = 0
    missing = 1  # values until the end of this reply
    while at < len(data):
        end = data.find(b"\r\n", at)
        kind = data[at : at + 1]
        header = data[at + 1 : end]
        at = end + 2
        missing -= 1
        if header.isdigit():
            if kind in b"$=!":
                at += int(header) + 2
            elif kind in b"*~>":
                missing += int(header)
            elif kind == b"%":
                missing += 2 * int(header)
            elif kind == b"|":
                missing += 2 * int(header) + 1  # attributes precede their value
        if missing == 0:
            frames.append(data[start:at])
            start = at
            missing = 1
    return frames
