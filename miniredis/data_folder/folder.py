"""The subfolder `.miniredis` of a database, through which its processes find each other.  Only its owner can enter it.

    format          see format_record.py
    users.lock      shared by all processes that have the database open; the server stops when it can lock it alone
    server.lock     held by the server; a new server that cannot get it ends at once
    keywords.json   the directives in use, but no passwords, for the next server if this one is killed
    settings.json   the directives that the folder remembers after the last close
    names.json      see served_names.py
    synced          how far the log is synced, for the start after a power cut
    purpose         only in a temporary folder: what it is for, and its path
    serving         exists from the start of a server to its orderly end, so it tells of a kill
    unsaved         why the last server could not save at its end, for the process that waits for that
    slow-close      advice after a slow last snapshot, which the process that waited for it logs
    *.sock          see embedded/sockets.py
    tcp.*           see embedded/tcp_port.py

Without Unix sockets, `redis.port` and `control.port` have the numbers of two loopback ports, and `secret` their
password.  The system ends a lock with its process, so files that a killed process left keep nobody out.
"""

import errno
import json
import os
from contextlib import suppress
from enum import Enum
from io import FileIO, TextIOWrapper
from stat import S_ISREG
from typing import Final

from miniredis import operating_system
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.format_record import (
    FormatRecord,
    read_record,
)
from miniredis.data_folder.names import FILE_NAMES
from miniredis.operating_system import LockMode, sharing, unpatched
from miniredis.operating_system.other_processes import Listener, server_in

PRIVATE_FOLDER: Final = ".miniredis"
LOG_FILE: Final = "miniredis.log"
FORMAT_FILE: Final = "format"
SLOW_CLOSE_NOTE: Final = "slow-close"
#: A warning for the last user about the files that the server has set aside since its start.
SET_ASIDE_NOTE: Final = "set-aside"
SYNCED_NOTE: Final = "synced"
#: For each directive its lines, and for each line its words.  Bytes that are not UTF-8 are surrogates.
type Directives = dict[str, list[list[str]]]


class Purpose(Enum):
    """All folders but those for `STORAGE` are temporary: they are deleted when their last user has left."""

    STORAGE = "storage"
    #: `:memory:`
    MEMORY = "memory"
    #: The copy that `readonly=True` serves.
    READING = "reading"


class Folder:
    """The folder of a database; `path` is absolute and has no symbolic links.  Methods raise `OSError`."""

    def __init__(self, path: str, disk: Disk | None = None) -> None:
        self.path = path
        self.disk = disk or Disk()
        self.private = os.path.join(path, PRIVATE_FOLDER)

    def create(self) -> None:
        """Make what is missing.  A folder that exists keeps its permissions."""
        if not os.path.isdir(self.path):
            os.makedirs(os.path.dirname(self.path), exist_ok=True)
            sharing.make_private_folder(self.path, trusts_mount=True)
        elif not os.path.isdir(self.private):
            self._refuse_data_of_others()
            self._refuse_running_redis()
            self._refuse_running_server()
        elif self.running_redis() and not self.is_served():
            self._refuse_running_redis()
        sharing.make_private_folder(self.private, trusts_mount=True)
        read_record(self.read(FORMAT_FILE))
        if not os.path.exists(self.file("server.lock")):  # else the files may have another format
            self.record_format()

    def missing_folders(self) -> list[str]:
        """The folders that `create` would make, the deepest first.  Does not raise."""
        missing, path = [], self.private
        while not os.path.lexists(path) and path != os.path.dirname(path):
            missing.append(path)
            path = os.path.dirname(path)
        return missing

    def remove_new(self, made: list[str], users_lock: int) -> None:
        """Undo `create` in a folder without data.  It closes `users_lock`, which is exclusive."""
        from shutil import rmtree  # seldom needed

        try:
            others = set(os.listdir(self.path)) - {PRIVATE_FOLDER}
            if self.has_server() or others - {LOG_FILE}:
                return
            rmtree(self.private, ignore_errors=True)
        finally:
            sharing.unlock_file(users_lock)
        if not operating_system.has(operating_system.Feature.UNIX_SOCKETS):
            rmtree(self.private, ignore_errors=True)  # Windows has kept the file of the lock
        if others and self.path in made:
            self.disk.unlink(os.path.join(self.path, LOG_FILE))
        for path in made[1:]:
            os.rmdir(path)

    def record_format(self) -> None:
        """Does not raise."""
        with suppress(OSError):
            if not self.read(FORMAT_FILE):
                text = FormatRecord().text().encode()
                self.disk.replace(self.file(FORMAT_FILE), text, is_lasting=False, is_private=True, is_shared=True)

    def _refuse_data_of_others(self) -> None:
        """The owner of a restored folder could not read the files that the server would put in place of theirs."""
        owner = sharing.foreign_owner(self.path)
        if owner is not None and self._has_data():
            advice = "open it as that user, or read-only"
            raise PermissionError(errno.EACCES, f"The folder belongs to another user (ID {owner}); {advice}")

    def _refuse_running_redis(self) -> None:
        """Raise if Redis runs in this folder, because each server would replace the other's snapshot."""
        if self._has_data() and (server := self.running_redis()):
            advice = f"Stop it first, or connect to {server.address}"
            raise OSError(errno.EBUSY, f"It is in use by {server.program} (PID {server.pid}). {advice}")

    def _refuse_running_server(self) -> None:
        """Raise if a miniredis-server keeps its data here, before its folder gets the marks of `open`."""
        # The server of a concurrent `open` has the lock too, but only after the private folder was made.
        if server_in(self.path) and self.is_locked() and not os.path.isdir(self.private):
            raise OSError(errno.EBUSY, "It is in use by a miniredis-server. Stop that one first.")

    def running_redis(self) -> Listener | None:
        """A Redis or Valkey that has this folder as its `dir`.  Does not raise."""
        server = server_in(self.path)
        return None if server is None or server.is_ours() else server

    def contents(self) -> dict[str, object]:
        """A mark for each name in the folder.  A file keeps its mark when it is renamed, but not when it is written."""
        found = {name: os.lstat(os.path.join(self.path, name)) for name in os.listdir(self.path)}
        return {
            name: (each.st_ino, each.st_mtime_ns) if S_ISREG(each.st_mode) else name for name, each in found.items()
        }

    def _has_data(self) -> bool:
        return any(os.path.exists(os.path.join(self.path, name)) for name in FILE_NAMES.values())

    def file(self, name: str) -> str:
        return os.path.join(self.private, name)

    # -- locks

    def lock_users(self, mode: LockMode) -> int | None:
        """The descriptor that holds the lock; None if others prevent it."""
        return sharing.lock_file(self.file("users.lock"), mode)

    def lock_server(self, mode: LockMode = LockMode.EXCLUSIVE) -> int | None:
        """The descriptor that holds the lock; None if a server runs or starts.  A shared one only keeps servers out."""
        return sharing.lock_file(self.file("server.lock"), mode)

    def lock_data(self, mode: LockMode) -> int | None:
        """The lock of the one server that keeps its data here."""
        return sharing.lock_folder(self.path, self.file("folder.lock"), mode)

    def has_server(self) -> bool:
        return not _was_free(self.lock_server(LockMode.SHARED))

    def was_opened(self) -> bool:
        """Whether `miniredis.open` has made or adopted the folder.  Does not raise."""
        return os.path.exists(self.file("users.lock"))

    def is_served(self) -> bool:
        """Whether a server of `open` runs here.  Unlike `has_server`, this creates no file.  Does not raise."""
        with suppress(OSError):
            return os.path.exists(self.file("server.lock")) and self.has_server()
        return self.may_be_served()  # the folder is read-only

    def is_locked(self) -> bool:
        """Whether a miniredis server of any kind keeps its data here.  This creates no file.  Does not raise."""
        with suppress(OSError):
            if operating_system.has(operating_system.Feature.UNIX_SOCKETS) or os.path.exists(self.file("folder.lock")):
                return not _was_free(self.lock_data(LockMode.SHARED))
        return False

    def has_users(self) -> bool:
        """Whether a process has the database open.  An exclusive lock is that of a server that stops."""
        if _was_free(self.lock_users(LockMode.EXCLUSIVE)) or not _was_free(self.lock_users(LockMode.SHARED)):
            return False
        return not _was_free(self.lock_users(LockMode.EXCLUSIVE))  # that server may have ended between the two looks

    # -- small files

    def read(self, name: str) -> str:
        """The text of a file; empty if it is missing."""
        try:
            # Not `open`, which Python has removed when it calls the last destructors.
            with TextIOWrapper(FileIO(self.file(name)), encoding="ascii", errors="replace") as file:
                return file.read()
        except FileNotFoundError:
            return ""

    def write(self, name: str, text: str, is_lasting: bool = False) -> None:
        """Replace a file at once; a lasting one survives a power cut.  Only the holder of the server's lock writes."""
        self.disk.replace(self.file(name), text.encode("ascii"), is_lasting=is_lasting)

    def remove(self, name: str) -> None:
        with suppress(FileNotFoundError):
            self.disk.unlink(self.file(name))

    def _has(self, name: str) -> bool:
        """Whether a file exists.  Tests of applications often close a database while `os` is patched."""
        return unpatched.os.access(self.file(name), os.F_OK)

    def kept_keywords(self) -> Directives:
        """The directives of the previous server, if it ended while the database was open."""
        kept: Directives = json.loads(self.read("keywords.json") or "{}")
        return kept

    def has_kept_keywords(self) -> bool:
        return os.path.exists(self.file("keywords.json"))

    def keep_keywords(self, directives: Directives) -> None:
        self.write("keywords.json", json.dumps(directives))

    def forget_keywords(self) -> None:
        self.remove("keywords.json")

    def note_failed_save(self, text: str) -> None:
        """On a full disk the file stays empty."""
        with open(self.file("unsaved"), "w", encoding="ascii", errors="backslashreplace") as file:
            file.write(text)

    def failed_save(self) -> str:
        """Why the last server could not save at its end; empty if it could."""
        return (self.read("unsaved") or "the disk may be full") if self._has("unsaved") else ""

    def note_serving(self) -> None:
        os.close(operating_system.open_file(self.file("serving"), os.O_WRONLY | os.O_CREAT, 0o600))

    def note_orderly_end(self) -> None:
        self.remove("serving")

    def may_be_served(self) -> bool:
        """Whether a server runs or was killed.  This takes no lock."""
        return self._has("serving")

    def was_server_killed(self) -> bool:
        """Whether the latest server has ended without a chance to save, and no other runs."""
        if not self.may_be_served() or (lock := self.lock_server(LockMode.SHARED)) is None:
            return False
        try:
            return self.may_be_served()
        finally:
            sharing.unlock_file(lock)

    # -- temporary folders

    def set_purpose(self, purpose: Purpose) -> None:
        self.write("purpose", self._mark(purpose))

    def purpose(self) -> Purpose:
        """Does not raise."""
        with suppress(OSError):
            mark = self.read("purpose")
            return next((each for each in Purpose if mark == self._mark(each)), Purpose.STORAGE)
        return Purpose.STORAGE

    def _mark(self, purpose: Purpose) -> str:
        """It has the path, so that a copy of a temporary folder is not deleted."""
        return json.dumps([purpose.value, self.path])

    def delete(self) -> None:
        """Delete as much of a temporary folder as possible.  Does not raise."""
        from shutil import rmtree  # seldom needed

        rmtree(self.path, ignore_errors=True)


def _was_free(lock: int | None) -> bool:
    """Whether the lock was granted; it is released again."""
    if lock is not None:
        sharing.unlock_file(lock)
    return lock is not None
