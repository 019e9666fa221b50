"""Identifies the contents of a log by a short text, its state, to tell later whether other files continue it.

    <base>.<sequence>.<size>.<increment>

<base> and <increment> are fingerprints: of the base, and of the first <size> bytes of the last increment that has any.
Names and sizes alone would not do, since the logs of two servers often agree in them.
"""

import os
import re
from binascii import crc32
from contextlib import suppress
from functools import lru_cache
from typing import Final

from miniredis.data_folder.disk import Disk
from miniredis.data_folder.old_formats.log_states import older_state
from miniredis.formats.crc64 import crc64
from miniredis.formats.errors import FormatError
from miniredis.formats.manifest import Manifest, ManifestEntry, parse_manifest

#: A fingerprint covers this much at each end of a file.  The files have their checksums near the end.
END_BYTES: Final = 4096
#: The pieces that a `Rereader` keeps: a manifest and the ends of two files, before and after a checkpoint.
KEPT_PIECES: Final = 12
_STATE: Final = re.compile(rb"[0-9a-f]{8}\.([0-9]{1,18})\.([0-9]{1,18})\.[0-9a-f]{8}")


class Rereader:
    """Reads the same pieces of files again and again, and waits for the disk only if a file has changed.

    A server looks at its files twice a second.  With more data than memory, the system has often dropped them from its
    cache by then, and a busy disk would delay all clients.  Any thread may use it.
    """

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        self._pieces: dict[tuple[str, int, int], tuple[tuple[int, int, int, int], bytes]] = {}

    def read_part(self, path: str, offset: int, size: int) -> bytes:
        key, identity = (path, offset, size), self._disk.identity(path)
        before, data = self._pieces.get(key, (None, b""))
        has_grown = before is not None and before[:2] == identity[:2] and offset + size <= before[3] < identity[3]
        if before != identity and not has_grown:
            data = self._disk.read_part(path, offset, size)
        elif (cached := self._read_cached(path, offset, size)) is not None:
            data = cached  # a change within one tick of the clock leaves the identity as it was
        others = [each for each in self._pieces.items() if each[0] != key]
        self._pieces = dict([*others[1 - KEPT_PIECES :], (key, (identity, data))])
        return data

    def _read_cached(self, path: str, offset: int, size: int) -> bytes | None:
        descriptor = self._disk.open_read(path)
        try:
            return self._disk.read_cached(descriptor, offset, size)
        except NotImplementedError:
            return self._disk.read_at(descriptor, offset, size)
        finally:
            self._disk.close(descriptor)


def fingerprint(disk: Disk | Rereader, path: str, size: int) -> int:
    """A number for the name and the first `size` bytes of a file, which reads only their ends.  Raises OSError."""
    length = min(size, END_BYTES)
    ends = disk.read_part(path, 0, length) + disk.read_part(path, size - length, length)
    # Not CRC64: that is the same for all RDB files of one size, since they end with their own.
    return crc32(b"%b %d %b" % (os.fsencode(os.path.basename(path)), size, ends))


@lru_cache(1)
def _parsed(text: bytes) -> Manifest:
    """A server looks at its manifest twice a second, and that may list a thousand segments."""
    return parse_manifest(text, verify=False)


class LogOnDisk:
    """The log that a manifest describes now, from any server.  All methods raise OSError.

    `written` is the last manifest of this server, with its text.  Each checkpoint and each merge writes one, and
    parsing that again would delay the clients by milliseconds.
    """

    def __init__(self, disk: Disk, reader: Rereader, path: str, written: tuple[bytes, Manifest] | None) -> None:
        self._disk: Disk = disk
        self._reader: Rereader = reader
        self._folder: str = os.path.dirname(path)
        self._text: bytes | None = reader.read_part(path, 0, disk.size(path)) if disk.exists(path) else None
        self._manifest: Manifest | None = None
        if written is not None and self._text == written[0]:
            self._manifest = written[1]
        else:
            with suppress(FormatError):
                self._manifest = Manifest() if self._text is None else _parsed(self._text)

    def state(self) -> bytes:
        """A text that changes with every byte written to the log; empty if there is no log."""
        manifest = self._manifest
        if manifest is None:
            return b"%016x" % crc64(self._text or b"")
        if manifest.is_empty():
            return b""
        for entry in reversed(manifest.increments):
            if size := self._size(entry):
                return self._state_at(manifest, entry, size)
        return self._state_at(manifest, None, 0)

    def is_at(self, state: bytes) -> bool:
        """Whether there is a log, and it has this state."""
        files = self._manifest.files() if self._manifest is not None else []
        older = older_state(crc64(self._text or b""), self._size(files[-1])) if files else b""
        return bool(state) and state in (self.state(), older)

    def has_passed(self, state: bytes) -> bool:
        """Whether the log has this state, or had it and has only grown since."""
        manifest, found = self._manifest, _STATE.fullmatch(state)
        if manifest is None or found is None or manifest.is_empty():
            return False
        entry = next((each for each in manifest.increments if each.sequence == int(found[1])), None)
        return self._state_at(manifest, entry, int(found[2])) == state

    def ends_before(self, state: bytes) -> bool:
        """Whether this log has had that state, and has lost its end since."""
        earlier, now = _STATE.fullmatch(state), _STATE.fullmatch(self.state())
        if earlier is None or now is None or earlier[0][:8] != now[0][:8]:
            return False
        return (int(now[1]), int(now[2])) < (int(earlier[1]), int(earlier[2]))

    def has_record(self) -> bool:
        """Whether the manifest has the record of its format.  Its server then kept a note of its RDB files too."""
        return self._manifest is not None and self._manifest.record is not None

    def base_times(self) -> tuple[int, int]:
        """As `Disk.times`; zeros without a base."""
        base = self._manifest.base if self._manifest is not None else None
        return self._disk.times(self._path(base)) if base and self._disk.is_file(self._path(base)) else (0, 0)

    def has_file(self, path: str) -> bool:
        return self._manifest is not None and path in map(self._path, reversed(self._manifest.files()))

    def has_in_history(self, path: str) -> bool:
        return self._manifest is not None and path in map(self._path, self._manifest.history)

    def _state_at(self, manifest: Manifest, increment: ManifestEntry | None, size: int) -> bytes:
        base = 0 if manifest.base is None else self._fingerprint(manifest.base, self._size(manifest.base))
        if increment is None:
            return b"%08x.0.0.%08x" % (base, 0)
        return b"%08x.%d.%d.%08x" % (base, increment.sequence, size, self._fingerprint(increment, size))

    def _fingerprint(self, entry: ManifestEntry, size: int) -> int:
        path = self._path(entry)
        return fingerprint(self._reader, path, size) if self._disk.is_file(path) else 0

    def _size(self, entry: ManifestEntry) -> int:
        path = self._path(entry)
        return self._disk.size(path) if self._disk.is_file(path) else 0

    def _path(self, entry: ManifestEntry) -> str:
        return os.path.join(self._folder, os.path.basename(os.fsdecode(entry.name)))
