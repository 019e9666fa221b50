"""Opens the port of `unixsocket` with its final permissions; replaces an old socket, but no other file."""

from __future__ import annotations

import errno
import os
import stat
from contextlib import suppress
from typing import Any

from twisted.internet.error import CannotListenError

from miniredis.config.config import Config
from miniredis.operating_system import Feature, has


class UnixPortFailed(Exception):
    """The socket cannot be opened; the text has its path and the reason."""


def listen_unix(reactor: Any, config: Config, factory: Any) -> Any:
    """Listen on the unix socket and return Twisted's port.  Raises `UnixPortFailed`."""
    path = config.string("unixsocket")
    if not has(Feature.UNIX_SOCKETS):
        raise UnixPortFailed(f"Failed opening Unix socket {path}: this system has none, and there is no other port")
    mode = config.int("unixsocketperm")
    # The umask applies while the socket is created: it must never be open to other users, not even briefly.
    before = os.umask(0o777 & ~mode if mode else 0o077)
    try:
        remove_old_socket(path)
        port = reactor.listenUNIX(path, factory, mode=mode or 0o700, wantPID=False)
    except CannotListenError as problem:
        raise _failed(path, problem.socketError) from problem
    except OSError as problem:
        raise _failed(path, problem) from problem
    finally:
        os.umask(before)
    group = config.string("unixsocketgroup")
    if group:
        import shutil  # imports two libraries for compression

        try:
            shutil.chown(path, group=group)
        except (LookupError, OSError) as problem:
            port.stopListening()
            raise UnixPortFailed(f"The unix socket cannot be given to the group {group}: {problem}") from problem
    return port


def _failed(path: str, problem: Any) -> UnixPortFailed:
    reason = getattr(problem, "strerror", None) or str(problem)
    return UnixPortFailed(f"Failed opening Unix socket {os.path.abspath(path)}: {reason}")


def remove_old_socket(path: str) -> None:
    """Delete the socket of a server that did not stop cleanly.  Raises `OSError` if the file is not a socket."""
    with suppress(FileNotFoundError):
        if not stat.S_ISSOCK(os.lstat(path).st_mode):
            raise FileExistsError(errno.EEXIST, "there is a file of this name that is no socket")
        os.unlink(path)
