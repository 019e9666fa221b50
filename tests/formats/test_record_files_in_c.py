"""The records in C write what RdbWriter writes, and load what RdbReader loads."""

from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from miniredis.datatypes.flat_forms import CONVERTED, FLAT_LIMIT, HASH_LISTPACK, SET_LISTPACK, FlatForms
from miniredis.datatypes.frozen import FrozenTable, HeldBytes
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.records import END
from miniredis.datatypes.streams.stream_groups import ConsumerGroup
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.datatypes.table import Table, position_of
from miniredis.datatypes.value import Value
from miniredis.formats import rdb_file
from miniredis.formats.codecs import hash_codec, list_codec, set_codec, sorted_set_codec, stream_codec
from miniredis.formats.compact.listpack import encode
from miniredis.formats.rdb_file import RdbReader, RdbWriter
from miniredis.formats.rdb_primitives import RdbSource
from miniredis.formats.rdb_values import build_registry
from miniredis.keyspace.clock import KeyspaceClock
from miniredis.keyspace.usage import KeyUsage
from miniredis.modules.json.text import serialize
from miniredis.modules.json.value import JsonValue
from miniredis.testing.memory import MemoryServer
from native_build import build_native

numbers = st.integers(-(1 << 33), 1 << 33) | st.sampled_from([0, -1, 127, 128, -129, 32768, 2147483648, -2147483649])
texts = st.binary(max_size=100) | numbers.map(b"%d".__mod__) | st.sampled_from([b"-0", b"007", b"-", b"", b"ab" * 400])
REGISTRY = build_registry(EncodingLimits())
FORMS = REGISTRY.forms
ROOM = 1 << 30


@pytest.fixture(scope="module")
def new_records(tmp_path_factory):
    native = build_native("records", tmp_path_factory.mktemp("native"))
    return lambda: native.Records(FORMS.openers, FORMS.stored_form)


@pytest.fixture(autouse=True)
def _values_are_checked_in_c(monkeypatch, checkers):
    """The twins in Python leave every value to the codec's loader."""
    for codec, name, native in checkers:
        monkeypatch.setattr(codec, name, getattr(native, name), raising=False)


@pytest.fixture(scope="module")
def checkers(tmp_path_factory):
    folder = tmp_path_factory.mktemp("native")
    item_packs = build_native("item_packs", folder)
    return [
        (stream_codec, "decode_node", build_native("rdb_items", folder)),
        (list_codec, "pack_adopt", build_native("list_packs", folder)),
        (hash_codec, "items_adopt", item_packs),
        (set_codec, "items_adopt", item_packs),
        (set_codec, "intset_adopt", build_native("intsets", folder)),
        (sorted_set_codec, "scores_adopt", build_native("score_packs", folder)),
    ]


def by_python(entries, *, compress=False, version=10):
    writer = RdbWriter(REGISTRY, version, compress=compress)
    writer.take()
    for entry in sorted(entries, key=lambda entry: position_of(entry[0])):
        writer.entry(*entry)
    return writer.take()


def load(records, data, least_ms=0, rules=None, volatile_keys=None):
    return records.load(data, 0, 1000, FORMS.loaders, least_ms, rules, volatile_keys)


@settings(max_examples=examples(100))
@given(st.dictionaries(texts, st.tuples(texts, st.integers(-1, 1 << 60)), max_size=20), st.booleans())
def test_strings_are_written_as_in_python_and_loaded_again(new_records, pairs, compress):
    records, loaded, others = new_records(), new_records(), []
    for key, (value, expiry_ms) in pairs.items():
        records.put(key, value, expiry_ms, None, None)
    written, count = records.write(0, END, None, 10, compress, None, ROOM, others)
    assert (count, others) == (len(pairs), [])
    assert compress or written == by_python([(key, *rest) for key, rest in pairs.items()])
    assert load(loaded, written) == (len(written), count)
    assert {key: (loaded.get(key), loaded.expiry(key)) for key in pairs} == pairs


class Flat(Value):
    def __init__(self, form, elements):
        self.form = bytes([form]) + encode(elements)

    def flat(self):
        return self.form


def small_values():
    server = MemoryServer()
    client = server.connect()
    for command in (
        "RPUSH list a 1 -5000",
        f"RPUSH long 70000 {'x' * 100}",
        "HSET hash a 1 -5000 b",
        f"HSET hashtable a 1 long {'x' * 100}",
        "SADD integers 1 -70000",
        "SADD set a 1",
        "ZADD scores -inf a 1.5 7 1700000000000 b",
        f"SADD long_member 1 {'x' * 100}",
        "APPEND edited 1",
        "APPEND edited 2",
        "SETBIT bits 900 1",
    ):
        client.call(*command.encode().split())
    return {key: value.copy() for key, value in server.engine.keyspace.databases[0].table.items()}


def read_by_python(data, version):
    reader = RdbReader(REGISTRY, verify=False)
    reader.feed(b"REDIS%04d%b\xff%b" % (version, data, bytes(8)))
    reader.finish()
    found = {}
    while (event := reader.next_event()) != rdb_file.END:
        if event == rdb_file.KEY:
            found[reader.key] = reader.value
    return found


def described(values):
    return {key: (REGISTRY.digest(value, -1), getattr(value, "encoding", str)()) for key, value in values.items()}


def written_values(records, version):
    for key, value in small_values().items():
        records.put(key, value, None, None, None)
    del value
    records.memory()
    others = []
    written, count = records.write(0, END, None, version, True, None, ROOM, others)
    assert (count, others) == (len(records), [])
    return written


@pytest.mark.parametrize("version", [10, 11])
def test_flat_values_are_copied_to_a_file_and_back(new_records, version):
    written, loaded, expected = written_values(new_records(), version), new_records(), small_values()
    assert described(read_by_python(written, version)) == described(expected)
    assert load(loaded, written) == (len(written), len(expected))
    assert described({key: loaded.peek(key) for key in expected}) == described(expected)


@pytest.mark.parametrize(
    ("form", "code"), [(SET_LISTPACK, 2), (CONVERTED + SET_LISTPACK, 2), (CONVERTED + HASH_LISTPACK, 4)]
)
def test_a_listpack_is_written_as_strings_where_redis_would(new_records, form, code):
    elements, forms, seen = [b"a", b"1", b"-70000", b"x" * 100], FlatForms(), []
    forms.add({form: bytes}, {code: seen.append})
    records = type(new_records())(forms.openers, forms.stored_form)
    records.put(b"k", Flat(form, elements), None, None, None)
    records.memory()
    written, _ = records.write(0, END, None, 10, True, None, ROOM, [])
    assert written[0] == code and read_by_python(written, 10)[b"k"].size() == (4 if code == 2 else 2)
    assert records.load(written, 0, 1, forms.loaders, 0, None, None) == (0, 0)
    assert seen == [elements if code == 2 else encode(elements)]


def expiring_hashes():
    found = {}
    for key, text, at_ms in [(b"short", b"-5000", 0), (b"converted", b"x" * 100, 1 << 41)]:
        value = found[key] = HashValue(REGISTRY.limits)
        for field in (b"a", b"b", b"7"):
            value.set(field, text)
        value.set_expiry(b"a", at_ms + 70000)
        value.set_expiry(b"7", at_ms)
    return by_python([(key, value, -1) for key, value in found.items()], version=12)


def test_a_short_string_that_was_changed_in_place_is_flat_and_stays_editable(new_records):
    records = new_records()
    records.put(b"k", bytearray(), None, None, None)
    for size in range(FLAT_LIMIT + 1):
        assert (records.memory() < size + size // 16 + 30) == (size < FLAT_LIMIT)
        assert type(records.get(b"k")) is bytearray and records.get(b"k") == b"x" * size
        records.get(b"k").extend(b"x")


@pytest.mark.parametrize("expires", [False, True])
def test_a_hash_is_loaded_flat_just_if_it_fits_a_record(new_records, expires):
    for size in range(FLAT_LIMIT - 50, FLAT_LIMIT + 2):
        value, records = HashValue(REGISTRY.limits), new_records()
        value.set(b"1", b"2")
        value.set(b"long", b"x" * size)
        if expires:
            value.set_expiry(b"long", 1 << 41)
        _, count = load(records, by_python([(b"k", value, -1)], version=12), volatile_keys=new_records())
        assert count == (value.flat() is not None)
        assert not count or records.peek(b"k").flat() == value.flat()


def test_hashes_with_expiring_fields_are_loaded_as_in_python_and_scheduled(new_records):
    random, whole = Random(2), expiring_hashes()
    assert load(new_records(), whole) == (0, 0)
    for turn in range(examples(400)):
        data = bytearray(whole)
        data[random.randrange(len(data))] ^= turn and 1 << random.randrange(8)
        records, volatile_keys = new_records(), new_records()
        end, count = load(records, bytes(data), volatile_keys=volatile_keys)
        expected = read_by_python(bytes(data[:end]), 12)
        assert count == len(expected) == (count if turn else 2)
        assert described({key: records.peek(key) for key in expected}) == described(expected)
        for key, value in expected.items():
            if isinstance(value, HashValue):
                assert records.peek(key).expiries() == value.expiries()
                assert volatile_keys.expiry(key) == value.next_expiry_ms()


def test_of_damaged_records_only_those_are_loaded_that_python_loads_alike(new_records):
    random, whole = Random(1), written_values(new_records(), 10) + by_python([(b"k", b"ab" * 50, 5)], compress=True)
    for _ in range(examples(600)):
        data = bytearray(whole)
        data[random.randrange(len(data))] ^= 1 << random.randrange(8)
        data = bytes(data[: random.randrange(3 * len(data))])
        records = new_records()
        end, count = load(records, data)
        records.check()
        expected = read_by_python(data[:end], 11)
        assert count == len(expected)
        assert described({key: records.peek(key) for key in expected}) == described(expected)


@pytest.mark.parametrize(
    "entry", [(b"a", b"again", -1), (b"b", b"", 99), (b"b", bytes(3000), -1), (bytes(2000), b"", -1)]
)
def test_loading_stops_at_a_key_that_exists_or_has_expired_or_is_long(new_records, entry):
    first = by_python([(b"a", b"1", 100)])
    assert load(new_records(), first + by_python([entry]), least_ms=100) == (len(first), 1)


@pytest.mark.parametrize("counts", [False, True])
def test_records_contain_idle_times_and_frequencies(new_records, counts):
    clock, table, records, loaded = KeyspaceClock(), Table(), new_records(), new_records()
    clock.now_ms = 10_000_000
    usage = KeyUsage(clock, Random(1), counts, table)
    keys = [b"key:%d" % number for number in range(9)]
    for number, key in enumerate(keys):
        table.set(key, b"text")
        if number < 7:
            clock.now_ms = 10_000_000 + number * 90_000
            usage.set_frequency(key, number) if counts else usage.modified(key)
        records.put(key, b"text", None, None, table.stamp(key))
    clock.now_ms = 10_000_000 + 3 * 90_000 + 1
    labels = [(-1, usage.frequency(key)) if counts else (usage.idle_ms(key) // 1000, -1) for key in keys]
    expected = by_python([(key, b"text", -1, *label) for key, label in zip(keys, labels, strict=True)])
    assert records.write(0, END, None, 10, False, usage.rules(), ROOM, [])[0] == expected
    assert load(loaded, expected, rules=usage.rules()) == (len(expected), 9)
    assert loaded.write(0, END, None, 10, False, usage.rules(), ROOM, [])[0] == expected


def test_skipped_keys_are_left_out_and_those_beyond_the_room_are_left_to_python(new_records):
    records, skipped, others = new_records(), new_records(), []
    records.put_all([b"a", b"b", b"long", b"skipped"], [b"x" * 60, b"y" * 60, bytes(3000), b""])
    skipped.put(b"skipped", b"", None, None, None)
    written, count = records.write(0, END, skipped, 10, False, None, 50, others)
    (key,) = {b"a", b"b", b"long"} - set(others[::2])
    assert (count, len(others), written) == (1, 4, by_python([(key, records.get(key), -1)]))


def test_short_documents_are_loaded_flat_and_damaged_ones_as_in_python(new_records):
    server = MemoryServer()
    client, registry, random = server.connect(), server.engine.keyspace.values, Random(2)
    client.call(b"JSON.SET", b"k", b"$", b"1")
    client.call(b"BF.ADD", b"filter", b"1")

    def saved(value):
        writer = RdbWriter(registry)
        writer.take()
        writer.entry(b"k", value, -1)
        return writer.take()

    def loaded(data):
        records = type(new_records())(registry.forms.openers, registry.forms.stored_form)
        end, count = records.load(data, 0, 1, registry.forms.loaders, 0, None, None)
        return end, records.peek(b"k").text() if count else None

    for tree in (5, "ab" * 300, {"a": [1.5, None]}):
        whole = saved(JsonValue(tree))
        assert loaded(whole) == (len(whole), serialize(tree))
        for _ in range(examples(200)):
            data = bytearray(whole)
            data[random.randrange(3, len(data))] ^= 1 << random.randrange(8)
            end, text = loaded(bytes(data[: random.randrange(3 * len(data))]))
            if text is not None:
                loader = registry.loader(data[0], 10)
                assert loader.advance(RdbSource(bytes(data[3:end])), 9) and loader.value.text() == text
    for value in (JsonValue([1] * 200), JsonValue("x" * 2046), client.session.context.db.peek(b"filter")):
        assert loaded(saved(value)) == (0, None)


@pytest.fixture(scope="module")
def load_streams(tmp_path_factory):
    loaders = [None] * len(FORMS.loaders)
    loaders[19] = loaders[21] = build_native("rdb_items", tmp_path_factory.mktemp("native")).check_short_stream
    return lambda records, data: records.load(data, 0, 1000, loaders, 0, None, None)


def short_stream(entries=4, text=b"x" * 30):
    stream = StreamValue(EncodingLimits())
    for number in range(entries):
        stream.add(1_790_000_000_000 + number << 64 | 7, [b"field", text, b"other" if number % 3 else b"rare", b"5"])
    stream.delete(stream.first_id)
    return stream


@pytest.mark.parametrize("version", [10, 11])
@pytest.mark.parametrize("compress", [False, True])
def test_a_short_stream_is_copied_from_a_file_and_back(new_records, load_streams, version, compress):
    data, records = by_python([(b"k", short_stream(), -1)], compress=compress, version=version), new_records()
    assert load_streams(records, data) == (len(data), 1)
    assert by_python([(b"k", records.get(b"k"), -1)], compress=compress, version=version) == data
    records.get(b"k")._check()
    records.memory()
    written, count = records.write(0, END, None, version, False, None, ROOM, [])
    assert count == 1 and written == by_python([(b"k", short_stream(), -1)], version=version)


@pytest.mark.parametrize(
    "change",
    [
        lambda stream: stream.add(stream.last_id + 1, [b"a", b"b"]),
        lambda stream: stream.delete(stream.last_id),
        lambda stream: stream.trim_to_length(1, False, 0),
        lambda stream: stream.add_group(b"g", ConsumerGroup(0, 0)),
        lambda stream: stream.set_remembered(5, 5),
        lambda stream: setattr(stream, "last_id", stream.last_id + 1),
        lambda stream: setattr(stream, "max_deleted_id", 1),
        lambda stream: setattr(stream, "entries_added", 99),
    ],
)
def test_a_change_of_a_flat_stream_is_kept(new_records, load_streams, change):
    records, expected = new_records(), short_stream()
    load_streams(records, by_python([(b"k", expected, -1)]))
    change(expected)
    change(records.get(b"k"))
    records.memory()
    assert by_python([(b"k", records.get(b"k"), -1)], version=14) == by_python([(b"k", expected, -1)], version=14)


def test_other_and_damaged_streams_are_left_to_python(new_records, load_streams):
    grouped = short_stream()
    grouped.add_group(b"g", ConsumerGroup(0, 0))
    for stream in (grouped, short_stream(0), short_stream(150, b""), short_stream(4, b"x" * 490)):
        assert load_streams(new_records(), by_python([(b"k", stream, -1)])) == (0, 0)
    data = by_python([(b"k", short_stream(3, b"x"), -1)])
    for place in range(3, len(data)):
        assert load_streams(new_records(), data[:place]) == (0, 0)
        for byte in (0, 2, 0x81, 0xFF):
            damaged, records = data[:place] + bytes([byte]) + data[place + 1 :], new_records()
            end, count = load_streams(records, damaged)
            if count:
                assert described({b"k": records.get(b"k")}) == described(read_by_python(damaged[:end], 10))


def loaded_by_codec(code, body):
    source, loader = RdbSource(body), REGISTRY.loader(code, 12)
    assert loader.advance(source, ROOM) and source.at_end()
    return loader.value


def test_a_small_hash_or_set_that_was_saved_as_a_table_is_loaded_as_a_pack():
    fields = loaded_by_codec(hash_codec.TYPE_HASH, b"\x01\x01f\x01v")
    assert (fields.encoding(), fields.items()) == (b"listpack", [b"f", b"v"])
    members = loaded_by_codec(set_codec.TYPE_SET, b"\x01\x01m")
    assert (members.encoding(), members.members()) == (b"listpack", [b"m"])


def test_the_expiry_of_a_loaded_field_does_not_count_as_a_long_value():
    limits = EncodingLimits()
    limits.hash_max_listpack_value = 4
    at_ms = 1_900_000_000_000
    loader = build_registry(limits).loader(hash_codec.TYPE_EXPIRY, 12)
    assert loader.advance(RdbSource(at_ms.to_bytes(8, "little") + b"\x01\x01\x01f\x01v"), ROOM)
    value = loader.value
    assert (value.encoding(), value.items(), value.expiry_of(b"f")) == (b"listpackex", [b"f", b"v"], at_ms)


def test_a_table_loads_no_keys_past_a_snapshot_or_without_forms(new_records):
    data = b"head" + by_python([(b"k", b"v", -1)]) + b"\xff" * 9
    table = Table(FORMS)
    table._records = new_records()
    frozen = FrozenTable(table, HeldBytes())
    assert table.load(data, 4, 10, 0, None, None) == Table().load(data, 4, 10, 0, None, None) == (4, 0)
    frozen.close()
    assert table.load(data, 4, 10, 0, None, None) == (len(data) - 9, 1)
