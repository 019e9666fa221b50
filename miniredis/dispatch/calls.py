"""The calls of a request, also of an EXEC: their keys and databases, as far as they are known before it runs."""

from miniredis.commands.declaration import MAY_REPLICATE, SCRIPT_RUNNER, WRITE, Command
from miniredis.dispatch.clients.exec_conditions import condition_keys
from miniredis.dispatch.clients.session import QueuedCommand, Session
from miniredis.formats.crc64 import crc64
from miniredis.keyspace.database import Database
from miniredis.resp.numbers import parse_int64

#: A key in a database.
type Place = tuple[Database, bytes]


def positions(command: Command, argv: list[bytes]) -> list[int]:
    """Positions of the arguments that determine the slot: keys, and shard channels, which are declared like keys."""
    if command.has_one_key:
        return [1]
    is_routed = command.footprint.is_routed
    return command.key_positions(argv, with_channels=True) if is_routed is None or is_routed(argv) else []


def has_key_flag(command: Command, flag: str) -> bool:
    """Whether one of a command's keys has this flag."""
    for spec in command.key_specs:  # noqa: SIM110 (a generator would slow each write under a limit)
        if flag in spec.flags:
            return True
    return False


def script_id(argv: list[bytes]) -> int:
    """Equal for the calls of one script or function that have the same number of arguments."""
    return crc64(argv[1], len(argv))


class Call:
    """One command of a request, with the database that will be selected when it runs."""

    def __init__(self, command: Command, argv: list[bytes], db: Database) -> None:
        self.command = command
        self.argv = argv
        self.db = db

    def named_keys(self) -> list[bytes]:
        """The keys among its arguments.  The footprint tells whether it may use others."""
        if self.command.full_name == b"exec":
            return condition_keys(self.argv)
        return [self.argv[at] for at in positions(self.command, self.argv)]

    def named_databases(self, databases: list[Database]) -> list[Database]:
        """The databases among its arguments.  An invalid number names none: the command will refuse it."""
        search = self.command.footprint.databases
        numbers = [] if search is None else [parse_int64(self.argv[at]) for at in search(self.argv)]
        return [databases[number] for number in numbers if number is not None and 0 <= number < len(databases)]

    def places(self, databases: list[Database]) -> list[Place]:
        """Its keys, each with every database in which it may be used."""
        keys = self.named_keys()
        found = [(self.db, key) for key in keys]
        if keys and self.command.footprint.databases is not None:
            found += [(database, keys[-1]) for database in self.named_databases(databases)]
        return found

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
    db = session.context.db
    calls: list[Call] = []
    for queued in block:
        calls.append(Call(queued.command, queued.argv, db))
        if queued.command.footprint.selects:
            db = (calls[-1].named_databases(session.context.keyspace.databases) or [db])[0]
    return calls
