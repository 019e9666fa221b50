"""Sorts more keys than should be held in memory: an external merge sort."""

import heapq
import json
import re
import tempfile
from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Any, Final

#: Items that are sorted in memory at a time, and that are read at a time from each sorted run.
RUN_ITEMS: Final = 20_000
PAGE_ITEMS: Final = 100
_DIGITS: Final = re.compile(rb"\d+")
_SORTABLE: Final = re.compile(rb"0.(\d+)", re.DOTALL)


class Spool:
    """A temporary file of values that JSON can hold, which are read back by their places."""

    def __init__(self) -> None:
        self._file = tempfile.TemporaryFile()  # noqa: SIM115

    def __enter__(self) -> Spool:
        return self

    def __exit__(self, *problem: object) -> None:
        self._file.close()

    def write(self, value: Any) -> tuple[int, int]:
        text = json.dumps(value, ensure_ascii=False, check_circular=False, separators=(",", ":"))
        return self._file.seek(0, 2), self._file.write(text.encode("utf-8", "surrogatepass"))

    def read(self, place: tuple[int, int]) -> Any:
        self._file.seek(place[0])
        return json.loads(self._file.read(place[1]).decode("utf-8", "surrogatepass"))


def sorted_on_disk(items: Iterable[Any]) -> Iterator[Any]:
    """Items must come back from JSON as they were: texts or lists, but no tuples."""
    rest = iter(items)
    with Spool() as spool:
        runs = []
        while len(run := sorted(islice(rest, RUN_ITEMS))) == RUN_ITEMS:
            runs.append([spool.write(run[at : at + PAGE_ITEMS]) for at in range(0, RUN_ITEMS, PAGE_ITEMS)])
            del run
        yield from heapq.merge(run, *((item for page in pages for item in spool.read(page)) for pages in runs))


def in_natural_order(names: Iterable[bytes]) -> Iterator[bytes]:
    """Sorts `item:9` before `item:10`: while they are sorted, each run of digits has its length before it."""
    sortable = (_sortable(name) if name.isdigit() else _DIGITS.sub(_sortable_match, name) for name in names)
    for text in sorted_on_disk(each.decode("latin-1") for each in sortable):
        each = text.encode("latin-1")
        yield each[2:] if each[:1] == b"0" and each[2:].isdigit() else b"".join(_SORTABLE.split(each))


def _sortable(digits: bytes) -> bytes:
    return b"0%c%b" % (min(len(digits), 255), digits)


def _sortable_match(digits: re.Match[bytes]) -> bytes:
    return _sortable(digits[0])
