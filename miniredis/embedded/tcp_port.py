"""The loopback port behind `db.tcp_url`.

The first process that reads `db.tcp_url` binds the port, and passes the listening socket to the server.  The server
passes it on to every process that has the database open, and each of them offers it to the next server.  So the port
stays bound while there is no server: connections wait in its backlog, and no other program can bind it to collect the
secret.

The lock `tcp.lock` travels with the socket.  A process that cannot get it knows that the port is open, and waits for a
copy instead of binding a second port.  The file `tcp.json` keeps the URL for the time after the last close.
"""

import json
import os
import socket
from collections.abc import Sequence
from contextlib import suppress
from typing import Final, NamedTuple
from weakref import WeakSet

from miniredis.data_folder.folder import Folder
from miniredis.operating_system import LockMode, sharing, unpatched
from miniredis.operating_system.descriptors import Descriptor, give_up_file, give_up_sockets

LOOPBACK: Final = "127.0.0.1"
#: The ports to choose from.  They are below the ports that systems give to outgoing connections, so that a port is
#: still free at the next start.
LOOPBACK_PORTS: Final = range(20_000, 32_768)
PORT_ATTEMPTS: Final = 100
SECRET_BYTES: Final = 24
LOCK_FILE: Final = "tcp.lock"
URL_FILE: Final = "tcp.json"

#: The sockets that `open_port` is binding.  A forked child cannot find them by their address yet.
_binding: Final[WeakSet[socket.socket]] = WeakSet()


class TcpPort(NamedTuple):
    """One process's copy of the TCP port.

    It holds plain descriptors, because a socket object could change the blocking mode of all copies.
    """

    number: int
    secret: str
    listening: Descriptor
    lock: Descriptor

    def url(self) -> str:
        return f"redis://:{self.secret}@{LOOPBACK}:{self.number}/0"

    def descriptors(self) -> list[int]:
        return [self.listening.number, self.lock.number]

    def was_closed(self) -> bool:
        """Whether the application has closed a descriptor."""
        return not (self.listening.is_open() and self.lock.is_open())

    def new_socket(self) -> socket.socket:
        """One more copy of the listening socket.  Raises `OSError`."""
        listening = unpatched.socket.socket(fileno=os.dup(self.listening.number))
        listening.setblocking(False)  # noqa: FBT003
        return listening

    def is_reachable(self) -> bool:
        """Whether this process can reach the port.

        In a container with a network of its own it cannot.  The port number is free there, so binding it succeeds.
        """
        with suppress(OSError), unpatched.socket.socket() as probe:
            probe.bind((LOOPBACK, self.number))
            return False
        return True

    def turn_away(self) -> None:
        """Close the connections that wait, so that their clients get an error.  Does not raise."""
        with suppress(OSError), self.new_socket() as listening:
            for _ in range(socket.SOMAXCONN):
                listening.accept()[0].close()

    def close(self) -> None:
        self.listening.close()
        self.lock.close()

    def __repr__(self) -> str:
        """Leave out the secret, since tracebacks may show local variables."""
        return f"<TcpPort {self.number}>"


def open_port(folder: Folder) -> TcpPort | None:
    """Bind the port of the folder's last URL, or else another.  None if it is open already.  Raises `OSError`."""
    lock = sharing.lock_file(folder.file(LOCK_FILE), LockMode.EXCLUSIVE)
    if lock is None:
        return None
    try:
        number, secret = _last_url(folder)
        listening = _listen(number) if secret else None
        if listening is None:
            # The secret changes with the port: clients with the old URL may have told it to the port's new owner.
            listening, secret = _listen_anywhere(), os.urandom(SECRET_BYTES).hex()
            number = listening.getsockname()[1]
            with suppress(OSError):  # the disk is full, so this URL ends with the last close
                text = json.dumps([folder.path, number, secret]).encode()
                folder.disk.replace(folder.file(URL_FILE), text, is_lasting=False)
        return TcpPort(number, secret, Descriptor(listening.detach()), Descriptor(lock))
    except BaseException:
        os.close(lock)
        raise


def received_port(number: int, secret: str, descriptors: Sequence[int]) -> TcpPort | None:
    """The port that a message carries; None if it has none, or its descriptors are missing.

    The system drops descriptors if the receiver has reached its limit of open files.
    """
    if number and secret and len(descriptors) == 2:
        return TcpPort(number, secret, *map(Descriptor, descriptors))
    close_all(descriptors)
    return None


def give_up_port(folder: Folder) -> None:
    """In a child that was just forked, close the copies of the port that no `TcpPort` has.  Does not raise.

    Another thread of the parent may have been opening, receiving or closing the port.
    """
    with suppress(OSError):  # the port has never been open
        for listening in list(_binding):
            listening.close()
        give_up_file(folder.file(LOCK_FILE))
        give_up_sockets([(LOOPBACK, _last_url(folder)[0])], ())


def close_all(descriptors: Sequence[int]) -> None:
    for descriptor in descriptors:
        unpatched.os.close(descriptor)


def _last_url(folder: Folder) -> tuple[int, str]:
    """The port and the secret of the folder's last URL.

    The secret is empty if the file is missing or damaged, or was copied from another folder.
    """
    with suppress(ValueError, TypeError, AttributeError):
        path, number, secret = json.loads(folder.read(URL_FILE))
        if path == folder.path and number in LOOPBACK_PORTS and len(secret) == 2 * SECRET_BYTES and secret.isalnum():
            return int(number), secret
    return 0, ""


def _listen(number: int) -> socket.socket | None:
    _binding.add(listening := unpatched.socket.socket())
    try:
        listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listening.bind((LOOPBACK, number))
        listening.listen(socket.SOMAXCONN)
        listening.setblocking(False)  # noqa: FBT003
    except OSError:
        listening.close()
        return None
    return listening


def _listen_anywhere() -> socket.socket:
    for _ in range(PORT_ATTEMPTS):
        if listening := _listen(LOOPBACK_PORTS[int.from_bytes(os.urandom(4)) % len(LOOPBACK_PORTS)]):
            return listening
    raise OSError(f"no loopback port is free among {PORT_ATTEMPTS} that were tried")
