"""`Database.backup`: writes a snapshot straight to another folder, with the settings and the saved indexes.

It is no save of the server's own: it needs no room in `dir`, and its failure refuses no writes.  The snapshot gets its
name last, so a folder that has one is complete.
"""

import os
from collections.abc import Callable, Generator, Iterator
from contextlib import suppress
from functools import partial

from miniredis.data_folder.copying import pass_on_settings, take_file
from miniredis.data_folder.folder import Directives
from miniredis.data_folder.names import INDEX_SUFFIXES, SNAPSHOT
from miniredis.persistence.persistence import Persistence


class FolderBackups:
    """Writes one after the other.  Call `poll` regularly."""

    def __init__(self, persistence: Persistence) -> None:
        self._persistence = persistence
        self._snapshots = persistence.snapshots
        self._waiting: list[tuple[Generator[None], Callable[[str], None]]] = []

    def add(self, temporary: str, settings: Directives, done: Callable[[str], None]) -> None:
        """`temporary` is a file in the other folder.  `done` gets the reason for a failure, or an empty text."""
        self._waiting.append((self._steps(temporary, settings), done))
        self.poll()

    def poll(self) -> None:
        for steps, done in self._waiting[:1]:
            try:
                next(steps)
            except (StopIteration, OSError) as end:
                del self._waiting[0]
                done(str(end))

    def stop(self) -> None:
        while self._waiting:
            self._waiting.pop()[0].close()

    def _steps(self, temporary: str, settings: Directives) -> Generator[None]:
        snapshots = self._snapshots
        while self._persistence.has_child() or not self._persistence.may_write():
            yield
        writer = snapshots.writers.start("Backup", snapshots.content(is_log_base=False), lambda label: temporary)
        snapshots.index_files.request()
        try:
            while (is_written := writer.poll()) is None:
                yield
        except GeneratorExit:
            writer.kill()
            raise
        if not is_written:
            raise OSError(f"the snapshot was not written: {writer.message}")
        while snapshots.index_files.is_busy():
            yield
        yield from self._in_thread(partial(self._complete, temporary, snapshots.path(), settings))

    def _in_thread(self, work: Callable[[], None]) -> Iterator[None]:
        problems: list[OSError | None] = []
        self._snapshots.writers.in_thread(work, problems.append)
        while not problems:
            yield
        if problems[0] is not None:
            raise problems[0]

    def _complete(self, temporary: str, own_snapshot: str, settings: Directives) -> None:
        disk, folder = self._persistence.disk, os.path.dirname(temporary)
        disk.must_be_folder(folder)  # an interrupted caller has removed it, and the settings would make it again
        pass_on_settings(disk, settings, folder)
        for suffix in INDEX_SUFFIXES:
            with suppress(OSError):  # they only save time
                take_file(disk, own_snapshot + suffix, os.path.join(folder, SNAPSHOT + suffix), links=True)
        disk.put_in_place(temporary, os.path.join(folder, SNAPSHOT))
