"""`miniredis history PATH`, and what it shares with `miniredis restore`."""

import os
import sys
import time
from argparse import ArgumentParser
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Final

from miniredis.data_folder import names
from miniredis.data_folder.argument import ArgumentError, Kind, argument_of
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.folder import Directives, Folder
from miniredis.data_folder.settings import DamagedSettings, read_settings
from miniredis.formats.errors import FormatError
from miniredis.persistence.history.timeline import Flush, Timeline

PATH_HELP: Final = "the dir of a server, a folder of miniredis.open, or the manifest of an append-only file"
#: How often the files are read if a server moves them meanwhile.
ATTEMPTS: Final = 3


class HistoryError(Exception):
    """The message says why nothing was done."""


def settings_of(folder: str) -> Directives:
    try:
        return read_settings(Folder(folder))
    except (DamagedSettings, OSError) as problem:
        print(f"Left out: {problem}", file=sys.stderr)
        return {}


def find_manifest(path: str) -> str:
    """The absolute path of the manifest that a user means.  Raises HistoryError."""
    if os.path.isfile(path) and path.endswith(names.MANIFEST):
        return os.path.abspath(path)
    try:
        argument = argument_of(path)
        if argument.kind is Kind.SERVER:
            argument.demand_folder("name the dir of that server")
        if not os.path.exists(argument.path):
            raise HistoryError(f"{path} does not exist")
        if manifest := argument.manifest():
            return manifest
    except ArgumentError as problem:
        raise HistoryError(str(problem)) from None
    raise HistoryError(f"{path} has no append-only file. A history needs appendonly yes and aof-history-seconds")


def read_timeline(manifest_path: str, now_s: int) -> Timeline:
    """Raises HistoryError and OSError."""
    try:
        for _ in range(ATTEMPTS):
            timeline = Timeline(Disk(), manifest_path, now_s)
            if not timeline.problems:
                break
    except FormatError as problem:
        raise HistoryError(f"{manifest_path}: {problem}") from None
    for text in timeline.problems:
        print(f"Left out: {text}", file=sys.stderr)
    return timeline


def shown_time(time_s: int) -> str:
    """Local time, in a form that --to accepts."""
    try:
        return datetime.fromtimestamp(time_s, UTC).astimezone().isoformat(" ")
    except OverflowError, OSError, ValueError:
        return f"@{time_s}"


def shown_flush(flush: Flush) -> str:
    return f"{flush.command} at {'an unknown time' if flush.time_s is None else shown_time(flush.time_s)}"


def shown_spans(timeline: Timeline) -> str:
    lines = [f"  from {shown_time(first_s)} to {shown_time(last_s)}" for first_s, last_s in timeline.spans()]
    if not lines:
        return "No time can be restored. A history begins a second after aof-history-seconds is set."
    return "\n".join(["Times that can be restored:", *lines])


def main(words: Sequence[str]) -> int:
    parser = ArgumentParser(
        "miniredis history", description="Show the times that miniredis restore can go back to, and the flushes."
    )
    parser.add_argument("path", metavar="PATH", help=PATH_HELP)
    path = parser.parse_args(words).path
    try:
        timeline = read_timeline(find_manifest(path), int(time.time()))
    except (HistoryError, OSError) as problem:
        print(f"miniredis history: {problem}", file=sys.stderr)
        return 1
    print(shown_spans(timeline))
    print("Flushes:" if timeline.flushes else "No flushes.")
    for number, flush in enumerate(timeline.flushes, 1):
        print(f"  {number}: {shown_flush(flush)}")
    return 1 if timeline.problems else 0
