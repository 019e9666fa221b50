"""The indexes of one server: find them by name or alias, and keep them up to date with the keys."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from typing import Final

from miniredis.datatypes.hashes import HashValue
from miniredis.dispatch.acl.acl_users import KeyPattern
from miniredis.dispatch.executor import Engine
from miniredis.keyspace.field_expiry import settle_fields
from miniredis.keyspace.key_prefixes import KeyPrefixes
from miniredis.modules.search.base.object_sizes import DICTIONARY_BYTES
from miniredis.modules.search.base.schema import NUMERIC, Definition
from miniredis.modules.search.base.values import parsed_number
from miniredis.modules.search.expr.document_filter import DocumentFilter
from miniredis.modules.search.ft.key_listener import IndexedKeys, KeyListener
from miniredis.modules.search.ft.key_scan import KeyScan
from miniredis.modules.search.ft.result_cursors import ResultCursors
from miniredis.modules.search.ft.sources import JsonSource, Source
from miniredis.modules.search.index.definition import LANGUAGES
from miniredis.modules.search.index.libraries import missing_libraries
from miniredis.modules.search.index.long_documents import LongDocument, is_long
from miniredis.modules.search.index.memory import MemoryTotal
from miniredis.modules.search.index.search_index import CannotIndex, Cleaning, SearchIndex
from miniredis.modules.search.index.shared_values import trim_caches
from miniredis.resp.errors import ReplyError

#: The pause between two slices of filling or cleaning an index.
PAUSE_SECONDS: Final = 0.002
#: The same if no client has run a command since the last slice: only a turn of the reactor.
IDLE_PAUSE_SECONDS: Final = 0.000_001
POSTINGS_AT_ONCE: Final = 2000


class Entry:
    """An index with its state and statistics."""

    def __init__(self, definition: Definition, catalog: Catalog) -> None:
        self._catalog = catalog
        #: The index as it is now; see `index`.
        self.current_index = SearchIndex(definition)
        #: A document that is being indexed in steps, and the keys that have changed since: they wait for it.
        self.long_document: LongDocument | None = None
        self.changed_keys: OrderedDict[bytes, None] = OrderedDict()
        self.definition = definition
        self.filter = DocumentFilter(definition.filter) if definition.filter else None
        self.aliases: list[bytes] = []
        #: How often commands have named the index, and when a TEMPORARY one was used last.
        self.uses: int = 0
        self.used_ns: int = 0
        self.indexing_ns: int = 0
        self.dialects: int = 0
        #: The last scan over the existing keys.
        self.scan: KeyScan | None = None
        #: Queries wait for the scan: the index was complete before its documents were loaded, so clients rely on it.
        self.awaits_scan = False
        #: Removes the postings of deleted documents in slices.
        self.cleaning: Cleaning | None = None
        #: After an ALTER, documents up to this number must be indexed again.
        self.stale_number: int = 0

    @property
    def index(self) -> SearchIndex:
        """The index after all changes of its documents.

        This may take long if it `is_incomplete`; call `catch_up` before, to let other clients run.
        """
        while self.is_incomplete():
            self.catch_up()
        return self.current_index

    def finish(self) -> None:
        """Index all changes of documents; also needed before the definition is changed."""
        while self.is_behind():
            self.catch_up()

    def is_behind(self) -> bool:
        """Whether some changes of documents are not in the index yet."""
        return self.long_document is not None or len(self.changed_keys) > 0

    def is_scanning(self) -> bool:
        return self.scan is not None and not self.scan.is_done()

    def is_incomplete(self) -> bool:
        """Whether queries must wait.  An index that was dropped while they waited has no scan."""
        return (self.awaits_scan and (self.scan is None or not self.scan.is_done())) or self.is_behind()

    def catch_up(self) -> None:
        """Index changes or existing keys for a slice of time.  Raises an error reply if the index was dropped."""
        if self.is_behind():
            self._catalog.catch_up(self)
        elif self.scan is not None:
            self._catalog.fill_slice(self, self.scan)
        elif self.awaits_scan:
            raise ReplyError(self.definition.name + b": no such index")

    def forget_changes(self) -> None:
        self.long_document = None
        self.changed_keys.clear()

    def share_indexed(self) -> float:
        """The share of the existing keys that was scanned."""
        return 1.0 if self.scan is None else self.scan.share()


class Catalog(IndexedKeys):
    """All indexes.  They cover database 0 only."""

    def __init__(self, engine: Engine) -> None:
        self.engine = engine
        self.entries: dict[bytes, Entry] = {}
        self.aliases: dict[bytes, Entry] = {}
        #: Called with each new TEMPORARY index.
        self.watch: Callable[[Entry], None] | None = None
        #: Called when the module is unloaded.
        self.on_stop: Callable[[], None] | None = None
        #: The dictionaries of FT.SPELLCHECK.
        self.dictionaries: dict[bytes, set[bytes]] = {}
        #: Whether there has been an index since the server started.
        self.had_any = False
        #: The running command comes from another node of the cluster: answer it for this shard only.
        self.answers_node = False
        #: The key patterns of that node's client, if they are limited.
        self.client_patterns: list[KeyPattern] | None = None
        self.memory = MemoryTotal(engine.keyspace.memory.reporters)
        self.cursors = ResultCursors(engine, self.memory)
        self._following = KeyListener(self)
        #: The prefixes of all indexes.
        self._prefixes = KeyPrefixes()
        self._by_prefix: dict[bytes, list[Entry]] = {}
        self._is_filling = False
        #: The time that all requests had taken when the last slice was scheduled.
        self._request_ns: int = -1
        #: The longest time for one slice.
        self.slice_ns: int = 1_500_000

    # -- names

    def find(self, name: bytes) -> Entry | None:
        """The index with a name or an alias, or None.  Commands use index_access.py, which checks their user."""
        return self.entries.get(name) or self.aliases.get(name)

    def count_use(self, entry: Entry) -> None:
        """Record that a command has named an index."""
        entry.uses += 1
        self._note_use(entry)

    def _note_use(self, entry: Entry) -> None:
        if entry.definition.temporary_seconds:
            entry.used_ns = self.engine.time.monotonic_ns()

    def add(self, definition: Definition) -> Entry:
        """Create an empty index."""
        self.warn_of_libraries(definition)
        self.had_any = True
        entry = Entry(definition, self)
        self.entries[definition.name] = entry
        self.memory.recount(entry.current_index)
        for prefix in _shortest_prefixes(definition):
            self._prefixes.add(prefix)
            self._by_prefix.setdefault(prefix, []).append(entry)
        self._follow()
        self._note_use(entry)
        if definition.temporary_seconds and self.watch is not None:
            self.watch(entry)
        return entry

    def warn_of_libraries(self, definition: Definition) -> None:
        for missing in missing_libraries(definition.fields):
            self.engine.log("warning", f"The index {definition.name!r} finds less than it should: {missing}")

    def drop(self, entry: Entry) -> None:
        """Delete an index and its aliases."""
        del self.entries[entry.definition.name]
        for prefix in _shortest_prefixes(entry.definition):
            self._prefixes.remove(prefix)
            self._by_prefix[prefix].remove(entry)
            if not self._by_prefix[prefix]:
                del self._by_prefix[prefix]
        for alias in entry.aliases:
            del self.aliases[alias]
        entry.awaits_scan = entry.awaits_scan and entry.is_scanning()
        entry.scan = None
        entry.forget_changes()
        self.cursors.drop_index(entry.definition)
        self.memory.forget(entry.current_index)
        self.stop_following()

    def altered(self, entry: Entry, rescans: bool) -> None:
        """Update an index after its definition changed; `rescans`: index all documents again."""
        entry.finish()
        entry.current_index.open_fields()
        self.memory.recount(entry.current_index)
        if rescans:
            entry.stale_number = entry.current_index.documents.last_number
            self.fill(entry)

    def _follow(self) -> None:
        self.engine.set_follower(self._following, self._prefixes)
        self.memory.start_reporting()

    def stop_following(self) -> None:
        """Stop listening to writes if there is neither an index nor a dictionary."""
        if not self.entries and not self.dictionaries:
            self.engine.set_follower(None, None)
            self.memory.stop_reporting()

    # -- following writes

    def covering(self, key: bytes) -> list[Entry]:
        """The indexes with a prefix of a key; do not change the list."""
        prefixes = self._prefixes.matching(key)
        if len(prefixes) == 1:
            return self._by_prefix[prefixes[0]]
        return [entry for prefix in prefixes for entry in self._by_prefix[prefix]]

    def key_changed(self, key: bytes) -> None:
        for entry in self.covering(key):
            if entry.is_behind():
                self._index_later(entry, key)
            else:
                self._index_or_log(entry, key)
            self._note_use(entry)

    def _index_or_log(self, entry: Entry, key: bytes) -> None:
        """Index a key; a long document only in part."""
        self._begin_to_index(entry, key)
        if entry.long_document is not None:
            self.catch_up(entry)

    def _begin_to_index(self, entry: Entry, key: bytes) -> None:
        """Index a key.  Log any exception: the write has already happened, and its command must not fail."""
        try:
            entry.long_document = self._index_key(entry, key)
        except Exception as defect:
            self._drop_failed(entry, key, defect)
        self._note_change(entry)

    def _drop_failed(self, entry: Entry, key: bytes, defect: Exception) -> None:
        entry.long_document = None
        entry.current_index.remove(key)
        entry.current_index.count_failure(b"Internal error; see the log", key)
        self.engine.log_failure(f"a document could not be indexed: {key!r}", defect)

    def _index_later(self, entry: Entry, key: bytes) -> None:
        """Index a key after a long document, and go on with that one, so that the number of waiting keys is limited."""
        entry.changed_keys[key] = None
        entry.changed_keys.move_to_end(key)
        self.catch_up(entry)

    def catch_up(self, entry: Entry) -> None:
        """Go on to index a long document, and then the keys that have changed since, for one slice."""
        monotonic_ns = self.engine.time.monotonic_ns
        end_ns = monotonic_ns() + self.slice_ns
        while entry.is_behind():
            document = entry.long_document
            if document is None:
                key, _ = entry.changed_keys.popitem(last=False)
                self._begin_to_index(entry, key)
            else:
                try:
                    if not document.step():
                        entry.long_document = None
                except Exception as defect:
                    self._drop_failed(entry, document.key, defect)
                self._note_change(entry)
            if monotonic_ns() >= end_ns:
                break
        if entry.is_behind():
            self._fill_later()

    def key_renamed(self, old: bytes, new: bytes) -> None:
        for entry in dict.fromkeys(self.covering(old) + self.covering(new)):
            self._note_use(entry)
            if entry.is_behind():
                for key in (old, new):
                    if entry.definition.covers(key):
                        self._index_later(entry, key)
                continue
            index = entry.current_index
            if old != new and index.documents.find(old) is not None and entry.definition.covers(new):
                index.remove(new)
                index.documents.rename(old, new)
            else:
                index.remove(old)
                if entry.definition.covers(new):
                    self._index_or_log(entry, new)
            self._note_change(entry)

    def flushed(self) -> None:
        """Delete all indexes and dictionaries after FLUSHDB or FLUSHALL."""
        self.dictionaries = {}
        self.memory.dictionaries = 0
        self._drop_all()
        self.stop_following()

    def _drop_all(self) -> None:
        for entry in list(self.entries.values()):
            self.drop(entry)

    # -- dictionaries

    def dictionary(self, name: bytes) -> set[bytes]:
        """The dictionary with this name; creates it if it is new."""
        self._follow()
        if name not in self.dictionaries:
            self.memory.dictionaries += DICTIONARY_BYTES + len(name)
        return self.dictionaries.setdefault(name, set())

    def restore_dictionaries(self, saved: dict[bytes, set[bytes]]) -> None:
        """Replace all dictionaries by saved ones."""
        self.dictionaries = saved
        self.memory.recount_dictionaries(saved)
        if saved:
            self._follow()

    # -- restoring

    def restore(self, saved: list[tuple[Definition, list[bytes]]]) -> None:
        """Replace all indexes by saved ones, each with its aliases."""
        self._drop_all()
        for definition, aliases in saved:
            entry = self.add(definition)
            entry.aliases = aliases
            for alias in aliases:
                self.aliases[alias] = entry
        self.rebuild(list(self.entries.values()))

    def replaced(self) -> None:
        for entry in self.entries.values():
            entry.forget_changes()
            self.memory.forget(entry.current_index)
            entry.current_index = SearchIndex(entry.definition)
            self.memory.recount(entry.current_index)
            entry.cleaning = None
        self.rebuild(list(self.entries.values()))

    def _source_without_expiry(self, definition: Definition, key: bytes) -> Source | None:
        """The document at a key, without side effects: a listener must not delete expired data."""
        database = self.engine.keyspace.databases[0]
        value = database.table.peek(key)
        if value is None or (database.expires.size() > 0 and database.is_expired(key)):
            return None
        if definition.on_json:
            return self._json_source(value, 1)
        return Source(value, database.clock.now_ms) if isinstance(value, HashValue) else None

    def _json_source(self, value: object, dialect: int) -> Source | None:
        from miniredis.modules.json.text import JsonValue

        return JsonSource(value.root, dialect) if isinstance(value, JsonValue) else None

    def source(self, definition: Definition, key: bytes, dialect: int) -> Source | None:
        """The document at a key, for a reply; None if there is none of the index's type."""
        database = self.engine.keyspace.databases[0]
        value = database.peek(key)
        if definition.on_json:
            return self._json_source(value, dialect)
        if not isinstance(value, HashValue):
            return None
        if value.has_expiries() and not settle_fields(database, key, value):
            return None
        return Source(value)

    def _index_key(self, entry: Entry, key: bytes) -> LongDocument | None:
        """Index a key.  Returns a long document instead of indexing it."""
        definition = entry.definition
        index = entry.current_index
        source = self._source_without_expiry(definition, key)
        if source is None or (entry.filter is not None and not self._takes(entry.filter, definition, source, key)):
            index.remove(key)
            return None
        score = definition.score
        if definition.score_field:
            score = _score(source.text(definition.score_field), score)
        language = definition.language
        if definition.language_field:
            named = (source.text(definition.language_field) or b"").lower()
            language = named if named in LANGUAGES else language
        payload = source.text(definition.payload_field) if definition.payload_field else None
        try:
            values = source.values(definition)
        except CannotIndex as problem:
            index.remove(key)
            index.note_failure(problem, key)
            return None
        if is_long(values):
            return LongDocument(index, key, values, score, language, payload)
        index.put(key, values, score, language, payload)
        return None

    def _note_change(self, entry: Entry) -> None:
        """Count the memory of an index again, and clean it later if that is worthwhile."""
        self.memory.recount(entry.current_index)
        if entry.current_index.needs_cleaning() and entry.cleaning is None:
            entry.cleaning = Cleaning(entry.current_index)
            self._fill_later()

    def _takes(self, taking: DocumentFilter, definition: Definition, source: Source, key: bytes) -> bool:
        values: list[object] = []
        for name in taking.names:
            field = definition.field(name)
            text = source.text(name if field is None else field.path)
            number = parsed_number(text) if text is not None and field is not None and field.kind == NUMERIC else None
            values.append(key if name == b"__key" else text if number is None else number)
        return taking.takes(values)

    # -- filling

    def fill(self, entry: Entry) -> None:
        """Index the existing keys: some now, the others in slices."""
        entry.awaits_scan = entry.awaits_scan and entry.is_scanning()
        entry.scan = KeyScan(self.engine.keyspace.databases[0].size())
        self.fill_slice(entry, entry.scan)
        if entry.is_scanning():
            self._fill_later()

    def rebuild(self, entries: list[Entry]) -> None:
        """Fill indexes that were complete before, with one scan for all of them.  Queries wait until it is done."""
        scan = KeyScan(self.engine.keyspace.databases[0].size())
        for entry in entries:
            entry.scan = scan
            entry.awaits_scan = True
        if entries:
            self.fill_slice(entries[0], scan)
            self._fill_later()

    def _fill_later(self) -> None:
        if not self._is_filling:
            self._is_filling = True
            request_ns = self.engine.counters.request_ns
            is_idle, self._request_ns = request_ns == self._request_ns, request_ns
            self.engine.time.call_later(IDLE_PAUSE_SECONDS if is_idle else PAUSE_SECONDS, self._fill_on)

    def _fill_on(self) -> None:
        self._is_filling = False
        behind = [entry for entry in self.entries.values() if entry.is_behind()]
        if behind:
            self.catch_up(behind[0])
            self._fill_later()
            return
        waiting = [entry for entry in self.entries.values() if entry.is_scanning() or entry.cleaning is not None]
        if not waiting:
            return
        entry = waiting[0]
        try:
            if entry.is_scanning():
                entry.catch_up()
            elif entry.cleaning is not None:
                self._clean_slice(entry, entry.cleaning)
        except Exception as defect:
            if entry.scan is not None:
                entry.scan.stop()
            entry.cleaning = None
            self.engine.log_failure("an index could not be filled or cleaned", defect)
        if len(waiting) > 1 or entry.is_scanning() or entry.cleaning is not None:
            self._fill_later()

    def _clean_slice(self, entry: Entry, cleaning: Cleaning) -> None:
        monotonic_ns = self.engine.time.monotonic_ns
        end_ns = monotonic_ns() + self.slice_ns
        while cleaning.step(POSTINGS_AT_ONCE):
            if monotonic_ns() >= end_ns:
                return
        entry.cleaning = None
        trim_caches(self.memory.indexes)
        self._note_change(entry)

    def fill_slice(self, entry: Entry, scan: KeyScan) -> None:
        """Go on with the scan of an index for one slice, also for the others that share it."""
        monotonic_ns = self.engine.time.monotonic_ns
        began_ns = monotonic_ns()
        table = self.engine.keyspace.databases[0].table
        while not scan.is_done() and not entry.is_behind():
            keys = scan.refill(table)
            # Look at the clock after each document: one with a vector can take a millisecond.
            while keys and not self._index_scanned(keys.pop(), scan):
                pass
            if monotonic_ns() - began_ns > self.slice_ns:
                break
        entry.indexing_ns += monotonic_ns() - began_ns

    def _index_scanned(self, key: bytes, scan: KeyScan) -> bool:
        """Index a key for the indexes of a scan that lack it; returns whether there was one."""
        is_indexed = False
        for entry in self.covering(key):
            document = entry.current_index.documents.find(key)
            if entry.scan is scan and (document is None or document.number <= entry.stale_number):
                is_indexed = True
                if entry.is_behind():
                    self._index_later(entry, key)
                else:
                    self._index_or_log(entry, key)
        return is_indexed


def _shortest_prefixes(definition: Definition) -> list[bytes]:
    """The prefixes of an index without those that begin with another one, so that a key has at most one of them."""
    found: list[bytes] = []
    for prefix in sorted(definition.prefixes):
        if not found or not prefix.startswith(found[-1]):
            found.append(prefix)
    return found


def _score(text: bytes | None, otherwise: float) -> float:
    try:
        score = float(text) if text is not None else otherwise
    except ValueError:
        return otherwise
    return score if score == score else otherwise  # NaN has no place in a ranking
