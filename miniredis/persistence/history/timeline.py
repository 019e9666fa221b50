"""Reads which moments the files of a log can restore.  It changes nothing, and a server may be running.

A moment is the start of a second.  The log up to a time mark (formats/aof.py) has the data of all moments after the
previous mark, up to its own.  Commands between any mark and a `begin` may have been written without marks, so their
time is unknown, and those moments are out of reach.
"""

import os
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from miniredis.data_folder import names
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.folder import Folder
from miniredis.data_folder.log_lock import is_locked
from miniredis.data_folder.settings import AUX_BYTES, is_written_without_log
from miniredis.formats import aof
from miniredis.formats.aof import AofReader
from miniredis.formats.errors import FormatError
from miniredis.formats.manifest import Manifest, parse_manifest
from miniredis.persistence.history.archive import Archive, age_order, path_in, read_contents
from miniredis.persistence.loading import CHUNK
from miniredis.persistence.log_state import fingerprint

#: How often reading goes on with a newer manifest, because a server has replaced files.
ROUNDS: Final = 20


@dataclass(frozen=True, slots=True)
class Point:
    """A place in a generation: an offset in the increment with this index."""

    folder: str
    generation: Manifest
    increment: int
    offset: int


@dataclass(frozen=True, slots=True)
class Stretch:
    """The moments, both included, at which the data was that of `point`."""

    first_s: int
    last_s: int
    point: Point


@dataclass(slots=True)
class Flush:
    command: str
    #: Before the command, or before its transaction.
    point: Point
    time_s: int | None = None


def _lack_of_first_files(generation: Manifest, sizes: list[int]) -> str:
    """Why the base and the segments are not all data on which the increments build; empty if they are."""
    if generation.base is not None and os.fsdecode(generation.base.name).endswith((names.SEGMENT, names.SWAPS)):
        return "only the last of their segments was kept when these files were replaced"
    for entry, size in zip(generation.files(), sizes[: len(sizes) - len(generation.increments)], strict=False):
        if size < entry.size:
            return f"{os.fsdecode(entry.name)} has {size} bytes, but {entry.size} were written"
    return ""


class Timeline:
    """All that is known about one log, oldest first.  Raises OSError and FormatError."""

    def __init__(self, disk: Disk, manifest_path: str, now_s: int) -> None:
        self._disk: Disk = disk
        self.stretches: list[Stretch] = []
        self.flushes: list[Flush] = []
        #: What could not be read.
        self.problems: list[str] = []
        self.may_lack_last_flush: bool = False
        # The state of the generation that is being read.
        self._mark_s: int | None = None
        self._has_ended: bool = False
        self._has_commands: bool = False
        self._undated: list[Flush] = []
        #: The complete generations and the increments that were read.  After a crash an increment may be in two places.
        self._seen: set[object] = set()
        self._manifest_path = manifest_path
        self._rounds = ROUNDS
        while True:
            self._manifest = disk.read_file(manifest_path)
            try:
                end = self._read_all(Archive(disk, manifest_path))
                break
            except FileNotFoundError as problem:
                if not self._is_moved(problem):
                    raise
                self._rounds -= 1
        if end is not None and not self._has_commands and self._is_present():
            self._add_stretch(now_s, end, self._has_ended)

    def _read_all(self, archive: Archive) -> Point | None:
        # In the order in which a server moves files, so that none is missed.
        manifest = parse_manifest(self._manifest)
        replaced, had_current = archive.replaced(manifest), archive.has_current()
        for folder in self._kept(archive):
            if folder not in self._seen:
                self._read_kept(folder)
                self._seen.add(folder)
        if had_current:
            self._read_kept(archive.current)
        for generation in replaced:
            self._read(archive.log_folder, generation)
        return self._read(archive.log_folder, manifest)

    def _is_moved(self, problem: Exception) -> bool:
        is_missing = isinstance(problem, FileNotFoundError) and self._rounds > 0
        return is_missing and self._disk.read_file(self._manifest_path) != self._manifest

    def _is_present(self) -> bool:
        """Whether the end of the log has the present data: its server runs, or has stopped and none ran without it."""
        if is_locked(self._manifest_path.removesuffix(names.MANIFEST) + names.LOCK):
            return True
        disk, folder = self._disk, Folder(os.path.dirname(os.path.dirname(self._manifest_path)))
        if not self._has_ended or folder.may_be_served():
            return False
        with suppress(OSError):
            paths = filter(disk.is_file, [os.path.join(folder.path, name) for name in disk.list(folder.path)])
            logged_ns = disk.identity(self._manifest_path)[2]
            newer = [path for path in paths if disk.identity(path)[2] >= logged_ns and os.access(path, os.R_OK)]
            heads = {path: disk.read_part(path, 0, AUX_BYTES) for path in newer}
            # Under another name, a snapshot without that field is more likely a backup than the file of a Redis.
            is_of_others = b"log-state" not in heads.get(os.path.join(folder.path, names.SNAPSHOT), b"log-state")
            return not is_of_others and not any(map(is_written_without_log, heads.values()))
        return False

    def spans(self) -> list[tuple[int, int]]:
        """The first and last moment of each period without a gap."""
        spans: list[tuple[int, int]] = []
        for first_s, last_s in sorted((each.first_s, each.last_s) for each in self.stretches):
            if spans and first_s <= spans[-1][1] + 1:
                spans[-1] = (spans[-1][0], max(spans[-1][1], last_s))
            else:
                spans.append((first_s, last_s))
        return spans

    def point_at(self, moment_s: int) -> Point | None:
        """If the clock was set back and showed this time twice, the first one."""
        return next((each.point for each in self.stretches if each.first_s <= moment_s <= each.last_s), None)

    def _kept(self, archive: Archive) -> list[str]:
        found = dict.fromkeys(archive.generations(archive.home), archive.home)
        for place in archive.other_places():
            found.update(dict.fromkeys(archive.generations(place), place))
            if not self._disk.exists(place):
                self._leave_out(f"{place}, where older files were kept, is missing")
        return [os.path.join(found[name], name) for name in sorted(found, key=age_order)]

    def _leave_out(self, problem: str) -> None:
        self.problems.append(problem)
        self.may_lack_last_flush = True

    def _read_kept(self, folder: str) -> None:
        try:
            generation = read_contents(self._disk, folder).files
        except (OSError, FormatError) as problem:
            if self._is_moved(problem):
                raise
            self._leave_out(f"{folder}: {problem}")
        else:
            self._read(folder, generation)

    def _read(self, folder: str, generation: Manifest) -> Point | None:
        """Read a generation as far as it is sound; return its end if all of it is."""
        self._mark_s, self._has_ended, self._has_commands, self._undated = None, False, False, []
        end, is_torn = None, False
        try:
            # Newest first: a server has completed a file before it writes to the next.
            sizes = [self._disk.size(path_in(folder, entry)) for entry in reversed(generation.files())][::-1]
        except OSError as problem:
            if self._is_moved(problem):
                raise
            self._leave_out(str(problem))
            return None
        if lack := _lack_of_first_files(generation, sizes):
            self._leave_out(f"{folder}: {lack}")
            return None
        for index, entry in enumerate(generation.increments):
            size = sizes[index - len(generation.increments)]
            path, start = path_in(folder, entry), Point(folder, generation, index, 0)
            stretches, flushes = len(self.stretches), len(self.flushes)
            reader = AofReader()
            try:
                if is_torn and size:
                    raise FormatError("the file before it is incomplete")
                increment = entry.name, size, fingerprint(self._disk, path, size)
                if size and increment in self._seen:
                    self._mark_s, end = None, None
                    continue
                reader = AofReader(0, self._disk.size_without_zeros(path, size))
                is_torn = not self._read_increment(path, reader, start) or is_torn
                if size < entry.size:
                    raise FormatError(f"it has {size} bytes, but {entry.size} were written")
            except (OSError, FormatError) as problem:
                if self._is_moved(problem):
                    del self.stretches[stretches:], self.flushes[flushes:]
                    raise
                self._leave_out(f"{path}: {problem}")
                sound = reader.covered_from
                self.stretches[stretches:] = [each for each in self.stretches[stretches:] if each.point.offset < sound]
                self.flushes[flushes:] = [each for each in self.flushes[flushes:] if each.point.offset < sound]
                return None
            self._seen.add(increment)
            end = Point(folder, generation, index, reader.valid_offset)
        return None if is_torn else end

    def _read_increment(self, path: str, reader: AofReader, start: Point) -> bool:
        """False if the file ends within a record."""
        fed, database = 0, "0"
        while True:
            offset = reader.valid_offset
            event = reader.next_event()
            if event == aof.COMMAND:
                self._has_commands = True
                name = reader.argv[0].upper()
                if name == b"SELECT":
                    database = reader.argv[-1].decode("ascii", "replace")
                elif name in (b"FLUSHALL", b"FLUSHDB"):
                    command = "FLUSHALL" if name == b"FLUSHALL" else f"FLUSHDB of database {database}"
                    flush = Flush(command, Point(start.folder, start.generation, start.increment, offset))
                    self.flushes.append(flush)
                    self._undated.append(flush)
                    self.may_lack_last_flush = False
            elif event == aof.NOTE and (mark := aof.HISTORY_MARK.fullmatch(reader.note)):
                self._take_mark(mark[1], int(mark[2]), Point(start.folder, start.generation, start.increment, offset))
            elif event == aof.NEED_INPUT:
                if chunk := self._disk.read_part(path, fed, CHUNK):
                    reader.feed(chunk)
                    fed += len(chunk)
                else:
                    reader.finish()
            elif event in (aof.END, aof.TORN):
                return event == aof.END

    def _take_mark(self, kind: bytes, time_s: int, point: Point) -> None:
        if kind != aof.MARK_BEGIN or not self._has_commands:
            self._add_stretch(time_s, point, self._has_ended or kind == aof.MARK_BEGIN)
            for flush in self._undated:
                flush.time_s = self._mark_s
        self._mark_s, self._has_ended, self._has_commands, self._undated = time_s, kind == aof.MARK_END, False, []

    def _add_stretch(self, last_s: int, point: Point, is_pause: bool) -> None:
        mark_s = self._mark_s
        if mark_s is None or mark_s >= last_s:
            return
        # If other files know of a time at which no server wrote these, then these are an older copy that was put back.
        if not (is_pause and any(mark_s < each.first_s <= last_s for each in self.stretches)):
            self.stretches.append(Stretch(mark_s + 1, last_s, point))
