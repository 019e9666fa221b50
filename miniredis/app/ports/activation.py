"""Socket activation: listening sockets that systemd opened for this process.

The server then starts at the first connection, or listens on ports that it may not bind itself.

The descriptors start at 3; LISTEN_FDS is their number, and they are valid if LISTEN_PID is this process.  Twisted
removes both variables from the environment when its endpoints are imported, and forgets the descriptors if they have no
names: then the variables are read from the initial environment of the process.  The name of a socket
(FileDescriptorName= of the socket unit, in LISTEN_FDNAMES) says what it is for: `web` and `metrics` are HTTP ports,
`tls` is for clients that use TLS, and any other name is for Redis clients.  Sockets for clients replace `bind`, `port`
and `unixsocket`.
"""

import os
import socket
from collections.abc import Mapping, Sequence
from typing import Final

from miniredis.private_names import descriptors_taken_by_twisted

HTTP_NAMES: Final = ("web", "metrics")
#: SD_LISTEN_FDS_START of systemd.
FIRST_DESCRIPTOR: Final = 3


class Inherited:
    """Listening sockets, grouped by purpose."""

    def __init__(self) -> None:
        self.tcp: list[socket.socket] = []
        self.unix: list[socket.socket] = []
        self.tls: list[socket.socket] = []
        self.http: dict[str, list[socket.socket]] = {name: [] for name in HTTP_NAMES}
        #: The descriptors that are no listening stream sockets.
        self.unusable: list[int] = []

    def has_clients(self) -> bool:
        """Whether there is a socket for Redis clients."""
        return bool(self.tcp or self.unix or self.tls)


def handed_over() -> list[int]:
    """The descriptors that systemd passed to this process."""
    found = descriptors_in(os.environ)
    if found:
        # Child processes must not use these descriptors.
        for name in ("LISTEN_PID", "LISTEN_FDS"):
            os.environ.pop(name, None)
        return found
    return descriptors_taken_by_twisted()


def descriptors_in(environment: Mapping[str, str]) -> list[int]:
    """The descriptors that these variables describe; none if they are meant for another process."""
    count = environment.get("LISTEN_FDS", "")
    if environment.get("LISTEN_PID") != str(os.getpid()) or not count.isdecimal():
        return []
    return list(range(FIRST_DESCRIPTOR, FIRST_DESCRIPTOR + int(count)))


def inherited_sockets(descriptors: Sequence[int], environment: Mapping[str, str] = os.environ) -> Inherited:
    """These descriptors as sockets."""
    found = Inherited()
    names = environment.get("LISTEN_FDNAMES", "").split(":")
    for place, descriptor in enumerate(descriptors):
        os.set_inheritable(descriptor, False)  # noqa: FBT003
        try:
            given = socket.socket(fileno=descriptor)
        except OSError:
            found.unusable.append(descriptor)
            continue
        if given.type != socket.SOCK_STREAM or not given.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
            found.unusable.append(given.detach())
            continue
        given.setblocking(False)  # noqa: FBT003
        name = names[place] if place < len(names) else ""
        if name in found.http:
            found.http[name].append(given)
        elif name == "tls":
            found.tls.append(given)
        elif given.family in (socket.AF_INET, socket.AF_INET6):
            found.tcp.append(given)
        else:
            found.unix.append(given)
    return found
