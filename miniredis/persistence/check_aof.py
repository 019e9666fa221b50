"""miniredis-check-aof: reads the files of an append-only log and reports whether they can be loaded.

--fix truncates an incomplete last file after its last complete record; with --force also if a record or a checksum is
damaged, and then keeps the rest in a file of its own.  --truncate-to-timestamp <unix seconds> restores the log to an
earlier time; this needs timestamps in the log (aof-timestamp-enabled).  Files that a server is writing are not changed.
"""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

from miniredis.formats import aof
from miniredis.formats.aof import AofReader
from miniredis.formats.errors import FormatError
from miniredis.formats.manifest import parse_manifest
from miniredis.persistence.check_rdb import CHUNK, Say, check_rdb, run_program
from miniredis.persistence.disk import Disk
from miniredis.persistence.loading import MAGICS
from miniredis.persistence.log_lock import LOCK_SUFFIX, LogInUse, LogLock

USAGE = "Usage: miniredis-check-aof [--fix [--force] | --truncate-to-timestamp <timestamp>] <file.manifest | file.aof>"
HELP = f"""{USAGE}

Reads the files of an append-only log, and says whether they can be loaded. The exit status is 0 if so, or if they were
mended. Name the manifest (appendonlydir/appendonly.aof.manifest) to check all files in their order.

  --fix          cut the last file at the end of its last whole record, where that record is torn
  --fix --force  also where a record is damaged: what follows it is moved to FILE.unread-1
  --truncate-to-timestamp <unix seconds>
                 bring the log back to a moment, if it notes the time (aof-timestamp-enabled)
  -h, --help     show this text
  -v, --version  show the version"""

NOTHING_LEFT = "If only a checksum is wrong, a server with aof-checksum no loads the commands as they are."


@dataclass(eq=False)
class AofReport:
    """The contents of a file of commands.  `problem` is empty if it is valid."""

    path: str
    size: int
    good_up_to: int = 0  # the end of the last record that can be kept
    verified_up_to: int = 0  # the end of the last checksum that matches
    problem: str = ""
    is_only_torn: bool = False
    stamp_offset: int = -1  # the start of the commands written after the given time
    commands: int = 0


def check_aof(path: str, until_s: int = -1, disk: Disk | None = None) -> AofReport:
    """Read a whole file, including its RDB part.  Raises OSError if it cannot be read."""
    disk = disk or Disk()
    report = AofReport(path, disk.size(path))
    base = 0
    reader: AofReader | None = None
    descriptor = disk.open_read(path)
    try:
        first = disk.read(descriptor, CHUNK)
        if first.startswith(MAGICS) or path.endswith(".base.rdb"):
            base = check_rdb(path, disk).size
            disk.close(descriptor)
            descriptor = disk.open_read(path)
            skipped = 0
            while skipped < base:
                skipped += len(disk.read(descriptor, min(CHUNK, base - skipped)))
            first = disk.read(descriptor, CHUNK)
        reader = AofReader(base, report.size)
        reader.feed(first)
        _read(reader, report, until_s, disk, descriptor)
    except FormatError as problem:
        report.problem = str(problem)
        report.good_up_to = report.verified_up_to
        if reader is not None:
            # A start accepts whole records after the last checksum, but none that a wrong checksum covers.
            report.good_up_to = reader.valid_offset if reader.is_damaged else max(report.verified_up_to, base)
    finally:
        disk.close(descriptor)
    return report


def _read(reader: AofReader, report: AofReport, until_s: int, disk: Disk, descriptor: int) -> None:
    while True:
        before = reader.offset()
        event = reader.next_event()
        if event == aof.NEED_INPUT:
            chunk = disk.read(descriptor, CHUNK)
            if chunk:
                reader.feed(chunk)
            else:
                reader.finish()
        elif event == aof.COMMAND:
            report.commands += 1
        elif event == aof.TIMESTAMP:
            if report.stamp_offset < 0 and 0 <= until_s < reader.timestamp_s:
                report.stamp_offset = before
        elif event == aof.COVERED:
            report.verified_up_to = reader.valid_offset
        elif event in (aof.END, aof.TORN):
            report.good_up_to = reader.valid_offset
            if event == aof.TORN:
                report.problem = f"the last record, at offset {reader.valid_offset}, is torn"
                report.is_only_torn = True
            return


def _files_of(path: str, disk: Disk) -> list[tuple[str, int]]:
    """The files of a manifest, in order, or the given file; each with the number of bytes written to it, or -1."""
    if not path.endswith(".manifest"):
        return [(path, -1)]
    folder = os.path.dirname(path)
    manifest = parse_manifest(disk.read_file(path))
    return [(os.path.join(folder, os.fsdecode(entry.name)), entry.size) for entry in manifest.files()]


def run(words: Sequence[str], say: Say) -> int:
    """Check the files and return the exit status: 0 if they are valid or were repaired."""
    fix = force = False
    until_s = -1
    rest = list(words)
    while rest and rest[0].startswith("--"):
        option = rest.pop(0)
        if option == "--fix":
            fix = True
        elif option == "--force":
            force = True
        elif option == "--truncate-to-timestamp" and rest and rest[0].isdigit():
            until_s = int(rest.pop(0))
        else:
            rest = []
    if len(rest) != 1:
        say(USAGE)
        return 1
    disk = Disk()
    lock = LogLock(lambda: f"miniredis-check-aof with PID {os.getpid()}")
    try:
        if fix or until_s >= 0:
            with suppress(OSError):  # no server can have a lock there either
                lock.acquire(_lock_path(rest[0]))
        return _check_all(_files_of(rest[0], disk), fix, force, until_s, say, disk)
    except LogInUse as problem:
        say(f"{problem}. Nothing was changed: stop that server first.")
        return 1
    except (FormatError, OSError) as problem:
        say(f"{rest[0]}: {problem}")
        return 1
    finally:
        lock.release()


def _lock_path(path: str) -> str:
    """The lock of the log to which a manifest or another file belongs."""
    return re.sub(r"\.(manifest|[0-9]+\.(base\.rdb|base\.aof|incr\.aof))\Z", "", os.path.realpath(path)) + LOCK_SUFFIX


def _keep_rest(report: AofReport, disk: Disk) -> str:
    """Copy what follows the damage to a new file, and return its path."""
    kept = disk.free_name(report.path)
    with open(report.path, "rb") as source, open(kept, "xb") as copy:
        source.seek(report.good_up_to)
        shutil.copyfileobj(source, copy)
        copy.flush()
        disk.sync(copy.fileno())
    return kept


def _check_all(files: list[tuple[str, int]], fix: bool, force: bool, until_s: int, say: Say, disk: Disk) -> int:
    for place, (path, written) in enumerate(files):
        is_last = place == len(files) - 1
        report = check_aof(path, until_s, disk)
        if not report.problem and report.size < written and not is_last:
            report.problem = f"{written} bytes were written to it"
        if report.stamp_offset >= 0:
            return _end_before_damage(report, is_last, say, disk)
        if not report.problem:
            say(f"{path}: {report.commands} commands, {report.size} bytes, as they were written")
            continue
        say(f"{path}: {report.problem}; good up to offset {report.good_up_to} of {report.size}")
        may_cut = is_last and fix and (report.is_only_torn or force)
        if not may_cut:
            say("Only the last file can be mended, a torn record with --fix, other damage with --fix --force.")
            return 1
        if not report.is_only_torn:
            if report.good_up_to == 0:
                say(f"{path}: not cut, since nothing would be left. {NOTHING_LEFT}")
                return 1
            say(f"{path}: the rest is kept in {_keep_rest(report, disk)}")
        disk.truncate(path, report.good_up_to)
        say(f"{path}: cut at offset {report.good_up_to}, {report.size - report.good_up_to} bytes are gone")
    return 0


def _end_before_damage(report: AofReport, is_last: bool, say: Say, disk: Disk) -> int:
    if not is_last:
        say(f"{report.path}: the time lies in a file that others follow; only the last one can be cut")
        return 1
    disk.truncate(report.path, report.stamp_offset)
    say(f"{report.path}: cut at offset {report.stamp_offset}, before what was written later")
    return 0


def main() -> None:
    """Run the program."""
    run_program("miniredis-check-aof", HELP, run)
