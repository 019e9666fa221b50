"""The data files that lie in a folder, for a program that does not have the configuration of their server."""

from __future__ import annotations

import os
from contextlib import suppress
from glob import escape, glob
from os.path import getsize
from typing import Final

from miniredis import real_time
from miniredis.data_folder import names
from miniredis.data_folder.folder import Directives, Folder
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
        return [path for path in found if names.UNREAD not in os.path.basename(os.path.dirname(path))]

    def snapshots(self) -> list[str]:
        return [path for path in self._find("*") if _is_snapshot(path)]

    def _newest_snapshot(self) -> str:
        """Copies of the snapshot that a start would load do not count."""
        others = [path for path in self.snapshots() if _head(path) != _head(self.snapshot)]
        return max([self.snapshot, *others], key=lambda path: (_saved_s(path), _changed(path)))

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

    def newer_names(self, chosen: Directives) -> dict[str, str]:
        """The directives for files that are newer than all that a start would load, unless `chosen` rules them out."""
        logs = [] if chosen.keys() & {"appendfilename", "appenddirname", "appendonly"} else self.manifests()
        # A copy of the log has later file times too, but no later base.  A base of commands has no time.
        own_base_s = _base_s(self.manifest)
        copies = [path for path in logs if 0 < _base_s(path) < own_base_s or _is_continued(path, self.manifest)]
        set_aside = os.path.dirname(self.manifest) + names.REPLACED
        copies += [path for path in logs if path.startswith(set_aside) and self.would_load()]
        logs = [path for path in logs if path not in copies or _is_written(path)]
        # A server with a log writes a snapshot when it stops, so a snapshot counts only where there is no log.
        newest_log = max(logs, key=_log_time, default=self.manifest)
        own_log_time = max(_log_time(self.manifest), _changed(self.single_log))
        is_superseded = _log_time(newest_log) < _saved_s(self.snapshot) and not _is_written(newest_log)
        is_newer = newest_log != self.manifest and _log_time(newest_log) > own_log_time  # a server may be writing
        if is_newer and (own_log_time or not is_superseded):
            folder, name = os.path.split(newest_log.removesuffix(names.MANIFEST))
            return {"appenddirname": os.path.basename(folder), "appendfilename": name}
        newest = self.snapshot if "dbfilename" in chosen else self._newest_snapshot()
        # Our snapshots say themselves if they continue the log.  Any other in a folder of `open` is a user's copy.
        continues_log = _aux(newest, b"log-state")[:12].find(b"after ") > 0 and _saved_s(newest) >= int(own_log_time)
        is_only_data = not own_log_time and not Folder(self._folder).was_opened()
        if newest != self.snapshot and (is_only_data or (continues_log and _changed(newest) > own_log_time)):
            return {"dbfilename": os.path.basename(newest)}
        return {}

    def rival_snapshot(self) -> str:
        """The path of a snapshot that may be newer than the log, although a start would not load it; else empty.

        That is one which Redis has saved after the log's last write.  Ours say themselves how they relate to the log,
        so they count only under another name.
        """
        written, path = max(_log_time(self.manifest), _changed(self.single_log)), self.snapshot
        if not os.path.exists(path) and not Folder(self._folder).was_opened():
            path = self._newest_snapshot()
        if _aux(path, b"log-state"):
            # A log that was turned on again has that snapshot as its base, or a later one.
            is_in_log = _saved_s(path) < _base_s(self.manifest) or _head(path) in map(_head, _parts(self.manifest))
            is_later = path != self.snapshot and is_written_without_log(_head(path)) and not is_in_log
        else:
            is_later = written < _changed(path) and int(written) <= _saved_s(path)
        return path if written and is_later and not self.is_log_on() else ""

    def other_snapshot(self) -> str:
        """The path of a snapshot under another name that is newer than all that a start would load; else empty.

        It may be that of a second server in the folder, or of the same one with another `dbfilename`.
        """
        path = self._newest_snapshot()
        is_later = path != self.snapshot and _changed(path) > self.last_change_s() and os.path.exists(self.snapshot)
        return path if is_later and not Folder(self._folder).was_opened() else ""

    def is_snapshot_outdated(self) -> bool:
        """Whether there is a snapshot of Redis, and a log that has all its data."""
        is_of_redis = bool(_head(self.snapshot)) and not _aux(self.snapshot, b"log-state")
        return is_of_redis and (_changed(self.snapshot) <= _log_time(self.manifest) or self.is_log_on())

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


def _is_continued(earlier: str, manifest: str) -> bool:
    """Whether each file of the earlier log is the start of that of the other.  Only their first bytes are compared."""
    own = {os.path.basename(path): path for path in _parts(manifest)}
    with suppress(KeyError, FileNotFoundError):
        pairs = [(path, own[os.path.basename(path)]) for path in _parts(earlier)]
        return all(getsize(old) <= getsize(new) and _head(new).startswith(_head(old)) for old, new in pairs)
    return False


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


def _base_s(manifest: str) -> int:
    return max((_saved_s(path) for path in _parts(manifest) if path.endswith(names.RDB_BASE)), default=0)


def _log_time(manifest: str) -> float:
    return max(map(_changed, _parts(manifest)), default=0)


def _changed(path: str) -> float:
    with suppress(FileNotFoundError):
        return os.path.getmtime(path)
    return 0


def _head(snapshot: str) -> bytes:
    with suppress(FileNotFoundError, IsADirectoryError), open(snapshot, "rb") as file:
        return file.read(AUX_BYTES)
    return b""


def _aux(snapshot: str, name: bytes) -> bytes:
    """The bytes of an RDB file from the value of this aux field on."""
    return _head(snapshot).partition(b"\xfa%c%b" % (len(name), name))[2]


def _saved_s(snapshot: str) -> int:
    """When the snapshot was begun; 0 if it does not say.  Unlike the time of the file, this survives a copy."""
    value = _aux(snapshot, b"ctime")
    if value.startswith(b"\xc2"):  # an integer of 32 bits
        return int.from_bytes(value[1:5], "little")
    digits = value[1 : 1 + value[0]] if value else b""
    return int(digits) if digits.isdigit() else 0
