"""Saving and loading all keys as an RDB file, in steps."""

from random import Random

import pytest

from keyspace.saving import feed_whole
from miniredis.datatypes.expiring_sets import ExpiringSet
from miniredis.datatypes.hashes import HashValue
from miniredis.formats.codecs.set_codec import TYPE_EXPIRY
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_versions import rdb_version_of
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.replacement import ReplacementData
from miniredis.keyspace.slots import KeysBySlot, key_slot
from miniredis.keyspace.snapshot import (
    KEPT_KEY,
    LOADED,
    MORE_TO_DO,
    NEED_INPUT,
    SnapshotLoader,
    SnapshotWriter,
)
from miniredis.keyspace.snapshot_forms import snapshot_version


def keyspace() -> Keyspace:
    made = Keyspace(4, Random(1))
    made.clock.now_ms = 1_000_000
    return made


def filled() -> Keyspace:
    made = keyspace()
    for number in range(3000):
        made.databases[number % 3].put(b"key:%d" % number, b"value %d" % number * (number % 20))
    made.databases[0].put(b"key:6", Random(2).randbytes(100_000))
    made.databases[0].expire_at(b"key:0", 2_000_000)
    made.databases[0].expire_at(b"key:3", 999_999)
    large = HashValue(made.limits)
    for number in range(10_000):
        large.set(b"field %d" % number, b"%d" % number)
    made.databases[2].put(b"large", large)
    return made


def chunks_of(source: Keyspace) -> list[bytes]:
    writer = SnapshotWriter(source)
    writer.begin([(b"redis-ver", b"7.2.4")], [b"#!lua name=l"])
    chunks = []
    while chunk := writer.step():
        chunks.append(chunk)
    assert writer.step() == b"" and writer.keys == source.total_keys()
    return chunks


def digests(of: Keyspace) -> list[int]:
    return [
        sum(of.values.digest_entry(key, value, database.expiry(key)) for key, value in database.table.items())
        for database in of.databases
    ]


@pytest.mark.medium
def test_a_snapshot_is_loaded_in_steps() -> None:
    source = filled()
    chunks = chunks_of(source)
    assert len(chunks) > 2
    target = keyspace()
    loader = SnapshotLoader(target, False)
    states = set()
    while True:
        state = loader.run(10)
        states.add(state)
        if state == NEED_INPUT:
            loader.reader.feed(chunks.pop(0))
        elif state == LOADED:
            break
    assert states == {NEED_INPUT, MORE_TO_DO, LOADED} and not chunks
    assert digests(target) == digests(source)
    assert loader.keys == 3001 and loader.functions == [b"#!lua name=l"] and loader.aux == {b"redis-ver": b"7.2.4"}


def load(data: bytes, target: Keyspace, drop_expired: bool = True, refuse: bool = False) -> SnapshotLoader:
    loader = SnapshotLoader(target, drop_expired)
    loader.refuse_existing = refuse
    return feed_whole(loader, data)


@pytest.mark.medium
def test_a_primary_does_not_load_expired_keys() -> None:
    target = keyspace()
    loader = load(b"".join(chunks_of(filled())), target)
    assert loader.expired == 1 and not target.databases[0].table.contains(b"key:3")


def test_existing_keys_are_refused_or_replaced() -> None:
    source = keyspace()
    source.databases[0].put(b"a", b"new")
    data = b"".join(chunks_of(source))
    target = keyspace()
    target.databases[0].put(b"a", b"old")
    with pytest.raises(FormatError, match="twice"):
        load(data, target, refuse=True)
    load(data, target)
    assert target.databases[0].table.get(b"a") == b"new"


def test_a_snapshot_with_field_expiries_has_a_newer_version() -> None:
    source = keyspace()
    assert snapshot_version(source) == 10
    value = HashValue(source.limits)
    value.set(b"f", b"1")
    value.set_expiry(b"f", 5_000_000)
    source.databases[1].put(b"h", value)
    assert snapshot_version(source) == 12
    target = keyspace()
    load(b"".join(chunks_of(source)), target)
    assert target.databases[1].volatile_keys.contains(b"h")


def test_loaded_sets_with_member_expiries_are_expired_actively() -> None:
    source, target = keyspace(), keyspace()
    value = ExpiringSet(source.limits)
    value.add(b"m")
    value.set_expiry(b"m", 5_000_000)
    source.databases[1].put(b"s", value)
    assert snapshot_version(source) == rdb_version_of(TYPE_EXPIRY)
    load(b"".join(chunks_of(source)), target)
    assert target.databases[1].volatile_keys.contains(b"s")


def test_keys_marked_as_never_evicted_keep_the_mark() -> None:
    source, target = keyspace(), keyspace()
    for key in (b"a b", b"c", b"gone"):
        source.databases[2].put(key, b"1")
    source.databases[2].kept.set(b"a b", True)
    source.databases[2].kept.set(b"gone", True)
    source.databases[2].expire_at(b"gone", 999_999)
    load(b"".join(chunks_of(source)), target)
    assert target.databases[2].kept.keys() == [b"a b"]


@pytest.mark.parametrize("text", [b"4 a", b"-1 a", b"a", b""])
def test_an_invalid_mark_of_a_key_is_refused(text: bytes) -> None:
    writer = SnapshotWriter(keyspace())
    writer.begin([(KEPT_KEY, text)], [])
    with pytest.raises(FormatError, match="never evicted"):
        load(writer.step(), keyspace())


def test_a_database_out_of_range_is_refused() -> None:
    source = Keyspace(9, Random(1))
    source.databases[8].put(b"a", b"1")
    with pytest.raises(FormatError, match="database 8"):
        load(b"".join(chunks_of(source)), keyspace())


@pytest.mark.parametrize("counts", [True, False])
def test_idle_times_and_frequencies_are_saved_and_loaded(counts: bool) -> None:
    source, target = keyspace(), keyspace()
    for each in (source, target):
        each.track_access(counts)
    source.databases[0].put(b"a", b"1")
    log = source.databases[0].access
    assert log is not None
    if counts:
        log.set_frequency(b"a", 99)
    else:
        log.set_idle(b"a", 500_000)
    load(b"".join(chunks_of(source)), target)
    found = target.databases[0].access
    assert found is not None
    assert (found.frequency(b"a") if counts else found.idle_ms(b"a")) == (99 if counts else 500_000)


def test_data_loaded_beside_replaces_the_old_data_with_its_slots_and_memory_count():
    keyspace = Keyspace(2, Random(1))
    keyspace.databases[0].slots = KeysBySlot()
    keyspace.databases[0].put(b"old", b"1")
    used = keyspace.keys_memory()
    beside = ReplacementData(keyspace)
    for number in range(10):
        beside.new.databases[0].put(b"new%d" % number, b"1")
    assert keyspace.total_keys() == 1 and keyspace.keys_memory() == used
    keyspace.track_access(True)  # the eviction policy changed during the load
    beside.exchange()
    database = keyspace.databases[0]
    assert keyspace.total_keys() == 10 and keyspace.keys_memory() > 5 * used
    assert database.slots is not None and database.slots.count(key_slot(b"new1")) == 1
    assert database.access is not None and database.access.counts
    beside.exchange()
    assert keyspace.total_keys() == 1 and keyspace.keys_memory() == used
    beside.drop()
    assert beside.new.total_keys() == 0


def test_reads_do_not_count_as_use_in_data_loaded_beside_under_an_lrm_policy():
    keyspace = Keyspace(1, Random(1))
    keyspace.track_access(False)
    access = keyspace.databases[0].access
    assert access is not None
    access.ignores_reads = True
    beside = ReplacementData(keyspace)
    beside.new.databases[0].put(b"k", b"1")
    beside.exchange()
    keyspace.clock.now_ms += 1000
    database = keyspace.databases[0]
    assert database.lookup(b"k") == b"1"
    assert database.access is not None and database.access.idle_ms(b"k") == 1000


def test_loaded_keys_count_as_memory_even_if_the_first_of_their_database_has_expired() -> None:
    source, target = keyspace(), keyspace()
    for number in range(100):
        source.databases[3].set_key(b"%d" % number, b"v", 999_999 if number else -1)
    load(b"".join(chunks_of(source)), target)
    assert target.keys_memory() == target.databases[3].memory() > 0
