"""What a request will touch, as far as that is known before it runs.  All rules that postpone requests ask here."""

from __future__ import annotations

from miniredis.commands.declaration import MAY_REPLICATE, SCRIPT_RUNNER, WRITE, Command
from miniredis.dispatch.clients.exec_conditions import condition_keys
from miniredis.dispatch.clients.session import QueuedCommand, Session
from miniredis.dispatch.routing import positions
from miniredis.keyspace.database import Database
from miniredis.resp.numbers import parse_int64


class Call:
    """One command of a request, with the database that will be selected when it runs."""

    def __init__(self, command: Command, argv: list[bytes], db: Database) -> None:
        self.command = command
        self.argv = argv
        self.db = db

    def named_keys(self) -> list[bytes]:
        """The keys among its arguments.  A script may use others too."""
        if self.command.full_name == b"exec":
            return condition_keys(self.argv)
        return [self.argv[at] for at in positions(self.command, self.argv)]

    def is_script(self) -> bool:
        return self.command.flags & SCRIPT_RUNNER != 0

    def may_write(self) -> bool:
        """Whether it may change data or add to the replication stream."""
        return self.command.flags & (WRITE | MAY_REPLICATE) != 0


def calls_of(session: Session, command: Command, argv: list[bytes]) -> list[Call]:
    """The request itself; for EXEC its conditions, if it has any, and then the queued commands."""
    own = [Call(command, argv, session.context.db)]
    if command.full_name != b"exec":
        return own
    queued = calls_of_block(session, session.queued)
    return own + queued if len(argv) > 1 else queued


def calls_of_block(session: Session, block: list[QueuedCommand]) -> list[Call]:
    """The commands of a transaction, which may select other databases."""
    db, databases = session.context.db, session.context.keyspace.databases
    calls: list[Call] = []
    for queued in block:
        calls.append(Call(queued.command, queued.argv, db))
        if queued.command.full_name == b"select":
            index = parse_int64(queued.argv[1])
            if index is not None and 0 <= index < len(databases):
                db = databases[index]
    return calls
