"""MULTI, EXEC, DISCARD, WATCH, UNWATCH."""

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import WITHOUT_VALUE
from miniredis.commands.key_specs import READ, TEST_KEYS
from miniredis.dispatch.clients.exec_conditions import condition_keys, holds, parse_conditions
from miniredis.dispatch.clients.session import QueuedCommand, Session
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_MULTI
from miniredis.resp.encoder import encode_reply
from miniredis.resp.errors import ReplyError, transaction_refused
from miniredis.resp.replies import NULL_ARRAY, OK, Preencoded

group = CommandGroup("transactions")


@group.command(
    "MULTI",
    flags="noscript loading stale fast no_multi allow_busy",
    since="1.2.0",
    summary="Begins a transaction: the commands that follow are queued.",
)
def multi(ctx: Context, argv: list[bytes]) -> object:
    session = session_of(ctx)
    if session.gates & GATE_MULTI:
        raise ReplyError(b"ERR MULTI calls can not be nested")
    session.gates |= GATE_MULTI
    return OK


@group.command(
    "DISCARD",
    flags="noscript loading stale fast allow_busy",
    since="2.0.0",
    complexity="O(N), when N is the number of queued commands",
    summary="Ends the transaction without running the queued commands.",
)
def discard(ctx: Context, argv: list[bytes]) -> object:
    session = session_of(ctx)
    if not session.gates & GATE_MULTI:
        raise ReplyError(b"ERR DISCARD without MULTI")
    session.end_queue()
    engine_of(ctx).delivery.unwatch(session)
    return OK


@group.command(
    "EXEC",
    arity=1,  # as in Redis; the engine lets valid conditions pass
    flags="noscript loading stale skip_slowlog",
    since="1.2.0",
    complexity="Depends on commands in the transaction",
    summary="Runs the queued commands as one transaction, if all conditions hold: IFEQ or IFNE with a key and a value,"
    " NX or XX with a key.",
    syntax="[condition [condition ...]]",
)
def execute(ctx: Context, argv: list[bytes]) -> object:
    session = session_of(ctx)
    engine = engine_of(ctx)
    if not session.gates & GATE_MULTI:
        raise ReplyError(b"ERR EXEC without MULTI")
    queued = session.queued
    is_bad = session.queue_is_bad
    is_broken = session.watch_is_broken or engine.delivery.watching.expired_since(session)
    session.end_queue()
    engine.delivery.unwatch(session)
    if is_bad:
        raise ReplyError(b"EXECABORT Transaction discarded because of previous errors.")
    if is_broken or (len(argv) > 1 and not _conditions_hold(ctx, argv)):
        return NULL_ARRAY
    ctx.may_block = False
    session.access_context = b"multi"
    own = session.last_command
    engine.delivery.begin_block()
    try:
        return _run_queued(engine, session, queued)
    finally:
        ctx.may_block = True
        session.access_context = b""
        session.last_command = own
        engine.delivery.end_block()


def _run_queued(engine: Engine, session: Session, queued: list[QueuedCommand]) -> list[object]:
    """The replies of a transaction.  Those before a HELLO are encoded in the protocol in which their commands ran."""
    replies: list[object] = []
    encoded = 0
    for each in queued:
        resp = session.context.resp
        reply = engine.call_queued(session, each)
        if session.context.resp != resp:
            replies[encoded:] = [Preencoded(encode_reply(earlier, resp)) for earlier in replies[encoded:]]
            encoded = len(replies)
        replies.append(reply)
    return replies


def _conditions_hold(ctx: Context, argv: list[bytes]) -> bool:
    if not engine_of(ctx).acl.admit_keys(session_of(ctx), argv, condition_keys(argv), READ):
        raise transaction_refused(ReplyError(b"NOPERM No permissions to access a key"))
    return all(holds(ctx, condition) for condition in parse_conditions(argv) or [])


@group.command(
    "WATCH",
    flags="noscript loading stale fast no_multi allow_busy",
    keys=TEST_KEYS,
    since="2.2.0",
    complexity="O(1) for every key.",
    summary="Watches keys: EXEC fails if one of them changes before.",
    syntax="key [key ...]",
    footprint=WITHOUT_VALUE,
)
def watch(ctx: Context, argv: list[bytes]) -> object:
    session = session_of(ctx)
    if session.gates & GATE_MULTI:
        raise ReplyError(b"ERR WATCH inside MULTI is not allowed")
    if not session.watch_is_broken:
        engine = engine_of(ctx)
        for at in range(1, len(argv)):
            engine.delivery.watching.watch(session, argv[at])
        engine.delivery.refresh_listening()
    return OK


@group.command(
    "UNWATCH",
    flags="noscript loading stale fast allow_busy",
    since="2.2.0",
    summary="Stops watching all keys.",
)
def unwatch(ctx: Context, argv: list[bytes]) -> object:
    engine_of(ctx).delivery.unwatch(session_of(ctx))
    return OK
