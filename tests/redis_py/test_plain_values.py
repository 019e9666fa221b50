"""Requests and replies are the same in C, in Python and in redis-py."""

from types import SimpleNamespace

import pytest
from hypothesis import example, given
from hypothesis import strategies as st
from redis._parsers import Encoder, _RESP3Parser
from redis.connection import PythonRespSerializer

from miniredis.redis_py.plain_values import pack_request_in_python, parse_reply_in_python
from native_build import build_native

#: Both ends of each length in UTF-8.  Hypothesis needs seconds to list all characters.
texts = st.text("a \r\n\0\x7f\x80\u07ff\u0800\uffff\U00010000\U0010ffff", max_size=5)
plain = st.binary(max_size=5) | texts | st.integers() | st.floats()
unusual = st.sampled_from([None, True, [], bytearray(b"a"), "\ud800", "é" * 3000, "a" * 6001])
near_the_limit = st.integers(5965, 5985).map(bytes)
names = st.sampled_from(["GET", "GET", "JSON.GET", "CONFIG GET", "A\tB", "", b"GET", 1])


def aggregate(kind, items):
    items = items[: len(items) // 2 * 2] if kind == b"%" else items
    return b"%b%d\r\n%b" % (kind, len(items) // (2 if kind == b"%" else 1), b"".join(items))


LINES = [b"+OK", b"+", b"_", b",1.5", b",-inf", b"#t", b"-ERR no", b"(1", b"=5\r\ntxt:a"]
replies = st.recursive(
    st.sampled_from([line + b"\r\n" for line in LINES])
    | st.integers(-(1 << 63), 1 << 63).map(lambda number: b":%d\r\n" % number)
    | st.binary(max_size=4).map(lambda data: b"$%d\r\n%b\r\n" % (len(data), data)),
    lambda inner: st.builds(aggregate, st.sampled_from([b"*", b"%", b"~", b">"]), st.lists(inner, max_size=4)),
    max_leaves=6,
)
damaged = st.lists(st.sampled_from([*b"$ * % : , + - 0 1 2 999999999999".split(), b"\r", b"\r\n"])).map(b"".join)


@pytest.fixture(scope="session")
def native(tmp_path_factory):
    return build_native("plain_values", tmp_path_factory.mktemp("native"))


@given(arguments=st.lists(plain, max_size=5))
def test_a_request_has_the_bytes_of_redis_py(arguments):
    packer = PythonRespSerializer(6000, Encoder("utf-8", "strict", False).encode)
    assert [pack_request_in_python(("SET", *arguments))] == packer.pack("SET", *arguments)


@given(reply=replies, decodes=st.booleans())
def test_a_reply_has_the_value_of_redis_py_or_is_left_to_it(reply, decodes):
    assert not any(parse_reply_in_python(reply[:end], 0, decodes, True) for end in range(len(reply)))
    if found := parse_reply_in_python(reply + b"+next\r\n", 0, decodes, True):
        parser, socket = _RESP3Parser(1000), SimpleNamespace(recv=lambda size: reply)
        parser.on_connect(
            SimpleNamespace(_sock=socket, socket_timeout=None, encoder=Encoder("utf-8", "strict", decodes))
        )
        assert repr(found) == repr((parser.read_response(), len(reply)))


@given(name=names, arguments=st.lists(plain | unusual | near_the_limit, max_size=3))
@example(name="SET", arguments=["é", b"", -1, 0.5])
def test_requests_are_equal_in_c_and_python(native, name, arguments):
    assert native.pack_request((name, *arguments)) == pack_request_in_python((name, *arguments))


@given(data=replies | damaged, decodes=st.booleans(), with_sets=st.booleans())
@example(data=b"%2\r\n+a\r\n*2\r\n$-1\r\n*-1\r\n$1\r\nb\r\n,1e3\r\n", decodes=True, with_sets=False)
@example(data=b"*1\r\n" * 20 + b":1\r\n", decodes=False, with_sets=False)
def test_replies_are_equal_in_c_and_python(native, data, decodes, with_sets):
    for cut in range(-1, len(data) + 2):
        for given_data, at in ((data[:cut], 0), (bytearray(data), cut)):
            expected = parse_reply_in_python(given_data, at, decodes, with_sets)
            assert repr(native.parse_reply(given_data, at, decodes, with_sets)) == repr(expected)
