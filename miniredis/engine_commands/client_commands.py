"""The CLIENT commands, for this connection and for others."""

from typing import Final

from miniredis.commands.arguments import parse_milliseconds
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.dispatch.clients.clients import Filter, describe, find_by_address, is_printable, matching, parse_filters
from miniredis.dispatch.clients.session import REPLY_OFF, REPLY_ON, REPLY_SKIP_NEXT, Session
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.dispatch.gates import GATE_IMPORT
from miniredis.resp.errors import ReplyError, error, not_an_integer, printed, subcommand_syntax_error, syntax_error
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import NO_REPLY, OK, Verbatim

group = CommandGroup("connection")
group.container("CLIENT", since="2.4.0", summary="Commands about connections.")

ALWAYS: Final = "noscript loading stale allow_busy"
ADMIN_ALWAYS: Final = "admin noscript loading stale"


group.help("CLIENT", since="5.0.0")


@group.command("CLIENT ID", flags=ALWAYS, since="5.0.0", summary="Returns the ID of the connection.", reply="int")
def client_id(ctx: Context, argv: list[bytes]) -> object:
    return ctx.client.id


@group.command(
    "CLIENT GETNAME", flags=ALWAYS, since="2.6.9", summary="Returns the name of the connection.", reply="text?"
)
def client_getname(ctx: Context, argv: list[bytes]) -> object:
    return ctx.client.name or None


@group.command(
    "CLIENT SETNAME",
    flags=ALWAYS,
    since="2.6.9",
    summary="Names the connection.",
    syntax="connection-name",
    reply="status",
    tips="request_policy:all_nodes response_policy:all_succeeded",
)
def client_setname(ctx: Context, argv: list[bytes]) -> object:
    set_name(session_of(ctx), argv[2])
    return OK


def set_name(session: Session, name: bytes) -> None:
    """Set the client's name as CLIENT SETNAME does; an empty name removes it."""
    check_name(name)
    session.name = name


def check_name(name: bytes) -> None:
    if not is_printable(name):
        raise error(b"Client names cannot contain spaces, newlines or special characters.")


@group.command(
    "CLIENT SETINFO",
    flags=ALWAYS,
    since="7.2.0",
    summary="Sets the name or the version of the client library.",
    syntax="<LIB-NAME libname | LIB-VER libver>",
    reply="status",
    tips="request_policy:all_nodes response_policy:all_succeeded",
)
def client_setinfo(ctx: Context, argv: list[bytes]) -> object:
    session = session_of(ctx)
    option = argv[2].lower()
    if option not in (b"lib-name", b"lib-ver"):
        raise error(b"Unrecognized option '" + printed(argv[2]) + b"'")
    if not is_printable(argv[3]):
        raise error(printed(argv[2]) + b" cannot contain spaces, newlines or special characters.")
    if option == b"lib-name":
        session.library_name = argv[3]
    else:
        session.library_version = argv[3]
    return OK


@group.command(
    "CLIENT CAPA",
    flags=ALWAYS,
    since="8.0.0",
    summary="Declares capabilities of the client.",
    syntax="capability [capability ...]",
    reply="status",
)
def client_capa(ctx: Context, argv: list[bytes]) -> object:
    session = session_of(ctx)
    for capability in argv[2:]:
        if capability.lower() == b"redirect":
            session.capabilities = b"r"
    return OK


@group.command(
    "CLIENT IMPORT-SOURCE",
    flags="noscript loading stale",
    since="8.1.0",
    summary="Marks the connection as one that imports data.",
    syntax="<ON | OFF>",
    reply="status",
)
def client_import_source(ctx: Context, argv: list[bytes]) -> object:
    if not ctx.keyspace.imports and argv[2].lower() != b"off":
        raise error(b"Server is not in import mode")
    session = session_of(ctx)
    if is_on(argv[2]):
        session.gates |= GATE_IMPORT
    else:
        session.gates &= ~GATE_IMPORT
        # GATE_IMPORT is cleared before the reply is written, so expired keys must be hidden again here.
        ctx.keyspace.show_expired(shown=False)
    return OK


def is_on(argument: bytes) -> bool:
    """Whether the argument is ON; raise a syntax error if it is neither ON nor OFF."""
    word = argument.lower()
    if word not in (b"on", b"off"):
        raise syntax_error()
    return word == b"on"


@group.command(
    "CLIENT INFO",
    flags="noscript loading stale",
    since="6.2.0",
    summary="Describes the connection.",
    reply="text",
    tips="nondeterministic_output",
)
def client_info(ctx: Context, argv: list[bytes]) -> object:
    return Verbatim(b"txt", describe(session_of(ctx), engine_of(ctx).clients) + b"\n")


@group.command(
    "CLIENT LIST",
    flags=ADMIN_ALWAYS,
    since="2.4.0",
    complexity="O(N) where N is the number of client connections",
    summary="Describes the connections; the filters of Valkey work as well.",
    syntax="[TYPE <NORMAL | MASTER | REPLICA | PUBSUB>] [ID client-id [client-id ...]]",
    reply="text",
    tips="nondeterministic_output",
)
def client_list(ctx: Context, argv: list[bytes]) -> object:
    engine = engine_of(ctx)
    filters, skip_me = parse_filters(engine.clients, engine.acl.users, argv, 2, is_list=True)
    lines = [
        describe(session, engine.clients) + b"\n"
        for session in matching(engine.clients, filters)
        if not (skip_me and session is ctx.client)
    ]
    return Verbatim(b"txt", b"".join(lines))


@group.command(
    "CLIENT KILL",
    arity=-3,
    flags=ADMIN_ALWAYS,
    since="2.4.0",
    complexity="O(N) where N is the number of client connections",
    summary="Closes connections; the filters of Valkey work as well.",
    syntax="<address | <[ID client-id] | [TYPE <NORMAL | MASTER | SLAVE | REPLICA | PUBSUB>] | [USER username]"
    " | [ADDR address] | [LADDR address] | [SKIPME <YES | NO>] | [MAXAGE maxage]> ...>",
    reply="int; address: status",
)
def client_kill(ctx: Context, argv: list[bytes]) -> object:
    engine = engine_of(ctx)
    if len(argv) == 3:
        end_session(find_by_address(engine.clients, argv[2]), ctx)
        return OK
    filters, skip_me = parse_filters(engine.clients, engine.acl.users, argv, 2, is_list=False)
    return kill_matching(ctx, filters, skip_me is not False)


def kill_matching(ctx: Context, filters: list[Filter], skip_me: bool) -> int:
    killed = 0
    for session in matching(engine_of(ctx).clients, filters):
        if not (skip_me and session is ctx.client):
            end_session(session, ctx)
            killed += 1
    return killed


def end_session(session: Session, ctx: Context) -> None:
    """Close a connection; if it is the caller's own, only after the reply."""
    if session is ctx.client:
        session.close_after_output()
    else:
        session.closing = True
        session.connection.close(abort=True)


@group.command(
    "CLIENT NO-EVICT",
    flags="admin noscript loading stale allow_busy",
    since="7.0.0",
    summary="Excludes the connection from client eviction.",
    syntax="<ON | OFF>",
    reply="status",
)
def client_no_evict(ctx: Context, argv: list[bytes]) -> object:
    session, engine = session_of(ctx), engine_of(ctx)
    session.no_evict = is_on(argv[2])
    if engine.clients.memory.is_exceeded():
        engine.client_limits.evict_now(session)
    return OK


@group.command(
    "CLIENT NO-TOUCH",
    flags=ALWAYS,
    since="7.2.0",
    summary="Sets whether the connection's commands leave the access times of keys unchanged.",
    syntax="<ON | OFF>",
    reply="status",
)
def client_no_touch(ctx: Context, argv: list[bytes]) -> object:
    session_of(ctx).set_no_touch(is_on(argv[2]))
    ctx.keyspace.clock.is_no_touch = False
    return OK


@group.command(
    "CLIENT REPLY",
    flags="noscript loading stale no_multi allow_busy",
    since="3.2.0",
    summary="Turns replies on or off, or skips the next one.",
    syntax="<ON | OFF | SKIP>",
)
def client_reply(ctx: Context, argv: list[bytes]) -> object:
    session = session_of(ctx)
    mode = argv[2].lower()
    if mode == b"on":
        session.set_reply_mode(REPLY_ON)
        return OK
    if mode == b"off":
        session.set_reply_mode(REPLY_OFF)
    elif mode != b"skip":
        raise syntax_error()
    elif session.reply_mode != REPLY_OFF:
        session.set_reply_mode(REPLY_SKIP_NEXT)
    return NO_REPLY


@group.command(
    "CLIENT UNBLOCK",
    flags=ADMIN_ALWAYS,
    since="5.0.0",
    complexity="O(log N) where N is the number of client connections",
    summary="Unblocks a blocked connection.",
    syntax="client-id [TIMEOUT | ERROR]",
    reply="int",
)
def client_unblock(ctx: Context, argv: list[bytes]) -> object:
    with_error = False
    if len(argv) > 4:
        raise subcommand_syntax_error(argv[1], b"CLIENT")
    if len(argv) == 4:
        reason = argv[3].lower()
        if reason not in (b"timeout", b"error"):
            raise error(b"CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
        with_error = reason == b"error"
    number = parse_int64(argv[2])
    if number is None:
        raise not_an_integer()
    engine = engine_of(ctx)
    waiter = engine.clients.waiting.waiters.get(number)
    if waiter is None:
        return 0
    if with_error:
        engine.blocking.release(waiter, ReplyError(b"UNBLOCKED client unblocked via CLIENT UNBLOCK"))
    else:
        engine.blocking.release(waiter, waiter.timeout_reply)
    return 1


@group.command(
    "CLIENT PAUSE",
    flags=ADMIN_ALWAYS,
    since="3.0.0",
    summary="Delays the commands of all clients for some time.",
    syntax="timeout [WRITE | ALL]",
    reply="status",
)
def client_pause(ctx: Context, argv: list[bytes]) -> object:
    writes_only = False
    if len(argv) > 4:
        raise subcommand_syntax_error(argv[1], b"CLIENT")
    if len(argv) == 4:
        mode = argv[3].lower()
        if mode not in (b"write", b"all"):
            raise error(b"CLIENT PAUSE mode must be WRITE or ALL")
        writes_only = mode == b"write"
    engine_of(ctx).pause.begin(parse_milliseconds(argv[2], ctx.now_ms), writes_only)
    return OK


@group.command("CLIENT UNPAUSE", flags=ADMIN_ALWAYS, since="6.2.0", summary="Ends a CLIENT PAUSE.", reply="status")
def client_unpause(ctx: Context, argv: list[bytes]) -> object:
    engine_of(ctx).pause.end()
    return OK
