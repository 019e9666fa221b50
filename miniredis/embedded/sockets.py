"""Where the two Unix sockets of a database are: `redis.sock` for clients, and `control.sock` for `channel.py`.

Tools that copy a folder fail on sockets, and the address of a socket has room for a short path only.  So each database
has a private folder *outside*, below /tmp, and its processes connect through that.

Some cannot: a container or a service may have its own /tmp, or none that it can write.  Such a process finds a symbolic
link named `control.sock` *inside*, in `.miniredis`, and changes its access time: it *knocks*.  The server then listens
inside too, and so do the next servers until the last process has left.  A process whose outside folder has no sockets
puts links to the inner ones there, so its URL stays the same.
"""

import os
import re
import socket
import stat
from binascii import crc32
from contextlib import suppress
from typing import Final

from miniredis import operating_system
from miniredis.data_folder.folder import Folder
from miniredis.operating_system import sharing

CLIENTS: Final = "redis.sock"
CONTROL: Final = "control.sock"
#: The names of the sockets, in the order in which they are made.  A process that finds the second can rely on the
#: first.
NAMES: Final = (CLIENTS, CONTROL)
#: The name of a link in the outside folder.  It leads to `.miniredis`, and gives the inner sockets a short path.
SHORTCUT: Final = "inside"
#: The name of the file inside, to which the link for knocks leads.
NOTE: Final = "sockets.txt"
#: Matches the paths that every library takes from a URL unchanged.  They also leave room for the names above in the 104
#: bytes of a socket's address on macOS.
PLAIN_PATH: Final = re.compile(r"/[\w./-]{1,82}", re.ASCII)


class Sockets:
    """The sockets of one folder, which must exist.  Methods raise `OSError` unless they say otherwise."""

    def __init__(self, folder: Folder, outside: str | None = None) -> None:
        self._folder = folder
        #: The path of the outside folder; empty if no temporary folder can be written.
        self.outside = _make_outside(folder) if outside is None else outside

    def path(self, name: str) -> str:
        """The path to connect to."""
        return os.path.join(self.outside or self._folder.private, name)

    def are_inside(self) -> bool:
        """Whether the sockets are in `.miniredis`.  Does not raise."""
        with suppress(OSError):
            return stat.S_ISSOCK(os.lstat(self._folder.file(CONTROL)).st_mode)
        return False

    def are_there(self) -> bool:
        """Whether both sockets exist.

        They are gone if somebody has cleaned up the temporary folder.  Does not raise.
        """
        return all(os.path.exists(self.path(name)) for name in NAMES)

    # -- for the holder of the server's lock

    def listen(self, inside: bool) -> list[socket.socket]:
        """Make the sockets, in the order of `NAMES`."""
        place = self.outside or self._folder.private
        if self.outside:
            _make_private(self.outside)
            if inside:
                self._link(SHORTCUT, self._folder.private)
                place = self.path(SHORTCUT)
        made: list[socket.socket] = []
        try:
            for name in NAMES:
                _unlink(os.path.join(place, name))
                made.append(socket.socket(operating_system.unix_family()))
                made[-1].bind(os.path.join(place, name))
                made[-1].listen(socket.SOMAXCONN)
            self.lead_inside()
        except OSError as problem:
            for each in made:
                each.close()
            raise OSError(problem.errno, problem.strerror or str(problem), problem.filename or place) from None
        return made

    def await_knocks(self) -> None:
        """Make the link for knocks, unless the sockets are inside."""
        if not self.are_inside():
            self._folder.write(NOTE, f"The sockets are in {self.outside}\n")
            self._folder.remove(CONTROL)
            os.symlink(NOTE, self._folder.file(CONTROL))

    def has_knocked(self) -> bool:
        """Whether a process has knocked since the last call.

        A knock follows the link without reading the note.  A tool that copies the folder reads the note too.
        """
        is_followed, is_read = (_was_accessed(self._folder.file(name)) for name in (CONTROL, NOTE))
        return is_followed and not is_read

    def remove(self, inside: bool = True) -> None:
        """Remove the sockets and their links and notes, as far as possible.  Does not raise."""
        paths = [self._folder.file(name) for name in (*NAMES, NOTE)] if inside else []
        paths += [self.path(name) for name in (*NAMES, SHORTCUT)] if self.outside else []
        for path in paths:
            with suppress(OSError):
                os.unlink(path)
        with suppress(OSError):
            os.rmdir(self.outside)

    # -- for any process

    def knock(self) -> None:
        """Knock, for a process that cannot connect.  Does not raise.

        This sets the access time of the link, since not all file systems do that by themselves.
        """
        with suppress(OSError):
            os.utime(self._folder.file(CONTROL), follow_symlinks=False)
        with suppress(OSError):
            self.lead_inside()

    def lead_inside(self) -> None:
        """If the sockets are inside, make `path` lead there."""
        if self.outside and self.are_inside():
            _make_private(self.outside)
            for name in NAMES:
                self._link(name, self._folder.file(name))

    def renew(self) -> None:
        """Mark the sockets as used, because systems delete temporary files that look unused."""
        self.lead_inside()
        for name in NAMES:
            with suppress(FileNotFoundError):
                os.utime(self.path(name), follow_symlinks=False)

    def _link(self, name: str, target: str) -> None:
        path = self.path(name)
        with suppress(OSError):
            if os.readlink(path) == target:
                return
        temporary = f"{path}.{os.urandom(4).hex()}"
        os.symlink(target, temporary)
        operating_system.replace_file(temporary, path)  # a client may connect at any moment


def _make_outside(folder: Folder) -> str:
    """Make the outside folder, and return its path; empty if no temporary folder can be written.

    The name contains the inode of `.miniredis`.  So a database that replaces another at the same path does not share
    the sockets of the old server.
    """
    status = os.stat(folder.private)
    name = f"{status.st_dev:x}-{status.st_ino:x}-{crc32(os.fsencode(folder.path)):08x}"
    for base in sharing.folders_for_sockets():
        path = os.path.join(base, name)
        with suppress(OSError):
            if PLAIN_PATH.fullmatch(path):
                _make_private(path)
                if os.access(path, os.W_OK):
                    return path
    return ""


def _make_private(path: str) -> None:
    sharing.make_private_folder(os.path.dirname(path))
    sharing.make_private_folder(path)


def _unlink(path: str) -> None:
    with suppress(FileNotFoundError):
        os.unlink(path)


def _was_accessed(path: str) -> bool:
    """Whether the file was accessed since the last call.  Resets the access time, so that the system notes the next."""
    status = os.lstat(path)
    if status.st_atime_ns:
        os.utime(path, ns=(0, status.st_mtime_ns), follow_symlinks=False)
    return bool(status.st_atime_ns)
