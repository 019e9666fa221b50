"""Decides which connections are accepted.

In protected mode, a server or sentinel whose default user has no password accepts connections from this machine only.
"""

from typing import Final

from miniredis.dispatch.acl.protected_commands import is_loopback
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.problems import ProblemKind
from miniredis.resp.encoder import encode_error

TOO_MANY_CLIENTS: Final = b"ERR max number of clients reached"
PROTECTED: Final = (
    b"DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the "
    b"default user. In this mode connections are only accepted from the loopback interface."
)
#: The ways in.  A server cannot tell reliably that it runs in a container, so it always names the way for Docker.
INTO_SERVER: Final = (
    b" Start the server with --requirepass PASSWORD, or send CONFIG SET requirepass PASSWORD from its own machine. "
    b"For a container, its host is another machine too: docker run ... IMAGE --requirepass PASSWORD. "
    b"If only trusted clients can reach the port, --protected-mode no lets them in without a password."
)
#: A sentinel has no CONFIG SET.
INTO_SENTINEL: Final = (
    b" Add the line 'requirepass PASSWORD' to the configuration file of each sentinel, with one password for all, and "
    b"restart them. If only trusted clients can reach the port, the line 'protected-mode no' lets them in without a "
    b"password."
)
CLIENTS_REFUSED: Final = ProblemKind(
    "maxclients_reached",
    "Raise maxclients, or find the clients that keep their connections with CLIENT LIST.",
    expiry_ms=60_000,
    directives=("maxclients",),
)


def refusal(engine: Engine, host: str) -> bytes:
    """The error for a new connection, or an empty string to accept it.  `host`: its IP address, empty without one."""
    if len(engine.clients.sessions) >= engine.config.int("maxclients"):
        return refusal_by_count(engine)
    return refusal_by_address(engine, host)


def refusal_by_count(engine: Engine) -> bytes:
    """Refuse a connection because there are `maxclients` already."""
    engine.problems.enter(CLIENTS_REFUSED, "", "New connections are refused: max number of clients reached")
    return _rejected(engine, TOO_MANY_CLIENTS)


def refusal_by_address(engine: Engine, host: str) -> bytes:
    """As `refusal`, for a connection that is counted already."""
    is_protected = engine.config.flag("protected-mode") and not engine.acl.needs_authentication()
    if not is_protected or not host or is_loopback(host):
        return b""
    return _rejected(engine, PROTECTED + (INTO_SENTINEL if engine.config.sentinel else INTO_SERVER))


def _rejected(engine: Engine, error: bytes) -> bytes:
    engine.stats.counters.rejected_connections += 1
    return encode_error(error)
