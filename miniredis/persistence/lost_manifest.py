"""Finds the manifest that replaces a lost, damaged or older one.  A refusal to start and the repair both ask here.

The names of the files do not say which segments are committed.  A spill or an interrupted checkpoint leaves segments
that have the commands of the tail already, and a replaced segment may have keys that were deleted since.  So a log with
checkpoints keeps a *spare* copy of its manifest, which no start loads.  The spare is written after the manifest and is
not synced, and other servers do not renew it.  So it counts only if the files show that it is still current.  Without
it the manifest is guessed from the names, and the user must accept what may go wrong.
"""

import os
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from miniredis.data_folder import names
from miniredis.data_folder.disk import Disk
from miniredis.formats.errors import FormatError
from miniredis.formats.manifest import (
    LAST_SEGMENT_SEQUENCE,
    Manifest,
    ManifestEntry,
    guess_manifest,
    is_of_other_copy,
    is_superseded,
    later_increments,
    newer_manifest,
    parse_manifest,
    without_replaced,
)
from miniredis.persistence.history.archive import is_base_of_checkpoint

INTERRUPTED: Final = (
    "A rewrite or checkpoint was interrupted there, so some of the latest commands may be applied twice"
)
UNKNOWN_SEGMENTS: Final = (
    "Nothing there tells which segments count. If the files are from the time of a checkpoint, a long script or "
    "transaction, or auto-aof-rewrite-percentage 0, deleted keys may return and commands may be applied twice"
)
NO_TAIL: Final = "The *.incr.aof with the latest writes is lost too"


@dataclass(frozen=True)
class Replacement:
    manifest: Manifest
    is_guessed: bool = False
    #: Why the data may be wrong with this manifest; empty if it is right.
    doubt: str = ""


def spare_path(manifest_path: str) -> str:
    return manifest_path.removesuffix(names.MANIFEST) + names.SPARE


def keep_spare(disk: Disk, manifest_path: str, manifest: Manifest, text: bytes) -> None:
    """Call this when the manifest with this text is on disk.  Raises nothing: an outdated spare is recognized."""
    if not manifest.segments and all(entry.sequence <= LAST_SEGMENT_SEQUENCE for entry in manifest.increments):
        return
    with suppress(OSError):
        path = spare_path(manifest_path)
        if not disk.exists(path) or disk.read_file(path) != text:
            disk.replace(path, text, like=manifest_path, is_lasting=False)


def _names_in(manifest: Manifest) -> set[bytes]:
    return {entry.name for entry in manifest.files()}


class LogFolder:
    """The files that lie beside a manifest.  The methods raise OSError."""

    def __init__(self, disk: Disk, manifest_path: str) -> None:
        self._disk = disk
        self._manifest_path = manifest_path
        self._folder, name = os.path.split(manifest_path)
        self._prefix = os.fsencode(name.removesuffix(names.MANIFEST))
        self._files = [os.fsencode(name) for name in disk.list(self._folder or ".")]

    def _path(self, name: bytes) -> str:
        return os.path.join(self._folder, os.fsdecode(name))

    def later_writes(self, listed: Manifest) -> list[str]:
        """The paths of the increments with data that would follow those of this manifest."""
        paths = map(self._path, later_increments(listed, self._prefix, self._files))
        return [path for path in paths if self._disk.size(path)]

    def for_lost(self) -> Replacement | None:
        """The replacement for a manifest that is missing or damaged; None if the files allow none."""
        if (spare := self._current_spare()) is not None:
            return Replacement(spare)
        # A key list tells that its segment was there, and how long it was.
        known = sorted({name.removesuffix(names.KEY_LIST.encode()) for name in self._files})
        return self._judge(guess_manifest(self._prefix, without_replaced(self._prefix, known), len(known)))

    def for_older(self, listed: Manifest) -> Replacement | None:
        """The replacement for this manifest if the files are newer; None if not."""
        is_whole = _names_in(listed) <= set(self._files)
        if is_whole and not (listed.increments and self.later_writes(listed)):
            return None
        if (spare := self._current_spare()) is None:
            return self._judge(newer_manifest(listed, self._prefix, self._files))
        is_behind = any(entry.name == spare.increments[-1].name for entry in listed.increments[:-1])
        if is_behind or _names_in(spare) == _names_in(listed):
            return None
        # A whole log that the spare does not continue is a backup, which was copied over the newer files.
        is_continued = is_whole and listed.increments[-1].name in {e.name for e in spare.increments + spare.history}
        return None if is_whole and not (is_continued and self._has_sizes_of(spare)) else Replacement(spare)

    def _has_sizes_of(self, manifest: Manifest) -> bool:
        """Whether all its files are there, and none is shorter than it says."""
        files = manifest.files()
        return _names_in(manifest) <= set(self._files) and all(self._size(each) >= each.size for each in files)

    def _size(self, entry: ManifestEntry) -> int:
        return self._disk.size(self._path(entry.name))

    def _current_spare(self) -> Manifest | None:
        try:
            spare = parse_manifest(self._disk.read_file(spare_path(self._manifest_path)))
        except FormatError, FileNotFoundError:
            return None
        if not spare.increments or spare.increments[-1].name not in self._files or self.later_writes(spare):
            return None
        is_outdated = is_superseded(spare, self._prefix, self._files)
        return None if is_outdated or is_of_other_copy(spare, self._files) else spare

    def _judge(self, guessed: Manifest | None) -> Replacement | None:
        if guessed is None:
            return None
        # Only increments with high sequences follow segments.  So the others precede the first checkpoint.
        early = [entry for entry in guessed.increments if entry.sequence <= LAST_SEGMENT_SEQUENCE]
        if early and guessed.segments and guessed.base is not None:
            if is_base_of_checkpoint(self._disk, self._path(guessed.base.name)):
                del guessed.increments[: len(early)]
            else:
                guessed.segments = []
        doubt = ""
        if len(guessed.increments) > 1:
            doubt = INTERRUPTED
        elif guessed.segments:
            doubt = UNKNOWN_SEGMENTS if guessed.increments else NO_TAIL
        return Replacement(guessed, is_guessed=True, doubt=doubt)
