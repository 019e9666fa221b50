"""What an import or export tells its user: an error that stops it, or notes that it collects for the end."""

import argparse
import gc
import io
import re
import shlex
import sys
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, Final

from redis import RedisError
from tqdm import tqdm

from miniredis.data_folder.argument import ArgumentError
from miniredis.embedded.errors import OpenError

MAX_EXAMPLES: Final = 3
MAX_REASONS: Final = 30
MAX_SHOWN_LENGTH: Final = 60


class TransferError(Exception):
    """The work cannot go on; the message names the cause and what to do."""


def shown(value: object) -> str:
    """A value from a file or a server for a message: short, quoted, and without control characters."""
    text = value.decode("utf-8", "replace") if isinstance(value, bytes) else str(value)
    return repr(text if len(text) <= MAX_SHOWN_LENGTH else text[:MAX_SHOWN_LENGTH] + "...")


def as_option(option: str, word: str) -> str:
    """An option with its value, as it is typed in a shell.  Double quotes work on Windows too."""
    joint = "=" if word.startswith("-") else " "
    if not word.isprintable():
        word = shown(word)
    elif not re.fullmatch(r"[\w@+=:,./-]+", word):
        word = shlex.quote(word) if re.search(r'["$`!\\]', word) else f'"{word}"'
    return option + joint + word


def type_option(column: str, type_: str) -> str:
    return as_option("--type", f"{column}={type_}")


def counted(count: int, noun: str) -> str:
    return f"{count:,} {noun}" + ("" if count == 1 else "es" if noun.endswith("h") else "s")


class Notes:
    """Tells the user what was decided about the file, each thing once, though the file is read several times."""

    def __init__(self, say: Callable[[str], object]) -> None:
        self._say = say
        self._told: set[object] = set()

    def add(self, text: str, once: object = None) -> None:
        """Of the notes with the same `once`, only the first is told."""
        if (once or text) not in self._told:
            self._told.add(once or text)
            self._say(text)

    def converted(self, column: str, what: str, line: int, cell: str, result: str | None) -> None:
        """Show a conversion by its first cell in each column."""
        if (column, what) not in self._told:
            becomes = "is left out" if result is None else f"becomes {shown(result)}"
            self.add(f"{shown(column)} is read {what}: {shown(cell)} {becomes} (line {line})", (column, what))


def progress(title: str, total: int | None = None) -> Any:
    """A bar that shows on a terminal, if the work takes a while."""
    return tqdm(None, title, total, leave=False, unit=" records", unit_scale=True, disable=None, delay=0.3)


class Findings:
    """Counts records by a reason, and keeps the first places of each."""

    def __init__(self) -> None:
        self._counts: Counter[str] = Counter()
        self._places: dict[str, list[str]] = {}

    def add(self, reason: str, place: str) -> None:
        if reason not in self._counts and len(self._counts) >= MAX_REASONS:
            reason = "other reasons"
        self._counts[reason] += 1
        if self._counts[reason] <= MAX_EXAMPLES:
            self._places.setdefault(reason, []).append(place)

    def total(self) -> int:
        return self._counts.total()

    def lines(self) -> list[str]:
        return [
            f"  {count:,}: {reason} ({', '.join(self._places[reason])}{', ...' if count > MAX_EXAMPLES else ''})"
            for reason, count in self._counts.most_common()
        ]


@contextmanager
def _rare_collections() -> Iterator[None]:
    """A batch has thousands of lists and no cycles, and the garbage collector would walk each of them several times."""
    thresholds = gc.get_threshold()
    gc.set_threshold(100_000)
    try:
        yield
    finally:
        gc.set_threshold(*thresholds)


def run_program(parser: argparse.ArgumentParser, work: Callable[[], int]) -> int:
    """The exit status of `work`; what it cannot do ends it with one line and the status 2."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")  # the terminal may lack the letters of a file
    try:
        with _rare_collections():
            return work()
    except (TransferError, ArgumentError, OpenError, RedisError) as problem:
        cause = str(problem)
    except MemoryError:
        cause = "there is not enough memory; a record may be very large, or lack a closing bracket"
    except BrokenPipeError:
        return 1
    except UnicodeEncodeError as problem:
        cause = f"{shown(problem.object)} is not valid Unicode"
    except OSError as problem:
        cause = f"{problem.filename}: {problem.strerror}" if problem.filename else str(problem)
    except KeyboardInterrupt:
        print(f"{parser.prog}: interrupted", file=sys.stderr)
        return 130
    print(f"{parser.prog}: {cause}", file=sys.stderr)
    return 2
