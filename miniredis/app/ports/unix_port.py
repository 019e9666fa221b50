"""Opens the port of `unixsocket` with its final permissions; replaces an old socket, but no other file."""

import errno
import os
import socket
import stat
from contextlib import suppress
from typing import Any

from miniredis.config.config import Config
from miniredis.operating_system import Feature, has, unix_family
from miniredis.server.listener import UnixSessionPort


class UnixPortFailed(Exception):
    """The socket cannot be opened; the text has its path and the reason."""


def listen_unix(reactor: Any, config: Config, factory: Any) -> UnixSessionPort:
    """Listen on the unix socket.  Raises `UnixPortFailed`."""
    path = config.string("unixsocket")
    if not has(Feature.UNIX_SOCKETS):
        raise UnixPortFailed(f"Failed opening Unix socket {path}: this system has none, and there is no other port")
    try:
        remove_old_socket(path)
        listening = _bind(path, config.int("unixsocketperm") or 0o700, config.int("tcp-backlog"))
    except OSError as problem:
        reason = problem.strerror or str(problem)
        raise UnixPortFailed(f"Failed opening Unix socket {os.path.abspath(path)}: {reason}") from problem
    port = UnixSessionPort(reactor, factory, listening, own_file=os.path.abspath(path))
    group = config.string("unixsocketgroup")
    if group:
        import shutil  # imports two libraries for compression

        try:
            shutil.chown(path, group=group)
        except (LookupError, OSError) as problem:
            port.stopListening()
            raise UnixPortFailed(f"The unix socket cannot be given to the group {group}: {problem}") from problem
    return port


def _bind(path: str, mode: int, backlog: int) -> socket.socket:
    listening = socket.socket(unix_family())
    # The umask applies while the socket is created: it must never be open to other users, not even briefly.
    before = os.umask(0o777 & ~mode)
    try:
        listening.bind(path)
        os.chmod(path, mode)  # a default ACL of the folder overrides the umask
        listening.listen(backlog)
    except OSError:
        listening.close()
        raise
    finally:
        os.umask(before)
    return listening


def remove_old_socket(path: str) -> None:
    """Delete the socket of a server that did not stop cleanly.  Raises `OSError` if the file is not a socket."""
    with suppress(FileNotFoundError):
        if not stat.S_ISSOCK(os.lstat(path).st_mode):
            raise FileExistsError(errno.EEXIST, "there is a file of this name that is no socket")
        os.unlink(path)
