"""A JSON command reads all of its input, and changes each match once or nothing; its log gives the same data."""

import json
from pathlib import Path
from random import Random

import pytest

from miniredis.dispatch.log_buffer import LogBuffer
from miniredis.testing.memory import MemoryClient, MemoryServer
from modules import json_writes as model
from modules.servers import call
from persistence.harness import DiskServer

OK, NIL = b"+OK\r\n", b"$-1\r\n"


def got(client: MemoryClient, *words: str, key: bytes = b"d") -> str:
    return client.call(b"JSON.GET", key, *map(str.encode, words)).split(b"\r\n")[1].decode()


def canonical(node: object) -> str:
    """As text, in which 1, 1.0 and true differ."""
    return json.dumps(node, sort_keys=True)


@pytest.mark.medium
@pytest.mark.parametrize("form", ["packed", "tree"])
def test_a_write_changes_each_match_once_or_nothing_and_so_does_its_log(form: str, tmp_path: Path) -> None:
    random, server, log = Random(form), MemoryServer(), LogBuffer()
    server.engine.delivery.log_sinks.append(log)
    server.engine.delivery.refresh_listening()
    client, refused, overlapping = server.connect(), 0, 0
    for number in range(700):
        key, root = b"%d" % number, model.document(random)
        path, command = model.steps(random), random.choice(model.COMMANDS)
        client.call(b"JSON.SET", key, b"$", model.text_of(root))
        if form == "tree":
            tree = client.session.context.db.lookup_write(key)
            tree.unpack()
            client.session.context.db.put(key, tree)
        found = model.find(root, path)
        if not found:
            continue
        overlapping += any(one is not other and other[: len(one)] == one for one in found for other in found)
        reply = client.call(*model.request(key, path, command))
        try:
            expected = model.after(root, set(found), command)
            assert not reply.startswith(b"-"), (root, path, command)
        except model.Refused:
            expected, refused = root, refused + 1
            assert reply.startswith(b"-ERR"), (root, path, command)
        assert canonical(json.loads(got(client, key=key))) == canonical(expected), (root, path, command)
    assert refused > 10 and overlapping > 100
    (tmp_path / "appendonly.aof").write_bytes(log.take())
    replayed = DiskServer(tmp_path, appendonly="yes").load()
    assert replayed.connect().call(b"JSON.MGET", *(keys := [b"%d" % n for n in range(700)]), b".") == client.call(
        b"JSON.MGET", *keys, b"."
    )
    assert not replayed.said("CRITICAL")


@pytest.mark.parametrize("text", ["2026-01-05", "19,90", "truest", "nulls", '"a""b"', '{"id":1}\n{"id":2}', "[1]]"])
def test_a_text_with_more_than_one_value_is_refused(client: MemoryClient, text: str) -> None:
    call(client, 'JSON.SET d $ {"a":[]}')
    for start in ("SET d $", "SET d $.b", "MSET d $", "MSET d $.b", "MERGE d $", "ARRAPPEND d $.a", "ARRINSERT d a 0"):
        assert client.call(*f"JSON.{start}".encode().split(), text.encode()).startswith(b"-trailing characters at")
    assert got(client) == '{"a":[]}'
    assert client.call(b"JSON.SET", b"d", b"$", b" 1 \r\n") == OK


def test_bytes_after_a_bson_document_are_refused(client: MemoryClient) -> None:
    seven = b"\x0c\0\0\0\x10a\0\x07\0\0\0\0"
    assert client.call(b"JSON.SET", b"d", b"$", seven + seven, b"FORMAT", b"BSON").startswith(b"-trailing bytes")
    assert client.call(b"JSON.SET", b"d", b"$", seven, b"FORMAT", b"BSON") == OK
    assert got(client) == "7"


@pytest.mark.parametrize(
    "command",
    [
        "DEL d $.a $.s",
        "FORGET d $.a $.s",
        "CLEAR d $.a $.s",
        'STRAPPEND d s "x" "y"',
        "ARRPOP d a 0 1",
        "ARRPOP d a 0th",
    ],
)
def test_an_argument_of_a_write_is_never_dropped(client: MemoryClient, command: str) -> None:
    call(client, 'JSON.SET d $ {"a":[1,2],"s":""}')
    assert call(client, f"JSON.{command}").startswith((b"-ERR wrong number of arg", b"-Couldn't parse as integer"))
    assert got(client) == '{"a":[1,2],"s":""}'


@pytest.mark.parametrize(
    ("before", "command", "after"),
    [
        ("9223372036854775807", "NUMINCRBY d $ 1", None),
        ("-9223372036854775808", "NUMINCRBY d $ -1", None),
        ("10000000000", "NUMMULTBY d $ 1000000000", None),
        ("2", "NUMPOWBY d $ 63", None),
        ("2", "NUMPOWBY d $ 9223372036854775807", None),
        ("2", "NUMPOWBY d $ -1", None),
        ("-2", "NUMPOWBY d $ 63", "-9223372036854775808"),
        ("[18446744073709551615]", "NUMINCRBY d $[0] 1", None),
        ("[12000000000000000001]", "NUMINCRBY d $[0] 2", "[12000000000000000003]"),
        ("[9223372036854775808]", "NUMINCRBY d $[0] -1", "[9223372036854775807]"),
        ("9223372036854775807", "NUMINCRBY d $ 1.0", "9.223372036854776e18"),
    ],
)
def test_integers_are_exact_or_refused(tmp_path: Path, before: str, command: str, after: str | None) -> None:
    client = DiskServer(tmp_path, appendonly="yes").load().connect()
    call(client, f"JSON.SET d $ {before}")
    assert (call(client, f"JSON.{command}") == b"-ERR numeric overflow\r\n") == (after is None)
    assert got(client) == got(DiskServer(tmp_path, appendonly="yes").load().connect()) == (after or before)


@pytest.mark.parametrize(
    ("triples", "after"),
    [
        ("d $.a 2 d $.b.c 3", None),
        ("d $.a 2 d $.a.b 3", None),
        ("d $.o {} d $.o.x 3", None),
        ("d $ [] d $.new 3", None),
        ('d $.o {"x":0} d $.o 1 d $.o.x 3', None),
        ('d $.o {"x":0} d $.o.x 3', '{"a":1,"o":{"x":3}}'),
        ("d $.o.x 3 d $.o 4", '{"a":1,"o":4}'),
        ("d $ {} d $.new 3", '{"new":3}'),
        ("d $.new 2 d $.new 3", '{"a":1,"o":{"x":2},"new":3}'),
    ],
)
def test_json_mset_stores_all_values_or_none(client: MemoryClient, triples: str, after: str | None) -> None:
    call(client, 'JSON.SET d $ {"a":1,"o":{"x":2}}')
    assert call(client, f"JSON.MSET other $ 1 {triples}") == (OK if after else NIL)
    assert got(client) == (after or '{"a":1,"o":{"x":2}}')
    assert call(client, "EXISTS other") == b":%d\r\n" % bool(after)


def test_replies_are_in_the_order_of_the_matches(client: MemoryClient) -> None:
    call(client, 'JSON.SET d $ {"r":[{"r":[1,2,3]},{"r":[4]}]}')
    assert call(client, "JSON.ARRINSERT d $..r 0 0") == b"*3\r\n:3\r\n:4\r\n:2\r\n"
    assert call(client, "JSON.ARRTRIM d ..r 0 9") == b":3\r\n"
    assert call(client, "JSON.ARRPOP d $..r") == b'*3\r\n$11\r\n{"r":[0,4]}\r\n$1\r\n3\r\n$1\r\n4\r\n'


@pytest.mark.parametrize("path", ["$..*", "$..[?(@!=9)]"])
def test_a_merge_inside_a_merged_value_does_not_change_the_patch(tmp_path: Path, path: str) -> None:
    client = DiskServer(tmp_path, appendonly="yes").load().connect()
    call(client, 'JSON.SET d $ {"x":{"a":[0]},"y":{}}')
    assert call(client, f'JSON.MERGE d {path} {{"a":[[1]]}}') == OK
    call(client, 'JSON.SET e $ [{"a":[[0]]},2]')
    assert call(client, f'JSON.MERGE e {path.replace("..", "..[0]..")} {{"a":[[1]]}}') == OK
    replayed = DiskServer(tmp_path, appendonly="yes").load().connect()
    assert got(client, "$.y") == '[{"a":[[1]]}]'
    assert [got(replayed, key=key) for key in (b"d", b"e")] == [got(client, key=key) for key in (b"d", b"e")]


def test_an_emptied_document_keeps_its_key(client: MemoryClient) -> None:
    call(client, 'JSON.SET d $ {"a":1}')
    assert call(client, "JSON.DEL d $.a") == b":1\r\n"
    assert got(client) == "{}"


PANTRY = '{"n":40,"f":2.5,"o":{"x":1,"y":2},"one":{"x":1},"l":[1,2,3],"ok":[2,3],"ids":[9007199254740993,4]}'


@pytest.mark.parametrize(
    ("path", "found"),
    [
        ("-$.n", "[-40]"),
        ("+$.n", "[40]"),
        ("n + 2", "[42]"),
        (".l.length()", "[3]"),
        ("$.o.keys().length()", "[2]"),
        ("$.one.keys().length()", "[1]"),
        ("$.one.keys().first()", '["x"]'),
        ("$.n.keys().length()", "[]"),
        ("$.l.append(4).length()", "[4]"),
        ("$.none.append(4).sum()", "[4.0]"),
        ("$.l.append($.one.keys())", '[1,2,3,["x"]]'),
        ("$.l.sum()", "[6.0]"),
        ("$.l.min()", "[1.0]"),
        ("$.f.ceiling()", "[3]"),
        ("$.n.length().count()", "[0]"),
        ('match($.n, "4")', "[false]"),
        ("$.ids[?(@ % 2 == 1)]", "[9007199254740993]"),
        ("-7 % $.l[2]", "[-1]"),
        ("$.l[?(@ in $.ok[*])]", "[2,3]"),
        ("$.l[?(@ nin $.ok[*])]", "[1]"),
        ("$[?(@ subsetof $.l[*])]", "[[1,2,3],[2,3]]"),
        ("$.l[?(@ noneof [1])]", "[1,2,3]"),
        ("$.l[?($.ok[*] != @)]", "[1]"),
        ('$[?(@.keys() anyof ["y"])]', '[{"x":1,"y":2}]'),
        ("$[?(@.keys() size 2)]", '[{"x":1,"y":2}]'),
        ("$.l[?false]", "[]"),
        ("$.l[?true]", "[1,2,3]"),
        pytest.param("$.l[" + "9" * 5000 + "]", "[]", id="long index"),
    ],
)
def test_expressions_have_the_values_of_redis_8_10(client: MemoryClient, path: str, found: str) -> None:
    call(client, f"JSON.SET d $ {PANTRY}")
    assert got(client, path) == found


def test_only_commands_that_return_values_take_expressions(client: MemoryClient) -> None:
    call(client, f"JSON.SET d $ {PANTRY}")
    assert got(client, "n + 2", "f") == '{"n + 2":[42],"f":2.5}'
    refusal = b"-ERR computed/projection expressions are only supported by JSON.GET/JSON.MGET/JSON.RESP\r\n"
    for path in (b"$.n + 1", b"n + 1", b"-$.n", b"$.o~"):
        for name in (b"TYPE", b"OBJKEYS", b"OBJLEN", b"ARRLEN", b"STRLEN", b"DEL", b"CLEAR", b"TOGGLE", b"ARRPOP"):
            assert client.call(b"JSON." + name, b"d", path) == refusal
        for name in (b"SET", b"MSET", b"MERGE", b"NUMINCRBY", b"ARRAPPEND"):
            assert client.call(b"JSON." + name, b"d", path, b"1") == refusal
    call(client, "HELLO 3")
    assert client.call(b"JSON.GET", b"d", b"FORMAT", b"EXPAND", b"$.n +").startswith(b"-Error occurred at position")
