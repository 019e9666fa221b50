"""`miniredis restore PATH --to TIME NEW`: copies a log, up to some moment, to a new folder."""

from __future__ import annotations

import os
import re
import shutil
import sys
import tempfile
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Sequence
from datetime import datetime
from pathlib import Path
from typing import Final

from miniredis.formats.manifest import BASE, INCREMENT, Manifest, ManifestEntry
from miniredis.persistence.checks.check_aof import check_aof
from miniredis.persistence.disk import Disk
from miniredis.persistence.history.archive import copy_in_steps, path_in
from miniredis.persistence.history.show import (
    ATTEMPTS,
    PATH_HELP,
    HistoryError,
    find_manifest,
    read_timeline,
    shown_flush,
    shown_spans,
    shown_time,
)
from miniredis.persistence.history.timeline import Point, Timeline

TIME_FORMS: Final = '"10 minutes ago", "2030-01-31 14:05:00" (local, unless a zone follows) or @UNIX-SECONDS'
UNITS_S: Final = {"second": 1, "minute": 60, "hour": 3600, "day": 86400, "week": 604800}
#: The new folder has the default names, so that a server without configuration loads it.
LOG_FOLDER: Final = "appendonlydir"
PREFIX: Final = b"appendonly.aof"


def parse_time(text: str, now_s: int) -> int:
    """Raises HistoryError."""
    text = text.strip()
    if found := re.fullmatch(rf"([0-9]{{1,12}}) *({'|'.join(UNITS_S)})s? +ago", text.lower()):
        return now_s - int(found[1]) * UNITS_S[found[2]]
    if re.fullmatch("@[0-9]{1,18}", text):
        return int(text[1:])
    try:
        return int(datetime.fromisoformat(text).timestamp())
    except (ValueError, OverflowError, OSError):
        raise HistoryError(f"{text!r} is not a time. Write {TIME_FORMS}") from None


def write_folder(disk: Disk, point: Point, new: str) -> None:
    """Create a private folder with the log up to this point, or nothing.  Raises HistoryError, OSError."""
    parent, name = os.path.split(new)
    disk.make_folder(parent)
    temporary = tempfile.mkdtemp(".tmp", f"{name}.", parent)
    try:
        folder = os.path.join(temporary, LOG_FOLDER)
        disk.make_folder(folder)
        manifest = Manifest()
        if (base := point.generation.base) is not None:
            form = b"rdb" if base.name.endswith(b".rdb") else b"aof"
            manifest.base = ManifestEntry(b"%b.1.base.%b" % (PREFIX, form), 1, BASE)
        for number in range(1, point.increment + 2):
            manifest.increments.append(ManifestEntry(b"%b.%d.incr.aof" % (PREFIX, number), number, INCREMENT))
        for old, entry in zip(point.generation.files(), manifest.files(), strict=False):
            source, is_last = path_in(point.folder, old), entry is manifest.increments[-1]
            size = point.offset if is_last else max(disk.size(source), old.size)
            for _ in copy_in_steps(disk, source, path_in(folder, entry), size):
                pass
            if problem := check_aof(path_in(folder, entry)).problem:
                raise HistoryError(f"{source} is damaged: {problem}")
            entry.size = -1 if is_last else size
        disk.replace(os.path.join(folder, PREFIX.decode() + ".manifest"), manifest.format(checksum=True))
        disk.sync_folder(temporary)
        disk.rename(temporary, new)
    finally:
        shutil.rmtree(temporary, ignore_errors=True)
    disk.sync_folder(parent)


def _choose(timeline: Timeline, options: Namespace, now_s: int) -> tuple[Point, str]:
    """The point that the options mean, and words for it."""
    if options.to is not None:
        moment_s = parse_time(options.to, now_s)
        point = timeline.point_at(moment_s)
        if point is None:
            raise HistoryError(f"{shown_time(moment_s)} is out of reach. {shown_spans(timeline)}")
        return point, f"of {shown_time(moment_s)}"
    flushes = timeline.flushes
    if not flushes:
        raise HistoryError(f"the history has no flush. {shown_spans(timeline)}")
    if options.before_flush and timeline.may_lack_last_flush:
        raise HistoryError("the last flush may be in what was left out. Choose one with --before-flush-number")
    number = len(flushes) if options.before_flush else options.before_flush_number
    if not 1 <= number <= len(flushes):
        raise HistoryError(f"the flushes have the numbers 1 to {len(flushes)}")
    return flushes[number - 1].point, f"from before {shown_flush(flushes[number - 1])}"


def _restore(options: Namespace, now_s: int) -> str:
    manifest_path, new = find_manifest(options.path), os.path.abspath(options.new)
    if os.path.lexists(new):
        raise HistoryError(f"{new} exists. Name a new folder")
    old = Path(manifest_path).parent if os.path.isfile(options.path) else Path(options.path)
    if Path(new).resolve().is_relative_to(old.resolve()):
        raise HistoryError(f"{new} is inside {old}. Name a folder outside it")
    if options.to is not None:
        parse_time(options.to, now_s)  # before the slow part
    attempts = ATTEMPTS
    while True:
        point, words = _choose(read_timeline(manifest_path, now_s), options, now_s)
        try:
            write_folder(Disk(), point, new)
        except FileNotFoundError:  # a server may have moved the files
            attempts -= 1
            if not attempts:
                raise
        else:
            return f"{new} has the data {words}."


def main(words: Sequence[str]) -> int:
    parser = ArgumentParser(
        "miniredis restore", description="Write the data of an earlier time to a new folder. PATH is only read."
    )
    parser.add_argument("path", metavar="PATH", help=PATH_HELP)
    parser.add_argument("new", metavar="NEW", help="the folder to create")
    when = parser.add_mutually_exclusive_group(required=True)
    when.add_argument("--to", metavar="TIME", help=TIME_FORMS)
    when.add_argument("--before-flush", action="store_true", help="just before the last FLUSHALL or FLUSHDB")
    when.add_argument("--before-flush-number", metavar="N", type=int, help="before a flush of miniredis history")
    options = parser.parse_args(words)
    try:
        print(_restore(options, int(time.time())))
    except (HistoryError, OSError) as problem:
        print(f"miniredis restore: {problem}", file=sys.stderr)
        return 1
    return 0
