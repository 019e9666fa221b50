"""The console shows pickles, MessagePack and compressed values, runs nothing of them, and bounds its work."""

from __future__ import annotations

import base64
import bz2
import datetime
import decimal
import gzip
import json
import lzma
import pickle
import sys
import tracemalloc
import uuid
import zlib
from collections import OrderedDict
from dataclasses import dataclass
from random import Random

import cramjam
import pytest

from miniredis.web.readable.compression import MAX_BYTES
from miniredis.web.readable.layers import MAX_CHARACTERS, parse_stored, readable
from web.consoles import ORIGIN, ConsoleUnderTest

COMPRESSIONS = {
    "zlib": zlib.compress,
    "gzip": gzip.compress,
    "bzip2": lambda data: bz2.compress(data, 1),
    "xz": lambda data: lzma.compress(data, preset=0),
    "zstd": lambda data: bytes(cramjam.zstd.compress(data)),
    "LZ4": lambda data: bytes(cramjam.lz4.compress(data)),
}
PLAIN = {"name": "Zoë\n", "sizes": [1, -2.5, None, True], 7: (b"\xff",), "long": 1 << 70}
#: {"a": [1, -1, 300, 1.5, None, b"\xff"], "é": {}}
PACKED = b"\x82\xa1a\x96\x01\xff\xcd\x01\x2c\xcb\x3f\xf8" + bytes(6) + b"\xc0\xc4\x01\xff\xa2\xc3\xa9\x80"


@dataclass
class Order:
    number: int
    price: object


def shown(data: bytes, is_cut: bool = False) -> dict | None:
    request = {"value": {"b64": base64.b64encode(data).decode()}, "is_cut": is_cut, "most": 10**9}
    return readable(parse_stored(request))


def flat(data: bytes) -> str:
    return "".join(shown(data)["text"].split())


@pytest.mark.parametrize("protocol", range(6))
def test_a_pickle_is_shown_as_python_would_write_it(protocol: int) -> None:
    assert flat(pickle.dumps(PLAIN, protocol)) == repr(PLAIN).replace(" ", "")
    order = Order(7, decimal.Decimal("19.90"))
    assert flat(pickle.dumps(order, protocol)) == f"{__name__}.Order(number=7,price=decimal.Decimal('19.90'))"


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (datetime.datetime(2026, 3, 4, 5, 6, 7, 89, fold=1), "datetime.datetime('2026-03-04 05:06:07.000089')"),
        (datetime.date(2026, 3, 4), "datetime.date('2026-03-04')"),
        (datetime.time(5, 6), "datetime.time('05:06:00')"),
        (uuid.UUID(int=1), "uuid.UUID('00000000-0000-0000-0000-000000000001')"),
        (OrderedDict(a={1}), "collections.OrderedDict('a': set(1))"),
        ([1 << 5000, frozenset()], "[<an integer of 5001 bits>, frozenset()]"),
        (["x" * 40] * 2, f"[\n  '{'x' * 40}',\n  '{'x' * 40}'\n]"),
    ],
    ids=lambda each: type(each).__name__,
)
def test_usual_objects_are_readable(value: object, text: str) -> None:
    assert shown(pickle.dumps(value)) == {"layers": ["pickle"], "text": text, "is_whole": True}


def test_nothing_of_a_pickle_is_imported_or_called(tmp_path) -> None:
    class Call:
        def __reduce__(self):
            return open, (str(tmp_path / "made"), "w")

    assert "open(" in shown(pickle.dumps(Call()))["text"] and not list(tmp_path.iterdir())
    assert shown(b"cthis\nanything\n)R.")["text"] == "this.anything()" and "this" not in sys.modules


def test_circles_and_repetitions_end() -> None:
    circle: list[object] = []
    circle.append(circle)
    assert flat(pickle.dumps(circle)) == "[[…]]"
    doubled: object = "leaf"
    for _ in range(100):
        doubled = (doubled, doubled)
    found = shown(pickle.dumps(doubled))
    assert len(found["text"]) == MAX_CHARACTERS and not found["is_whole"]
    assert not shown(pickle.dumps(list(range(50_000))))["is_whole"]


@pytest.mark.medium_after_first
@pytest.mark.parametrize("name", COMPRESSIONS)
def test_compressed_values_are_unpacked_up_to_a_limit(name: str) -> None:
    compress = COMPRESSIONS[name]
    assert shown(compress(pickle.dumps([1]))) == {"layers": [name, "pickle"], "text": "[1]", "is_whole": True}
    assert shown(compress("é<b>".encode() + b"\xff"))["text"] == "é<b>\\xff"
    assert shown(compress(b"text" * 100)[:-5]) is None
    large = compress(bytes(20 << 20))
    tracemalloc.start()
    try:
        assert not shown(large)["is_whole"]
        assert tracemalloc.get_traced_memory()[1] < 15 << 20
    finally:
        tracemalloc.stop()


def test_the_beginning_of_a_long_value_is_shown() -> None:
    found = shown(pickle.dumps({"status": 200, "page": "<html>" * MAX_BYTES}))
    assert found["text"].startswith("{\n  'status': 200,\n  'page': '<html><html>") and not found["is_whole"]
    assert shown(b"\x93\xa2ab\xa2cd\xcd", is_cut=True)["text"] == "['ab', 'cd', …]"


def test_message_pack_is_read_only_if_all_of_it_fits() -> None:
    text = "{'a': [1, -1, 300, 1.5, None, b'\\xff'], 'é': {}}"
    assert shown(PACKED) == {"layers": ["MessagePack"], "text": text, "is_whole": True}
    assert shown(b"\x91\xd6\xff\x00\x01\x51\x80")["text"] == "[Timestamp('1970-01-02 00:00:00+00:00')]"
    for other in (PACKED + b"\0", PACKED[:-1], b"\xff", b"\x80", b"\x91" * 500, b"", b"text", b"gAme1234", b"cat\n."):
        assert shown(other) is None


def test_what_rq_and_celery_store_is_readable() -> None:
    result = base64.b64encode(pickle.dumps(120))
    assert shown(result) == {"layers": ["Base64", "pickle"], "text": "120", "is_whole": True}
    assert shown(base64.b64encode(zlib.compress(b"Traceback")))["text"] == "Traceback"
    message = {
        "body": base64.b64encode(zlib.compress(pickle.dumps(((2, 3), {})))).decode(),
        "headers": {"task": "shop.add", "id": "1", "eta": None},
        "properties": {"body_encoding": "base64"},
    }
    for stored in (message, [message, "", "celery"]):
        found = shown(json.dumps(stored).encode())
        assert (found["layers"], found["text"]) == (
            ["Celery", "zlib", "pickle"],
            "task: shop.add\nid: 1\nbody: ((2, 3), {})",
        )


@pytest.mark.medium
@pytest.mark.filterwarnings("ignore:invalid .*escape")
def test_damaged_values_raise_nothing() -> None:
    random = Random(1)
    value = [PLAIN, Order(1, uuid.UUID(int=1)), datetime.datetime(2026, 1, 1), {1}]
    samples = [PACKED, *(pickle.dumps(value, protocol) for protocol in (0, 2, 5))]
    for _ in range(3000):
        data = bytearray(random.choice(samples))
        for _ in range(random.randint(1, 3)):
            data[random.randrange(len(data))] = random.choice([random.randrange(256), *random.choices(data)])
        json.dumps(shown(bytes(data), is_cut=random.random() < 0.5))


def test_the_page_asks_through_its_websocket() -> None:
    console = ConsoleUnderTest(requirepass="secret")
    page = console.open(console.cookie("secret"), Origin=ORIGIN)
    value = {"b64": base64.b64encode(pickle.dumps("hello")).decode()}
    reply = page.request(decode={"value": value, "is_cut": False, "most": 3})["reply"]
    assert reply == {"layers": ["pickle"], "text": "'he", "is_whole": False}
