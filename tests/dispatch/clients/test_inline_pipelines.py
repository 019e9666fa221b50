"""Pipelines of inline requests, each of which is checked against the limits of its client."""

import pytest

from miniredis.testing.memory import MemoryServer
from work import assert_lines_at_most


@pytest.mark.interpreted
def test_the_work_of_an_inline_pipeline_is_linear():
    one, other = MemoryServer().connect(), MemoryServer().connect()
    assert_lines_at_most(11, lambda: one.send(b"PING\r\n" * 1000), lambda: other.send(b"PING\r\n" * 100))
    assert one.received() == b"+PONG\r\n" * 1000
