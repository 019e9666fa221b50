"""The commands that the server runs for itself: users, limits and rename-command are for clients only.

    session                               user         limits  renamed or disabled commands by their original names
    the log, segments, timers of modules  none         none    all
    the stream of the primary             none         none    all but administrative ones
    a node that sends slots               its login    none    those that write keys

A script or a module's command has the rights of its caller.  Other servers get only the commands that their streams
need, since REPLICAOF or CLUSTER SYNCSLOTS would otherwise be a way to a disabled CONFIG or to MODULE LOAD.

A client's command is logged with the name that the client used, as in Redis.  So the new names are looked up first.
"""

from typing import Final

from miniredis.commands.declaration import ADMIN, WRITE, Command
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.gates import GATE_PRIMARY_LINK
from miniredis.dispatch.registry import CommandTable, find_within
from miniredis.resp.errors import ReplyError

#: What CLIENT LIST shows for a session without a user, as in Redis.
NO_USER: Final = b"(superuser)"
#: The commands that another server sends around its writes.
FRAMING: Final = (b"select", b"multi", b"exec", b"ping", b"asking", b"cluster|syncslots")


def begin_replay(session: Session) -> None:
    """Prepare a session for commands that were accepted before: those of the log or of the primary."""
    session.is_own = True
    session.is_replaying = True
    session.user = None
    session.user_name = NO_USER
    session.is_authenticated = True
    session.decoder.authenticated = True
    session.gates = GATE_PRIMARY_LINK
    session.context.may_block = False


def find_for(session: Session, commands: CommandTable, argv: list[bytes]) -> Command:
    """The command or subcommand of this session's request; raise an error reply if it does not exist."""
    if session.is_own or session.takes_slots:
        hidden = commands.find_hidden(argv[0].lower())
        if hidden is not None:
            command = find_within(hidden, argv)
            if _may_use_hidden(session, command):
                return command
    return commands.find(argv)


def look_up_for(session: Session, commands: CommandTable, argv: list[bytes]) -> Command | None:
    """As `find_for`, but None if the command does not exist."""
    try:
        return find_for(session, commands, argv)
    except ReplyError:
        return None


def _may_use_hidden(session: Session, command: Command) -> bool:
    if command.full_name in FRAMING:
        return True
    writes = command.flags & WRITE != 0
    if not session.is_own:
        return writes and len(command.key_specs) > 0
    return writes or not session.is_primary or not command.flags & ADMIN
