"""Decides which connections are accepted.

In protected mode, a server whose default user has no password accepts connections from this machine only.
"""

from __future__ import annotations

from typing import Final

from miniredis.dispatch.acl.protected_commands import is_loopback
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.problems import ProblemKind
from miniredis.resp.encoder import encode_error

TOO_MANY_CLIENTS: Final = b"ERR max number of clients reached"
PROTECTED: Final = (
    b"DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the "
    b"default user. In this mode connections are only accepted from the loopback interface. Set a password, bind "
    b"to chosen addresses, or turn protected mode off with CONFIG SET protected-mode no from this machine."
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
    return _rejected(engine, PROTECTED) if is_protected and host and not is_loopback(host) else b""


def _rejected(engine: Engine, error: bytes) -> bytes:
    engine.stats.counters.rejected_connections += 1
    return encode_error(error)
