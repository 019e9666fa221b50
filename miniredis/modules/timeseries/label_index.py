"""Finds the series of a database by their labels: an inverted index from each label's name and value to keys."""

from __future__ import annotations

from miniredis.keyspace.database import Database
from miniredis.keyspace.key_index import KeyIndex
from miniredis.modules.timeseries.label_options import LabelFilter
from miniredis.modules.timeseries.series import Series


class LabelIndex(KeyIndex):
    """The first query creates it, so a database without such queries pays nothing for it."""

    def __init__(self) -> None:
        self.labels: dict[bytes, dict[bytes, bytes]] = {}
        # Many values belong to a single series, and a set would take several times the memory of its key.
        self._keys: dict[bytes, dict[bytes, bytes | set[bytes]]] = {}

    def stored(self, key: bytes, value: object) -> None:
        labels = value.labels if isinstance(value, Series) else None
        if labels is self.labels.get(key):
            return
        self.removed(key)
        if not labels:
            return
        self.labels[key] = labels
        for name, text in labels.items():
            by_value = self._keys.setdefault(name, {})
            known = by_value.get(text)
            if isinstance(known, set):
                known.add(key)
            else:
                by_value[text] = key if known is None else {known, key}

    def removed(self, key: bytes) -> None:
        if key not in self.labels:
            return
        for name, text in self.labels.pop(key).items():
            by_value = self._keys[name]
            known = by_value[text]
            if isinstance(known, set) and len(known) > 1:
                known.remove(key)
            elif len(by_value) > 1:
                del by_value[text]
            else:
                del self._keys[name]

    def candidates(self, filters: list[LabelFilter]) -> list[bytes]:
        """The keys that pass the most selective of the filters that require values; all keys without one."""
        fewest: list[bytes | set[bytes]] | None = None
        least = 0
        for each in filters:
            if each.requires_values:
                by_value = self._keys.get(each.name, {})
                parts = [by_value[text] for text in each.values if text is not None and text in by_value]
                count = sum([len(part) if isinstance(part, set) else 1 for part in parts])
                if fewest is None or count < least:
                    fewest, least = parts, count
        if fewest is None:
            return list(self.labels)
        keys: list[bytes] = []
        for part in fewest:
            keys.extend(part if isinstance(part, set) else [part])
        return keys


def matching(db: Database, filters: list[LabelFilter]) -> list[tuple[bytes, Series]]:
    """The series with labels that match the filters, sorted by key."""
    index = db.key_index
    if not isinstance(index, LabelIndex):
        index = LabelIndex()
        for key, value in db.table.items():
            index.stored(key, value)
        db.key_index = index
    keys = index.candidates(filters)
    for each in filters:
        name, values, differs = each.name, each.values, each.differs
        keys = [key for key in keys if (index.labels[key].get(name) in values) != differs]
    found: list[tuple[bytes, Series]] = []
    for key in sorted(keys):
        value = db.table.get(key)
        if isinstance(value, Series) and not db.is_expired(key):
            found.append((key, value))
    return found
