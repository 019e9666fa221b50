"""What an import or export tells its user: an error that stops it, or notes that it collects for the end."""

from __future__ import annotations

import argparse
import io
import sys
from collections import Counter
from collections.abc import Callable
from typing import Final

from redis import RedisError

from miniredis.embedded.errors import OpenError

MAX_EXAMPLES: Final = 3
MAX_SHOWN_LENGTH: Final = 60


class TransferError(Exception):
    """The work cannot go on; the message names the cause and what to do."""


def shown(value: object) -> str:
    """A value from a file or a server for a message: short, quoted, and without control characters."""
    text = value.decode("utf-8", "replace") if isinstance(value, bytes) else str(value)
    return repr(text if len(text) <= MAX_SHOWN_LENGTH else text[:MAX_SHOWN_LENGTH] + "...")


def counted(count: int, noun: str) -> str:
    return f"{count:,} {noun}" + ("" if count == 1 else "es" if noun.endswith("h") else "s")


class Findings:
    """Counts records by a reason, and keeps the first places of each."""

    def __init__(self) -> None:
        self._counts: Counter[str] = Counter()
        self._places: dict[str, list[str]] = {}

    def add(self, reason: str, place: str) -> None:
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


def run_program(parser: argparse.ArgumentParser, work: Callable[[], int]) -> int:
    """The exit status of `work`; what it cannot do ends it with one line and the status 2."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")  # the terminal may lack the letters of a file
    try:
        return work()
    except (TransferError, OpenError, RedisError) as problem:
        cause = str(problem)
    except BrokenPipeError:
        return 1
    except OSError as problem:
        cause = f"{problem.filename}: {problem.strerror}" if problem.filename else str(problem)
    except KeyboardInterrupt:
        print(f"{parser.prog}: interrupted", file=sys.stderr)
        return 130
    print(f"{parser.prog}: {cause}", file=sys.stderr)
    return 2
