"""Versions of the indexes, aliases and dictionaries in a cluster, and the merging of two nodes' definitions.

Each such *item* gets a new version when it is created or deleted, when an alias gets another index, and when a
dictionary loses words.  The higher version wins.  Within a version an item only grows, by fields, synonyms or words, so
merging is their union.  An item that has a version but does not exist was deleted, perhaps by a flush.

Versions are notes (formats/notes.py): replicas and files have them with the definitions.
"""

from typing import Final

from miniredis.cluster.cluster import Cluster
from miniredis.formats.crc64 import crc64
from miniredis.modules.search.ft.catalog import Catalog
from miniredis.modules.search.ft.definitions import creation_commands, definition_words, field_words, synonym_commands
from miniredis.resp.encoder import encode_command

#: An item is named by one of these prefixes and its name.
INDEX: Final = b"ft-index:"
ALIAS: Final = b"ft-alias:"
DICTIONARY: Final = b"ft-dictionary:"
KINDS: Final = (INDEX, ALIAS, DICTIONARY)
#: The version of an item for which none is stored, such as one that a single server has created.
FIRST_VERSION: Final = 1
#: The number of deleted items that are remembered.
MAX_DELETED: Final = 10_000

#: The content of an item; the first word of a row says what it is.  No rows: the item does not exist.
type Rows = list[tuple[bytes, ...]]
OPTIONS: Final = b"options"
FIELD: Final = b"field"
SYNONYM: Final = b"synonym"
WORD: Final = b"word"
#: The least length of each kind of row.
ROW_WORDS: Final = {OPTIONS: 2, FIELD: 5, SYNONYM: 3, WORD: 2}


def name_of(item: bytes) -> bytes:
    return item.partition(b":")[2]


def _words(rows: Rows, kind: bytes) -> list[list[bytes]]:
    return [list(row[1:]) for row in rows if row[0] == kind]


class Versions:
    def __init__(self, catalog: Catalog, cluster: Cluster) -> None:
        self.catalog = catalog
        self.world = cluster.world
        #: Indexes that were just dropped with their documents, and until when merges leave them out: a node that
        #: merged the drop before it got the command would keep its documents.
        self.dropping: dict[bytes, int] = {}
        self._summary: tuple[int, dict[bytes, bytes]] = -1, {}

    def item_of(self, argv: list[bytes]) -> bytes:
        """The item that a command changes."""
        command = argv[0].upper()
        if b"ALIAS" in command:
            return ALIAS + argv[1]
        if b"DICT" in command:
            return DICTIONARY + argv[1]
        entry = None if b"CREATE" in command else self.catalog.find(argv[1])
        return INDEX + (argv[1] if entry is None else entry.definition.name)

    def exists(self, item: bytes) -> bool:
        catalog = self.catalog
        if item.startswith(DICTIONARY):
            return name_of(item) in catalog.dictionaries
        return name_of(item) in (catalog.entries if item.startswith(INDEX) else catalog.aliases)

    def of(self, item: bytes) -> int:
        """The version of an item; 0 if this node has never heard of it."""
        text = self.world.notes.texts.get(item, b"")
        return int(text) if text.isdigit() else FIRST_VERSION if self.exists(item) else 0

    def after(self, version: int) -> int:
        """A new version: the time, and random bits for nodes that choose one in the same millisecond."""
        return max(self.catalog.engine.time.wall_ms(), (version >> 16) + 1) << 16 | self.world.random.getrandbits(16)

    def put(self, item: bytes, version: int) -> list[bytes]:
        """Set a version; return the command to log."""
        self.catalog.changes += 1
        return self.world.notes.put(item, b"%d" % version)

    def items(self) -> list[bytes]:
        """All items, the deleted ones too; indexes come before their aliases."""
        catalog = self.catalog
        tables = zip(KINDS, ([*catalog.entries], [*catalog.aliases], [*catalog.dictionaries]), strict=True)
        found = [kind + name for kind, table in tables for name in table]
        return [*found, *[item for item in self.world.notes.texts if item.startswith(KINDS) and not self.exists(item)]]

    def tidy(self) -> None:
        """On a primary: give every item a note, so that a flush leaves a trace; forget the oldest deleted ones."""
        items = self.items()
        for item in items:
            if item not in self.world.notes.texts:
                self.world.put_note(item, b"%d" % FIRST_VERSION)
        for item in sorted([item for item in items if not self.exists(item)], key=self.of)[:-MAX_DELETED]:
            self.world.put_note(item, b"")

    def forget_all(self) -> None:
        for item in self.items():
            self.world.notes.put(item, b"")

    def rows(self, item: bytes) -> Rows:
        catalog, name = self.catalog, name_of(item)
        if not self.exists(item):
            return []
        if item.startswith(ALIAS):
            return [(WORD, catalog.aliases[name].definition.name)]
        if item.startswith(DICTIONARY):
            return [(WORD, word) for word in catalog.dictionaries[name] or [b""]]
        definition = catalog.entries[name].definition
        return [
            (OPTIONS, *definition_words(definition)),
            *[(FIELD, *field_words(field, definition.on_json)) for field in definition.fields],
            *[(SYNONYM, group, word) for word, groups in definition.synonyms.items() for group in groups],
        ]

    def summary(self) -> dict[bytes, bytes]:
        """For each item a digest of its version and content."""
        if self._summary[0] != self.catalog.changes:
            self._summary = self.catalog.changes, {item: self._digest(item) for item in self.items()}
        return self._summary[1]

    def _digest(self, item: bytes) -> bytes:
        if item.startswith(DICTIONARY):
            words = self.catalog.dictionaries.get(name_of(item), ())
            return b"%d %d %d" % (self.of(item), len(words), sum(map(crc64, words)))
        rows = b"".join([encode_command(list(row)) for row in sorted(self.rows(item))])
        return b"%d %d" % (self.of(item), crc64(rows))

    def merging(self, item: bytes, version: int, theirs: Rows) -> list[list[bytes]] | None:
        """The commands that merge another node's item into ours; None if ours stays, with its version."""
        own_version, ours, name = self.of(item), self.rows(item), name_of(item)
        if version < own_version or (version == own_version and not ours):
            return None
        if item.startswith(INDEX):
            return self._merging_index(name, ours, theirs, is_newer=version > own_version)
        old, new = {row[1] for row in ours}, {row[1] for row in theirs}
        if version == own_version and new:
            new |= old
        if item.startswith(DICTIONARY):
            changes = (b"FT.DICTADD", new - old), (b"FT.DICTDEL", old - new)
            return [[command, name, *sorted(words)] for command, words in changes if words]
        if max(new, default=None) == max(old, default=None):
            return []
        if not new:
            return [[b"FT.ALIASDEL", name]]
        return [[b"FT.ALIASUPDATE", name, max(new)]] if max(new) in self.catalog.entries else None

    def _merging_index(self, name: bytes, ours: Rows, theirs: Rows, *, is_newer: bool) -> list[list[bytes]] | None:
        entry = self.catalog.entries.get(name)
        if not theirs:
            if entry is not None and entry.definition.temporary_seconds and not is_newer:
                return None  # it expires on each shard by itself, with that shard's documents
            return [] if entry is None else [[b"FT.DROPINDEX", name]]
        wanted = theirs if is_newer else _union(ours, theirs)
        if entry is not None and (known := set(ours)) <= set(wanted):
            wanted = [row for row in wanted if row not in known]
            commands = [[b"FT.ALTER", name, b"SCHEMA", b"ADD", *words] for words in _words(wanted, FIELD)]
        else:
            commands = creation_commands(name, list(wanted[0][1:]), _words(wanted, FIELD))
            if entry is not None:
                aliases = [[b"FT.ALIASADD", alias, name] for alias in entry.aliases]
                commands = [[b"FT.DROPINDEX", name], *commands, *aliases]
        return commands + synonym_commands(name, [(words[0], words[1]) for words in _words(wanted, SYNONYM)])


def _union(ours: Rows, theirs: Rows) -> Rows:
    """Of two fields with one name, or two rows of options, every node chooses the same."""
    chosen: dict[tuple[bytes, ...], tuple[bytes, ...]] = {}
    for row in ours + theirs:
        key = (OPTIONS,) if row[0] == OPTIONS else (FIELD, row[3]) if row[0] == FIELD else row
        chosen[key] = max(row, chosen.get(key, row))
    return list(chosen.values())
