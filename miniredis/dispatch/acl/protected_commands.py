"""Decides which clients may run DEBUG, and the MODULE commands that change a server.

The directives `enable-debug-command` and `enable-module-command` can be `yes`, `no` or `local`, which allows only
clients on this machine.
"""

from typing import Final

from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.clients.session import Session
from miniredis.resp.errors import error

DIRECTIVES: Final = {"debug": "enable-debug-command", "module": "enable-module-command"}


def is_loopback(host: str) -> bool:
    """Whether an IP address belongs to this machine's loopback interface."""
    return host.startswith(("127.", "::ffff:127.")) or host == "::1"


def is_local(connection: ClientConnection) -> bool:
    """Whether a connection comes from this machine."""
    if connection.is_remote:
        return False
    return connection.is_unix or is_loopback(connection.peer.decode("latin-1").rpartition(":")[0].strip("[]"))


def allows(session: Session, directive: str) -> bool:
    """Whether the directive, whose value is `yes`, `no` or `local`, allows its commands to this client."""
    if session.is_own and not session.is_primary:  # see own_commands.py
        return True
    setting = session.context.server.config.text(directive)
    return setting == b"yes" or (setting == b"local" and is_local(session.connection))


def demand_permission(session: Session, name: str) -> None:
    """Raise an error if the client may not run `name`: "debug", or "module" for its subcommands."""
    directive = DIRECTIVES[name]
    if not allows(session, directive):
        raise error(
            f'{name.upper()} command not allowed. If the {directive} option is set to "local", you can run it from a '
            "local connection, otherwise you need to set this option in the configuration file, and then restart "
            "the server.".encode()
        )
