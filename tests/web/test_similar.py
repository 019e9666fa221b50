"""The documents that are similar to a given one, for every kind of vector field."""

import base64
import json
import struct
from typing import Any

import pytest

from web.consoles import ConsoleUnderTest, WebSocket

VECTORS = {"a": [1, 0], "b": [9, 9], "c": [2, 1], "<d>": [5, 0]}


@pytest.fixture
def page() -> WebSocket:
    console = ConsoleUnderTest()
    return console.open(console.cookie())


def create(page: WebSocket, on: str, field: str, kind: str = "FLOAT32") -> None:
    title = "$.title AS title" if on == "JSON" else "title"
    words = f"FT.CREATE docs ON {on} SCHEMA {title} TEXT {field} VECTOR FLAT 6 TYPE {kind} DIM 2 DISTANCE_METRIC L2"
    assert page.call(*words.split()) == {"ok": "OK"}


def similar(page: WebSocket, field: str, key: str = "a", index: str = "docs") -> Any:
    reply = page.request(similar={"index": index, "field": field, "key": key})["reply"]
    if "error" in reply:
        return reply["error"]
    results = [dict(plain(each)) for each in dict(plain(reply))["results"]]
    return [(each["id"], dict(plain(each["extra_attributes"]))) for each in results]


def plain(reply: Any) -> list[tuple[str, Any]]:
    return [(name["ok"] if isinstance(name, dict) else name, value) for name, value in reply["map"]]


EXPECTED = [(key, {"__distance": distance, "title": key}) for key, distance in zip(
    ("a", "c", "<d>", "b"), ("0", "2", "16", "145"), strict=True)]  # fmt: skip


@pytest.mark.parametrize("field", ["v", "my-vector"])
def test_hashes_are_ordered_by_their_distance(page: WebSocket, field: str) -> None:
    create(page, "HASH", field)
    for key, vector in VECTORS.items():
        page.call("HSET", key, "title", key, field, {"b64": base64.b64encode(struct.pack("<2f", *vector)).decode()})
    assert similar(page, field) == EXPECTED


@pytest.mark.parametrize("kind", ["FLOAT32", "FLOAT64", "FLOAT16", "BFLOAT16", "INT8", "UINT8"])
def test_vectors_of_json_documents_are_packed_as_the_type_of_the_field(page: WebSocket, kind: str) -> None:
    create(page, "JSON", "$.v AS v", kind)
    for key, vector in VECTORS.items():
        page.call("JSON.SET", key, "$", json.dumps({"title": key, "v": vector}))
    assert similar(page, "v") == EXPECTED


def test_a_field_with_several_vectors_and_no_alias_uses_the_first_one(page: WebSocket) -> None:
    create(page, "JSON", "$.v[*]")
    for key, vector in VECTORS.items():
        page.call("JSON.SET", key, "$", json.dumps({"title": key, "v": [vector, [99, 99]]}))
    assert similar(page, "$.v[*]") == EXPECTED


def test_what_is_missing_is_named(page: WebSocket) -> None:
    create(page, "JSON", "$.v AS v")
    page.call("JSON.SET", "a", "$", '{"v": ["text"]}')
    page.call("SET", "string", "v")
    assert "no vector in this field" in similar(page, "v")
    assert "no vector in this field" in similar(page, "v", "missing")
    assert "no vector field" in similar(page, "title")
    assert "type" in similar(page, "v", "string").lower()
    assert "index" in similar(page, "v", index="other").lower()
