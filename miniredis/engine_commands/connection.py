"""Basic connection commands: PING, ECHO, SELECT, QUIT, RESET."""

from miniredis.commands.arguments import parse_int32
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import Footprint
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.dispatch.gates import GATE_SUBSCRIBED
from miniredis.formats.notes import NOTES, Notes
from miniredis.resp.errors import database_out_of_range, error, wrong_number_of_arguments
from miniredis.resp.replies import OK, PONG, Status

group = CommandGroup("connection")


@group.command(
    "PING",
    flags="fast",
    summary="Returns PONG, or the message.",
    syntax="[message]",
    reply="text",
    tips="request_policy:all_shards response_policy:all_succeeded",
)
def ping(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 2:
        raise wrong_number_of_arguments(b"ping")
    if session_of(ctx).gates & GATE_SUBSCRIBED and ctx.resp == 2:
        return [b"pong", argv[1] if len(argv) == 2 else b""]
    if len(argv) == 1:
        return PONG
    if ctx.client.is_replaying:
        notes = ctx.keyspace.values.module_aux.get(NOTES)
        if isinstance(notes, Notes) and notes.receive(argv[1]):
            ctx.replay_as(argv)
    return argv[1]


@group.command(
    "ECHO",
    flags="loading stale fast",
    summary="Returns the message.",
    syntax="message",
    reply="text",
)
def echo(ctx: Context, argv: list[bytes]) -> object:
    return argv[1]


@group.command(
    "SELECT",
    flags="loading stale fast allow_busy",
    summary="Changes the database of this connection.",
    syntax="index",
    footprint=Footprint(databases=lambda argv: [1], selects=True),
)
def select(ctx: Context, argv: list[bytes]) -> object:
    if ctx.keyspace.is_single_database() and argv[1] not in (b"0", b"-0") and argv[1].lstrip(b"-").isdigit():
        raise error(b"SELECT is not allowed in cluster mode")
    index = parse_int32(argv[1])
    databases = ctx.keyspace.databases
    if not 0 <= index < len(databases):
        raise database_out_of_range()
    ctx.db = databases[index]
    return OK


@group.command(
    "QUIT",
    arity=-1,
    flags="noscript loading stale fast no_auth allow_busy",
    summary="Closes the connection.",
    deprecated="7.2.0",
)
def quit_(ctx: Context, argv: list[bytes]) -> object:
    session_of(ctx).close_after_output()
    return OK


@group.command(
    "RESET",
    flags="noscript loading stale fast no_auth allow_busy",
    since="6.2.0",
    summary="Resets the connection to its initial state.",
)
def reset(ctx: Context, argv: list[bytes]) -> object:
    engine_of(ctx).reset(session_of(ctx))
    return Status(b"RESET")
