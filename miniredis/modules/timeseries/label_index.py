"""Finds the series of a database by their labels: an inverted index from each label's name and value to keys."""

from collections.abc import Iterator
from typing import cast

from miniredis.datatypes.key_index import KeyIndex
from miniredis.datatypes.table import Table
from miniredis.modules.timeseries.series_data import SeriesData


def _pair(name: bytes, text: bytes) -> bytes:
    return b"%d %d %b%b" % (len(name), len(text), name, text)


def _split(pairs: bytes) -> Iterator[bytes]:
    start = 0
    while start < len(pairs):
        head_end = pairs.index(b" ", pairs.index(b" ", start) + 1) + 1
        end = head_end + sum(map(int, pairs[start:head_end].split()))
        yield pairs[start:end]
        start = end


class LabelIndex(KeyIndex):
    """The first series with labels creates it, so a database without one pays nothing for it.

    It shares no object with the series, since defragmentation could not move that.
    """

    def __init__(self) -> None:
        #: By key: its pairs of name and value, joined.
        self._pairs = Table()
        #: By pair: a table of keys, or the only key.  Many values belong to a single series.
        self._keys = Table()
        self._table_bytes = 0

    def memory(self) -> int:
        return self._pairs.contents_memory() + self._keys.contents_memory() + self._table_bytes

    def stored(self, key: bytes, value: object) -> None:
        self.removed(key)
        if not isinstance(value, SeriesData) or not value.labels:
            return
        pairs = [_pair(name, text) for name, text in value.labels.items()]
        self._pairs.set(key, b"".join(pairs))
        for pair in pairs:
            known = self._keys.get(pair)
            if known is None:
                self._keys.set(pair, key)
                continue
            if isinstance(known, Table):
                table = known
                self._table_bytes -= table.memory()
            else:
                table = Table()
                table.set(cast(bytes, known), b"")
                self._keys.set(pair, table)
            table.set(key, b"")
            self._table_bytes += table.memory()

    def removed(self, key: bytes) -> None:
        pairs = self._pairs.pop(key)
        if pairs is None:
            return
        for pair in _split(cast(bytes, pairs)):
            known = self._keys.get(pair)
            if not isinstance(known, Table):
                self._keys.discard(pair)
                continue
            self._table_bytes -= known.memory()
            known.discard(key)
            if known.size() > 1:
                self._table_bytes += known.memory()
            else:
                self._keys.set(pair, known.keys()[0])

    def candidates(self, required: list[tuple[bytes, list[bytes]]]) -> list[bytes]:
        """All keys that have, for each of these labels, one of its values, and maybe others."""
        choices: list[list[object]] = []
        for name, texts in required:
            found = [self._keys.get(_pair(name, text)) for text in texts]
            choices.append([part for part in found if part is not None])
        if not choices:
            return self._pairs.keys()
        if len(choices) > 1:
            choices.sort(key=_count)
        keys: list[bytes] = []
        for part in choices[0]:
            keys.extend(part.keys() if isinstance(part, Table) else [cast(bytes, part)])
        for parts in choices[1:]:
            only = parts[0] if len(parts) == 1 else None
            if isinstance(only, Table):
                keys = only.choose(keys, wanted=True)
        return keys


def _count(parts: list[object]) -> int:
    return sum([part.size() if isinstance(part, Table) else 1 for part in parts])
