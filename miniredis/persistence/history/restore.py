"""`miniredis restore PATH --to TIME NEW`: copies a log, up to some moment, to a new folder."""

import os
import re
import shutil
import sys
import tempfile
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final

from miniredis.data_folder import names
from miniredis.data_folder.copying import keep_line_ends, pass_on_settings, take_file
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.folder import Directives
from miniredis.formats.manifest import BASE, INCREMENT, Manifest, ManifestEntry
from miniredis.persistence.checks.check_aof import check_aof
from miniredis.persistence.history.archive import path_in
from miniredis.persistence.history.show import (
    ATTEMPTS,
    PATH_HELP,
    HistoryError,
    find_manifest,
    read_timeline,
    settings_of,
    shown_flush,
    shown_spans,
    shown_time,
)
from miniredis.persistence.history.timeline import Point, Timeline

TIME_FORMS: Final = (
    '"10 minutes ago", "yesterday 14:05", "2030-01-31 14:05:00" (local, unless a zone follows) or @UNIX-SECONDS'
)
UNITS_S: Final = {"second": 1, "minute": 60, "hour": 3600, "hr": 3600, "day": 86400, "week": 604800}
#: The new folder has the default names, so that a server without configuration loads it.
PREFIX: Final = names.PREFIX.encode()

#: Gets a restored folder, its moment, the present and whether to shift expiries; returns a sentence for the user.
type ReviewExpiries = Callable[[str, int, int, bool], str]


def parse_time(text: str, now_s: int) -> int:
    """Raises HistoryError."""
    text = text.strip()
    if text.lower() == "now":
        return now_s
    if found := re.fullmatch(r"([0-9]{1,12}|an? ) *([a-z]+?)s? +ago", text.lower()):
        for unit, seconds in UNITS_S.items():
            if found[2] in (unit, unit[0], unit[:3]) and not text.lower().endswith("ms ago"):
                return now_s - (int(found[1]) if found[1].isdigit() else 1) * seconds
    if re.fullmatch("@[0-9]{1,18}", text):
        return int(text[1:])
    try:
        plain = re.sub(r"(?i) *(UTC|GMT|Z)$", "+00:00", re.sub(r" +(?=[+-][0-9:]+$)", "", text))
        if found := re.fullmatch(r"(?i)(?=.)(today|yesterday|) *(?:at +)?([0-9]{1,2}:.+)?", plain):
            clock = datetime.fromisoformat("2000-01-01 " + re.sub(r"^(?=.:)", "0", found[2] or "00:00")).timetz()
            day = datetime.fromtimestamp(now_s, clock.tzinfo) - timedelta(days=found[1].lower() == "yesterday")
            return int((datetime.combine(day, clock) if found[2] else day).timestamp())
        return int(datetime.fromisoformat(plain).timestamp())
    except ValueError, OverflowError, OSError:
        raise HistoryError(f"{text!r} is not a time. Write {TIME_FORMS}") from None


def write_folder(disk: Disk, point: Point, new: str, settings: Directives, review: Callable[[str, bool], None]) -> None:
    """Create a private folder with the log up to this point, or nothing.  Raises HistoryError, OSError.

    `review` gets the folder before it has its name, and whether any key may have an expiry.
    """
    parent, name = os.path.split(new)
    disk.make_folder(parent)
    temporary = tempfile.mkdtemp(".tmp", f"{name}.", parent)
    try:
        folder = os.path.join(temporary, names.LOG_FOLDER)
        disk.make_folder(folder)
        manifest = Manifest()
        manifest.record = point.generation.record
        keep_line_ends(disk, folder)
        if (base := point.generation.base) is not None:
            manifest.base = ManifestEntry(names.base(PREFIX, 1, base.name.endswith(b".rdb")), 1, BASE)
        for entry in point.generation.segments:
            own_name = b".".join([PREFIX, *entry.name.split(b".")[-3:]])
            manifest.segments.append(ManifestEntry(own_name, entry.sequence, INCREMENT))
        for _ in range(point.increment + 1):
            number = manifest.next_increment_sequence()
            manifest.increments.append(ManifestEntry(names.increment(PREFIX, number), number, INCREMENT))
        has_expiries = False
        for old, entry in zip(point.generation.files(), manifest.files(), strict=False):
            source, is_last = path_in(point.folder, old), entry is manifest.increments[-1]
            size = point.offset if is_last else max(disk.size(source), old.size)
            take_file(disk, source, path_in(folder, entry), links=False, size=size)
            report = check_aof(path_in(folder, entry))
            if report.problem:
                raise HistoryError(f"{source} is damaged: {report.problem}")
            has_expiries = has_expiries or report.has_expiries
            entry.size = -1 if is_last else size
        disk.replace(os.path.join(folder, PREFIX.decode() + names.MANIFEST), manifest.format(checksum=True))
        pass_on_settings(disk, settings, temporary)
        review(temporary, has_expiries)
        disk.put_in_place(temporary, new)
    finally:
        shutil.rmtree(temporary, ignore_errors=True)


def _choose(timeline: Timeline, options: Namespace, now_s: int) -> tuple[Point, int | None, str]:
    """The point that the options mean, its time, and words for it."""
    if options.to is not None:
        moment_s = parse_time(options.to, now_s)
        point = timeline.point_at(moment_s)
        if point is None:
            raise HistoryError(f"{shown_time(moment_s)} is out of reach. {shown_spans(timeline)}")
        return point, moment_s, f"of {shown_time(moment_s)}"
    flushes = timeline.flushes
    if not flushes:
        raise HistoryError(f"the history has no flush. {shown_spans(timeline)}")
    if options.before_flush and timeline.may_lack_last_flush:
        raise HistoryError("the last flush may be in what was left out. Choose one with --before-flush-number")
    number = len(flushes) if options.before_flush else options.before_flush_number
    if not 1 <= number <= len(flushes):
        raise HistoryError(f"the flushes have the numbers 1 to {len(flushes)}")
    flush = flushes[number - 1]
    if flush.time_s is None and options.shift_expiries:
        raise HistoryError("the time of that flush is unknown, so expiries cannot be shifted")
    return flush.point, flush.time_s, f"from before {shown_flush(flush)}"


def _restore(options: Namespace, now_s: int, review_expiries: ReviewExpiries | None) -> str:
    manifest_path, new = find_manifest(options.path), os.path.abspath(options.new)
    if os.path.lexists(new):
        raise HistoryError(f"{new} exists. Name a new folder")
    old = Path(manifest_path).parent if os.path.isfile(options.path) else Path(options.path)
    if Path(new).resolve().is_relative_to(old.resolve()):
        raise HistoryError(f"{new} is inside {old}. Name a folder outside it")
    if options.to is not None:
        parse_time(options.to, now_s)  # before the slow part
    settings = settings_of(os.path.dirname(os.path.dirname(manifest_path)))
    attempts, notes = ATTEMPTS, []

    def review(folder: str, has_expiries: bool) -> None:
        if review_expiries is not None and (has_expiries or options.shift_expiries):
            notes.append(review_expiries(folder, moment_s or 0, now_s, options.shift_expiries))

    while True:
        point, moment_s, words = _choose(read_timeline(manifest_path, now_s), options, now_s)
        try:
            write_folder(Disk(), point, new, settings, review)
        except FileNotFoundError:  # a server may have moved the files
            attempts -= 1
            if not attempts:
                raise
        else:
            return "\n".join([f"{new} has the data {words}.", *filter(None, notes)])


def main(words: Sequence[str], review_expiries: ReviewExpiries | None = None) -> int:
    """app/programs/restore.py passes `review_expiries`, which needs a whole engine."""
    parser = ArgumentParser(
        "miniredis restore", description="Write the data of an earlier time to a new folder. PATH is only read."
    )
    parser.add_argument("path", metavar="PATH", help=PATH_HELP)
    parser.add_argument("new", metavar="NEW", help="the folder to create")
    when = parser.add_mutually_exclusive_group(required=True)
    when.add_argument("--to", metavar="TIME", help=TIME_FORMS)
    when.add_argument("--before-flush", action="store_true", help="just before the last FLUSHALL or FLUSHDB")
    when.add_argument("--before-flush-number", metavar="N", type=int, help="before a flush of miniredis history")
    parser.add_argument("--shift-expiries", action="store_true", help="give keys the time to live that they had then")
    options = parser.parse_args(words)
    try:
        print(_restore(options, int(time.time()), review_expiries))
    except (HistoryError, OSError) as problem:
        print(f"miniredis restore: {problem}", file=sys.stderr)
        return 1
    return 0
