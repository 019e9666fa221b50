"""A look-up searches a whole pack, so a command that returns many of its items must not look each one up."""

import pytest

from miniredis.testing.memory import MemoryServer
from modules.servers import call
from work import executed_lines

HASH_READS = ["HSCAN k 0", "HSCAN k 0 MATCH f*[0-8]", "HRANDFIELD k {n} WITHVALUES", "HRANDFIELD k -{n} WITHVALUES"]


@pytest.mark.interpreted
@pytest.mark.parametrize(
    ("fill", "item", "read"),
    [
        *(("HSET k", "f{0} {0}", read) for read in HASH_READS),
        ("PHSET k p FIELDS {n}", "f{0} {0}", "PHSCAN k p 0"),
        ("ZADD k", "{0} f{0}", "ZSCAN k 0 MATCH f*[0-8]"),
    ],
)
def test_reading_most_items_of_a_pack_takes_linear_time(fill, item, read, monkeypatch):
    monkeypatch.setattr("miniredis.datatypes.sorted_sets.sorted_sets.PACKED_ENTRIES", 256)  # as with the code in C

    def lines(size):
        client = MemoryServer().connect()
        call(client, " ".join([fill.format(n=size), *map(item.format, range(size))]))
        line = read.format(n=size - 1)
        words = [each for each in call(client, line).split() if each[:1] not in b"*$"]
        pairs = words[1:] if "SCAN" in line else words
        assert len(pairs) > size and pairs[::2] == [b"f" + each for each in pairs[1::2]]
        return executed_lines(lambda: call(client, line))

    assert lines(100) < 6 * lines(20)
