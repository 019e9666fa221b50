"""The C code reads and writes key lists as the Python code does, and refuses what is cut off."""

from contextlib import suppress
from random import Random

import pytest

from compiler.fixtures import build_native_fixture
from miniredis.datatypes.flat_forms import FlatForms
from miniredis.datatypes.records import COLD_FORM
from miniredis.formats.rdb_file import write_key
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.keyspace.segments.key_list import DEAD, HAS_TIME, IS_DELETION, Entry, KeyList
from miniredis.keyspace.segments.kinds import PLAIN
from miniredis.keyspace.segments.text import SegmentText, checksum_of, entry_for

PREFIX = bytes([COLD_FORM, 1, 0, 0])
COUNT = 100
native = build_native_fixture("records")


@pytest.fixture
def segment():
    """A segment's text and key list: strings, some with an expiry or a stamp, and then a deletion."""
    text = SegmentText(0)
    for number in range(COUNT):
        entry = entry_for(b"key%d" % number, b"", 5000 + number if number % 2 else -1)
        entry.size = number
        if number % 3:
            entry.flags |= HAS_TIME
            entry.stamp = 1000 * number
        text.add(entry, [b"7" * number])
    text.add(Entry(b"gone", IS_DELETION), [])
    keys = KeyList(text.finish(), text.size)
    return b"".join(text.output), keys


def table(native):
    forms = FlatForms()
    return native.Records(forms.openers, forms.stored_form)


def test_keys_are_loaded_cold_and_replace_earlier_ones(native, segment):
    records, keys = table(native), segment[1]
    entries = keys.entries(keys.blocks()[0])[:COUNT]
    addresses = [PREFIX + bytes([number, 0]) + entry.location for number, entry in enumerate(entries)]
    for replaced in (b"", b"".join(addresses)):
        assert records.load_cold(keys.data, keys.entries_start, 0, 999, PREFIX, HAS_TIME) == (
            entries[-1].end,
            COUNT,
            replaced,
        )
    for entry, address in zip(entries, addresses, strict=True):
        assert records.address(entry.key) == records.get(entry.key).address == address
        assert (records.expiry(entry.key), records.stamp(entry.key)) == (entry.expiry_ms, entry.stamp)
    assert records.memory() == records.cold_memory() < COUNT * (50 + len(b"key00"))

    for key in (b"key1", b"k" * 2000):
        for value in (b"short", b"x" * 9999, bytearray(9999)):
            records.put(key, value, None, None, None)
            assert records.address(key) is None
            records.make_cold(key, addresses[1])
            assert records.memory() == records.cold_memory()
        records.discard(key)
        records.check()
    with pytest.raises(ValueError, match="needs a key"):
        records.make_cold(b"key1", addresses[1])


def test_live_records_are_copied_to_an_rdb_file(native, segment):
    text, keys = segment
    sink = RdbSink(compress=False)
    for entry in keys.entries(keys.blocks()[0])[1:COUNT]:
        write_key(sink, 0, entry.key, entry.expiry_ms, -1 if entry.stamp < 0 else 200 - entry.stamp // 1000, -1)
        sink.write_string(b"7" * entry.size)
    entries, states = keys.data[keys.entries_start :], bytes([DEAD]) + keys.states[1:]
    assert native.copy_records(entries, states, bytes([PLAIN]), text[9:], 9, (False, 200_000, 0, 1)) == sink.take()


@pytest.mark.parametrize("stamp_flag", [0, HAS_TIME])
def test_short_strings_are_written_as_in_python(native, stamp_flag):
    records, text, random = table(native), SegmentText(0), Random(1)
    offset, others = text.size, []
    keys = [b"key%d" % number * (500 if number % 9 == 0 else 1) for number in range(COUNT)]
    for number, key in enumerate(keys):
        value, expiry_ms, stamp = random.randbytes(number), random.choice([-1, 0, 1 << 41]), random.choice([None, 7])
        records.put(key, value, expiry_ms, None, stamp)
        entry = entry_for(key, value, expiry_ms)
        entry.size, entry.checksum, entry.weight = number, checksum_of([value]), records.memory_of(key)
        if stamp and stamp_flag:
            entry.flags |= stamp_flag
            entry.stamp = stamp
        text.add(entry, [value])
    end = text.size
    listed = KeyList(text.finish(), text.size)
    records.put(b"long", b"x" * COUNT, None, None, None)
    records.put(b"edited", bytearray(1), None, None, None)
    asked = [b"long", *keys, b"edited", b"missing"]
    assert records.write_strings(asked, COUNT - 1, 1 << 20, offset, 0, stamp_flag, others) == (
        b"".join(text.output)[offset:end],
        listed.data[listed.entries_start : listed.entries_end],
        listed.value_bytes,
        listed.weight,
    )
    assert others == [b"long", b"edited", b"missing"]
    records.write_strings(keys, COUNT, 1, offset, 0, stamp_flag, others)
    assert others[3:] == keys[1:]


@pytest.mark.parametrize("obstacle", ["deletion", "short", "stamp", "unchanged", "warm", "recent", "retimed"])
def test_saved_keys_become_warm_up_to_the_first_that_needs_more(native, segment, obstacle):
    keys = segment[1]
    entries = keys.entries(keys.blocks()[0])
    tables = {name: native.Records() for name in ("changed", "warm", "recent", "retimed")}
    changed, warm, *_ = tables.values()
    changed.put_all([entry.key for entry in entries], [bytes([at]) * 22 * (at % 2) for at in range(COUNT + 1)])
    stop = {"deletion": COUNT, "short": 0}.get(obstacle, 50)
    if obstacle in tables:
        tables[obstacle].put(b"key50", b"", None, None, None)
    elif obstacle == "stamp":
        changed.set_stamp(b"key50", 0)
    elif obstacle == "unchanged":
        changed.discard(b"key50")
    shortest, *others = int(obstacle == "short"), warm, tables["recent"], tables["retimed"]
    assert changed.move_saved(keys.data, keys.entries_start, 0, 999, PREFIX, shortest, *others) == (
        entries[stop - 1].end if stop else keys.entries_start,
        stop,
        b"".join([bytes([at]) * 22 for at in range(1, stop, 2)]),
        sum(range(stop)),
        0,
    )
    for at, entry in enumerate(entries[:stop]):
        assert (changed.peek(entry.key), warm.peek(entry.key)) == (None, PREFIX + bytes([at, 0]) + entry.location)
    changed.check()
    warm.check()


def test_damaged_entries_stay_within_their_bytes(native, segment):
    (text, keys), random = segment, Random(1)
    for _ in range(300):
        entries = bytearray(keys.data[keys.entries_start : keys.entries_end][: random.randrange(1, 2000)])
        entries[random.randrange(len(entries))] = random.randrange(256)
        records = table(native)
        with suppress(ValueError):
            assert records.load_cold(bytes(entries), 0, 0, COUNT, PREFIX, HAS_TIME)[0] <= len(entries)
        records.check()
        changed, warm = records.copy_keys(), native.Records()
        assert changed.move_saved(bytes(entries), 0, 0, COUNT, PREFIX, 0, warm, None, None)[0] <= len(entries)
        assert len(changed) + len(warm) == len(records)
        with pytest.raises(ValueError, match="an entry"):
            native.copy_records(bytes(entries), keys.states, b"\4", text, 0, None)
