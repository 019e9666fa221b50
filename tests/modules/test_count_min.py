"""Count-min sketches of Redis 8.12: counters of several sizes, and negative increments."""

import pytest

from miniredis.formats.errors import FormatError
from miniredis.modules.items import ItemReader, ItemWriter
from miniredis.modules.sketches.count_min import CountMinSketch, SizedSketch
from miniredis.testing.memory import MemoryClient
from modules.servers import call


@pytest.mark.parametrize(("size", "most"), [(1, 255), (2, 65535), (4, 2**32 - 1), (8, 2**63 - 1)])
def test_counters_hold_what_fits_their_size(client: MemoryClient, size: int, most: int) -> None:
    assert call(client, f"CMS.INITBYDIM k 10 2 CELL_SIZE {size}") == b"+OK\r\n"
    assert call(client, f"CMS.INCRBY k a {most}") == b"*1\r\n:%d\r\n" % most
    assert call(client, "CMS.INCRBY k a 1 a 0") == b"*2\r\n-CMS: INCRBY overflow\r\n:%d\r\n" % most
    shown = b"" if size == 4 else b"+cell_size\r\n:%d\r\n" % size
    assert call(client, "CMS.INFO k").endswith(b"+count\r\n:%d\r\n%b" % (most, shown))
    dump = client.call(b"DUMP", b"k").split(b"\r\n", 1)[1][:-2]
    assert client.call(b"RESTORE", b"twin", b"0", dump) == b"+OK\r\n"
    assert call(client, "COPY k copy") == b":1\r\n"
    for key in ("twin", "copy"):
        assert call(client, f"CMS.QUERY {key} a b") == b"*2\r\n:%d\r\n:0\r\n" % most
        assert call(client, f"CMS.INFO {key}") == call(client, "CMS.INFO k")


def test_a_count_can_be_decreased_to_zero(client: MemoryClient) -> None:
    call(client, "CMS.INITBYPROB k 0.01 0.01 cell_size 1")
    assert call(client, "CMS.INCRBY k a 5 a -2 a -4 b -1") == (
        b"*4\r\n:5\r\n:3\r\n-CMS: INCRBY underflow\r\n-CMS: INCRBY underflow\r\n"
    )
    assert call(client, "CMS.INCRBY k a -3") == b"*1\r\n:0\r\n"
    assert call(client, "CMS.INCRBY k a -9223372036854775808") == b"-CMS: invalid increment\r\n"


@pytest.mark.parametrize(
    ("options", "refusal"),
    [
        ("CELL_SIZE", b"-ERR wrong number of arguments for 'cms.initbydim' command\r\n"),
        ("CELL_SIZE 3", b"-CMS: CELL_SIZE must be 1, 2, 4 or 8\r\n"),
        ("CELL_SIZE x", b"-CMS: CELL_SIZE must be 1, 2, 4 or 8\r\n"),
        ("SIZE 4", b"-CMS: unknown argument\r\n"),
    ],
)
def test_invalid_options_are_refused(client: MemoryClient, options: str, refusal: bytes) -> None:
    assert call(client, f"CMS.INITBYDIM k 10 2 {options}") == refusal
    assert call(client, "EXISTS k") == b":0\r\n"


def test_merge_needs_counters_of_one_size(client: MemoryClient) -> None:
    call(client, "CMS.INITBYDIM small 10 2 CELL_SIZE 1")
    call(client, "CMS.INITBYDIM usual 10 2")
    assert call(client, "CMS.MERGE usual 1 small") == b"-CMS: cell size is not equal\r\n"
    call(client, "CMS.INCRBY small a 200")
    assert call(client, "CMS.MERGE small 2 small small") == b"-CMS: MERGE overflow\r\n"
    assert call(client, "CMS.MERGE small 1 small") == b"+OK\r\n"
    assert call(client, "CMS.QUERY small a") == b"*1\r\n:200\r\n"


def test_data_of_another_size_is_refused() -> None:
    items = ItemWriter()
    SizedSketch(3, 2, 2).save(items)
    assert SizedSketch.load(ItemReader(items.items), 1).counters.itemsize == 2
    with pytest.raises(FormatError):
        CountMinSketch.load(ItemReader(items.items[:3] + items.items[4:]), 0)
