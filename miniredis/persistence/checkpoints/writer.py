"""Writes one checkpoint: segments for the changed keys, and a base with all that is not in keys."""

from __future__ import annotations

import errno
import os
from collections.abc import Callable, Iterator
from contextlib import suppress

from miniredis.dispatch.forkless import forkless_snapshots
from miniredis.formats.aof import checksum_record, encode_command
from miniredis.formats.crc64 import crc64
from miniredis.formats.manifest import SWAPS_SUFFIX, ManifestEntry
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.keyspace.segments.checkpoint_form import CheckpointForm
from miniredis.keyspace.snapshot_forms import RdbForm
from miniredis.persistence.aof_files import AofFiles
from miniredis.persistence.checkpoints.segment_files import SegmentFiles, append, entry_of, file_of
from miniredis.persistence.checkpoints.task import Task, in_background
from miniredis.persistence.snapshots import Snapshots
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
    """Has the interface of a `Child`.  Its moment is that of its creation."""

    def __init__(
        self,
        snapshots: Snapshots,
        files: AofFiles,
        segments: SegmentFiles,
        form: CheckpointForm,
        on_end: Callable[[], None],
    ) -> None:
        engine = snapshots.engine
        self._files = files
        self._segments = segments
        self._form = form
        self._on_end = on_end
        # The state of a log (log_state.py) knows the base, but no segment: so each checkpoint's base is unique.
        aux = [*snapshots.aux(is_log_base=True), (b"checkpoint", os.urandom(8).hex().encode())]
        self._base = RdbForm(engine.keyspace, aux, snapshots.functions.sources(), 0, form.compress, checksum=True)
        self._snapshot = forkless_snapshots(engine).begin(form)
        #: After a success: the segments of this moment, for the manifest.
        self.entries: list[ManifestEntry] = []
        self._outcome: bool | None = None
        self.label = new_label()
        self.started_s = engine.keyspace.now_ms // 1000
        self.message = ""
        self.problem: Exception | None = None
        self.copied_bytes = 0
        self._task = Task(engine, snapshots.writers.in_thread, self._steps(), self._ended)

    def keys(self) -> int:
        return self._snapshot.view.keys

    def poll(self) -> bool | None:
        return self._outcome

    def wait(self) -> bool:
        self._task.finish()
        return bool(self._outcome)

    def kill(self) -> None:
        """The segments that are complete stay in use, and the next checkpoint lists them."""
        self._snapshot.close()
        self._task.finish()
        with suppress(OSError):
            self._files.disk.unlink(self._files.temporary_path(self.label))

    def _steps(self) -> Iterator[object]:
        yield from self._segments.write(self._walk(), self._form.output, is_merge=False, cools=False)
        backings = self._form.backings
        self.entries = [entry_of(segment) for backing in backings.values() for segment in backing.segments]
        self.entries.sort(key=lambda entry: entry.sequence)
        base, sink = self._base, RdbSink(self._form.compress)
        yield from base.head(sink)
        yield from base.tail(sink)
        texts = {self._files.temporary_path(self.label): base.frame(sink.take()) + base.finish()}
        if text := swaps({index: backing.database for index, backing in backings.items()}):
            entry = self._segments.new_entry(SWAPS_SUFFIX)
            entry.size = len(text)
            self.entries.append(entry)
            texts[self._files.path(entry.name)] = text

        files = [file_of(segment) for backing in backings.values() for segment in backing.segments]

        def write() -> None:
            for file in files:
                file.put_back()
            for path, text in texts.items():
                append(self._files.disk, path, [text], syncs=True)

        yield from in_background(write)

    def _walk(self) -> Iterator[object]:
        """The snapshot takes steps by itself too, while this task waits for the disk."""
        snapshot = self._snapshot
        while not snapshot.view.is_done:
            if snapshot.failure:
                raise OSError(errno.EIO, snapshot.failure)
            snapshot.step()
            yield None

    def _ended(self, problem: Exception | None) -> None:
        self._snapshot.close()
        self.copied_bytes = self._snapshot.peak_bytes
        self._outcome = problem is None
        if problem is not None:
            self.problem, self.message = problem.with_traceback(None), f"{type(problem).__name__}: {problem}"
        self._on_end()
