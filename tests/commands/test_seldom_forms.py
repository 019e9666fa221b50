"""Forms of commands that otherwise only the compiled comparisons with real servers use."""

import pytest

from miniredis.testing.memory import MemoryServer


def replies(server: MemoryServer, *commands: str) -> list[bytes]:
    client = server.connect()
    return [client.call(*each.encode().split()) for each in commands]


def test_a_union_is_counted_up_to_its_limit() -> None:
    found = replies(MemoryServer(), "SADD a 1 2", "SADD b 3 4", "SUNIONCARD 2 a b LIMIT 3", "SUNIONCARD 2 a b")
    assert found[2:] == [b":3\r\n", b":4\r\n"]


def test_places_are_found_in_a_polygon() -> None:
    found = replies(MemoryServer(), "GEOADD g 1 1 in 1.9 1.9 out", "GEOSEARCH g BYPOLYGON 3 0 0 3 0 0 3")
    assert found[1] == b"*1\r\n$2\r\nin\r\n"


def test_a_flag_with_a_third_value_has_the_error_of_a_flag() -> None:
    assert b"must be 'yes' or 'no'" in replies(MemoryServer(), "CONFIG SET cluster-replica-no-failover x")[0]


def test_a_server_in_memory_has_no_threads_to_read_with() -> None:
    with pytest.raises(AssertionError, match="no threads"):
        MemoryServer().engine.storage.in_reader(bool, print)
