"""Starts the server of a folder.

The starting process binds the Unix sockets itself and passes them on.  So a client that connects while the server
starts, or loads its data, is not refused: it waits in the socket's backlog.
"""

from __future__ import annotations

import os
import sys
import threading
from contextlib import ExitStack
from typing import BinaryIO, Final

from miniredis import operating_system
from miniredis.data_folder.folder import SLOW_CLOSE_NOTE, Directives, Folder
from miniredis.embedded import channel
from miniredis.embedded.errors import OpenError
from miniredis.embedded.keywords import WITHHELD
from miniredis.embedded.sockets import Sockets
from miniredis.operating_system import sharing

SERVER_MODULE: Final = "miniredis.app.folder_server"
#: Variables that are meant for the application's interpreter alone.
NOT_INHERITED: Final = ("PYTHONINSPECT", "PYTHONWARNINGS", "PYTHONDEVMODE", "PYTHONTRACEMALLOC", "PYTHONVERBOSE")
#: The folder that has the package, even if the application changes its current folder or `sys.path` later.
ROOT: Final = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

#: Held while this process has descriptors that only the server may keep.  A fork waits for it: a child that inherited
#: the server's lock would prevent all later starts.
no_fork: Final = threading.RLock()


def launch(
    folder: Folder, directives: Directives, knows_secrets: bool, sockets: Sockets | None = None, lock: int | None = None
) -> BinaryIO | None:
    """Start a server and return the pipe for `await_start`.  Raises `OSError`.

    Without `sockets` it listens on loopback ports.  Returns None if there is a server, or if one of the processes that
    know its passwords has to start the next.  A caller that has the server's lock hands it over as `lock`.
    """
    with no_fork, ExitStack() as passed:
        lock = folder.lock_server() if lock is None else lock
        if lock is None:
            return None
        passed.callback(os.close, lock)
        if not knows_secrets and WITHHELD in folder.kept_keywords():
            return None
        _reserve_standard_descriptors(passed)
        folder.remove("unsaved")
        folder.remove(SLOW_CLOSE_NOTE)
        listening = []
        if sockets is not None:
            listening = [passed.enter_context(each).fileno() for each in sockets.listen(sockets.are_inside())]
        else:
            folder.remove("control.port")
        arguments = [_interpreter(folder), "-P", "-m", SERVER_MODULE, folder.path]
        return sharing.start_orphan(arguments, _environment(channel.Launch(directives, listening)), lock, listening)


def await_start(folder: Folder, report: BinaryIO) -> None:
    """Wait until the server is ready, or was killed.  Raises `OpenError` if it reports a failure."""
    lines: list[bytes] = []
    with report:
        for line in report:
            if line.rstrip() == channel.READY:
                _pass_on_warnings(lines)
                return
            lines.append(line)
    cause = b"".join(lines).decode("utf-8", "replace").strip()
    if cause:
        raise OpenError(folder.path, cause)


def _pass_on_warnings(lines: list[bytes]) -> None:
    for line in lines:
        if line.startswith(channel.WARNING):
            log_warning(line.removeprefix(channel.WARNING).decode("utf-8", "replace").strip())


def log_warning(text: str) -> None:
    import logging  # rarely needed, and it takes milliseconds

    logging.getLogger("miniredis").warning("%s", text)


def _reserve_standard_descriptors(stack: ExitStack) -> None:
    """If this process has closed one of 0 to 2, a socket could get that number, which the server uses otherwise."""
    descriptor = 0
    while descriptor <= 2:
        descriptor = operating_system.open_file(os.devnull, os.O_RDONLY)
        stack.callback(os.close, descriptor)


def _interpreter(folder: Folder) -> str:
    """The program of this Python; under uWSGI or mod_wsgi, `sys.executable` may be the web server."""
    version = f"python{sys.version_info.major}.{sys.version_info.minor}"
    places = [sys.executable or "", os.path.join(sys.exec_prefix, "bin", version)]
    for place in [*places, os.path.join(sys.exec_prefix, "python.exe")]:
        if "python" in os.path.basename(place).lower() and os.path.isfile(place):
            return place
    raise OpenError(folder.path, f"its server needs a Python interpreter, and there is none in {sys.exec_prefix}")


def _environment(launched: channel.Launch) -> dict[str, str]:
    environment = {name: value for name, value in os.environ.items() if name not in NOT_INHERITED}
    environment["PYTHONPATH"] = os.pathsep.join(_module_path())
    environment[channel.LAUNCH_VARIABLE] = channel.encode(launched)
    return environment


def _module_path() -> list[str]:
    """The server must find this copy of miniredis, and the application's modules for `loadmodule`.

    The application's own folders come last: its `queue.py` or `attr.py` must not replace a module of the server.
    """
    try:
        current = os.getcwd()
    except OSError:  # it was deleted
        current = ROOT
    places = [os.path.normpath(os.path.join(current, place)) for place in sys.path if isinstance(place, str)]
    own = {current, *([] if sys.flags.safe_path else places[:1])} - {ROOT}
    return [*sorted(places, key=lambda place: place in own), ROOT]
