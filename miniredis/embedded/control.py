"""Connects to the server of a folder, for the messages of `channel.py`."""

import os
import socket
from contextlib import suppress
from typing import Final

from miniredis import operating_system
from miniredis.data_folder.folder import Folder
from miniredis.embedded import channel
from miniredis.embedded.channel import ROOT, Greeting, Welcome
from miniredis.embedded.sockets import CONTROL, Sockets
from miniredis.embedded.tcp_port import LOOPBACK
from miniredis.operating_system import Feature
from miniredis.operating_system.descriptors import KeptSocket

#: The pause before a lock or a connection is tried again.
RETRY_S: Final = 0.005
#: The most attempts to connect to a server that holds its lock.  They take at least half a minute.
MAX_CONNECTS: Final = 6000


def sockets_of(folder: Folder) -> Sockets | None:
    """The sockets of a folder; None on a system without Unix sockets.  Raises `OSError`."""
    return Sockets(folder) if operating_system.has(Feature.UNIX_SOCKETS) else None


def connect(folder: Folder, sockets: Sockets | None) -> tuple[socket.socket, str]:
    """A connection for the channel, and the secret for its greeting.  Raises `OSError`."""
    if sockets is not None:
        return connected(sockets.path(CONTROL)), ""
    # Another program may have the port of a server that was killed.
    if folder.has_server() and (port := folder.read("control.port")):
        secret = folder.read("secret")
        return connected((LOOPBACK, int(port))), secret
    raise ConnectionRefusedError("the server does not listen yet")


def connected(address: str | tuple[str, int]) -> socket.socket:
    family = operating_system.unix_family() if isinstance(address, str) else socket.AF_INET
    connection = KeptSocket(family)
    try:
        connection.settimeout(None)  # whatever the application has made the default
        connection.connect(address)
    except BaseException:
        connection.close()
        raise
    return connection


def ask_for_backup(folder: Folder, target: str) -> bool:
    """Ask the folder's server to write a backup; False if no server that can do so is reachable.  Raises `OSError`."""
    try:
        connection, secret = connect(folder, sockets_of(folder))
    except OSError:
        return False
    partial = os.path.join(target, f"{os.urandom(8).hex()}.partial")
    try:
        os.close(operating_system.open_file(partial, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600))
        channel.send(connection, Greeting(secret=secret, install=ROOT, backup=partial))
        welcome = channel.receive(connection, Welcome)
    finally:
        connection.close()
        with suppress(OSError):
            operating_system.remove_file(partial)
    if welcome.refusal:
        raise OSError(welcome.refusal)
    return welcome.has_backed_up
