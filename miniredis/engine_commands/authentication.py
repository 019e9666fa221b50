"""AUTH and HELLO: authentication and the protocol version."""

from typing import Final

from miniredis import REDIS_VERSION
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_NO_AUTH
from miniredis.engine_commands.client_commands import check_name
from miniredis.resp.encoder import append_bulk, encode_reply
from miniredis.resp.errors import ReplyError, error, printed, syntax_error
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import OK, EncodedItems

group = CommandGroup("connection")

#: Clients choose features by this version: redis-py uses client-side caching only with Redis 7.4 or later.
HELLO_VERSION: Final = REDIS_VERSION.encode()
SERVER_FIELDS: Final = b"".join([encode_reply(word, 2) for word in (b"server", b"redis", b"version", HELLO_VERSION)])
#: The names and values in every reply to HELLO.
HELLO_ITEMS: Final = 14


def wrong_password() -> ReplyError:
    return ReplyError(b"WRONGPASS invalid username-password pair or user is disabled.")


def authenticate(engine: Engine, session: Session, user: bytes, password: bytes) -> None:
    """Log the client in as `user`, or raise WRONGPASS."""
    if not engine.acl.authenticate(session, user, password):
        raise wrong_password()


@group.command(
    "AUTH",
    flags="noscript loading stale fast no_auth allow_busy",
    complexity="O(N) where N is the number of passwords defined for the user",
    summary="Authenticates the connection.",
    syntax="[username] password",
)
def auth(ctx: Context, argv: list[bytes]) -> object:
    engine = engine_of(ctx)
    if len(argv) > 3:
        raise syntax_error()
    has_secret = session_of(ctx).connection.local in engine.acl.port_secrets
    if len(argv) == 2 and engine.acl.default.no_password and not has_secret:
        raise error(
            b"AUTH <password> called without any password configured for the default user. "
            b"Are you sure your configuration is correct?"
        )
    user = argv[1] if len(argv) == 3 else b"default"
    authenticate(engine, session_of(ctx), user, argv[-1])
    return OK


@group.command(
    "HELLO",
    flags="noscript loading stale fast no_auth allow_busy",
    since="6.0.0",
    summary="Selects the protocol version, authenticates the client, and describes the server.",
    syntax="[protover [AUTH username password] [SETNAME clientname]]",
)
def hello(ctx: Context, argv: list[bytes]) -> object:
    engine = engine_of(ctx)
    session = session_of(ctx)
    resp = ctx.resp
    if len(argv) > 1:
        version = parse_int64(argv[1])
        if version is None:
            raise error(b"Protocol version is not an integer or out of range")
        if version not in (2, 3):
            raise ReplyError(b"NOPROTO unsupported protocol version")
        resp = version
    at = 2
    name: bytes | None = None
    credentials_at = 0
    while at < len(argv):
        option = argv[at].lower()
        if option == b"auth" and at + 2 < len(argv):
            credentials_at = at + 1
            at += 3
        elif option == b"setname" and at + 1 < len(argv):
            name = argv[at + 1]
            check_name(name)
            at += 2
        else:
            raise error(b"Syntax error in HELLO option '" + printed(argv[at]) + b"'")
    if credentials_at:  # only now, so that a refused HELLO changes nothing
        authenticate(engine, session, argv[credentials_at], argv[credentials_at + 1])
    if session.gates & GATE_NO_AUTH:
        raise ReplyError(
            b"NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO "
            b"<proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol "
            b"version at the same time"
        )
    if name is not None:
        session.name = name
    ctx.resp = resp
    return _description(engine, session, resp)


def _description(engine: Engine, session: Session, resp: int) -> EncodedItems:
    mode, role = engine.role.mode, engine.role.name()
    pieces = [
        b"%b$5\r\nproto\r\n:%d\r\n$2\r\nid\r\n:%d\r\n$4\r\nmode\r\n$%d\r\n%b\r\n$4\r\nrole\r\n$%d\r\n%b\r\n$7\r\nmodules\r\n%b"
        % (SERVER_FIELDS, resp, session.id, len(mode), mode, len(role), role, engine.module_list.encoded(resp))
    ]
    zone = engine.config.text("availability-zone")
    if not zone:
        return EncodedItems(HELLO_ITEMS, pieces, b"%")
    append_bulk(pieces, b"availability_zone")
    append_bulk(pieces, zone)
    return EncodedItems(HELLO_ITEMS + 2, pieces, b"%")
