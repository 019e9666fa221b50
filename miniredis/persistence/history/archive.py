"""The append-only files that rewrites and checkpoints have replaced.

A generation is the base and segments of one moment, as hard links, with the increments that follow them.

    appendonlydir.history/appendonly.aof/
      current/                          the generation to which each checkpoint adds only the increments it replaces
      1700000000-7-0123456789abcdef/    a complete one: when it was replaced, its last increment, a fingerprint
      elsewhere                         the paths of further folders (aof-history-dir), and of our generations in them

A generation is complete after a whole rewrite, when its increments outweigh the data, or when it is as old as the
history is long.  It loses its name before it is deleted.  A copy of the data folder has another identity, so it moves
its generations to another place, and deletes none of the original's.  Methods raise OSError.
"""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from miniredis.data_folder import names
from miniredis.data_folder.copying import copy_in_steps, take_file
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.format_record import (
    FormatRecord,
)
from miniredis.data_folder.settings import AUX_BYTES, identity
from miniredis.formats.errors import FormatError
from miniredis.formats.manifest import (
    BASE,
    INCREMENT,
    SEGMENT_SUFFIX,
    SWAPS_SUFFIX,
    Manifest,
    ManifestEntry,
    parse_manifest,
)
from miniredis.persistence.log_state import fingerprint

#: The manifest of a generation.
CONTENTS: Final = "contents.manifest"
ELSEWHERE: Final = "elsewhere"
INCOMPLETE: Final = ".tmp"
CURRENT: Final = "current"
#: A generation is complete when its increments reach this multiple of the bytes with which the next would begin.
OUTWEIGHS: Final = 2
_TIME_MARK: Final = b"\n#HISTORY:"
_NAME: Final = re.compile(r"([0-9]+)-([0-9]+)-([0-9a-f]{16})")
#: The end of the name of a place, with the identity of its owner.  A place may have none.
_OWNER: Final = re.compile(r"-of-(\w+)-(\w{8})\Z")
_PROGRESS: Final = re.compile(rb"#KEPT:([0-9]{1,18}):([0-9]{1,18}):([0-9a-f]*)\n")


@dataclass
class Contents:
    files: Manifest
    #: When the first and the last increment were added.
    first_s: int = 0
    last_s: int = 0
    #: The fingerprint of the base whose increments may be added next.
    next_base: str = ""

    def format(self) -> bytes:
        return f"#KEPT:{self.first_s}:{self.last_s}:{self.next_base}\n".encode() + self.files.format(checksum=True)


def path_in(folder: str, entry: ManifestEntry) -> str:
    return os.path.join(folder, os.path.basename(os.fsdecode(entry.name)))


def is_base_of_checkpoint(disk: Disk, path: str) -> bool:
    return b"\xfa\x0acheckpoint" in disk.read_part(path, 0, AUX_BYTES)


def hold(disk: Disk, folder: str, entries: list[ManifestEntry], other: str) -> list[ManifestEntry]:
    """Link complete files into another folder, and return entries with their sizes."""
    for entry in entries:
        take_file(disk, path_in(folder, entry), path_in(other, entry), links=True)
    return [ManifestEntry(each.name, each.sequence, each.kind, disk.size(path_in(other, each))) for each in entries]


def read_contents(disk: Disk, folder: str) -> Contents:
    """Raises FormatError too."""
    text = disk.read_file(os.path.join(folder, CONTENTS))
    if found := _PROGRESS.match(text):
        return Contents(parse_manifest(text[found.end() :]), int(found[1]), int(found[2]), found[3].decode())
    return Contents(parse_manifest(text))


class Archive:
    """The kept generations of the log that has this manifest."""

    def __init__(self, disk: Disk, manifest_path: str) -> None:
        self.disk: Disk = disk
        self.log_folder, name = os.path.split(manifest_path)
        self.home: str = os.path.join(self.log_folder + names.HISTORY, name.removesuffix(names.MANIFEST))
        self.current: str = os.path.join(self.home, CURRENT)

    # -- reading

    def _elsewhere(self) -> list[str]:
        path = os.path.join(self.home, ELSEWHERE)
        return [os.fsdecode(line) for line in self.disk.read_file(path).splitlines()] if self.disk.exists(path) else []

    def other_places(self) -> list[str]:
        return [path for path in self._elsewhere() if not _NAME.fullmatch(os.path.basename(path))]

    def generations(self, place: str) -> list[str]:
        """The names of our complete generations in this folder, oldest first."""
        found = sorted(filter(_NAME.fullmatch, self._names(place)), key=age_order)
        if place == self.home or not _OWNER.search(place):
            return found
        ours = set(self._elsewhere())
        return [name for name in found if os.path.join(place, name) in ours]

    def _names(self, place: str) -> list[str]:
        return self.disk.list(place) if self.disk.exists(place) else []

    def has_current(self) -> bool:
        return self.disk.exists(os.path.join(self.current, CONTENTS))

    def has_whole_base(self, generation: Manifest) -> bool:
        """False for the base of a checkpoint, which has no keys."""
        if generation.base is None or generation.segments:
            return not generation.segments
        return not is_base_of_checkpoint(self.disk, path_in(self.log_folder, generation.base))

    def has_time_marks(self, generation: Manifest) -> bool:
        """Whether a server with a history has written any of these increments.  This reads them whole."""
        for entry in generation.increments:
            before = b"\n"
            for part in self.disk.parts_of(path_in(self.log_folder, entry)):
                if _TIME_MARK in before + part:
                    return True
                before = part[-len(_TIME_MARK) :]
        return False

    def replaced(self, manifest: Manifest) -> list[Manifest]:
        """The whole generations that a manifest lists as history, and that are still there, oldest first."""
        found: list[Manifest] = []
        for entry in manifest.history:
            if entry.name.endswith(names.INCREMENT.encode()):
                for generation in found[-1:]:
                    generation.increments.append(ManifestEntry(entry.name, entry.sequence, INCREMENT))
            elif not entry.name.endswith((SEGMENT_SUFFIX, SWAPS_SUFFIX)):
                found.append(Manifest())
                found[-1].record = manifest.record and FormatRecord(manifest.record.number)
                found[-1].base = ManifestEntry(entry.name, entry.sequence, BASE)
        there = [each for each in found if all(self.disk.exists(path_in(self.log_folder, f)) for f in each.files())]
        return [each for each in there if each.increments and self.has_whole_base(each)]

    def _fingerprint(self, folder: str, *entries: ManifestEntry) -> str:
        """Empty for a missing file."""
        paths = filter(self.disk.exists, [path_in(folder, entry) for entry in entries])
        return "".join(f"{fingerprint(self.disk, path, self.disk.size(path)):08x}" for path in paths)

    def _is_in_current(self, entry: ManifestEntry, contents: Contents) -> bool:
        is_listed = any(each.name == entry.name for each in contents.files.increments)
        return is_listed and self._fingerprint(self.current, entry) == self._fingerprint(self.log_folder, entry)

    def _read_current(self) -> Contents | None:
        if not self.has_current():
            return None
        with suppress(FormatError):
            if (contents := read_contents(self.disk, self.current)).files.increments:
                return contents
        self.disk.set_aside(self.current)  # damage must not stop checkpoints
        return None

    # -- keeping

    def keep(self, manifest: Manifest, now_s: int) -> None:
        """Keep what this manifest lists as history, so that the caller can delete it.  May be repeated."""
        for generation in self.replaced(manifest):
            last, contents = generation.increments[-1], self._read_current()
            ending = self._fingerprint(self.log_folder, generation.files()[0], last)
            if any(name.endswith(ending) for name in self.generations(self.home)):
                continue
            if contents is None or not contents.next_base or not self._is_in_current(last, contents):
                self.add(generation, now_s)

    def add(self, old: Manifest, now_s: int, following: Manifest | None = None, oldest_s: int = 0) -> None:
        """Keep files of the log.  `following` is the manifest that continues them, if any.  May be repeated."""
        disk, contents, added = self.disk, self._read_current(), old.increments
        if contents is not None and self._is_in_current(added[0], contents):  # the last commit has failed
            added = [entry for entry in added if entry.sequence > contents.files.increments[-1].sequence]
        elif contents is None or contents.next_base != self._fingerprint(self.log_folder, old.files()[0]):
            self.complete_current()
            disk.remove_folder(self.current)
            disk.make_folder(self.current)
            contents = Contents(Manifest(), now_s)
            contents.files.record = old.record
            contents.files.segments = hold(disk, self.log_folder, old.segments, self.current)
            if old.base is not None:
                (contents.files.base,) = hold(disk, self.log_folder, [old.base], self.current)
        for entry in added:  # at a close, the log's own sync may still wait in the thread
            disk.sync_path(path_in(self.log_folder, entry))
        contents.files.increments += hold(disk, self.log_folder, added, self.current)
        contents.last_s, contents.next_base = now_s, ""
        logged = sum(entry.size for entry in contents.files.increments)
        if following and contents.first_s > oldest_s and logged < OUTWEIGHS * sum(f.size for f in following.segments):
            contents.next_base = self._fingerprint(self.log_folder, following.files()[0])
        disk.sync_folder(self.current)
        disk.replace(os.path.join(self.current, CONTENTS), contents.format())
        if not contents.next_base:
            self.complete_current()

    def complete_current(self) -> None:
        if (contents := self._read_current()) is not None:
            files = contents.files.files()
            ending = self._fingerprint(self.current, files[0], files[-1]).zfill(16)
            folder = os.path.join(self.home, f"{contents.last_s}-{files[-1].sequence}-{ending}")
            if self.disk.exists(folder):
                self._delete(folder)
            self.disk.put_in_place(self.current, folder)

    # -- tidying

    def tidy(self, oldest_s: int, other_folder: str) -> Iterator[None]:
        """Delete generations that were replaced before `oldest_s`, and move the rest to `other_folder`, if given."""
        disk = self.disk
        if (contents := self._read_current()) is not None and contents.last_s < oldest_s:
            self.complete_current()
        self._delete_old(self.home, oldest_s)
        if not other_folder or not disk.exists(self.home):
            return
        place = self._place_in(other_folder)
        for each in self.other_places():
            if each == place or (os.path.dirname(each) == other_folder and not _OWNER.search(each)):
                self._delete_old(each, oldest_s)
        for name in self.generations(self.home):
            source, target = os.path.join(self.home, name), os.path.join(place, name)
            if not disk.exists(target):
                disk.make_folder(temporary := target + INCOMPLETE)
                for file in disk.list(source):
                    path = os.path.join(source, file)
                    yield from copy_in_steps(disk, path, os.path.join(temporary, file), disk.size(path))
                disk.sync_folder(temporary)
                disk.rename(temporary, target)
            disk.sync_folder(place)
            self._note_elsewhere(target, place)
            self._delete(source)

    def _place_in(self, other_folder: str) -> str:
        """Our own folder within one that other servers may use too."""
        ours = identity(self.home)
        for place in self.other_places():
            owner = _OWNER.search(place)
            if os.path.dirname(place) == other_folder and owner and set(owner.groups()) & set(ours):
                self.disk.make_folder(place)
                return place
        place = os.path.join(other_folder, "-".join([os.path.basename(self.home), os.urandom(6).hex(), "of", *ours]))
        self.disk.make_folder(place)
        self._note_elsewhere(place, place)
        return place

    def _note_elsewhere(self, path: str, place: str) -> None:
        paths = [each for each in self._elsewhere() if os.path.dirname(each) != place or self.disk.exists(each)]
        self.disk.replace(os.path.join(self.home, ELSEWHERE), os.fsencode("\n".join([*paths, path, ""])))

    def _delete_old(self, place: str, oldest_s: int) -> None:
        for name in self._names(place):
            if name.endswith(INCOMPLETE) and _NAME.fullmatch(name.removesuffix(INCOMPLETE)):
                self.disk.remove_folder(os.path.join(place, name))
        for name in self.generations(place):
            if age_order(name)[0] < oldest_s:
                self._delete(os.path.join(place, name))

    def _delete(self, folder: str) -> None:
        self.disk.put_in_place(folder, folder + INCOMPLETE)
        self.disk.remove_folder(folder + INCOMPLETE)


def age_order(name: str) -> tuple[int, int]:
    """When the generation with this name was replaced, and the sequence of its last increment."""
    replaced_s, sequence, _ = name.split("-")
    return int(replaced_s), int(sequence)
