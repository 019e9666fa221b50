"""`miniredis restore` (persistence/history/restore.py), with what needs the restored data: its expiries."""

import os
import time
from collections.abc import Callable, Iterator, Sequence
from random import Random
from typing import Final

from twisted.internet.task import Clock

from miniredis.app.assembly import build_engine
from miniredis.app.configuration.remembered import follow_folder
from miniredis.config.config import Config
from miniredis.data_folder.disk import Disk
from miniredis.datatypes.value import Collection
from miniredis.dispatch.environment import TimeSource
from miniredis.dispatch.gates import GATE_LOADING
from miniredis.keyspace.keyspace import Keyspace
from miniredis.persistence.aof_log import AofLog
from miniredis.persistence.file_step import FileStep
from miniredis.persistence.history import restore
from miniredis.persistence.history.show import HistoryError
from miniredis.persistence.loading import LoadError
from miniredis.persistence.persistence import Persistence

#: For a folder that remembers none of its own.
SETTINGS: Final = {"databases": b"256", "appendonly": b"yes"}
#: Each value is needed at most once, so the hot-memory of a server would be of no use.
HOT_MEMORY: Final = b"16mb"
#: The latest times that the commands accept.
LAST_KEY_MS: Final = (1 << 63) - 1
LAST_ITEM_MS: Final = (1 << 46) - 1
BATCH_BYTES: Final = 1 << 20


def main(words: Sequence[str]) -> int:
    return restore.main(words, review_expiries)


def review_expiries(folder: str, moment_s: int, now_s: int, shifts: bool) -> str:
    """Load the folder with a clock that stands at its moment."""
    config = Config()
    config.assign("dir", os.fsencode(folder))
    config.assign("aof-history-seconds", b"0")
    follow_folder(config)
    for name, value in SETTINGS.items():
        if config.is_default(name):
            config.assign(name, value)
    config.assign("hot-memory", HOT_MEMORY)
    source = TimeSource(lambda: moment_s * 1_000_000, time.monotonic_ns, Clock().callLater, time.sleep)
    engine = build_engine(config, source, Random(), lambda level, text: None)
    persistence = Persistence(engine, Disk(), _at_once)
    try:
        loading = persistence.startup.plan_load()
        engine.admission.gates |= GATE_LOADING
        while not loading.has_read_all():
            loading.step()
        if shifts:
            _append(persistence, _shifted(engine.keyspace, moment_s * 1000, (now_s - moment_s) * 1000))
            return f"All expiries are {now_s - moment_s} seconds later."
        tables = [database.table for database in engine.keyspace.databases]
        lost = sum(
            table.expiry(key) > moment_s * 1000 for table in tables for key in table.due(now_s * 1000, table.size())
        )
        return f"Keys that have expired since, and are gone: {lost}. --shift-expiries keeps them." if lost else ""
    except LoadError as problem:
        if shifts:
            raise HistoryError(f"expiries cannot be shifted: {problem}") from None
        return "Keys that have expired since are gone. They cannot be counted without the server's configuration."
    finally:
        persistence.checkpoints.segments.leave()
        persistence.files.delete_strays()


def _at_once(work: Callable[[], None], done: Callable[[OSError | None], None]) -> None:
    FileStep(work, done).complete()


def _shifted(keyspace: Keyspace, moment_ms: int, by_ms: int) -> Iterator[tuple[int, list[bytes]]]:
    """Commands that postpone the expiries of keys, fields and members, with their databases."""
    for index, database in enumerate(keyspace.databases):
        table = database.table
        for key in table.keys_with_prefix(b""):
            if (at_ms := table.expiry(key)) > moment_ms:
                yield index, [b"PEXPIREAT", key, b"%d" % min(at_ms + by_ms, LAST_KEY_MS)]
            address = table.address(key)
            value = table.backing.read(key, address) if address and table.backing else table.resident(key)
            if isinstance(value, Collection) and value.has_expiries():
                letter = keyspace.values.codec(value).type_name()[:1].upper()
                word = b"FIELDS" if letter == b"H" else b"MEMBERS"
                for item, at_ms in value.expiries().items():
                    if moment_ms < at_ms < LAST_ITEM_MS - by_ms:
                        yield index, [letter + b"PEXPIREAT", key, b"%d" % (at_ms + by_ms), word, b"1", item]


def _append(persistence: Persistence, commands: Iterator[tuple[int, list[bytes]]]) -> None:
    files = persistence.files
    entry, log = files.next_increment(), AofLog(files.config, files.disk, _at_once, time.monotonic)
    log.open(files.path(entry.name), 0)
    try:
        for database, argv in commands:
            log.append(database, argv, None)
            if log.gathered_bytes() >= BATCH_BYTES:
                log.write_out()
    finally:
        log.close()
    if log.trouble():
        raise HistoryError(f"{log.path}: {log.trouble()}")
    files.save(files.with_increment(entry))
