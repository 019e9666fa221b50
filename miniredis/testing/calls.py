"""The commands that clients have sent to a test server, for assertions: `server.calls`."""

from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, Final

from miniredis.commands.declaration import Command
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.stats.call_timer import CallTimer
from miniredis.keyspace.keyspace import Keyspace

#: Older calls are dropped.
MAX_CALLS: Final = 100_000


@dataclass(frozen=True)
class Call:
    """A command that ran; refused ones are not listed.  `name` is in upper case with the subcommand ("CONFIG GET")."""

    name: str
    args: tuple[bytes, ...]
    db: int
    client_id: int
    client_name: bytes
    #: Unix time of the server, in milliseconds.
    at_ms: int


#: A recorded call: command, argv, database, client ID, client name, time.
type Noted = tuple[Command, list[bytes], int, int, bytes, int]


class Recorder:
    """Records each call of the engine.

    It refers to no object outside the engine, so that a server without users is freed.
    """

    def __init__(self, keyspace: Keyspace, timer: CallTimer) -> None:
        self.noted: deque[Noted] = deque(maxlen=MAX_CALLS)
        self._clock = keyspace.clock
        timer.on_call.append(self.note)

    def note(self, session: Session, command: Command, argv: list[bytes]) -> None:
        if session.id != 0:
            now_ms = self._clock.now_ms
            self.noted.append((command, argv, session.context.db.index, session.id, session.name, now_ms))


class CallLog:
    """All calls so far, oldest first, without those that the test makes through `db`."""

    def __init__(self, keyspace: Keyspace, timer: CallTimer, in_turn: Callable[[Callable[[], Any]], Any]) -> None:
        self._in_turn = in_turn
        self._recorder = Recorder(keyspace, timer)

    def all(self) -> list[Call]:
        noted: list[Noted] = self._in_turn(lambda: list(self._recorder.noted))
        return [
            Call(
                command.full_name.decode().replace("|", " ").upper(),
                tuple(argv[2 if command.container else 1 :]),
                db,
                client_id,
                client_name,
                at_ms,
            )
            for command, argv, db, client_id, client_name, at_ms in noted
        ]

    def of(self, *names: str) -> list[Call]:
        """The calls of these commands."""
        wanted = {name.upper() for name in names}
        return [call for call in self.all() if call.name in wanted]

    def names(self) -> list[str]:
        return [call.name for call in self.all()]

    def clear(self) -> None:
        self._in_turn(self._recorder.noted.clear)

    def __iter__(self) -> Iterator[Call]:
        return iter(self.all())

    def __len__(self) -> int:
        return len(self.all())
