"""Gives another folder the files of one moment of a log.  All functions raise OSError.

A base, a segment and a replaced increment never change, so a hard link holds them.  The caller syncs the folder.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from miniredis.embedded.description import SETTINGS_FILE, inherited, settings_text
from miniredis.embedded.folder import Folder
from miniredis.embedded.keywords import Directives
from miniredis.formats.manifest import KEY_LIST_SUFFIX, SEGMENT_SUFFIX, ManifestEntry
from miniredis.persistence.disk import Disk

#: The most that one step copies: the log's syncs may wait behind it.
STEP_BYTES: Final = 4 << 20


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


def take_file(disk: Disk, source: str, target: str, links: bool, size: int = -1) -> None:
    """Link a file if that is wanted and possible, else copy it, or its first bytes.  A segment brings its key list."""
    if source.endswith(SEGMENT_SUFFIX.decode()):
        with suppress(FileNotFoundError):
            take_file(disk, source + KEY_LIST_SUFFIX, target + KEY_LIST_SUFFIX, links)
    if disk.exists(target):
        disk.unlink(target)  # an earlier attempt may have linked it to the source
    if links:
        with suppress(OSError):
            disk.link(source, target)
            return
    for _ in copy_in_steps(disk, source, target, disk.size(source) if size < 0 else size):
        pass


def hold(disk: Disk, folder: str, entries: list[ManifestEntry], other: str) -> list[ManifestEntry]:
    """Link complete files into another folder, and return entries with their sizes."""
    for entry in entries:
        take_file(disk, path_in(folder, entry), path_in(other, entry), links=True)
    return [ManifestEntry(each.name, each.sequence, each.kind, disk.size(path_in(other, each))) for each in entries]


def pass_on_settings(disk: Disk, settings: Directives, other: str) -> None:
    if kept := inherited(settings):
        disk.make_folder(Folder(other).private, 0o700)
        disk.replace(Folder(other).file(SETTINGS_FILE), settings_text(kept).encode())
