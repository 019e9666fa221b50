"""Scenarios in which a server or a program writes files, with the data that must be durable after each step."""

import os
import shutil
from contextlib import suppress
from functools import partial
from pathlib import Path
from unittest.mock import patch

from miniredis.data_folder.disk import Disk
from miniredis.formats.aof import position_line
from miniredis.persistence.backups.folder_backup import FolderBackups
from miniredis.persistence.checks import check_aof
from miniredis.persistence.history import restore
from miniredis.persistence.history.archive import Archive
from miniredis.persistence.history.timeline import Timeline
from miniredis.persistence.loading import LoadError
from persistence.harness import DiskServer
from persistence.power.power_disk import PowerDisk, write_image

START_S = 1_800_000_000
MANIFEST = "data/appendonlydir/appendonly.aof.manifest"
OPTIONS = {"appendonly": "yes", "appendfsync": "always", "forkless_policy": "prefer-forkless"}
SETTINGS = {"databases": [["16"]]}


class Stopped(Exception):
    """The server has reported an error of the disk."""


def demand(condition) -> None:
    if not condition:
        raise Stopped


def close(server: DiskServer) -> None:
    server.persistence.checkpoints.segments.close()
    if (log := server.persistence.log) and log.descriptor >= 0:
        os.close(log.descriptor)


def digest_of(folder: Path, disk=None, **options: str) -> bytes:
    server = DiskServer(folder, disk, **{**OPTIONS, **options})
    try:
        return server.load().digest()
    finally:
        close(server)


class Run:
    """Plays a scenario.  A start must then find one of `digests`, from `safe` on, and each promise must hold."""

    def __init__(self, root: Path, scenario, failing: int = 0) -> None:
        shutil.rmtree(root, ignore_errors=True)
        self.root, self.folder, self.failing = root, root / "data", failing
        self.folder.mkdir(parents=True)
        self._model = DiskServer(root)
        self.digests, self.safe, self.promises = [self._model.digest()], 0, ()
        self.disk, self.server, self.options, self.now_s = Disk(), None, dict(OPTIONS), START_S
        self.is_complete = False
        with suppress(*((Stopped, LoadError, OSError) if failing else ())):
            scenario(self)
            self.is_complete = True
        self.disk.end()
        close(self.server)

    def start(self, records: bool = True, **options: str) -> None:
        if records:
            self.record()
        if self.server is not None:
            close(self.server)
        self.options |= options
        self.server = DiskServer(self.folder, self.disk, **self.options)
        self.persistence = self.server.persistence
        self.server.set_wall_ms(self.now_s * 1000)
        self.server.load()

    def record(self) -> None:
        """All that was written so far is on disk."""
        if isinstance(self.disk, PowerDisk):
            self.disk.end()
        self.disk = PowerDisk(self.root, lambda: (self.safe, self.promises))
        self.disk.fails = lambda number, name: number == self.failing

    def call(self, line: str) -> None:
        demand(self.server.client().run(line)[:1] not in b"-" and not self.server.fatal)

    def write(self, *lines: str) -> None:
        for line in lines or [f"RPUSH list {len(self.digests)}"]:
            self._model.client().run(line)
            self.digests.append(self._model.digest())
            self.call(line)
            if self.options["appendfsync"] == "always" and self.options["appendonly"] == "yes":
                self.all_is_safe()

    def all_is_safe(self) -> None:
        self.safe = len(self.digests) - 1

    def wait(self, line: str) -> None:
        self.call(line)
        self.server.wait_for_child()

    def promise(self, check) -> None:
        self.promises += (check,)

    def promise_data(self, name: str, **options: str) -> None:
        digest = self.digests[-1]
        self.promise(lambda: (self.root / name).exists() and digest_of(self.root / name, **options) == digest)

    def promise_file(self, pattern: str, data: bytes) -> None:
        self.promise(lambda: any(data in path.read_bytes() for path in self.root.glob(pattern)))

    def timeline(self) -> Timeline:
        return Timeline(Disk(), str(self.root / MANIFEST), self.now_s)

    def restore(self, disk: Disk, moment_s: int, name: str) -> None:
        point = self.timeline().point_at(moment_s)
        assert point is not None
        restore.write_folder(disk, point, str(self.root / name), SETTINGS, lambda *_: None)

    def promise_moment(self) -> None:
        self.now_s += 1
        self.server.advance(1)
        moment_s, digest = self.now_s, self.digests[-1]
        self.write()

        def check() -> bool:
            self.restore(Disk(), moment_s, str(moment_s))
            return not self.timeline().problems and digest_of(self.root / str(moment_s)) == digest

        self.promise(check)

    def check(self, image, promised, recovers_twice: bool = False) -> None:
        shutil.rmtree(self.root)
        write_image(image, self.root)
        safe, promises = promised
        disk = PowerDisk(self.root, lambda: promised) if recovers_twice else None
        assert digest_of(self.folder, disk, **self.options) in self.digests[safe:]
        if disk is not None:
            disk.end()
        assert all(promise() for promise in promises)
        for again in disk.remains() if disk is not None else []:
            self.check(again, promised)


def log(run: Run) -> None:
    run.start()
    run.write("SET a 1", "INCR a")


def stop(run: Run) -> None:
    run.start(appendfsync="no", aof_use_rdb_preamble="no", aof_timestamp_enabled="yes")
    run.write()
    demand(run.persistence.stop(False))
    run.all_is_safe()


def rewrite(run: Run) -> None:
    run.start(records=False, appendfsync="everysec")
    run.start()
    run.write()
    run.server.keeps_threads = True
    run.call("BGREWRITEAOF")
    run.server.threads[0][0]()  # a write between the new manifest and the change of files
    run.write()
    run.server.keeps_threads = False
    run.server.run_threads()
    run.write()
    demand(run.persistence.log.flush() and not run.persistence.log.trouble())
    run.all_is_safe()
    run.server.wait_for_child()


def late_sync(run: Run) -> None:
    """Both tails have writes that are not synced.  Then the server is killed, and the next one promises more."""
    run.start(records=False, appendfsync="everysec")
    run.start()
    run.server.keeps_threads = True
    run.call("BGREWRITEAOF")
    work, done = run.server.threads.pop()
    work()
    run.write()
    done(None)
    run.write()
    demand(not run.persistence.log.trouble())
    run.start(records=False, appendfsync="always")
    run.write()


def late_manifest(run: Run) -> None:
    """The server is killed between renaming its manifest and syncing that."""
    run.start(records=False)
    run.start()
    run.server.keeps_threads = True
    run.call("BGREWRITEAOF")
    syncs = [lambda path: None, run.disk.sync_folder]  # the first is that of the new increment's name
    with patch.object(run.disk, "sync_folder", lambda path: syncs.pop()(path)):
        run.server.threads[0][0]()
    run.start(records=False)
    run.write()


def snapshot(run: Run) -> None:
    run.start(appendonly="no")
    for command in ("SAVE", "BGSAVE"):
        run.write()
        run.wait(command)
        demand(run.persistence.snapshots.last_ok)
        run.all_is_safe()


def unread_snapshot(run: Run) -> None:
    run.start(records=False, appendonly="no", dbfilename="first.rdb", enable_protected_configs="yes")
    (run.folder / "dump.rdb").write_bytes(b"of another server")
    run.promise_file("data/dump.rdb*", b"of another server")
    run.start()
    run.call("CONFIG SET dbfilename dump.rdb")
    run.call("SAVE")


def snapshot_beside_the_log(run: Run) -> None:
    """No start may take the server's own snapshot for a backup, or find the log behind it."""
    run.start(appendfsync="everysec")
    for command in ("SAVE", "BGSAVE", "BGREWRITEAOF", "SAVE"):
        run.write()
        run.wait(command)
    run.write()


def next_snapshot(run: Run) -> None:
    """The note on disk has the earlier snapshot."""
    run.start(records=False)
    run.call("SAVE")
    run.start()
    for _ in range(2):
        run.write()
        run.call("SAVE")


def snapshot_becomes_base(run: Run) -> None:
    run.start(records=False, appendonly="no")
    run.write()
    run.call("SAVE")
    run.all_is_safe()
    run.start(appendonly="yes")
    run.write()


def torn_log(run: Run) -> None:
    run.start(records=False)
    run.write()
    with open(run.persistence.log.path, "ab") as file:
        file.write(b"*2\r\n$4\r\ntorn")
    if not run.failing:  # a full disk does not prevent the start
        run.promise_file("data/appendonlydir/*.incr.*", b"torn")
    run.start()
    run.write()


def kept_log(run: Run) -> None:
    run.start(records=False)
    run.write("SET kept 1")
    run.start()
    demand(run.persistence.files.keep_linked())
    run.promise_file("data/appendonlydir.unread-1/*", b"kept")


def with_segment(run: Run, **options: str) -> None:
    run.start(records=False, aof_checkpoints="yes", **options)
    run.write(f"MSET a 1 b 2 large {bytes(range(256)).hex() * 2}")
    run.server.checkpoint()
    run.start()


def checkpoint(run: Run, line: str = "DEL a") -> None:
    with_segment(run)
    run.write(line, "INCR b")
    run.server.checkpoint()
    run.write()


def merge(run: Run) -> None:
    with_segment(run)
    run.write("DEL a", "INCR b")
    choices = iter([True])
    with patch("miniredis.keyspace.segments.merging.choose", lambda backing, *_: backing.segments[: next(choices, 0)]):
        run.persistence.rewriter.finish_checkpoints()
    demand(run.persistence.checkpoints.merges)
    run.write()


def spill(run: Run) -> None:
    with_segment(run, hot_memory="1mb")
    run.write("INCR b")
    run.persistence.checkpoints.spill(run.server.engine.keyspace)
    run.write("INCR b")
    run.server.checkpoint()


def hot_memory(run: Run) -> None:
    with_segment(run, hot_memory="1000")
    run.write(f"APPEND large {'x' * 2000}")
    for _ in range(5):
        run.server.poll()
    demand(run.persistence.checkpoints.checkpoints)
    run.write("APPEND large y")


def pages(run: Run) -> None:
    """The second checkpoint has a patch, a retiming and new pages, and the merge after it frees consumed ones."""
    items = " ".join(map(str, range(80)))
    run.start(records=False, hot_memory="1mb", list_max_listpack_size="4")
    run.persistence.checkpoints.store.paged_bytes = 15
    run.write(f"RPUSH queue {items}", f"HSET hash {items}", f"SET text {'x' * 200}")
    run.server.checkpoint()
    run.start()
    run.persistence.checkpoints.store.paged_bytes = 15
    run.write("LPOP queue 50", "HINCRBY hash 0 1", "EXPIRE text 99999")
    run.wait("BGREWRITEAOF")
    run.write("LPOP queue")


def history(run: Run) -> None:
    with_segment(run, aof_history_seconds="1000", rdbcompression="no")
    run.promise_moment()
    run.server.keeps_threads = True  # as at a close, which does not wait for them
    run.server.checkpoint()


def moved_history(run: Run) -> None:
    run.start(records=False, aof_history_seconds="1000", aof_history_dir="../far")
    run.promise_moment()
    run.start()
    run.wait("BGREWRITEAOF")
    for _ in range(6):
        run.persistence.poll()
    demand(list(run.root.glob("far/*/*[0-9a-f]")))


def next_generation(run: Run) -> None:
    with_segment(run, aof_history_seconds="1000", rdbcompression="no")
    run.promise_moment()
    run.server.checkpoint()
    run.record()
    kept = Archive(run.disk, str(run.root / MANIFEST))
    kept.complete_current()
    run.disk.make_folder(kept.current)


def old_history(run: Run) -> None:
    run.start(records=False, aof_history_seconds="1")
    run.wait("BGREWRITEAOF")
    run.promise(lambda: not run.timeline().problems)
    run.now_s += 5
    run.start()
    run.persistence.poll()


def restoring(run: Run) -> None:
    with_segment(run, aof_history_seconds="1000")
    run.server.advance(1)
    run.now_s += 1
    demand(run.persistence.stop(False))
    digest = run.digests[-1]
    run.promise(lambda: not (run.root / "new").exists() or digest_of(run.root / "new") == digest)
    run.restore(run.disk, run.now_s, "new")
    run.promise_file("new/.miniredis/settings.json", b"databases")


def folder_backup(run: Run) -> None:
    with_segment(run)
    (run.root / "copy").mkdir()
    backups, outcome = FolderBackups(run.persistence), []
    backups.add(str(run.root / "copy/partial"), SETTINGS, outcome.append)
    while not outcome:
        run.server.poll()
        backups.poll()
    assert not run.server.client().run("DEL missing").startswith(b"-")
    demand(outcome == [""])
    run.disk.sync_folder(str(run.root))  # as `new_backup` does, which has made the folder
    run.promise_data("copy", appendonly="no")
    run.promise_file("copy/.miniredis/settings.json", b"databases")


def backup_command(run: Run) -> None:
    with_segment(run, appendfsync="no", backupdirname="copy")
    run.promise(lambda: not list(run.folder.glob("copy/*.manifest")) or digest_of(run.folder, appenddirname="copy"))
    run.wait("BACKUP START")
    run.write()
    run.call("BACKUP SEAL")
    run.promise_data("data", appenddirname="copy")


def edit(run: Run) -> None:
    run.start(records=False)
    run.write("SET a right")
    run.persistence.stop(False)
    path = Path(run.persistence.log.path)
    path.write_bytes(b"*1\r\n$4\r\nPING\r\n" + path.read_bytes())
    run.options["aof_checksum"] = "no"
    run.record()
    with patch.object(check_aof, "Disk", lambda: run.disk):
        demand(check_aof.run(["--renew-checksums", str(run.root / MANIFEST)], str) == 0)
    run.promise_data("data")


def position(run: Run) -> None:
    """Only the tail has the position of min-sync-replicas, and no write follows that would sync it."""
    with_segment(run)
    run.persistence.log.annotate(line := position_line(b"000001:5:10"))
    run.write()
    run.promise_file("data/appendonlydir/*.incr.aof", line)
    run.server.checkpoint()


SCENARIOS = {
    each.__name__: each
    for each in (
        *(log, stop, rewrite, late_sync, late_manifest),
        *(snapshot, unread_snapshot, snapshot_beside_the_log, next_snapshot, snapshot_becomes_base),
        *(torn_log, kept_log),
        *(checkpoint, merge, spill, hot_memory, pages, history, moved_history, next_generation, old_history),
        *(restoring, folder_backup, backup_command, edit, position),
    )
} | {"swap": partial(checkpoint, line="SWAPDB 0 1"), "flush": partial(checkpoint, line="FLUSHALL")}
