"""json-auto-create-deep-paths: JSON commands that write create the objects that are missing on their path."""

import json

import pytest

from config.building import config_of
from miniredis.modules.json.text import DEEPEST
from miniredis.testing.memory import MemoryClient, MemoryServer
from modules.servers import call

OK, NIL = b"+OK\r\n", b"$-1\r\n"


@pytest.fixture
def client() -> MemoryClient:
    return MemoryServer(config_of(b"json-auto-create-deep-paths yes\n")).connect()


def got(client: MemoryClient, key: str = "d") -> object:
    return json.loads(client.call(b"JSON.GET", key.encode()).split(b"\r\n", 1)[1])


@pytest.mark.parametrize(
    ("document", "command", "reply", "after"),
    [
        ('{"a":{"keep":1}}', "JSON.SET d $.a.b.c 5", OK, {"a": {"keep": 1, "b": {"c": 5}}}),
        ('{"a":{"keep":1}}', "JSON.SET d a.b.c 5 NX", OK, {"a": {"keep": 1, "b": {"c": 5}}}),
        ('{"a":{"b":1}}', "JSON.SET d $.a.b 5 NX", NIL, {"a": {"b": 1}}),
        ('{"a":{}}', "JSON.SET d $.a.b.c 5 XX", NIL, {"a": {}}),
        ('{"a":3}', "JSON.SET d $.a.b.c 5", NIL, {"a": 3}),
        ("{}", "JSON.SET d $.a.b[0] 7", b"-ERR array index out of range\r\n", {}),
        ('{"a":{},"b":{"c":1},"s":"x"}', "JSON.SET d $.*.c 7", OK, {"a": {"c": 7}, "b": {"c": 7}, "s": "x"}),
        ('{"a":{}}', "JSON.SET d $..a.a 7", OK, {"a": {"a": 7}}),
        ('{"a":{}}', "JSON.SET d $..a.a {}", OK, {"a": {"a": {"a": {}}}}),
        ('{"a":[]}', 'JSON.MERGE d $.b.c {"x":1}', OK, {"a": [], "b": {"c": {"x": 1}}}),
        ("{}", "JSON.ARRAPPEND d $.a.tags 1 2", b"*1\r\n:2\r\n", {"a": {"tags": [1, 2]}}),
        ("{}", "JSON.ARRAPPEND d a.tags 1", b":1\r\n", {"a": {"tags": [1]}}),
        ("{}", "JSON.ARRINSERT d $.a 0 1", b"*1\r\n:1\r\n", {"a": [1]}),
        ("{}", "JSON.ARRINSERT d $.a 1 1", b"*0\r\n", {}),
        ("{}", "JSON.NUMINCRBY d $.a.n 3", b"$3\r\n[3]\r\n", {"a": {"n": 3}}),
        ("{}", "JSON.NUMMULTBY d $.a.n 3", b"$2\r\n[]\r\n", {}),
        ("{}", 'JSON.STRAPPEND d $.a.s "hi"', b"*1\r\n:2\r\n", {"a": {"s": "hi"}}),
        ("{}", "JSON.NUMINCRBY d $.a.n true", b"-bad input number\r\n", {}),
        ('{"a":"x"}', "JSON.NUMINCRBY d $.a 1", b"$6\r\n[null]\r\n", {"a": "x"}),
        ('{"x":{"n":1},"y":{}}', "JSON.NUMINCRBY d $.*.n 1", b"$5\r\n[2,1]\r\n", {"x": {"n": 2}, "y": {"n": 1}}),
    ],
)
def test_missing_objects_are_created(
    client: MemoryClient, document: str, command: str, reply: bytes, after: object
) -> None:
    call(client, f"JSON.SET d $ {document}")
    assert call(client, command) == reply
    assert got(client) == after


def test_set_mset_and_merge_create_keys_from_a_path_of_names(client: MemoryClient) -> None:
    assert call(client, "JSON.SET one $.a.b 5") == OK
    assert got(client, "one") == {"a": {"b": 5}}
    assert call(client, "JSON.MERGE two a.b 5") == OK
    assert got(client, "two") == {"a": {"b": 5}}
    assert call(client, "JSON.MSET three $.a.b 5 three $.d.e 6 four $ 7 three $.a.b.c 8") == NIL
    assert call(client, "EXISTS three four") == b":0\r\n"
    assert call(client, "JSON.MSET three $.a.b 5 three $.d.e 6 four $ 7") == OK
    assert got(client, "three") == {"a": {"b": 5}, "d": {"e": 6}}
    assert got(client, "four") == 7
    for path in ("$.a[0].b", "$..a", "$.a[0]"):
        assert call(client, f"JSON.SET five {path} 1") == b"-ERR new objects must be created at the root\r\n"
    assert b"key that doesn't exist" in call(client, "JSON.ARRAPPEND five $.a 1")


def test_created_paths_are_counted_without_measuring_the_document(client: MemoryClient) -> None:
    client.call(b"JSON.SET", b"d", b"$", json.dumps({"many": [1] * 1000}).encode())
    value = client.session.context.db.lookup_write(b"d")
    value.unpack()
    value.memory()
    value.tree["many"].append(1)  # only measuring everything would find this
    for command in ("JSON.SET d $.a.b.c [1]", "JSON.ARRAPPEND d $.a.x.y 1.5"):
        assert not client.call(*command.encode().split()).startswith(b"-")
    size = value.memory()
    value.tree["many"].pop()
    assert size == value.copy().memory()


def test_mset_changes_nothing_after_an_error(client: MemoryClient) -> None:
    call(client, "JSON.SET d $ {}")
    assert call(client, "JSON.MSET d $.a.b 1 e $..a 1").startswith(b"-ERR new objects")
    assert call(client, "JSON.MSET d $.a.b 1 d $.a") == b"-ERR wrong number of arguments for 'json.mset' command\r\n"
    assert got(client) == {}


def test_paths_beyond_the_depth_limit_are_not_created(client: MemoryClient) -> None:
    call(client, "JSON.SET d $ {}")
    deep = "$" + ".a" * DEEPEST
    for command in (f"JSON.SET d {deep} {{}}", f"JSON.ARRAPPEND d {deep} 1", f"JSON.SET e {deep} {{}}"):
        assert b"recursion limit" in call(client, command)
    assert got(client) == {}
    assert call(client, "EXISTS e") == b":0\r\n"
