"""What tables and values do for a store on disk."""

import pytest

from miniredis.datatypes.table import Backing, Table, UnreadableValue
from miniredis.keyspace.segments.pages.paged_keys import PagedKeys
from miniredis.keyspace.segments.segment import LOCATION
from miniredis.testing.memory import MemoryServer

pytestmark = pytest.mark.interpreted

ADDRESS = bytes(LOCATION + 32)


class Damaged(Backing):
    """Cannot read any value, but records what it is asked."""

    def __init__(self) -> None:
        super().__init__()
        self.paged = PagedKeys()
        self.calls: list[tuple[str, bytes]] = []

    def read(self, key: bytes, address: bytes) -> object:
        raise UnreadableValue(b"ERR damaged")

    def hand_out(self, table: Table, key: bytes, value: object, is_use: bool) -> object:
        self.calls.append(("load", key))
        return b"value"

    def note_expiry(self, table: Table, key: bytes, at_ms: int) -> None:
        self.calls.append(("expiry", key))


def with_a_cold_key() -> tuple[MemoryServer, Table, Damaged]:
    server, backing = MemoryServer(), Damaged()
    server.connect().call(b"SET", b"key", b"value")
    table = server.engine.keyspace.databases[0].table
    table.make_cold(b"key", ADDRESS)
    table.backing = backing
    return server, table, backing


def test_background_work_passes_a_damaged_value() -> None:
    _, table, backing = with_a_cold_key()
    assert table.peek_readable(b"key") is None
    assert backing.extra_memory(table) == 0


def test_a_cold_key_is_not_loaded_when_its_expiry_changes() -> None:
    _, table, backing = with_a_cold_key()
    table.set_expiry(b"key", 1 << 50)
    assert backing.calls == [("expiry", b"key")] and table.expiry(b"key") == 1 << 50


def test_the_memory_of_a_cold_key_is_told_without_loading_it() -> None:
    server, _, backing = with_a_cold_key()
    assert server.connect().call(b"MEMORY", b"USAGE", b"key") == b":0\r\n"
    assert backing.calls == []


def test_a_short_list_gets_back_the_encoding_that_it_had() -> None:
    server = MemoryServer()
    client = server.connect()
    client.call(b"RPUSH", b"list", b"a")
    value = server.engine.keyspace.databases[0].table.get(b"list")
    for encoding in (b"listpack", b"quicklist"):
        value.restore_encoding(encoding)
        assert value.encoding() == encoding
