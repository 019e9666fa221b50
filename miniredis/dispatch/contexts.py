"""The session and the engine behind a command's context, for commands that need more than the keyspace."""

from miniredis.commands.context import Context
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine


def session_of(ctx: Context) -> Session:
    session = ctx.client
    assert isinstance(session, Session)
    return session


def engine_of(ctx: Context) -> Engine:
    engine = ctx.server
    assert isinstance(engine, Engine)
    return engine
