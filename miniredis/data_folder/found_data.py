"""The data files that lie in a folder, for a program that does not have the configuration of their server.

Nothing here guesses which of several files is the newest.  The program names them, and its user chooses.
"""

import os
from contextlib import suppress
from glob import escape, glob
from typing import Final

from miniredis import real_time
from miniredis.data_folder import names
from miniredis.data_folder.folder import Directives
from miniredis.data_folder.format_record import RECORD_LINE
from miniredis.data_folder.log_lock import is_locked
from miniredis.data_folder.served_names import FileNames
from miniredis.data_folder.settings import AUX_BYTES, is_written_without_log
from miniredis.operating_system.other_processes import has_writer

LISTING_S: Final = 0.05


class DataFiles:
    """The files that a start with these `directives` would load.  Paths are absolute.  Methods raise `OSError`."""

    def __init__(self, folder: str, directives: Directives) -> None:
        self._folder = folder
        self._names = FileNames.of(directives)
        self.snapshot = os.path.join(folder, self._names.snapshot)
        self.manifest = os.path.join(folder, self._names.manifest())
        #: Redis before version 7 has its whole log in this file.
        self.single_log = os.path.join(folder, self._names.prefix)

    def exist(self) -> bool:
        """Whether the folder has data files, under any name."""
        return self.would_load() or bool(self.manifests() or self.snapshots())

    def would_load(self) -> bool:
        return any(map(os.path.exists, (self.snapshot, os.path.dirname(self.manifest), self.single_log)))

    def manifests(self, is_log_folder: bool = False) -> list[str]:
        """The paths of the manifests of all logs, under any name."""
        if is_log_folder:
            return self._find("*" + names.MANIFEST)
        found = [path for path in self._find("*", "*" + names.MANIFEST) if path == self.manifest or _parts(path)]
        return [path for path in found if not self._is_copy(os.path.basename(os.path.dirname(path)))]

    def _is_copy(self, log_folder: str) -> bool:
        """A name such as `appendonlydir.bak` is that of a copy."""
        return log_folder.startswith(self._names.log_folder + ".") or names.UNREAD in log_folder

    def snapshots(self) -> list[str]:
        return [path for path in self._find("*") if _is_snapshot(path)]

    def _find(self, *pattern: str) -> list[str]:
        return sorted(filter(os.path.isfile, glob(os.path.join(escape(self._folder), *pattern))))

    def last_change_s(self) -> float:
        """The time of the last write to one of the files; 0 if there is none, or none that can be read."""
        with suppress(OSError):
            return max(_changed(self.snapshot), _changed(self.single_log), _log_time(self.manifest))
        return 0

    def is_log_on(self) -> bool:
        """Whether a server is known to write a log here."""
        return any(map(_is_written, self.manifests())) or bool(has_writer(self.single_log))

    def is_log_current(self) -> bool:
        """Whether that log has all the server's data.  One that is being turned on again lists only its old files."""
        return any(map(_is_current, filter(_is_written, self.manifests()))) or bool(has_writer(self.single_log))

    def rivals(self) -> list[dict[str, str]]:
        """The directives for each log and snapshot under other names that may have newer data."""
        logs = [path for path in self.manifests() if path != self.manifest]
        snapshots = [path for path in self.snapshots() if path != self.snapshot]
        if self.is_log_on():  # a running server has the newest data
            logs, snapshots = list(filter(_is_written, logs)), []
        elif self.has_recorded_log():  # its server would have said in a snapshot that it has left the log behind
            snapshots = [path for path in snapshots if is_written_without_log(_head(path))]
        log_names = [os.path.relpath(path, self._folder).removesuffix(names.MANIFEST).split(os.sep) for path in logs]
        found = [{"appenddirname": folder, "appendfilename": prefix} for folder, prefix in log_names]
        return found + [{"dbfilename": os.path.basename(path)} for path in snapshots]

    def has_recorded_log(self) -> bool:
        """Whether miniredis has written the manifest.  A start then knows how the log and the snapshot relate."""
        return RECORD_LINE in _head(self.manifest)

    def has_unrelated_files(self) -> bool:
        """Whether there are a log and a snapshot of which nothing tells the newer, as Redis and Valkey leave them."""
        is_ours = self.has_recorded_log() or b"\xfa\x09log-state" in _head(self.snapshot)
        return self.has_log() and os.path.isfile(self.snapshot) and not is_ours

    def log(self) -> str:
        return self.manifest if os.path.exists(self.manifest) else self.single_log

    def has_log(self) -> bool:
        return os.path.exists(self.log())


def _is_snapshot(path: str) -> bool:
    """A name with `.rdb` or `.aof` before its end is that of a copy.  Under others, the file's first bytes decide."""
    name = os.path.basename(path)
    if name.startswith("temp-") or name.endswith(names.RDB_BASE):
        return False
    if any(part in name for part in (".rdb", ".aof", names.UNREAD, names.TEMPORARY)):
        return name.endswith(".rdb")
    with suppress(OSError):
        is_log = any(_aux(path, field).startswith(b"\xc0\x01") for field in (b"aof-preamble", b"aof-base"))
        return _head(path).startswith((b"REDIS00", b"VALKEY0")) and not is_log
    return False


def _parts(manifest: str) -> list[str]:
    """The bases and increments beside a manifest."""
    prefix = escape(manifest.removesuffix(names.MANIFEST))
    return [path for suffix in (*names.BASES, names.INCREMENT) for path in glob(f"{prefix}.[0-9]*{suffix}")]


def _is_written(manifest: str) -> bool:
    increments = [path for path in _parts(manifest) if path.endswith(names.INCREMENT)]
    has_lock = is_locked(manifest.removesuffix(names.MANIFEST) + names.LOCK)
    # A log that was just turned on has no base yet, and lacks the earlier writes.
    return len(increments) < len(_parts(manifest)) and (has_lock or any(map(has_writer, increments)))


def _is_current(manifest: str) -> bool:
    for _ in range(3):  # a rewrite lists its new increment a moment after it has made it
        with open(manifest, "rb") as file:
            listed = file.read()
        increments = [path for path in _parts(manifest) if path.endswith(names.INCREMENT)]
        newest = max(increments, key=lambda path: (len(path), path), default="")
        is_listed = os.fsencode(newest.removeprefix(manifest.removesuffix(names.MANIFEST))) in listed
        if is_listed and has_writer(newest) is not False:
            return True
        real_time.clock.sleep(LISTING_S)
    return False


def _log_time(manifest: str) -> float:
    return max(map(_changed, _parts(manifest)), default=0)


def _changed(path: str) -> float:
    with suppress(FileNotFoundError):
        return os.path.getmtime(path)
    return 0


def _head(path: str) -> bytes:
    with suppress(FileNotFoundError, IsADirectoryError), open(path, "rb") as file:
        return file.read(AUX_BYTES)
    return b""


def _aux(snapshot: str, name: bytes) -> bytes:
    """The bytes of an RDB file from the value of this aux field on."""
    return _head(snapshot).partition(b"\xfa%c%b" % (len(name), name))[2]
