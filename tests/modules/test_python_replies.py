"""A command of a user's module returns ordinary Python values."""

from collections import OrderedDict, deque
from decimal import Decimal
from http import HTTPMethod, HTTPStatus

import pytest
from twisted.internet.defer import succeed

from miniredis.resp.errors import error
from miniredis.resp.replies import Attribute, MapReply, Push, SetReply, Several
from modules.servers import call, serving_code

#: The value, and its encoding in RESP2 and, where that differs, RESP3.
VALUES = [
    ("é", b"$2\r\n\xc3\xa9\r\n", None),
    (b"\xff".decode(errors="surrogateescape"), b"$1\r\n\xff\r\n", None),
    (bytearray(b"a"), b"$1\r\na\r\n", None),
    (memoryview(b"a"), b"$1\r\na\r\n", None),
    (HTTPMethod.GET, b"$3\r\nGET\r\n", None),
    (HTTPStatus.OK, b":200\r\n", None),
    (True, b":1\r\n", b"#t\r\n"),
    (1.5, b"$3\r\n1.5\r\n", b",1.5\r\n"),
    (-(2**63), b":-9223372036854775808\r\n", None),
    (2**63, b"$19\r\n9223372036854775808\r\n", b"(9223372036854775808\r\n"),
    ((), b"*0\r\n", None),
    ((1, "a", error(b"no")), b"*3\r\n:1\r\n$1\r\na\r\n-ERR no\r\n", None),
    (deque([range(1)]), b"*1\r\n*1\r\n:0\r\n", None),
    ({1: 2}.items(), b"*1\r\n*2\r\n:1\r\n:2\r\n", None),
    ({"a"}, b"*1\r\n$1\r\na\r\n", b"~1\r\n$1\r\na\r\n"),
    ({"a": (None,)}, b"*2\r\n$1\r\na\r\n*1\r\n$-1\r\n", b"%1\r\n$1\r\na\r\n*1\r\n_\r\n"),
    (OrderedDict({1: {}}), b"*2\r\n:1\r\n*0\r\n", b"%1\r\n:1\r\n%0\r\n"),
    (MapReply([1, SetReply([()])]), b"*2\r\n:1\r\n*1\r\n*0\r\n", b"%1\r\n:1\r\n~1\r\n*0\r\n"),
    (Several([Push([()])]), b"*1\r\n*0\r\n", b">1\r\n*0\r\n"),
    (Attribute([1, ()], ()), b"*0\r\n", b"|1\r\n:1\r\n*0\r\n*0\r\n"),
]


@pytest.mark.parametrize(("value", "resp2", "resp3"), VALUES)
def test_a_python_value_is_encoded_in_both_protocols(value: object, resp2: bytes, resp3: bytes | None):
    async def from_coroutine(ctx, argv):
        return value

    _, client = serving_code(now=lambda ctx, argv: value, later=lambda ctx, argv: succeed(value), coro=from_coroutine)
    assert [call(client, name) for name in ("NOW", "LATER", "CORO")] == [resp2] * 3
    call(client, "HELLO 3")
    assert [call(client, name) for name in ("NOW", "LATER", "CORO")] == [resp3 or resp2] * 3


def test_transactions_and_scripts_get_python_values():
    _, client = serving_code(now=lambda ctx, argv: {"a": ("b", {2})})
    encoded = b"*2\r\n$1\r\na\r\n*2\r\n$1\r\nb\r\n*1\r\n:2\r\n"
    call(client, "MULTI")
    call(client, "NOW")
    assert call(client, "EXEC") == b"*1\r\n" + encoded
    assert client.call(b"EVAL", b"return redis.call('NOW')", b"0") == encoded
    assert client.call(b"EVAL", b"redis.setresp(3) return redis.call('NOW').map.a[1]", b"0") == b"$1\r\nb\r\n"


def endless() -> list[object]:
    items: list[object] = []
    items += [items, items]
    return items


@pytest.mark.parametrize(
    ("value", "what"),
    [
        (object(), "a value of type 'object'"),
        ({"price": [Decimal(1)]}, "a value of type 'Decimal'"),
        (iter([]), "a value of type 'list_iterator'"),
        ("\ud800", "a str that is not valid Unicode"),
        (endless(), "a value nested more than 200 levels deep"),
    ],
    ids=range(5),
)
def test_a_value_that_is_no_reply_is_named_with_its_command(value: object, what: str):
    server, client = serving_code(now=lambda ctx, argv: value, later=lambda ctx, argv: succeed(value))
    for name in ("now", "later"):
        text = f"command '{name}' returned {what}, which cannot be a reply"
        assert call(client, name) == f"-ERR {text}\r\n".encode()
        assert ("warning", text) in server.logged
    assert call(client, "PING") == b"+PONG\r\n"


def test_the_deepest_value_that_is_allowed_can_be_encoded():
    value: object = 1
    for _ in range(200):
        value = {1: value}
    _, client = serving_code(now=lambda ctx, argv: value)
    assert call(client, "NOW") == b"*2\r\n:1\r\n" * 200 + b":1\r\n"
