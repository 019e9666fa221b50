"""The append-only files that rewrites have replaced.  A generation is a base with the increments that follow it.

    appendonlydir.history/appendonly.aof/
      1700000000-7-0123456789abcdef/    a generation: when it was replaced, its last increment, a fingerprint
      elsewhere                         further folders with generations (aof-history-dir), one on each line

A generation gets its name when it is complete, and loses it before it is deleted.  Methods raise OSError.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from miniredis.formats.manifest import BASE, INCREMENT, Manifest, ManifestEntry
from miniredis.persistence.disk import Disk
from miniredis.persistence.log_state import fingerprint

#: The manifest of a generation.
CONTENTS: Final = "contents.manifest"
ELSEWHERE: Final = "elsewhere"
INCOMPLETE: Final = ".tmp"
#: The most that one step copies: the log's syncs may wait behind it.
STEP_BYTES: Final = 4 << 20
_NAME: Final = re.compile(r"([0-9]+)-([0-9]+)-([0-9a-f]{16})")


def replaced_generations(manifest: Manifest) -> list[Manifest]:
    """The generations that a manifest lists as history, oldest first."""
    found: list[Manifest] = []
    for entry in manifest.history:
        if not entry.name.endswith(b".incr.aof"):
            found.append(Manifest())
            found[-1].base = ManifestEntry(entry.name, entry.sequence, BASE)
        elif found:
            found[-1].increments.append(ManifestEntry(entry.name, entry.sequence, INCREMENT))
    return [generation for generation in found if generation.increments]


def path_in(folder: str, entry: ManifestEntry) -> str:
    return os.path.join(folder, os.path.basename(os.fsdecode(entry.name)))


def copy_in_steps(disk: Disk, source: str, target: str, size: int) -> Iterator[None]:
    """Copy the first `size` bytes of a file and sync them.  No file is open between the steps."""
    disk.close(disk.open_new(target))
    for offset in range(0, size, STEP_BYTES):
        wanted = min(STEP_BYTES, size - offset)
        part = disk.read_part(source, offset, wanted)
        if len(part) != wanted:
            raise OSError(0, "The file has become shorter", source)
        descriptor = disk.open_append(target)
        try:
            disk.write_all(descriptor, part)
            disk.sync(descriptor)
        finally:
            disk.close(descriptor)
        yield


class Archive:
    """The kept generations of the log that has this manifest."""

    def __init__(self, disk: Disk, manifest_path: str) -> None:
        self.disk: Disk = disk
        self.log_folder, name = os.path.split(manifest_path)
        self.home: str = os.path.join(self.log_folder + ".history", name.removesuffix(".manifest"))

    def other_places(self) -> list[str]:
        path = os.path.join(self.home, ELSEWHERE)
        return [os.fsdecode(line) for line in self.disk.read_file(path).splitlines()] if self.disk.exists(path) else []

    def generations(self, place: str) -> list[str]:
        """The names of the generations in this folder, oldest first."""
        return sorted(filter(_NAME.fullmatch, self._names(place)), key=age_order)

    def _names(self, place: str) -> list[str]:
        return self.disk.list(place) if self.disk.exists(place) else []

    def fingerprint_of(self, generation: Manifest) -> str:
        """The end of the name of a generation that is still in the log's folder; empty if it lacks a file."""
        paths = [path_in(self.log_folder, entry) for entry in generation.files()]
        if not all(map(self.disk.exists, paths)):
            return ""
        return "".join(f"{fingerprint(self.disk, path, self.disk.size(path)):08x}" for path in (paths[0], paths[-1]))

    def keep(self, manifest: Manifest, now_s: int) -> None:
        """Keep what this manifest lists as history, so that the caller can delete it.  May be repeated."""
        disk = self.disk
        for generation in replaced_generations(manifest):
            ending = self.fingerprint_of(generation)
            if not ending or any(name.endswith(ending) for name in self.generations(self.home)):
                continue  # a server was stopped after it had kept these files
            folder = os.path.join(self.home, f"{now_s}-{generation.increments[-1].sequence}-{ending}")
            temporary = self._begin(folder)
            for entry in generation.files():
                source, target = path_in(self.log_folder, entry), path_in(temporary, entry)
                entry.size = disk.size(source)
                try:
                    disk.link(source, target)
                except OSError:  # a file system without hard links
                    for _ in copy_in_steps(disk, source, target, entry.size):
                        pass
            disk.replace(os.path.join(temporary, CONTENTS), generation.format(checksum=True))
            self._complete(folder)

    def tidy(self, oldest_s: int, other_folder: str) -> Iterator[None]:
        """Delete generations that were replaced before `oldest_s`, and move the rest to `other_folder`, if given."""
        self._delete_old(self.home, oldest_s)
        if not other_folder or not self.disk.exists(self.home):
            return
        place = self._place_in(other_folder)
        self._delete_old(place, oldest_s)
        for name in self.generations(self.home):
            source, target = os.path.join(self.home, name), os.path.join(place, name)
            if not self.disk.exists(target):
                temporary = self._begin(target)
                for file in self.disk.list(source):
                    path = os.path.join(source, file)
                    yield from copy_in_steps(self.disk, path, os.path.join(temporary, file), self.disk.size(path))
                self._complete(target)
            self._delete(source)

    def _place_in(self, other_folder: str) -> str:
        """Our own folder within one that other servers may use too."""
        places = self.other_places()
        place = next((each for each in places if os.path.dirname(each) == other_folder), "")
        if not place:
            place = os.path.join(other_folder, f"{os.path.basename(self.home)}-{os.urandom(6).hex()}")
            os.makedirs(place, 0o700)
            lines = [os.fsencode(each) + b"\n" for each in (*places, place)]
            self.disk.replace(os.path.join(self.home, ELSEWHERE), b"".join(lines))
        os.makedirs(place, 0o700, exist_ok=True)
        return place

    def _begin(self, folder: str) -> str:
        self._remove(folder + INCOMPLETE)
        self.disk.make_folder(folder + INCOMPLETE)
        return folder + INCOMPLETE

    def _complete(self, folder: str) -> None:
        self.disk.sync_folder(folder + INCOMPLETE)
        self.disk.rename(folder + INCOMPLETE, folder)
        self.disk.sync_folder(os.path.dirname(folder))
        for _ in range(2):  # these may be new too
            folder = os.path.dirname(folder)
            with suppress(PermissionError):
                self.disk.sync_folder(os.path.dirname(folder))

    def _delete_old(self, place: str, oldest_s: int) -> None:
        for name in self._names(place):
            if name.endswith(INCOMPLETE) and _NAME.fullmatch(name.removesuffix(INCOMPLETE)):
                self._remove(os.path.join(place, name))
        for name in self.generations(place):
            if age_order(name)[0] < oldest_s:
                self._delete(os.path.join(place, name))

    def _delete(self, folder: str) -> None:
        self.disk.rename(folder, folder + INCOMPLETE)
        self._remove(folder + INCOMPLETE)

    def _remove(self, folder: str) -> None:
        if self.disk.exists(folder):
            for name in self.disk.list(folder):
                self.disk.unlink(os.path.join(folder, name))
            os.rmdir(folder)


def age_order(name: str) -> tuple[int, int]:
    """When the generation with this name was replaced, and the sequence of its last increment."""
    replaced_s, sequence, _ = name.split("-")
    return int(replaced_s), int(sequence)
