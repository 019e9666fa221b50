"""Starts the server of a folder.

The new server takes its lock and binds its sockets itself (`app/folder_server/succession.py`).  The application never
holds either, so neither a fork nor a thread that gets no time can keep the next server from starting.
"""

import os
import sys
from contextlib import closing
from typing import Final

from miniredis.data_folder.folder import Folder
from miniredis.embedded import channel
from miniredis.embedded.channel import ROOT
from miniredis.embedded.errors import OpenError
from miniredis.embedded.threads import warn_later
from miniredis.operating_system.orphans import Orphan

SERVER_MODULE: Final = "miniredis.app.folder_server"
#: The environment variables that the server does not get: they are meant only for the application's interpreter.
NOT_INHERITED: Final = ("PYTHONINSPECT", "PYTHONWARNINGS", "PYTHONDEVMODE", "PYTHONTRACEMALLOC", "PYTHONVERBOSE")


def start_server(folder: Folder, launch: channel.Launch) -> bool:
    """Start a server, and wait until it is ready, was killed, or has found another server.

    Returns whether it got the server's lock.  Raises `OSError`, and `OpenError` if the server reports a failure.
    """
    arguments = [_interpreter(folder), "-P", "-m", SERVER_MODULE, folder.path]
    lines: list[bytes] = []
    with closing(Orphan(arguments, _environment(launch))) as server:
        for line in server.error_lines():
            lines.append(line.rstrip())
            if lines[-1] == channel.READY:
                _pass_on_warnings(lines)
                return channel.LOCKED in lines
    if cause := b"\n".join(line for line in lines if line != channel.LOCKED).decode("utf-8", "replace").strip():
        raise OpenError(folder.path, cause)
    return channel.LOCKED in lines


def _pass_on_warnings(lines: list[bytes]) -> None:
    for line in lines:
        if line.startswith(channel.WARNING):
            warn_later(line.removeprefix(channel.WARNING).decode("utf-8", "replace").strip())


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
    """The server's module path.  It must have this copy of miniredis, and the application's modules for `loadmodule`.

    The application's own folders come last: its `queue.py` or `attr.py` must not replace a module of the server.
    """
    try:
        current = os.getcwd()
    except OSError:  # it was deleted
        current = ROOT
    places = [os.path.normpath(os.path.join(current, place)) for place in sys.path if isinstance(place, str)]
    own = {current, *([] if sys.flags.safe_path else places[:1])} - {ROOT}
    return [*sorted(places, key=lambda place: place in own), ROOT]
