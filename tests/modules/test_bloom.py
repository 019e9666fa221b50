"""Bloom and cuckoo filters: no false negatives, few false positives, limited memory, and the replies of RedisBloom."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from miniredis.formats.errors import FormatError
from miniredis.modules.bloom import bloom_filter
from miniredis.modules.bloom.bloom_filter import BloomFilter, FilterFull
from miniredis.modules.bloom.cuckoo_filter import CuckooFilter
from miniredis.modules.bloom.filters import WITHOUT_LIMIT, put_chunk
from miniredis.modules.items import ItemReader, ItemWriter
from miniredis.testing.memory import MemoryClient
from modules import released_values
from modules.servers import call, serving

BLOOM = b"miniredis.modules.bloom"


def items(prefix: bytes, count: int) -> list[bytes]:
    return [b"%s-%d" % (prefix, number) for number in range(count)]


@pytest.mark.parametrize("rate", [0.1, 0.01, 0.001])
@pytest.mark.parametrize("capacity", [100, 5000])
@pytest.mark.slow
def test_a_bloom_filter_keeps_its_error_rate_after_growing(rate: float, capacity: int):
    found = BloomFilter(capacity, rate, 2)
    for item in items(b"in", 5000):
        found.add(item, WITHOUT_LIMIT)
    assert all(found.has(item) for item in items(b"in", 5000))
    wrong = sum(found.has(item) for item in items(b"out", 20000))
    # Three standard deviations above the expected number; Redis's hash functions err up to twice as often in small
    # filters.
    expected = 20000 * rate * 2
    assert wrong <= expected + 3 * expected**0.5


@pytest.mark.medium
def test_a_cuckoo_filter_has_few_false_positives():
    found = CuckooFilter(8192, 2, 20, 1)
    for item in items(b"in", 7000):
        assert found.add(item, WITHOUT_LIMIT)
    assert all(found.has(item) for item in items(b"in", 7000))
    layers = len(found.layers)
    wrong = sum(found.has(item) for item in items(b"out", 20000))
    # In each layer two buckets of two fingerprints are compared, with 255 possible values.
    expected = 20000 * 4 / 255 * layers
    assert wrong <= expected + 3 * expected**0.5


@settings(max_examples=50, deadline=None)
@given(
    st.integers(1, 40),
    st.integers(1, 5),
    st.integers(1, 4),
    st.lists(st.tuples(st.booleans(), st.binary(max_size=2)), max_size=200),
)
def test_a_cuckoo_filter_never_loses_an_item(
    capacity: int, bucket: int, expansion: int, steps: list[tuple[bool, bytes]]
):
    found = CuckooFilter(capacity, bucket, 5, expansion)
    held: dict[bytes, int] = {}
    for add, item in steps:
        if add:
            if found.add(item, WITHOUT_LIMIT):
                held[item] = held.get(item, 0) + 1
        elif held.get(item):
            assert found.remove(item)
            held[item] -= 1
    assert found.items == sum(held.values())
    assert all(found.count(item) >= count for item, count in held.items())
    twin = found.copy()
    assert twin.layers == found.layers and all(twin.layers[0] is not layer for layer in found.layers)


def test_bf_add_and_exists_reply_as_redisbloom():
    _, client = serving(BLOOM)
    assert call(client, "BF.EXISTS b x") == b":0\r\n"
    assert call(client, "BF.CARD b") == b":0\r\n"
    assert call(client, "BF.ADD b x") == b":1\r\n"
    assert call(client, "BF.ADD b x") == b":0\r\n"
    assert call(client, "BF.MADD b x y") == b"*2\r\n:0\r\n:1\r\n"
    assert call(client, "BF.MEXISTS b x y z") == b"*3\r\n:1\r\n:1\r\n:0\r\n"
    assert call(client, "BF.CARD b") == b":2\r\n"
    call(client, "HELLO 3")
    assert call(client, "BF.ADD b w") == b"#t\r\n"
    assert call(client, "BF.EXISTS b v") == b"#f\r\n"
    assert call(client, "BF.INFO b ITEMS") == b"%1\r\n+Number of items inserted\r\n:3\r\n"


def test_bf_reserve_sets_error_rate_capacity_and_expansion():
    _, client = serving(BLOOM)
    assert call(client, "BF.RESERVE b 0.001 500 EXPANSION 4") == b"+OK\r\n"
    assert call(client, "BF.RESERVE b 0.001 500") == b"-ERR item exists\r\n"
    assert call(client, "BF.INFO b CAPACITY") == b"*1\r\n:500\r\n"
    assert call(client, "BF.INFO b EXPANSION") == b"*1\r\n:4\r\n"
    assert call(client, "BF.INFO b WHAT") == b"-Invalid information value\r\n"
    assert call(client, "BF.RESERVE least 1e-300 10") == b"+OK\r\n"
    assert call(client, "BF.INFO b SIZE SIZE").startswith(b"-ERR wrong number")
    assert call(client, "BF.INFO none") == b"-ERR not found\r\n"
    call(client, "SET s v")
    assert call(client, "BF.ADD s x").startswith(b"-WRONGTYPE")


@pytest.mark.parametrize(
    ("words", "reply"),
    [
        ("k x 10", b"-ERR bad error rate\r\n"),
        ("k 1 10", b"-ERR error rate must be in the range (0.000000, 1.000000)\r\n"),
        ("k nan 10", b"-ERR "),
        ("k 0.1 x", b"-ERR bad capacity\r\n"),
        ("k 0.1 0", b"-ERR capacity must be in the range [1, 1073741824]\r\n"),
        ("k 0.1 10 EXPANSION -1", b"-ERR expansion must be in the range [0, 32768]\r\n"),
        ("k 0.1 10 EXPANSION", b"-ERR no expansion\r\n"),
        ("k 0.1 10 NONSCALING EXPANSION 2", b"-Nonscaling filters cannot expand\r\n"),
        ("k 0.01 1000000000", b"-ERR Insufficient memory to create filter\r\n"),
    ],
)
def test_bf_reserve_refuses_invalid_arguments(words: str, reply: bytes):
    _, client = serving(BLOOM)
    assert call(client, f"BF.RESERVE {words}").startswith(reply)
    assert call(client, "EXISTS k") == b":0\r\n"


def test_bf_insert_obeys_its_options():
    _, client = serving(BLOOM)
    assert call(client, "BF.INSERT b NOCREATE ITEMS x") == b"-ERR not found\r\n"
    assert call(client, "BF.INSERT b CAPACITY 2 ERROR 0.001 NONSCALING ITEMS x y z") == (
        b"*3\r\n:1\r\n:1\r\n-ERR non scaling filter is full\r\n"
    )
    assert call(client, "BF.ADD b z") == b"-ERR non scaling filter is full\r\n"
    assert call(client, "BF.INFO b EXPANSION") == b"*1\r\n$-1\r\n"
    assert call(client, "BF.INSERT b ERROR ITEMS").startswith(b"-Bad error rate")
    assert call(client, "BF.INSERT b WHAT 1 ITEMS x") == b"-Unknown argument received\r\n"
    assert call(client, "BF.INSERT b NOCREATE ITEMS").startswith(b"-ERR wrong number of arguments")


@pytest.mark.medium
def test_a_filter_does_not_grow_beyond_max_filter_bytes():
    _, client = serving(BLOOM)
    assert call(client, "CONFIG SET bf.max-filter-bytes 1024") == b"+OK\r\n"
    refused = 0
    for number in range(2000):
        refused += call(client, f"BF.ADD b {number}").startswith(b"-ERR Insufficient memory")
    assert refused > 1000
    for number in range(4000):
        call(client, f"CF.ADD f {number}")
    assert call(client, "CF.ADD f more") == b"-Filter is full\r\n"
    assert b":-1" in call(client, "CF.INSERT f ITEMS a b c d e f g h i j k l m n o p")


def copy_by_chunks(client: MemoryClient, kind: bytes, key: bytes = b"from") -> None:
    iterator = b"0"
    while True:
        reply = client.call(kind + b".SCANDUMP", key, iterator)
        head, _, rest = reply.partition(b"\r\n$")
        iterator = head.split(b":")[1]
        if iterator == b"0":
            return
        data = rest.split(b"\r\n", 1)[1][:-2]
        assert client.call(kind + b".LOADCHUNK", b"to", iterator, data) == b"+OK\r\n"


@pytest.mark.parametrize(
    ("kind", "damaged", "outside", "end"),
    [
        (b"BF", b"-ERR received bad data\r\n", b"-ERR invalid offset - no link found\r\n", b"$0\r\n\r\n"),
        (b"CF", b"-Invalid header\r\n", b"-Couldn't load chunk!\r\n", b"$-1\r\n"),
    ],
)
def test_scandump_and_loadchunk_copy_a_filter(kind: bytes, damaged: bytes, outside: bytes, end: bytes):
    _, client = serving(BLOOM)
    for item in items(b"in", 500):
        client.call(kind + b".ADD", b"from", item)
    copy_by_chunks(client, kind)
    assert call(client, "DEBUG DIGEST-VALUE to") == call(client, "DEBUG DIGEST-VALUE from")
    name = kind.decode()
    assert call(client, f"{name}.LOADCHUNK none 5 x") == b"-ERR not found\r\n"
    assert call(client, f"{name}.LOADCHUNK new 1 x") == damaged
    assert call(client, f"{name}.LOADCHUNK to 999999999 x") == outside
    assert call(client, f"{name}.SCANDUMP none 0") == b"-ERR not found\r\n"
    assert call(client, f"{name}.SCANDUMP to 99999999") == b"*2\r\n:0\r\n" + end


def test_a_chunk_that_crosses_two_parts_is_refused():
    with pytest.raises(FormatError):
        put_chunk([bytearray(4), bytearray(4)], 2, b"abc")


def test_cf_commands_reply_as_redisbloom():
    _, client = serving(BLOOM)
    assert call(client, "CF.EXISTS f x") == b":0\r\n"
    assert call(client, "CF.COUNT f x") == b":0\r\n"
    assert call(client, "CF.DEL f x") == b"-Not found\r\n"
    assert call(client, "CF.INFO f") == b"-ERR not found\r\n"
    assert call(client, "CF.INSERT f NOCREATE ITEMS x") == b"-ERR not found\r\n"
    assert call(client, "CF.RESERVE f 100 BUCKETSIZE 4 MAXITERATIONS 10 EXPANSION 2") == b"+OK\r\n"
    assert call(client, "CF.RESERVE f 100") == b"-ERR item exists\r\n"
    assert call(client, "CF.ADD f x") == b":1\r\n"
    assert call(client, "CF.ADDNX f x") == b":0\r\n"
    assert call(client, "CF.INSERT f ITEMS x y") == b"*2\r\n:1\r\n:1\r\n"
    assert call(client, "CF.INSERTNX f CAPACITY 5 ITEMS x z") == b"*2\r\n:0\r\n:1\r\n"
    assert call(client, "CF.MEXISTS f x y q") == b"*3\r\n:1\r\n:1\r\n:0\r\n"
    assert call(client, "CF.COUNT f x") == b":2\r\n"
    assert call(client, "CF.DEL f x") == b":1\r\n"
    assert call(client, "CF.DEL f q") == b":0\r\n"
    assert b"+Number of items deleted\r\n:1\r\n+Bucket size\r\n:4\r\n" in call(client, "CF.INFO f")
    call(client, "HELLO 3")
    assert call(client, "CF.INSERT f ITEMS w") == b"*1\r\n#t\r\n"
    assert call(client, "CF.RESERVE g 100 BUCKETSIZE").startswith(b"-ERR wrong number of arguments")
    assert call(client, "CF.RESERVE g 1000000000").startswith(b"-ERR Insufficient memory")
    assert call(client, "CF.INSERT f WHAT 1 ITEMS x") == b"-Unknown argument received\r\n"
    assert call(client, "CF.INSERT f NOCREATE ITEMS").startswith(b"-ERR wrong number of arguments")


@pytest.mark.parametrize("value", [BloomFilter(10, 0.01, 2), CuckooFilter(10, 2, 5, 1)])
def test_a_saved_filter_loads_unchanged(value: BloomFilter | CuckooFilter):
    for item in items(b"in", 100):
        value.add(item, WITHOUT_LIMIT)
    saved = ItemWriter()
    value.save(saved)
    loaded = type(value).load(ItemReader(saved.items), value.ENCODING)
    again = ItemWriter()
    loaded.save(again)
    assert again.items == saved.items
    copied = ItemWriter()
    value.copy().save(copied)
    assert copied.items == saved.items


@pytest.mark.parametrize("value", [BloomFilter(10, 0.01, 2), CuckooFilter(10, 2, 5, 1)])
def test_damaged_filters_are_refused(value: BloomFilter | CuckooFilter):
    saved = ItemWriter()
    value.save(saved)
    for place, (kind, item) in enumerate(saved.items):
        wrong: int | float | bytes = b"" if isinstance(item, bytes) else 7.0 if isinstance(item, float) else 1 << 50
        damaged = [*saved.items[:place], (kind, wrong), *saved.items[place + 1 :]]
        try:
            type(value).load(ItemReader(damaged), value.ENCODING)
        except FormatError:
            continue
        # Any value is valid for counters, and for settings that only affect later growth.
        assert place in ((2, 3, 5, 6) if isinstance(value, CuckooFilter) else (0, 3, 4, 8, 11))
    with pytest.raises(FormatError):
        type(value).from_head(value.head(), 1)


@pytest.mark.interpreted
def test_a_bloom_filter_stops_growing_at_its_maximum_of_subfilters(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(bloom_filter, "MAX_LINKS", 20)
    value = BloomFilter(1, 0.5, 1)
    with pytest.raises(FilterFull):
        for item in items(b"in", 1000):
            value.add(item, WITHOUT_LIMIT)
    assert len(value.links) == 20


@pytest.mark.parametrize(
    ("dump", "family", "count"), [(released_values.BLOOM, "BF", 12), (released_values.CUCKOO, "CF", 12)]
)
def test_filters_of_miniredis_0_1_can_be_read_and_grow(dump, family, count, client):
    assert client.call(b"RESTORE", b"k", b"0", dump) == b"+OK\r\n"
    words = " ".join(str(number) for number in range(count))
    assert call(client, f"{family}.MEXISTS k {words}") == b"*%d\r\n" % count + b":1\r\n" * count
    assert call(client, f"{family}.EXISTS k other") == b":0\r\n"
    for number in range(40):
        assert call(client, f"{family}.ADD k new{number}").startswith(b":")
    assert all(call(client, f"{family}.EXISTS k new{number}") == b":1\r\n" for number in range(40))
    again = client.call(b"DUMP", b"k").split(b"\r\n", 1)[1][:-2]
    assert client.call(b"RESTORE", b"twin", b"0", again) == b"+OK\r\n"
    assert call(client, "DEBUG DIGEST-VALUE twin") == call(client, "DEBUG DIGEST-VALUE k")
    call(client, "COPY k copy")
    copy_by_chunks(client, family.encode(), b"copy")
    assert call(client, f"{family}.MEXISTS to {words}") == b"*%d\r\n" % count + b":1\r\n" * count


def test_a_nonscaling_filter_of_miniredis_0_1_stays_nonscaling(client):
    assert client.call(b"RESTORE", b"k", b"0", released_values.FIXED) == b"+OK\r\n"
    assert call(client, "BF.MADD k x y z w") == b"*4\r\n:0\r\n:0\r\n:1\r\n-ERR non scaling filter is full\r\n"
    assert call(client, "BF.INFO k EXPANSION") == b"*1\r\n$-1\r\n"


def test_an_invalid_default_error_rate_is_refused(server, client):
    assert call(client, "MODULE LOADEX miniredis.modules.bloom CONFIG bf.error-rate 2").startswith(
        b"-ERR Error loading"
    )
    assert any("bf.error-rate" in text for _, text in server.logged)
