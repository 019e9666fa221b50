"""Records which RDB files belong to a log, so that a start can tell them from a backup that was put in their place.

The note `appendonlydir/appendonly.aof.snapshot` has a line for each RDB file that the log's server wrote or found:

    FINGERPRINT.MTIME.CTIME STATE MTIME.CTIME NAME

STATE is that of the log (log_state.py) when it had all data of the file, or `-` if the log was chosen in spite of it.
A restored backup may have the same bytes as the file that it replaces, so another time makes it another file.  But
copying the whole folder, or giving it another owner, changes the times of all files.  So a time counts only while the
log's base still has its own, which the third field records.

The note and an RDB file cannot be replaced in one step.  So the note is *suspended* first, by a synced line `?`.  A
suspended, empty or torn note says nothing, and a start after a crash then loads the log.
"""

import os
from contextlib import suppress
from typing import Final, NamedTuple

from miniredis.data_folder import names
from miniredis.data_folder.disk import Disk
from miniredis.persistence.log_state import LogOnDisk, fingerprint

PASSED_OVER: Final = b"-"
_SUSPENDED: Final = b"?\n"


class _Line(NamedTuple):
    identity: bytes
    state: bytes
    #: Stored notes may lack these two.
    base_times: bytes = b""
    name: bytes = b""

    def has_file(self, identity: bytes, base_times: bytes) -> bool:
        (then, *times_then), (now, *times_now) = self.identity.split(b"."), identity.split(b".")
        times = zip(times_then, times_now, self.base_times.split(b"."), base_times.split(b"."), strict=False)
        known = [each for each in times if b"0" not in each]
        return then == now and not any(old != new and old_base == base for old, new, old_base, base in known)


class SnapshotNote:
    """`prefix` is the path of the log's files without their suffixes.  Only `suspend` raises.

    If another write fails, the next start may refuse or keep a needless copy, but loses nothing.
    """

    def __init__(self, disk: Disk, prefix: str) -> None:
        self._disk = disk
        self.path = prefix + names.SNAPSHOT_NOTE
        self._manifest_path = prefix + names.MANIFEST
        self._data_folder = os.path.dirname(os.path.dirname(os.path.abspath(prefix)))

    def is_suspended(self) -> bool:
        try:
            text = self._disk.read_file(self.path)
        except OSError as problem:
            return not isinstance(problem, FileNotFoundError | NotADirectoryError)
        return not text.endswith(b"\n") or b"\0" in text or _SUSPENDED in text

    def state_of(self, snapshot: str, log: LogOnDisk) -> bytes:
        """The STATE of this RDB file; empty if the note does not have the file."""
        with suppress(OSError):
            identity, base_times = self._identity(snapshot), b"%d.%d" % log.base_times()
            return next((line.state for line in self._lines() if line.has_file(identity, base_times)), b"")
        return b""

    def has_bytes_of(self, snapshot: str) -> bool:
        """Whether the note has a file with these bytes, whatever its times."""
        with suppress(OSError):
            identity = self._identity(snapshot)
            return any(line.has_file(identity, base_times=b"0.0") for line in self._lines())
        return False

    def suspend(self) -> None:
        """Any thread or child may call it.  Raises OSError."""
        disk = self._disk
        is_new = not disk.exists(self.path)
        descriptor = disk.open_append(self.path)
        try:
            disk.write_all(descriptor, _SUSPENDED)
            disk.sync(descriptor)
        finally:
            disk.close(descriptor)
        if is_new:
            disk.copy_rights(self._manifest_path, self.path)
            disk.sync_folder(os.path.dirname(self.path))

    def record(self, snapshot: str, state: bytes, log: LogOnDisk) -> None:
        """End a suspension, and give this RDB file that state.  The state is empty if there is no such file."""
        with suppress(OSError):
            lines = self._lines()
            if state:
                name = os.fsencode(os.path.abspath(snapshot).removeprefix(self._data_folder + os.sep)).hex().encode()
                lines = [line for line in lines if line.name != name and self._is_of_present_file(line)]
                lines.append(_Line(self._identity(snapshot), state, b"%d.%d" % log.base_times(), name))
            self._write(lines)

    def accept_log(self, log: LogOnDisk) -> None:
        """After a repair: let the log win over the RDB files whose data it may lack now."""
        with suppress(OSError):
            lines = self._lines()
            accepted = [each if log.has_passed(each.state) else each._replace(state=PASSED_OVER) for each in lines]
            if accepted != lines:
                self._write(accepted)

    def _identity(self, snapshot: str) -> bytes:
        disk = self._disk
        return b"%08x.%d.%d" % (fingerprint(disk, snapshot, disk.size(snapshot)), *disk.times(snapshot))

    def _is_of_present_file(self, line: _Line) -> bool:
        with suppress(ValueError):
            return self._disk.is_file(os.path.join(self._data_folder, os.fsdecode(bytes.fromhex(line.name.decode()))))
        return False

    def _lines(self) -> list[_Line]:
        text = self._disk.read_file(self.path) if self._disk.exists(self.path) else b""
        return [_Line(*words) for words in map(bytes.split, text.splitlines()) if len(words) in (2, 4)]

    def _write(self, lines: list[_Line]) -> None:
        disk = self._disk
        if not lines:
            disk.unlink(self.path)
            return
        descriptor = disk.open_new(self.path)
        try:
            disk.write_all(descriptor, b"".join([b" ".join(line) + b"\n" for line in lines]))
        finally:
            disk.close(descriptor)
        disk.copy_rights(self._manifest_path, self.path)
