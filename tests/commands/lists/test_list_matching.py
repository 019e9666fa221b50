"""Lists search for an element in packed bytes, where it may also occur inside or across other elements."""

from random import Random

import pytest

from miniredis.resp.encoder import encode_reply
from miniredis.testing.memory import MemoryServer

ELEMENTS = [b"", b"\0", b"\0\0", b"\1", b"\1\1\1", b"a", b"\1a\1", b"\1a\1" * 100]


@pytest.mark.parametrize("element", ELEMENTS, ids=range(len(ELEMENTS)))
def test_lpos_and_lrem_match_whole_elements_only(element):
    stored = Random(1).choices(ELEMENTS, k=400)
    client = MemoryServer().connect()
    client.call(b"RPUSH", b"l", *stored)
    places = [place for place, each in enumerate(stored) if each == element]
    assert client.call(b"LPOS", b"l", element, b"COUNT", b"0") == encode_reply(places, 2)
    for count, place in ((b"-1", places[-1]), (b"1", places[0])):
        assert client.call(b"LREM", b"l", count, element) == b":1\r\n"
        del stored[place]
    assert client.call(b"LRANGE", b"l", b"0", b"-1") == encode_reply(stored, 2)
