"""What a server stores, in a form that can be compared whatever its encoding.

A *place* is a database and a key; definitions of indexes and functions have places too.  Its *state* is a set of
*facts*, each with the time at which it expires.  Two states agree if they differ only in facts that have expired.
"""

from miniredis.datatypes.arrays import ArrayValue
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.lists.lists import ListValue
from miniredis.datatypes.sets import SetValue
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.datatypes.value import Value
from miniredis.modules.json.value import JsonValue
from miniredis.modules.search.ft.catalog import Catalog
from miniredis.modules.search.ft.definitions import creation_commands, definition_words, field_words, synonym_commands
from miniredis.modules.sketches.digest import Digest

NEVER = 1 << 64
ABSENT: frozenset = frozenset()
#: The place of all that is stored beside the keys.  Its facts are the commands that create it.
DEFINITIONS = -1, b"definitions"
#: Only the primary, which adds to this stream, marks it as kept.
EVENTS = b"__events__"
#: Only this group reads its pending entries again.  As in Redis, no log has those deliveries.
REREAD = b"h"


def whole(value):
    """The value with the expired items that a replica only hides."""
    if isinstance(value, Value) and value.has_expiries():
        value = value.copy()
        value.show_hidden()
    return value


def state_at(engine, place) -> frozenset:
    if place == DEFINITIONS:
        return frozenset((NEVER, -1, tuple(map(tuple, commands))) for commands in _definitions(engine))
    database, key = engine.keyspace.databases[place[0]], place[1]
    value = whole(database.table.peek(key))
    if value is None:
        return ABSENT
    expiry = database.expiry(key)
    end, kept = NEVER if expiry < 0 else expiry, database.kept.contains(key) and key != EVENTS
    items = _items(value)
    if items is None:
        messages = [(min(end, at), expiry, message) for at, message in _messages(value)]
        return frozenset([(end, expiry, (kept, _content(engine, value))), *messages])
    expiries = value.expiries() if value.has_expiries() else {}
    facts = [(min(end, at), expiry, (kept, item, items.pop(item), at)) for item, at in expiries.items()]
    return frozenset([*facts, (end, expiry, (kept, *sorted(items.items())))] if items else facts)


def _items(value) -> dict | None:
    if isinstance(value, SetValue):
        return dict.fromkeys(value.members())
    if isinstance(value, (HashValue, SortedSet)):
        flat = value.items() if isinstance(value, HashValue) else value.pairs(0, value.size())
        return dict(zip(flat[::2], flat[1::2], strict=True))
    return None


def _content(engine, value):
    if isinstance(value, (bytes, bytearray)):
        # PFCOUNT caches its result in the header, also on a replica.
        return bytes(value[:8] + value[16:] if value.startswith(b"HYLL") else value)
    if isinstance(value, ListValue):
        return "list", *value.range(0, value.size() - 1)
    if isinstance(value, JsonValue):
        return "json", value.text()
    if isinstance(value, StreamValue):
        return _stream(value)
    if isinstance(value, Digest):  # a read or a save merges its centroids
        return "digest", value.compression, value.lowest, value.highest, value.merged_weight + value.waiting_weight
    cursor = value.cursor if isinstance(value, ArrayValue) else None
    return "module", value.type_name(), engine.keyspace.values.digest(value, -1), cursor


def _stream(value: StreamValue) -> tuple:
    """All but the times at which consumers were seen, which no log has."""
    groups = [
        (
            *(name, group.last_id, group.entries_read),
            *[(each.id, name != REREAD and each.deliveries) for each in group.released.values()],
            *sorted(
                (
                    consumer.name,
                    *[
                        (each.id, name != REREAD and (each.deliveries, each.delivered_ms))
                        for each in consumer.pending.all()
                    ],
                )
                for consumer in group.consumers.values()
            ),
        )
        for name, group in sorted(value.groups.items())
    ]
    blocks = value.all_blocks()
    entries = [(entry.id, *entry.items) for block in blocks for entry in block.all_entries() if not entry.is_deleted]
    return "stream", value.last_id, value.max_deleted_id, value.entries_added, *groups, *entries


def _messages(value):
    """The messages whose repetition a stream knows (XADD IDMP), each with the time at which it forgets them."""
    producers = value.producers if isinstance(value, StreamValue) else None
    for name in producers.names() if producers else ():
        for message, entry_id in producers.messages(name):
            yield (entry_id >> 64) + 1000 * producers.seconds, ("message", name, message, entry_id)


def _definitions(engine):
    for code in engine.scripting.functions.dump_libraries():
        yield [[b"FUNCTION", b"LOAD", code]]
    catalog = engine.parts.find(Catalog)
    for name, entry in catalog.entries.items() if catalog else ():
        definition = entry.definition
        fields = [field_words(field, definition.on_json) for field in definition.fields]
        synonyms = sorted((group, word) for word, groups in definition.synonyms.items() for group in groups)
        aliases = [[b"FT.ALIASADD", alias, name] for alias in sorted(entry.aliases)]
        yield creation_commands(name, definition_words(definition), fields) + synonym_commands(name, synonyms) + aliases
    for name, words in catalog.dictionaries.items() if catalog else ():
        if words:
            yield [[b"FT.DICTADD", name, *sorted(words)]]


def places_of(engine) -> list:
    found = [(db.index, key) for db in engine.keyspace.databases if db.size() for key in db.table.keys()]  # noqa: SIM118
    return [DEFINITIONS, *sorted(found)]


def states_of(engine, places) -> dict:
    return {place: state for place in places if (state := state_at(engine, place))}


def agree(one: frozenset, other: frozenset, now_ms: int) -> bool:
    return one is other or all(fact[0] <= now_ms for fact in one ^ other)


def differences(one: dict, other: dict, now_ms: int) -> list:
    return [place for place in one | other if not agree(one.get(place, ABSENT), other.get(place, ABSENT), now_ms)]


def readable(state: frozenset) -> list:
    return sorted((fact[1:] for fact in state), key=repr)
