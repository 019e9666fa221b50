"""Every type of value is saved and loaded, also in the encodings of older and newer servers."""

import random
import struct
from collections.abc import Callable

import pytest

from keyspace.saving import as_commands
from miniredis.datatypes.expiring_sets import ExpiringSet
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.lists.lists import ListValue
from miniredis.datatypes.sets import SetValue
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.datatypes.streams.stream_groups import UNKNOWN_READ
from miniredis.datatypes.streams.stream_ids import make_id
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.datatypes.value import Value
from miniredis.formats.compact import intset, listpack
from miniredis.formats.errors import FormatError, IncompleteError
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.rdb_values import build_registry
from miniredis.formats.registry import (
    CommandSink,
    CountedLoader,
    PackedLoader,
    ValueCodec,
    ValueLoader,
    ValueRegistry,
    module_type_name,
    rdb_version_of,
)

REDIS = 12
VALKEY = 80


def text(data: bytes) -> bytes:
    sink = RdbSink(compress=False)
    sink.write_string(data)
    return sink.take()


def length(number: int) -> bytes:
    sink = RdbSink()
    sink.write_length(number)
    return sink.take()


def time_ms(number: int) -> bytes:
    return struct.pack("<q", number)


@pytest.fixture
def limits() -> EncodingLimits:
    return EncodingLimits()


@pytest.fixture
def registry(limits: EncodingLimits) -> ValueRegistry:
    return build_registry(limits)


def load(registry: ValueRegistry, code: int, body: bytes, version: int = REDIS) -> object:
    """The value of a body; all of the body must be read."""
    source = RdbSource(body)
    source.finish()
    loader = registry.loader(code, version)
    assert loader.advance(source, 1 << 60)
    assert source.at_end() and not loader.is_empty()
    return loader.value


def load_in_pieces(registry: ValueRegistry, code: int, body: bytes, size: int, budget: int) -> object:
    source = RdbSource()
    loader = registry.loader(code, REDIS)
    pieces = [body[at : at + size] for at in range(0, len(body), size)]
    while True:
        try:
            if loader.advance(source, budget):
                return loader.value
        except IncompleteError:
            source.feed(pieces.pop(0))
            while not source.refill():
                source.feed(pieces.pop(0))


def contents(value: object) -> object:
    """The content of a value in a form that can be compared."""
    if isinstance(value, HashValue):
        items = value.items()
        return dict(zip(items[::2], items[1::2], strict=True)), dict(value.expiries())
    if isinstance(value, ExpiringSet):
        return sorted(value.members()), dict(value.expiries())
    if isinstance(value, SetValue):
        return sorted(value.members())
    if isinstance(value, SortedSet):
        return value.pairs(0, value.size())
    if isinstance(value, ListValue):
        return value.range(0, -1)
    if isinstance(value, StreamValue):
        groups = {
            name: (
                group.last_id,
                group.entries_read,
                sorted(group.consumers),
                [
                    (each.id, each.consumer and each.consumer.name, each.delivered_ms, each.deliveries)
                    for each in group.pending.all()
                ],
                list(group.released),
            )
            for name, group in value.groups.items()
        }
        entries = [(entry.id, entry.items) for entry in value.range(0, make_id(1 << 63, 0))]
        known = value.producers
        producers = known and (known.seconds, known.most, known.added, known.duplicates, [
            (name, known.messages(name)) for name in known.names()
        ])  # fmt: skip
        return entries, value.last_id, value.first_id, value.max_deleted_id, value.entries_added, groups, producers
    return bytes(value)  # type: ignore[call-overload]


def make_list(limits: EncodingLimits, count: int) -> ListValue:
    value = ListValue(limits)
    value.extend_right([b"%d" % (number * 31) if number % 3 else b"text %d" % number for number in range(count)])
    return value


def make_set(limits: EncodingLimits, members: list[bytes]) -> SetValue:
    value = SetValue(limits, members[0], len(members))
    for member in members:
        value.add(member)
    return value


def make_expiring_set(limits: EncodingLimits, count: int, expiring: int) -> ExpiringSet:
    value = ExpiringSet(limits)
    for number in range(count):
        value.add(b"member:%d" % number)
        if number < expiring:
            value.set_expiry(b"member:%d" % number, 1_900_000_000_000 + number)
    return value


def make_sorted_set(limits: EncodingLimits, count: int) -> SortedSet:
    value = SortedSet(limits)
    for number in range(count):
        value.put(b"member:%d" % number, [number / 7, -1.5e300, float("inf"), -0.0, 17.0][number % 5])
    return value


def make_hash(limits: EncodingLimits, count: int, expiring: int = 0) -> HashValue:
    value = HashValue(limits)
    for number in range(count):
        value.set(b"field:%d" % number, b"%d" % number if number % 2 else b"value %d" % number)
    for number in range(expiring):
        value.set_expiry(b"field:%d" % number, 1_900_000_000_000 + number * 1000)
    return value


def make_stream(limits: EncodingLimits, count: int) -> StreamValue:
    value = StreamValue(limits)
    for number in range(count):
        items = [b"a", b"%d" % number, b"b", b"x"] if number % 4 else [b"other", b"fields %d" % number]
        value.add(make_id(1000 + number // 3, number % 3), items)
    for number in (2, 3, count - 2):
        value.delete(make_id(1000 + number // 3, number % 3))
    return value


def make_groups(value: StreamValue) -> StreamValue:
    from miniredis.datatypes.streams.stream_groups import ConsumerGroup

    group = ConsumerGroup(value.last_id, 5)
    value.add_group(b"readers", group)
    for name in (b"alice", b"bob", b"idle"):
        group.consumer(name, 1234).active_ms = 1234
    for entry in value.range(0, value.last_id, 20):
        group.give(entry.id, group.consumers[b"alice" if entry.id % 2 else b"bob"], 5678, entry.id % 3 + 1)
    value.add_group(b"empty", ConsumerGroup(0, UNKNOWN_READ))
    return value


def make_producers(value: StreamValue) -> StreamValue:
    for number in range(30):
        value.needed_producers().record(b"producer %d" % (number % 7), b"message %d" % number, value.last_id, 0)
    value.needed_producers().duplicates = 3
    return value


def make_released(value: StreamValue) -> StreamValue:
    group = value.groups[b"readers"]
    for pending in group.pending.all()[10:2:-2]:
        group.release(pending.id, pending.deliveries)
    return value


VALUES: dict[str, Callable[[EncodingLimits], object]] = {
    "string": lambda limits: b"a string",
    "integer": lambda limits: b"-1234",
    "changed string": lambda limits: bytearray(b"ab" * 300),
    "small list": lambda limits: make_list(limits, 10),
    "large list": lambda limits: make_list(limits, 5000),
    "intset": lambda limits: make_set(limits, [b"%d" % number for number in range(-50, 400)]),
    "small set": lambda limits: make_set(limits, [b"a", b"b", b"1"]),
    "large set": lambda limits: make_set(limits, [b"member %d" % number for number in range(2000)]),
    "expiring set": lambda limits: make_expiring_set(limits, 10, 4),
    "large expiring set": lambda limits: make_expiring_set(limits, 1500, 1500),
    "small sorted set": lambda limits: make_sorted_set(limits, 20),
    "large sorted set": lambda limits: make_sorted_set(limits, 3000),
    "small hash": lambda limits: make_hash(limits, 10),
    "large hash": lambda limits: make_hash(limits, 1500),
    "expiring hash": lambda limits: make_hash(limits, 10, 4),
    "large expiring hash": lambda limits: make_hash(limits, 1500, 1500),
    "stream": lambda limits: make_stream(limits, 700),
    "stream with groups": lambda limits: make_groups(make_stream(limits, 100)),
    "stream with producers": lambda limits: make_producers(make_stream(limits, 100)),
    "stream with released entries": lambda limits: make_released(make_groups(make_stream(limits, 100))),
    "stream with both": lambda limits: make_producers(make_released(make_groups(make_stream(limits, 30)))),
    "empty stream": lambda limits: StreamValue(limits),
}


def make_plain_list(limits: EncodingLimits) -> ListValue:
    value = make_list(limits, 3)
    value.load_plain(b"x" * 100_000)
    return value


def make_limited_stream(limits: EncodingLimits) -> StreamValue:
    """A stream with limits for producers but without any message."""
    value = make_stream(limits, 10)
    value.needed_producers().seconds = 7
    return value


VALUES["list with a plain node"] = make_plain_list
VALUES["stream with limits for producers"] = make_limited_stream


@pytest.mark.parametrize("name", VALUES)
@pytest.mark.slow
def test_every_type_of_value_is_saved_and_loaded(name: str, limits: EncodingLimits, registry: ValueRegistry) -> None:
    value = VALUES[name](limits)
    codec = registry.codec(value)
    code = codec.code_for(value)
    assert code in codec.codes()
    sink = RdbSink()
    codec.save(value, sink)
    body = sink.take()
    loaded = load(registry, code, body)
    assert contents(loaded) == contents(value)
    if isinstance(loaded, Value) and isinstance(value, Value):
        loaded._check()  # type: ignore[attr-defined]
        assert loaded.encoding() == value.encoding() or name == "small set"
        assert codec.type_name() == value.type_name()
    assert registry.digest(loaded, -1) == registry.digest(value, -1)
    assert codec.free_effort(value) >= 0
    for size, budget in ((1, 1000), (7, 3), (10_000, 50)):
        if size > 1 or len(body) < 5000:
            assert contents(load_in_pieces(registry, code, body, size, budget)) == contents(value)
    for cut in range(0, len(body), max(1, len(body) // 100)):
        with pytest.raises((FormatError, AssertionError)):
            load(registry, code, body[:cut])


def test_a_value_is_written_in_the_oldest_sufficient_version(limits: EncodingLimits, registry: ValueRegistry) -> None:
    plain, expiring = make_hash(limits, 3), make_hash(limits, 3, 1)
    assert rdb_version_of(registry.codec(plain).code_for(plain)) == 10
    assert rdb_version_of(registry.codec(expiring).code_for(expiring)) == 12
    for name, version in (("groups", 10), ("producers", 13), ("released entries", 14), ("both", 14)):
        stream = VALUES[f"stream with {name}"](limits)
        assert registry.version_for(stream) == version
        assert registry.code_in(stream, version) == registry.codec(stream).code_for(stream)
        if version > 10:
            with pytest.raises(FormatError, match=r"Redis 7.4 cannot hold this stream"):
                registry.code_in(stream, 12)


def test_a_stream_with_only_expired_messages_can_be_written_in_old_versions(
    limits: EncodingLimits, registry: ValueRegistry
) -> None:
    stream = make_producers(make_stream(limits, 10))
    stream.add(make_id(1_000_000, 0), [b"a", b"b"])  # all messages are older than 100 seconds now
    assert registry.code_in(stream, 80) == registry.code_in(stream, 12) == 21
    assert registry.code_in(stream, 10) == 19
    sink = RdbSink()
    registry.codec(stream).save_in(stream, 12, sink)
    loaded = load(registry, 21, sink.take())
    assert isinstance(loaded, StreamValue) and loaded.size() == stream.size() and loaded.producers is None


HASH_ITEMS = [b"f", b"v", b"g", b"12"]
LISTPACK = listpack.encode(HASH_ITEMS)
FORMS = {
    "list": (1, length(3) + text(b"a") + text(b"2") + text(b"c"), [b"a", b"2", b"c"]),
    "list of nodes": (18, length(2) + length(2) + text(listpack.encode([b"a"])) + length(1) + text(b"b"), [b"a", b"b"]),
    "empty node": (18, length(2) + length(2) + text(listpack.encode([])) + length(2) + text(LISTPACK), HASH_ITEMS),
    "set": (2, length(2) + text(b"b") + text(b"a"), [b"a", b"b"]),
    "intset": (11, text(intset.encode([-5, 70000])), [b"-5", b"70000"]),
    "set as listpack": (20, text(listpack.encode([b"1", b"2"])), [b"1", b"2"]),
    "text scores": (3, length(2) + text(b"a") + b"\x031.5" + text(b"b") + b"\xfe", [b"a", 1.5, b"b", float("inf")]),
    "binary scores": (5, length(1) + text(b"a") + struct.pack("<d", -2.5), [b"a", -2.5]),
    "scores as listpack": (17, text(listpack.encode([b"a", b"1.5", b"b", b"2"])), [b"a", 1.5, b"b", 2.0]),
    "hash": (4, length(2) + b"".join(map(text, HASH_ITEMS)), ({b"f": b"v", b"g": b"12"}, {})),
    "hash as listpack": (16, text(LISTPACK), ({b"f": b"v", b"g": b"12"}, {})),
    "hash as zipmap": (9, text(b"\x02\x01f\x01\x00v\x01g\x02\x0012\xff"), ({b"f": b"v", b"g": b"12"}, {})),
    "expiry before the release": (
        22,
        length(2) + length(5000) + text(b"f") + text(b"v") + length(0) + text(b"g") + text(b"12"),
        ({b"f": b"v", b"g": b"12"}, {b"f": 5000}),
    ),
    "packed expiry before the release": (
        23,
        text(listpack.encode([b"f", b"v", b"5000", b"g", b"12", b"0"])),
        ({b"f": b"v", b"g": b"12"}, {b"f": 5000}),
    ),
    "expiry": (
        24,
        time_ms(5000) + length(2) + length(1) + text(b"f") + text(b"v") + length(0) + text(b"g") + text(b"12"),
        ({b"f": b"v", b"g": b"12"}, {b"f": 5000}),
    ),
    "packed expiry": (
        25,
        time_ms(5000) + text(listpack.encode([b"f", b"v", b"5000", b"g", b"12", b"0"])),
        ({b"f": b"v", b"g": b"12"}, {b"f": 5000}),
    ),
    "members with expiry": (
        35,
        time_ms(5000) + length(3) + length(0) + text(b"a") + length(1) + text(b"b") + length(11) + text(b"c"),
        ([b"a", b"b", b"c"], {b"b": 5000, b"c": 5010}),
    ),
    "packed members with expiry": (
        34,
        time_ms(5000) + text(listpack.encode([b"b", b"5000", b"a", b"0"])),
        ([b"a", b"b"], {b"b": 5000}),
    ),
}


@pytest.mark.parametrize("name", FORMS)
def test_encodings_of_other_servers_are_loaded(name: str, registry: ValueRegistry) -> None:
    code, body, expected = FORMS[name]
    assert contents(load(registry, code, body)) == expected
    assert contents(load_in_pieces(registry, code, body, 1, 1)) == expected


def test_values_stored_as_ziplists_are_loaded(registry: ValueRegistry) -> None:
    from miniredis.formats.compact import ziplist

    blob = b"\x17\0\0\0\x13\0\0\0\x04\0" + b"\0\x01f" + b"\x03\x01v" + b"\x03\x01g" + b"\x03\xfe\x0c" + b"\xff"
    assert ziplist.decode(blob) == HASH_ITEMS
    assert contents(load(registry, 13, text(blob))) == ({b"f": b"v", b"g": b"12"}, {})
    assert contents(load(registry, 10, text(blob))) == HASH_ITEMS
    assert contents(load(registry, 14, length(2) + text(blob) + text(blob))) == HASH_ITEMS * 2
    scores = b"\x11\0\0\0\x0d\0\0\0\x02\0" + b"\0\x01a" + b"\x03\xf3" + b"\xff"
    scores = bytes([len(scores)]) + scores[1:]
    assert contents(load(registry, 12, text(scores))) == [b"a", 2.0]


def test_field_expiries_of_valkey_are_loaded(registry: ValueRegistry) -> None:
    body = length(2) + text(b"f") + text(b"v") + time_ms(5000) + text(b"g") + text(b"12") + time_ms(-1)
    assert contents(load(registry, 22, body, VALKEY)) == ({b"f": b"v", b"g": b"12"}, {b"f": 5000})


@pytest.mark.medium_after_first
@pytest.mark.parametrize("count", [3, 128, 129, 600, 1200])
@pytest.mark.parametrize("first_expiring", [0, 2, 550])
@pytest.mark.parametrize("size", [1, 65, 9000])
def test_expiring_fields_are_loaded_as_if_set_one_by_one(count, first_expiring, size, limits, registry):
    limits.hash_max_listpack_entries = 128
    fields = {b"f%d" % number: b"x" * (size if number == 1 else 1) for number in range(count)}
    times = {field: 5000 + number for number, field in enumerate(fields) if number >= first_expiring and number % 2}
    expected = HashValue(limits)
    for field, value in fields.items():
        expected.set(field, value)
        if field in times:
            expected.set_expiry(field, times[field])
    for names in (list(fields), [*fields, b"f0"]):
        entries = [(name, fields[name], times.get(name, 0)) for name in names]
        relative = b"".join(length(at_ms and at_ms - 4999) + text(name) + text(value) for name, value, at_ms in entries)
        absolute = b"".join(text(name) + text(value) + time_ms(at_ms or -1) for name, value, at_ms in entries)
        packed = listpack.encode([each for name, value, at_ms in entries for each in (name, value, b"%d" % at_ms)])
        for code, body, version in (
            (24, time_ms(5000) + length(len(names)) + relative, REDIS),
            (25, time_ms(5000) + text(packed), REDIS),
            (22, length(len(names)) + absolute, VALKEY),
        ):
            if len(names) > count:
                with pytest.raises(FormatError, match="a field twice"):
                    load(registry, code, body, version)
                continue
            loaded = load(registry, code, body, version)
            loaded._check()
            assert (contents(loaded), loaded.encoding()) == ((fields, times), expected.encoding())


def test_a_list_node_over_the_limit_is_split(registry: ValueRegistry) -> None:
    elements = [b"element number %d" % number for number in range(20_000)]
    value = load(registry, 18, length(1) + length(2) + text(listpack.encode(elements)))
    assert isinstance(value, ListValue) and value.block_count() > 1
    assert contents(value) == elements


def test_streams_of_every_version_are_loaded(registry: ValueRegistry) -> None:
    node = text(struct.pack(">QQ", 5, 0)) + text(
        listpack.encode(
            [b"2", b"1", b"1", b"a", b"0", b"2", b"0", b"0", b"x", b"4", b"3", b"0", b"1", b"y", b"4"]
            + [b"0", b"2", b"0", b"1", b"b", b"z", b"6"]
        )
    )
    entry = struct.pack(">QQ", 5, 0)
    head = length(2) + length(9) + length(0)
    edges = length(5) + length(0) + length(5) + length(1) + length(4)
    pending = length(1) + entry + time_ms(77) + length(3)
    consumer = length(1) + text(b"c") + time_ms(88)
    group = text(b"g") + length(5) + length(0)
    bodies = {
        15: length(1) + node + head + length(1) + group + pending + consumer + length(1) + entry,
        19: length(1) + node + head + edges + length(1) + group + length(1) + pending + consumer + length(1) + entry,
        21: length(1) + node + head + edges + length(1) + group + length((1 << 64) - 1) + pending
        + consumer + time_ms(99) + length(1) + entry,
    }  # fmt: skip
    added = {15: 2, 19: 4, 21: 4}
    read = {15: 1, 19: 1, 21: UNKNOWN_READ}
    deleted = {15: 0, 19: make_id(5, 1), 21: make_id(5, 1)}
    for code, body in bodies.items():
        value = load(registry, code, body)
        assert isinstance(value, StreamValue)
        value._check()
        entries = [(make_id(5, 0), [b"a", b"x"]), (make_id(7, 0), [b"b", b"z"])]
        groups = {b"g": (make_id(5, 0), read[code], [b"c"], [(make_id(5, 0), b"c", 77, 3)], [])}
        assert contents(value) == (entries, make_id(9, 0), make_id(5, 0), deleted[code], added[code], groups, None)
        assert value.groups[b"g"].consumers[b"c"].active_ms == (99 if code == 21 else 88)
        assert contents(load_in_pieces(registry, code, body, 1, 1)) == contents(value)


def test_a_stream_node_without_live_entries_is_removed(registry: ValueRegistry) -> None:
    blob = listpack.encode([b"0", b"1", b"1", b"a", b"0", b"3", b"0", b"0", b"x", b"4"])
    body = length(1) + text(struct.pack(">QQ", 5, 0)) + text(blob) + length(0) + length(5) + length(0) + length(0)
    value = load(registry, 15, body)
    assert isinstance(value, StreamValue) and value.block_count() == 0 and value.last_id == make_id(5, 0)


def test_a_stream_node_over_the_limit_is_split(registry: ValueRegistry) -> None:
    elements = [b"2000", b"0", b"1", b"a", b"0"]
    for number in range(2000):
        elements += [b"2", b"%d" % number, b"0", b"x", b"4"]
    body = length(1) + text(struct.pack(">QQ", 5, 0)) + text(listpack.encode(elements))
    value = load(registry, 15, body + length(2000) + length(5000) + length(0) + length(0))
    assert isinstance(value, StreamValue) and value.block_count() > 1 and value.size() == 2000
    value._check()


def stream_body(elements: list[bytes], tail: bytes = b"", key: bytes = struct.pack(">QQ", 5, 0)) -> bytes:
    return length(1) + text(key) + text(listpack.encode(elements)) + tail


GOOD_NODE = [b"1", b"0", b"1", b"a", b"0", b"2", b"0", b"0", b"x", b"4"]
GOOD_HEAD = length(1) + length(5) + length(0)
ONE_ID = struct.pack(">QQ", 5, 0)
ONE_PENDING = ONE_ID + time_ms(0) + length(1)
GROUP = text(b"g") + length(5) + length(0)
CONSUMER = text(b"c") + time_ms(0)
CORRUPT = {
    "list container": (18, length(1) + length(3) + text(listpack.encode([b"a"]))),
    "set twice": (2, length(2) + text(b"a") + text(b"a")),
    "packed set twice": (20, text(listpack.encode([b"a", b"a"]))),
    "sorted set twice": (5, length(2) + (text(b"a") + struct.pack("<d", 1)) * 2),
    "packed sorted set twice": (17, text(listpack.encode([b"a", b"1", b"a", b"1"]))),
    "odd sorted set": (17, text(listpack.encode([b"a", b"1", b"b"]))),
    "score": (17, text(listpack.encode([b"a", b"x"]))),
    "score nan": (5, length(1) + text(b"a") + struct.pack("<d", float("nan"))),
    "hash twice": (4, length(2) + (text(b"a") + text(b"1")) * 2),
    "odd hash": (16, text(listpack.encode([b"a", b"1", b"b"]))),
    "expiry negative": (24, time_ms(-5000) + length(1) + length(1) + text(b"f") + text(b"v")),
    "expiry far": (22, length(1) + length(1 << 63) + text(b"f") + text(b"v")),
    "packed expiry text": (25, time_ms(1) + text(listpack.encode([b"f", b"v", b"x"]))),
    "packed expiry negative": (25, time_ms(1) + text(listpack.encode([b"f", b"v", b"-3"]))),
    "packed expiry odd": (25, time_ms(1) + text(listpack.encode([b"f", b"v"]))),
    "member twice": (35, time_ms(5000) + length(2) + (length(0) + text(b"a")) * 2),
    "member's expiry negative": (35, time_ms(-5000) + length(1) + length(1) + text(b"a")),
    "member's expiry far": (35, time_ms(5000) + length(1) + length(1 << 63) + text(b"a")),
    "packed member's expiry": (34, time_ms(5000) + text(listpack.encode([b"a", b"x"]))),
    "stream key": (15, stream_body(GOOD_NODE, GOOD_HEAD + length(0), key=b"short")),
    "stream entry number": (15, stream_body([b"1", b"0", b"1", b"a", b"0", b"x", b"0", b"0", b"x", b"4"])),
    "stream head": (15, stream_body([b"1", b"0", b"1", b"a", b"5", b"2", b"0", b"0", b"x", b"4"])),
    "stream fields": (15, stream_body([b"1", b"0", b"-1", b"0"])),
    "stream fields cut": (15, stream_body([b"1", b"0", b"9", b"0"])),
    "stream entry cut": (15, stream_body(GOOD_NODE[:-1])),
    "stream entry size": (15, stream_body(GOOD_NODE[:-1] + [b"5"])),
    "stream entries": (15, stream_body([b"2", *GOOD_NODE[1:]])),
    "stream order": (15, stream_body([b"2", *GOOD_NODE[1:], b"2", b"0", b"0", b"x", b"4"])),
    "stream before its node": (15, stream_body([*GOOD_NODE[:6], b"-1", *GOOD_NODE[7:]])),
    "stream nodes": (15, length(2) + (text(ONE_ID) + text(listpack.encode(GOOD_NODE))) * 2),
    "stream length": (15, stream_body(GOOD_NODE, length(2) + length(5) + length(0) + length(0))),
    "stream last": (15, stream_body(GOOD_NODE, length(1) + length(4) + length(0) + length(0))),
    "stream added": (19, stream_body(GOOD_NODE, GOOD_HEAD + length(0) * 4 + length(1 << 63) + length(0))),
    "group twice": (15, stream_body(GOOD_NODE, GOOD_HEAD + length(2) + (GROUP + length(0) + length(0)) * 2)),
    "pending twice": (15, stream_body(GOOD_NODE, GOOD_HEAD + length(1) + GROUP + length(2) + ONE_PENDING * 2)),
    "pending alone": (15, stream_body(GOOD_NODE, GOOD_HEAD + length(1) + GROUP + length(1) + ONE_PENDING + length(0))),
    "owned but not pending": (
        15,
        stream_body(GOOD_NODE, GOOD_HEAD + length(1) + GROUP + length(0) + length(1) + CONSUMER + length(1) + ONE_ID),
    ),
    "consumer twice": (
        15,
        stream_body(GOOD_NODE, GOOD_HEAD + length(1) + GROUP + length(0) + length(2) + (CONSUMER + length(0)) * 2),
    ),
    "unknown type": (99, b""),
    "unknown module": (7, length(1 << 60)),
}


@pytest.mark.parametrize("name", CORRUPT)
def test_corrupt_values_are_refused(name: str, registry: ValueRegistry) -> None:
    code, body = CORRUPT[name]
    with pytest.raises(FormatError) as problem:
        load(registry, code, body)
    assert str(problem.value) != "unexpected end"


def test_an_invalid_field_expiry_of_valkey_is_refused(registry: ValueRegistry) -> None:
    with pytest.raises(FormatError):
        load(registry, 22, length(1) + text(b"f") + text(b"v") + time_ms(-2), VALKEY)


@pytest.mark.parametrize(
    ("code", "body"),
    [
        (1, length(0)),
        (2, length(0)),
        (4, length(0)),
        (5, length(0)),
        (24, time_ms(0) + length(0)),
        (16, text(listpack.encode([]))),
        (18, length(1) + length(2) + text(listpack.encode([]))),
    ],
)
def test_empty_values_are_reported(code: int, body: bytes, registry: ValueRegistry) -> None:
    source = RdbSource(body)
    source.finish()
    loader = registry.loader(code, REDIS)
    assert loader.advance(source, 1000) and loader.is_empty()


def scored(pairs):
    return length(len(pairs)) + b"".join(text(member) + struct.pack("<d", score) for score, member in pairs)


ORDERED_PAIRS = [(float(number // 7), b"m%04d" % number) for number in range(2000)]
ORDERS = {
    "ascending": ORDERED_PAIRS,
    "descending": ORDERED_PAIRS[::-1],
    "shuffled": random.Random(1).sample(ORDERED_PAIRS, len(ORDERED_PAIRS)),
    "interleaved": ORDERED_PAIRS[::2] + ORDERED_PAIRS[1::2],
    "outwards": ORDERED_PAIRS[768:1536] + ORDERED_PAIRS[767::-1] + ORDERED_PAIRS[1536:],
    "one more than a block": ORDERED_PAIRS[768::-1],
}


@pytest.mark.medium_after_first
@pytest.mark.parametrize("order", ORDERS)
@pytest.mark.parametrize("most_packed", [0, 128, 5000])
def test_a_large_sorted_set_is_loaded_in_any_order(order, most_packed, limits, registry):
    limits.zset_max_listpack_entries = most_packed
    pairs = ORDERS[order]
    value = load(registry, 5, scored(pairs))
    value._check()
    assert value.encoding() == (b"listpack" if len(pairs) <= most_packed else b"skiplist")
    for rank, (score, member) in enumerate(sorted(pairs)):
        assert (value.rank(member), value.score(member)) == (rank, score)
    for score, member in pairs[::3]:
        value.put(member + b"+", score)
        assert value.remove(member)
    value._check()


@pytest.mark.parametrize("order", ORDERS)
@pytest.mark.parametrize("score", [-1.0, 0.0, 1000.0])
def test_a_member_of_a_large_sorted_set_cannot_occur_twice(order, score, registry):
    with pytest.raises(FormatError, match="a member twice"):
        load(registry, 5, scored([*ORDERS[order], (score, b"m0003")]))


@pytest.mark.medium
def test_randomly_damaged_values_are_loaded_or_refused(limits: EncodingLimits, registry: ValueRegistry) -> None:
    chance = random.Random(6)
    refused = 0
    for make in VALUES.values():
        value = make(limits)
        codec = registry.codec(value)
        code = codec.code_for(value)
        sink = RdbSink()
        codec.save(value, sink)
        body = sink.take()
        if len(body) > 30_000:
            continue
        for _ in range(60):
            damaged = bytearray(body)
            for _ in range(chance.randint(1, 3)):
                damaged[chance.randrange(min(len(damaged), 200))] = chance.randrange(256)
            source = RdbSource(bytes(damaged))
            source.finish()
            try:
                loader = registry.loader(chance.choice([code, code, chance.randrange(27)]), chance.choice([12, 80]))
                loader.advance(source, 1 << 60)
            except FormatError:
                refused += 1
                continue
            if isinstance(loader.value, Value):
                loader.value._check()  # type: ignore[attr-defined]
    assert refused > 100


def test_values_are_rewritten_as_commands(limits: EncodingLimits, registry: ValueRegistry) -> None:
    def replay(value: object) -> list[list[bytes]]:
        return as_commands(registry.codec(value), b"k", value)

    assert replay(b"v") == [[b"SET", b"k", b"v"]]
    assert replay(bytearray(b"v")) == [[b"SET", b"k", b"v"]]
    assert [len(command) for command in replay(make_list(limits, 130))] == [66, 66, 4]
    assert replay(make_set(limits, [b"1", b"2"])) == [[b"SADD", b"k", b"1", b"2"]]
    assert replay(make_expiring_set(limits, 2, 1)) == [
        [b"SADD", b"k", b"member:0", b"member:1"],
        [b"SPEXPIREAT", b"k", b"1900000000000", b"MEMBERS", b"1", b"member:0"],
    ]
    scores = SortedSet(limits)
    scores.put(b"a", 1.5)
    assert replay(scores) == [[b"ZADD", b"k", b"1.5", b"a"]]
    assert replay(make_hash(limits, 2, 1)) == [
        [b"HMSET", b"k", b"field:0", b"value 0", b"field:1", b"1"],
        [b"HPEXPIREAT", b"k", b"1900000000000", b"FIELDS", b"1", b"field:0"],
    ]
    stream = StreamValue(limits)
    assert replay(stream) == [
        [b"XADD", b"k", b"MAXLEN", b"0", b"0-1", b"x", b"y"],
        [b"XSETID", b"k", b"0-0", b"ENTRIESADDED", b"0", b"MAXDELETEDID", b"0-0"],
    ]
    stream.add(make_id(5, 0), [b"a", b"1"])
    stream.add(make_id(5, 1), [b"a", b"2"])
    stream.delete(make_id(5, 1))
    commands = replay(make_groups(stream))
    assert commands[0] == [b"XADD", b"k", b"5-0", b"a", b"1"]
    assert commands[1] == [b"XSETID", b"k", b"5-1", b"ENTRIESADDED", b"2", b"MAXDELETEDID", b"5-1"]
    assert commands[2] == [b"XGROUP", b"CREATE", b"k", b"readers", b"5-1", b"ENTRIESREAD", b"5"]
    claim = b"XCLAIM k readers bob 0 5-0 TIME 5678 RETRYCOUNT 3 JUSTID FORCE".split()
    assert claim[:5] in [command[:5] for command in commands]
    assert commands[-1] == [b"XGROUP", b"CREATE", b"k", b"empty", b"0-0", b"ENTRIESREAD", b"-1"]
    stream.groups[b"readers"].release(make_id(5, 0), 7)
    stream.needed_producers().record(b"p", b"m", make_id(5, 0), 0)
    commands = replay(stream)
    assert b"XNACK k readers FAIL IDS 1 5-0 RETRYCOUNT 7 FORCE".split() in commands
    assert commands[-2:] == [
        b"XCFGSET k IDMP-DURATION 100 IDMP-MAXSIZE 100".split(),
        b"XIDMPRECORD k p m 5-0".split(),
    ]


class CounterValue(Value):
    """A value of a module."""

    def __init__(self, count: int) -> None:
        super().__init__()
        self.count = count


class CounterLoader(ValueLoader):
    def advance(self, source: RdbSource, budget: int) -> bool:
        if budget == 0:
            return False
        self.value = CounterValue(source.read_length())
        return True


class CounterCodec(ValueCodec):
    def load(self, code: int, version: int) -> ValueLoader:
        return CounterLoader()


def test_a_module_can_register_its_type(registry: ValueRegistry) -> None:
    registry.register_module(7 << 10, CounterCodec(), CounterValue)
    body = length(7 << 10) + length(42)
    value = load(registry, 7, body)
    assert isinstance(value, CounterValue) and value.count == 42
    assert registry.codec(value).free_effort(value) == 1
    loader = registry.loader(7, REDIS)
    with pytest.raises(IncompleteError):
        loader.advance(RdbSource(body[:1]), 1)
    assert not registry.loader(7, REDIS).advance(RdbSource(body), 0)
    registry.unregister_module(7 << 10, CounterValue)
    with pytest.raises(FormatError, match="AAAAAAAAH"):
        load(registry, 7, body)


def test_digests_depend_on_the_key_and_on_having_an_expiry(registry: ValueRegistry) -> None:
    from miniredis.formats.digest import digest_text

    assert digest_text(registry.digest(b"v", -1)) != digest_text(registry.digest(b"v", 5))
    assert registry.digest_entry(b"k", b"v", -1) != registry.digest_entry(b"l", b"v", -1)
    assert registry.codec(b"v").type_name() == b"string"


def test_a_module_type_id_contains_its_name() -> None:
    assert module_type_name(0) == "AAAAAAAAA"
    assert module_type_name((1 << 64) - 1) == "_________"


def test_the_base_classes_are_abstract(registry: ValueRegistry) -> None:
    source = RdbSource(b"\x01\x01a")
    codec = ValueCodec()
    for call in (
        lambda: CommandSink().command([]),
        lambda: ValueLoader().advance(source, 1),
        lambda: CountedLoader().advance(RdbSource(b"\x01"), 1),
        lambda: PackedLoader(1).advance(RdbSource(b"\x01a"), 1),
        lambda: PackedLoader(1)._take([]),
        codec.type_name,
        codec.digest_number,
        codec.codes,
        lambda: codec.code_for(b""),
        lambda: codec.save(b"", RdbSink()),
        lambda: codec.load(0, 0),
        lambda: codec.digest(b"", 0),
        lambda: codec.replay(b"", b"", CommandSink()),
    ):
        with pytest.raises(AssertionError):
            call()
    assert not ValueLoader().is_empty()


def test_a_codec_writes_its_values_at_once_by_default() -> None:
    assert ValueCodec().large_value(Value(), REDIS) is None
