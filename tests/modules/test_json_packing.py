"""Packed documents behave like all others, and need less memory."""

import json
import struct
import sys
from itertools import groupby
from random import Random

import pytest

from config.building import config_of
from miniredis.modules.json.packing import MAX_PACKED_VALUES, MAX_PROVISIONAL_BYTES
from miniredis.modules.json.text import DEEPEST, serialize, serialize_in_parts
from miniredis.modules.json.value import (
    ALLOWED_CONVERSIONS,
    CONVERSION_WORK,
    MAX_GROWN_BYTES,
    SCAN_WORK,
    SMALL_BYTES,
    JsonValue,
)
from miniredis.testing.memory import MemoryClient, MemoryServer
from modules import json_samples as samples
from modules.servers import call, serving

JSON = b"miniredis.modules.json"
COMMANDS = (
    "SET P V", "SET P V", "SET P V NX", "SET P V XX", "MSET P V k $.a V", "MERGE P V", "DEL P", "CLEAR P", "GET P",
    "GET P P", "GET SPACE _ P", "MGET P", "TYPE P", "NUMINCRBY P 2", "NUMMULTBY P 0.5", 'STRAPPEND P "\\n"', "TOGGLE P",
    "ARRAPPEND P V V", "ARRINSERT P 1 V", "ARRPOP P", "ARRTRIM P 1 2", "ARRLEN P", "OBJKEYS P", "GET",
)  # fmt: skip


@pytest.fixture
def served():
    return serving(JSON)


def connected(creates: bytes) -> MemoryClient:
    return MemoryServer(config_of(b"json-auto-create-deep-paths " + creates)).connect()


def stored(client: MemoryClient) -> JsonValue:
    value = client.session.context.db.peek(b"k")
    assert isinstance(value, JsonValue)
    return value


def argument(random: Random, word: str) -> bytes:
    if word == "V":
        return samples.written(random, samples.document(random, 1))
    if word != "P":
        return word.encode()
    path = samples.path(random) if random.random() < 0.15 else samples.definite_path(random)
    return path[1:] if random.random() < 0.2 else path


def as_tree(client: MemoryClient, node: object) -> None:
    client.call(b"JSON.SET", b"k", b"$", json.dumps(node).encode())
    client.session.context.db.lookup_write(b"k").unpack()


@pytest.mark.medium
@pytest.mark.parametrize("is_provisional", [False, True])
@pytest.mark.parametrize("creates", [b"no", b"yes"])
def test_each_command_does_the_same_with_a_packed_document(creates: bytes, is_provisional: bool) -> None:
    random = Random(creates)
    packed, unpacked = connected(creates), connected(creates)
    for _ in range(1200):
        text = samples.written(random, {name: samples.document(random, 2) for name in samples.NAMES[:4]})
        name, *words = random.choice(COMMANDS).split()
        command = [f"JSON.{name}".encode(), b"k", *[argument(random, word) for word in words]]
        for client in (packed, unpacked):
            client.call(b"JSON.SET", b"k", b"$", text)
        assert stored(packed).packed
        packed.session.context.db.lookup_write(b"k").is_provisional = is_provisional
        stored(unpacked).unpack()
        assert packed.call(*command) == unpacked.call(*command), (text, command)
        assert call(packed, "JSON.GET k") == call(unpacked, "JSON.GET k"), (text, command)


@pytest.mark.parametrize(
    "command",
    [
        "GET k $..b", "SET k $.o.b 2", "SET k $.new [1]", "NUMINCRBY k .n 1", "ARRAPPEND k $.l 2", "MERGE k $.o {}",
        "DEL k $.l[0]", "DEL k $.none",
    ],
)  # fmt: skip
def test_a_document_with_an_embedding_stays_packed(command, client):
    client.call(b"JSON.SET", b"k", b"$", json.dumps({"n": 1, "l": [1], "o": {"b": 1}, "v": [0.25] * 300}).encode())
    assert not call(client, "JSON." + command).startswith(b"-")
    assert stored(client).packed and stored(client).memory() < MAX_GROWN_BYTES


@pytest.mark.parametrize("creates", [b"no", b"yes"])
def test_a_small_document_is_packed_after_each_command(creates: bytes) -> None:
    client = connected(creates)
    text = json.dumps({"n": 1, "b": True, "s": "x" * 300, "l": ["y" * 300, 2], "o": {"n": 1}}).encode()
    for command in (
        'MERGE k $ {"paid":true,"n":null}', "MERGE k $..n 2", "MERGE k $.new 1", "SET k $..n 2", "SET k $.p.q.r 1",
        "SET k $ [0.5] FPHA FP16", "MSET k $.n 2 k $.m 3", "MSET k $.n 2 k $.m ?", "DEL k $.n", "DEL k $..n",
        "DEL k $..none", "CLEAR k $.o", "CLEAR k $.s", "NUMINCRBY k $..n 1", "NUMINCRBY k $..n ?", "TOGGLE k $.*",
        "TOGGLE k .none", 'STRAPPEND k $.s "z"', "ARRAPPEND k $.l 1", "ARRINSERT k $.l 9 1", "ARRPOP k $.*",
        "ARRTRIM k $.l 0 0",
    ):  # fmt: skip
        client.call(b"JSON.SET", b"k", b"$", text)
        call(client, "JSON." + command)
        assert stored(client).packed and not stored(client).is_provisional, command
    call(client, "DEL k")
    call(client, "JSON.MERGE k $ {}")
    assert stored(client).packed


@pytest.mark.parametrize("command", ["DEL k $.l", "CLEAR k $.l", "ARRTRIM k $.l 0 1", "SET k $.l 1"])
def test_a_document_that_becomes_small_is_packed_and_counted_so(command: str) -> None:
    server, client = serving(JSON, maxmemory=b"100mb")
    as_tree(client, {"l": [1000] * 1000})
    before = server.engine.keyspace.keys_memory()
    call(client, "JSON." + command)
    assert stored(client).packed and server.engine.keyspace.keys_memory() < before - 30_000


def test_a_short_document_has_a_flat_form_after_a_change(server, client):
    call(client, 'JSON.SET k $ {"a":1}')
    server.engine.keyspace.keys_memory()
    call(client, 'JSON.MERGE k $ {"b":2}')
    forms = server.engine.keyspace.values.forms
    flat = forms.stored_form(stored(client), may_flatten=True)
    assert forms.openers[flat[0]](flat).text() == b'{"a":1,"b":2}'


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.interpreted
def test_the_parts_of_a_text_are_short_and_make_up_the_whole(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("miniredis.modules.json.text.PART_BYTES", 200)
    monkeypatch.setattr("miniredis.modules.json.text.PART_CHILDREN", 5)
    random = Random(seed)

    def node(depth: int) -> object:
        words = random.choice('a"\U0001f600') * random.choice([0, 3, 3, 500])
        children = [node(depth - 1) for _ in range(random.randrange(12) if depth else 0)]
        containers = [children, {f"{words}{at}": child for at, child in enumerate(children)}]
        return random.choice(containers if depth else [*containers, words, 1e-7, None, 5])

    tree = node(3)
    parts = list(serialize_in_parts(tree))
    assert b"".join(parts) == serialize(tree) and max(map(len, parts)) <= 800


def test_a_change_does_not_convert_a_large_tree(monkeypatch, client):
    as_tree(client, {"l": [1] * 1000})
    monkeypatch.delattr("miniredis.modules.json.value.serialize")
    for command in ("ARRPOP k $.l", "ARRAPPEND k $.l 1", 'MERGE k $ {"a":1}', "DEL k $.a"):
        assert not call(client, "JSON." + command).startswith(b"-")


@pytest.mark.parametrize("command", ["ARRAPPEND k $.l {long}", "ARRINSERT k $.l 0 {long}", "SET k $.name{n} {long}"])
def test_a_document_that_keeps_growing_is_provisional_and_then_a_tree(command, client):
    call(client, 'JSON.SET k $ {"l":[]}')
    forms = []
    for number in range(900):
        call(client, "JSON." + command.format(n=number, long=[1000] * 20).replace(", ", ","))
        forms.append("provisional" if stored(client).is_provisional else "packed" if stored(client).packed else "tree")
    assert [form for form, _ in groupby(forms)] == ["packed", "provisional", "tree"]
    assert stored(client).text().count(b"1000") == 900 * 20


@pytest.mark.parametrize("levels", [DEEPEST - 2, DEEPEST - 1, DEEPEST])
@pytest.mark.parametrize("value", ["1", "[]", "[[]]", '{"a":1,"a":2}', "?"])
def test_appending_to_a_packed_array_keeps_the_limit_of_depth(levels: int, value: str) -> None:
    results = []
    for is_packed in (True, False):
        _, client = serving(JSON)
        assert call(client, "JSON.SET k $ " + "[" * levels + "]" * levels) == b"+OK\r\n"
        if not is_packed:
            client.session.context.db.lookup_write(b"k").unpack()
        results.append((call(client, f"JSON.ARRAPPEND k ${'[0]' * (levels - 1)} 5 {value}"), stored(client).text()))
    assert results[0] == results[1]


ORDERS = {"id": 1, "items": [{"sku": f"s{number}", "count": number} for number in range(3000)], "last": 5}
ALLOWED_SCANS = ALLOWED_CONVERSIONS * CONVERSION_WORK // SCAN_WORK


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    "command",
    [
        "JSON.GET k $..count", "JSON.SET k $.items[7].count 2", "JSON.SET k $..sku 0", 'JSON.MERGE k $ {"paid":true}',
        "JSON.ARRAPPEND k $.items {}", "JSON.DEL k $.items[3]", "JSON.CLEAR k $.items[*].count", "JSON.MSET k $.a 1",
        "RESTORE",
    ],
)  # fmt: skip
def test_a_document_with_many_values_stays_packed_after_a_use(command, client):
    client.call(b"JSON.MSET", b"other", b"$", json.dumps(ORDERS).encode())
    call(client, "COPY other k")
    if command == "RESTORE":
        dumped = call(client, "DUMP k").split(b"\r\n", 1)[1][:-2]
        assert client.call(b"RESTORE", b"k", b"0", dumped, b"REPLACE") == b"+OK\r\n"
    else:
        assert not call(client, command).startswith(b"-")
    assert call(client, "JSON.GET k $.id") == b"$3\r\n[1]\r\n"
    assert stored(client).packed and stored(client).memory() < len(json.dumps(ORDERS))


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    "command",
    [
        "JSON.GET k $.last", "JSON.MGET k $.none", "JSON.GET k $..none", "JSON.ARRLEN k $.items",
        "JSON.NUMINCRBY k $.last 1", "JSON.DEL k $..none", "FT.SEARCH i * RETURN 1 $.last",
        "FT.AGGREGATE i * LOAD 1 $.last", "FT.CREATE other{n} ON JSON SCHEMA $.last AS last NUMERIC",
    ],
)  # fmt: skip
def test_a_document_with_many_values_is_unpacked_and_counted_when_paths_have_cost_enough(command: str) -> None:
    server = MemoryServer()
    client = server.connect()
    call(client, "FT.CREATE i ON JSON SCHEMA $.id AS id NUMERIC")
    client.call(b"JSON.SET", b"k", b"$", json.dumps(ORDERS).encode())
    before = server.engine.keyspace.keys_memory()
    for number in range(2 * ALLOWED_SCANS):
        server.engine.keyspace.keys_memory()
        assert not call(client, command.format(n=number)).startswith(b"-")
    assert not stored(client).packed and server.engine.keyspace.keys_memory() > 4 * before


def test_cheap_uses_never_unpack_a_document_with_many_values(client):
    client.call(b"JSON.SET", b"k", b"$", json.dumps(ORDERS).encode())
    for _ in range(4 * ALLOWED_SCANS):
        for command in ("GET k", "GET k $", "NUMINCRBY k $.id 1", "GET k $.items[0]"):
            assert not call(client, "JSON." + command).startswith(b"-")
    assert stored(client).packed


def test_a_document_beyond_the_limit_of_text_is_a_tree(client):
    client.call(b"JSON.SET", b"k", b"$", json.dumps(["x" * (MAX_PROVISIONAL_BYTES - 10)]).encode())
    assert stored(client).packed
    call(client, "JSON.ARRAPPEND k $ 1234567890")
    assert not stored(client).packed
    client.call(b"JSON.SET", b"k", b"$", stored(client).text())
    assert not stored(client).packed


def test_an_object_that_gets_many_names_is_not_packed_for_good(client):
    call(client, "JSON.SET k $ {}")
    for number in range(MAX_GROWN_BYTES // 8):
        call(client, f"JSON.SET k $.name{number} 1")
    assert stored(client).is_provisional or not stored(client).packed
    assert call(client, "JSON.OBJLEN k") == b":%d\r\n" % (MAX_GROWN_BYTES // 8)


def test_unpacking_is_counted_even_if_the_command_changes_nothing() -> None:
    server, client = serving(JSON, maxmemory=b"100mb")
    client.call(b"JSON.SET", b"k", b"$", json.dumps([{"a": 1}] * 50 + ["x" * SMALL_BYTES]).encode())
    before = server.engine.keyspace.keys_memory()
    assert call(client, "JSON.DEL k $..none") == b":0\r\n"
    assert server.engine.keyspace.keys_memory() > before + 5000


@pytest.mark.parametrize("letter", ["e", "\u00e9", "\u20ac", "\U0001f600"])
def test_text_in_a_tree_is_counted_with_the_width_of_its_letters(letter, client):
    words = "x" * 2 * SMALL_BYTES + letter
    as_tree(client, {"many": [1] * MAX_PACKED_VALUES})
    before = stored(client).memory()
    client.call(b"JSON.MERGE", b"k", b"$", json.dumps({words: words}).encode())
    assert stored(client).memory() - before == pytest.approx(2 * sys.getsizeof(words), abs=100)
    assert stored(client).memory() == stored(client).copy().memory()
    client.call(b"JSON.MERGE", b"k", b"$", json.dumps({words: None}).encode())
    assert stored(client).memory() == before


def test_a_bson_double_that_json_lacks_becomes_null(client):
    client.call(b"JSON.SET", b"k", b"$", b"\0\0\0\0\1a\0" + struct.pack("<d", float("nan")) + b"\0", b"FORMAT", b"BSON")
    assert call(client, "JSON.GET k") == b"$4\r\nnull\r\n"
