"""Ends the log before a gap that a power cut has left, so that the folder opens without an operator.

The system writes unsynced blocks in any order.  After a power cut, one that is missing reads as zeros, and later ones
may be there.  A failing disk can leave the same picture among synced blocks, and that must refuse the start.  So the
server notes in `.miniredis/synced` how far the log is synced, and only a gap behind that place is cut off:

    | synced, as noted | whole records | gap | later records |
                                       ^ the new end; the rest is kept in FILE.unread-1

The note is overwritten in place and not synced again, so after a power cut it may be some seconds behind.  If it is
missing or damaged, nothing is cut.  Zeros at the very end need no note: `persistence/loading.py` removes them.
"""

import os
from binascii import crc32
from contextlib import suppress
from typing import Final, NamedTuple

from miniredis import operating_system
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.folder import SYNCED_NOTE, Folder
from miniredis.formats import aof
from miniredis.formats.aof import AofReader
from miniredis.formats.errors import FormatError
from miniredis.formats.manifest import parse_manifest
from miniredis.persistence.aof_log import LogEnd
from miniredis.persistence.persistence import Persistence

#: A page of the system's cache.  It exceeds the `COVER_BYTES` of the log, so a write that fills one has a checksum.
BLOCK_BYTES: Final = 4096
CHUNK: Final = 1 << 20


class Note(NamedTuple):
    """The increment with this sequence is synced up to `size`; its last checksum before that ends at `covered`."""

    sequence: int
    covered: int
    size: int

    def text(self) -> str:
        """Always of the same length, so that each covers the one before."""
        numbers = " ".join(f"{number:020}" for number in self)
        return f"{numbers} {crc32(numbers.encode()):08x}"


def read_note(folder: Folder) -> Note | None:
    with suppress(OSError, ValueError):
        text = folder.read(SYNCED_NOTE)
        sequence, covered, size = map(int, text.split()[:3])
        if (note := Note(sequence, covered, size)).text() == text:
            return note
    return None


class PowerCuts:
    """Call `repair` before the load, then `keep_note` regularly and after the stop."""

    def __init__(self, folder: Folder, persistence: Persistence) -> None:
        self._folder = folder
        self._persistence = persistence
        self._note = read_note(folder)
        self._noted: LogEnd | None = None

    def keep_note(self) -> None:
        """Raises nothing."""
        log, files = self._persistence.log, self._persistence.files
        if log is None or log.is_displaced:
            return
        # The first note cannot know what is synced, and protects all that there is.
        end = log.synced_end if self._note is not None else log.end()
        if end is None or end == self._noted:
            return
        self._noted = path, covered, size = end
        for entry in files.manifest.increments:
            if files.path(entry.name) == path and (note := Note(entry.sequence, covered, size)) != self._note:
                with suppress(OSError):
                    self._write(note)
                    self._note = note

    def _write(self, note: Note) -> None:
        if self._note is None:
            self._folder.write(SYNCED_NOTE, note.text(), is_lasting=True)
            return
        with open(operating_system.open_file(self._folder.file(SYNCED_NOTE), os.O_WRONLY), "wb") as file:
            file.write(note.text().encode())

    def repair(self) -> None:
        """Raises nothing: the load reports what is still wrong."""
        config, disk = self._persistence.engine.config, self._persistence.disk
        if self._note is not None and not config.flag("appendonly"):
            with suppress(OSError):
                if not disk.exists(self._persistence.files.folder()):  # the note would tell of a lost log for ever
                    disk.unlink(self._folder.file(SYNCED_NOTE))
                    self._note = None
        if self._note is not None and config.flag("aof-load-truncated") and config.flag("aof-checksum"):
            with suppress(OSError, FormatError):
                self._repair(self._note)

    def _repair(self, note: Note) -> None:
        disk, files = self._persistence.disk, self._persistence.files
        increments = parse_manifest(disk.read_file(files.manifest_path())).increments
        last = next((each for each in reversed(increments) if disk.size(files.path(each.name))), None)
        if last is None or last.sequence < note.sequence:
            return
        if last.sequence > note.sequence:
            note = Note(last.sequence, 0, 0)
        path = files.path(last.name)
        size = disk.size(path)
        # Only the second search can be trusted: another program may have changed the file since the note.
        if size <= note.size or _gap(disk, path, note.covered, note.size) is None:
            return
        if (gap := _gap(disk, path, 0, note.size)) is None:
            return
        end = _read(disk, path, 0, gap)[0].valid_offset
        kept = disk.keep_rest(path, end)
        disk.truncate(path, end)
        self._persistence.engine.log(
            "warning",
            f"{path} has a gap of zeros at offset {gap}, as a power cut leaves among writes that are not synced. "
            f"Its last {size - end} bytes are not loaded, and are kept in {kept}",
        )


def _read(disk: Disk, path: str, start: int, end: int) -> tuple[AofReader, bool]:
    """Read the records between two offsets, up to the first fault; True if there is none and the last one is whole."""
    reader, offset = AofReader(start, end), start
    with suppress(FormatError):
        while (event := reader.next_event()) not in (aof.END, aof.TORN):
            if event == aof.NEED_INPUT:
                chunk = disk.read_part(path, offset, CHUNK)
                offset += len(chunk)
                if chunk:
                    reader.feed(chunk)
                else:
                    reader.finish()
        return reader, event == aof.END
    return reader, False


def _gap(disk: Disk, path: str, start: int, synced: int) -> int | None:
    """An offset in the first record that a gap behind `synced` has damaged; None if the file has another fault or none.

    A value may have zeros too, so they count only if no checksum confirms them.
    """
    text_end = disk.size_without_zeros(path, disk.size(path))
    if text_end <= synced:
        return None
    reader, is_whole = _read(disk, path, start, text_end)
    if is_whole and text_end == disk.size(path):
        return None
    is_torn = reader.fault == aof.NO_FAULT
    stop = reader.offset() if reader.torn_offset < 0 else reader.torn_offset
    if stop < synced:
        return None
    # A gap within a value does not stop the reader; one that damages a record may lie anywhere in it.
    search_end = text_end if reader.fault == aof.BAD_RECORD else stop
    first_block = -(-max(reader.covered_from, synced) // BLOCK_BYTES) * BLOCK_BYTES
    for offset in range(first_block, search_end - BLOCK_BYTES + 1, BLOCK_BYTES):
        if _is_zero_to_end_of_block(disk, path, offset):
            return min(offset, stop)
    # The block was written once, when it had only the records before this one.
    return stop if not is_torn and _is_zero_to_end_of_block(disk, path, stop) else None


def _is_zero_to_end_of_block(disk: Disk, path: str, offset: int) -> bool:
    size = BLOCK_BYTES - offset % BLOCK_BYTES
    return disk.read_part(path, offset, size) == bytes(size)
