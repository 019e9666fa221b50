"""Writes one checkpoint: segments for the changed keys, and a base with all that is not in keys."""

import errno
import os
from collections.abc import Generator, Iterator
from contextlib import suppress

from miniredis.dispatch.forkless import forkless_snapshots
from miniredis.formats.aof import checksum_record, encode_command
from miniredis.formats.crc64 import crc64
from miniredis.formats.manifest import SWAPS_SUFFIX, ManifestEntry
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.keyspace.segments.checkpoint_form import CheckpointForm
from miniredis.keyspace.snapshot_forms import RdbForm
from miniredis.persistence.aof_files import AofFiles
from miniredis.persistence.checkpoints import other_readers
from miniredis.persistence.checkpoints.segment_files import SegmentFiles, append, entry_of, file_of
from miniredis.persistence.loading import CHECKPOINT_FIELD
from miniredis.persistence.snapshots import Snapshots
from miniredis.persistence.task import in_background
from miniredis.persistence.writers import new_label


def swaps(places: dict[int, int]) -> bytes:
    """Commands that bring the keys of each database `places[index]` to the database `index`."""
    text = b""
    for index in places:
        if (source := places[index]) != index:
            text += encode_command([b"SWAPDB", b"%d" % index, b"%d" % source])
            places = {each: source if at == index else at for each, at in places.items()}
    return text + checksum_record(crc64(text), len(text)) if text else b""


class CheckpointWriter:
    """Writes the data as it was when this object was made.  It holds that data until `close`."""

    def __init__(self, snapshots: Snapshots, files: AofFiles, segments: SegmentFiles, form: CheckpointForm) -> None:
        engine = snapshots.engine
        self._files = files
        self._segments = segments
        self._form = form
        # The state of a log (log_state.py) identifies the base, but no segment.  So a random field makes the base of
        # each checkpoint unique.
        aux = [*snapshots.aux(is_log_base=True), (CHECKPOINT_FIELD, os.urandom(8).hex().encode())]
        self._base = RdbForm(engine.keyspace, aux, snapshots.functions.sources(), 0, form.compress, checksum=True)
        self._snapshot = forkless_snapshots(engine).begin(form)
        self.label = new_label()
        self._swaps_name = b""

    def copied_bytes(self) -> int:
        return self._snapshot.peak_bytes

    def close(self) -> None:
        """Release the snapshot.  `write_segments` then fails, unless it has all keys already."""
        self._snapshot.close()

    def discard(self) -> None:
        """Close the writer after the checkpoint has ended, and delete its file of swaps if no manifest lists it.

        Only the manifest of this checkpoint could have listed that file.
        """
        self.close()
        if self._swaps_name and not self._segments.may_be_listed(self._swaps_name):
            with suppress(OSError):  # the next start deletes it
                self._files.disk.unlink(self._files.path(self._swaps_name))

    def write_segments(self) -> Iterator[object]:
        yield None  # the work belongs in a time slice
        yield from self._segments.write(self._walk(), self._form.output, is_merge=False, cools=False)
        self.close()

    def write_base(self, path: str) -> Generator[object, None, list[ManifestEntry]]:
        """Write the base and the file of swaps.  Returns the manifest entries for the segments of this moment."""
        backings = self._form.backings
        segments = [segment for backing in backings.values() for segment in backing.segments]
        segments += self._form.store.pages.segments
        entries = [entry_of(segment) for segment in segments]
        entries.sort(key=lambda entry: entry.sequence)
        base, sink = self._base, RdbSink(self._form.compress)
        kinds = other_readers.kinds_in(segments)
        base.version = other_readers.base_version(kinds)
        yield from base.head(sink)
        yield from base.tail(sink)
        texts = {path: base.frame(sink.take()) + base.finish() + other_readers.guards(kinds)}
        text = swaps({index: backing.database for index, backing in backings.items()})
        if any(segment.has_pages for segment in segments):
            text = other_readers.assembly([backing.database for backing in backings.values()]) + text
        if text:
            entry = self._segments.new_entry(SWAPS_SUFFIX)
            entry.size, self._swaps_name = len(text), entry.name
            entries.append(entry)
            texts[self._files.path(entry.name)] = text

        files = [file_of(segment) for segment in segments]

        def write() -> None:
            for file in files:
                file.put_back()
            for each, text in texts.items():
                append(self._files.disk, each, [text], syncs=True)

        yield from in_background(write)
        return entries

    def _walk(self) -> Iterator[object]:
        """Step the snapshot until it is done.  It also takes steps by itself while this task waits for the disk."""
        snapshot = self._snapshot
        while not snapshot.view.is_done:
            if snapshot.failure:
                raise OSError(errno.EIO, snapshot.failure)
            snapshot.step()
            yield None
