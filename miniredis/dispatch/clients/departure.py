"""What becomes of a client's requests after it has closed its connection, or the sending half of it.

Redis runs all that it has read before it reads again, so it sees the end of the input after the last request.  Here
requests may wait for their turn, a snapshot or a slow query, and that must not change which of them run.  So the
session lasts until all have run.  Only a *blocked* client is given up with its later requests, as in Redis: its wait
may never end, and BLPOP would take an element that nobody reads.
"""

from miniredis.commands.declaration import READONLY
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine


def close_if_done(engine: Engine, session: Session) -> None:
    """Let the connection close after its output, unless more will run.

    Call it after the end of the input, whenever the engine has run all requests that it can.
    """
    if session.waiting is None:
        if session.drawn is None:
            session.closing = True
    elif is_blocked(engine, session) or _reads_for_nobody(session):
        engine.blocking.forget(session)
        session.closing = True


def is_blocked(engine: Engine, session: Session) -> bool:
    """Whether the client's wait may never end."""
    return session.is_blocked or session.id in engine.clients.waiting.waiters


def _reads_for_nobody(session: Session) -> bool:
    """Whether all that is left is a slow query, whose reply cannot be sent."""
    command = session.last_command
    is_query = command is not None and command.flags & READONLY != 0
    return is_query and session.connection.is_output_lost and session.decoder.is_idle()
