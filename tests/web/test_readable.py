"""The console shows pickles, MessagePack and compressed values, runs nothing of them, and bounds its work."""

import base64
import bz2
import datetime
import decimal
import gc
import gzip
import json
import lzma
import pickle
import re
import sys
import uuid
import zlib
from collections import OrderedDict, defaultdict, deque
from dataclasses import dataclass
from random import Random

import cramjam
import msgpack
import pytest

from miniredis.web.readable.layers import MAX_PREVIEW_BYTES, parse_stored, readable
from miniredis.web.readable.tree import Group
from web.consoles import ORIGIN, ConsoleUnderTest
from work import tracing_memory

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


def shown(data: bytes, **options: object) -> dict | None:
    request = {"value": {"b64": base64.b64encode(data).decode()}, "is_cut": False, "most": 10**9, **options}
    steps = readable(parse_stored(request))
    try:
        while True:
            next(steps)
    except StopIteration as end:
        return end.value


def on_one_line(found: dict) -> str:
    """The text as `repr` writes it."""
    assert found["is_whole"]
    return (
        re.sub(r"\n *", "", re.sub(r",\n *(?=[^ )])", ", ", found["text"]))
        .replace("[…]", "[...]")
        .replace("{…}", "{...}")
        .replace("(…)", "(...)")
    )


def scalar(random: Random) -> object:
    text = "".join(random.choices("ab '\"\\\n\0é日😀", k=random.choice([0, 1, 5, 40, 300])))
    number = random.choice([1, -1]) * random.getrandbits(random.choice([1, 7, 8, 15, 16, 31, 32, 63]))
    return random.choice([None, True, False, text, text, number, number / 7, 1e300, random.randbytes(len(text) + 1)])


def generated(random: Random, size: int, others: list | None = None) -> object:
    """With `others`, which collects its objects, the value also has tuples, and objects that occur again."""
    if size <= 1:
        if others and random.random() < 0.3:
            return random.choice(others)
        value = scalar(random)
    else:
        count = min(size, random.choice([1, 2, 3, 4, 17, 1100]))
        items = [generated(random, size // count - (count == 1), others) for _ in range(count)]
        value = random.choice([list, dict] if others is None else [list, dict, tuple])
        value = {f"key{at}": item for at, item in enumerate(items)} if value is dict else value(items)
    if others is not None and len(repr(value)) < 200:
        others.append(value)
    return value


def flat(data: bytes) -> str:
    return "".join(shown(data)["text"].split())


@pytest.mark.parametrize("protocol", range(6))
def test_a_pickle_is_shown_as_python_would_write_it(protocol: int) -> None:
    assert flat(pickle.dumps(PLAIN, protocol)) == repr(PLAIN).replace(" ", "")
    order = Order(7, decimal.Decimal("19.90"))
    assert flat(pickle.dumps(order, protocol)) == f"{__name__}.Order(number=7,price=decimal.Decimal('19.90'))"


@pytest.mark.medium_after_first
@pytest.mark.parametrize("protocol", range(5, -1, -1))
@pytest.mark.parametrize("seed", [0, *[pytest.param(seed, marks=pytest.mark.nightly) for seed in range(1, 30)]])
def test_a_generated_pickle_is_shown_as_it_loads(protocol: int, seed: int) -> None:
    random, others = Random(10 * seed + protocol), []
    value = [generated(random, 1500, others) for _ in range(3)]
    # Containers within themselves, also by way of a tuple, for which a pickle has other instructions.
    for length in (1, 5):
        circle = ([], {}, *range(length))
        circle[0].extend([circle, value])
        circle[1]["self"] = circle[1]
        value.append(circle)
    data = pickle.dumps(value, protocol)
    assert on_one_line(shown(data)) == repr(pickle.loads(data))
    most = random.randrange(1, 5000)
    beginning = shown(data, most=most)
    assert not beginning["is_whole"] and beginning["text"][:-400] == shown(data)["text"][:most][:-400]
    assert shown(data[:most], is_cut=True) is None


@pytest.mark.parametrize("seed", [0, *[pytest.param(seed, marks=pytest.mark.nightly) for seed in range(1, 30)]])
def test_a_generated_message_pack_is_shown_as_it_unpacks(seed: int) -> None:
    random = Random(seed)
    value = {"items": generated(random, 3000), "long": ["x" * 70_000, b"y" * 70_000, 2**64 - 1, -(2**63), [], {}]}
    data = msgpack.packb(value, use_single_float=False)
    assert on_one_line(shown(data)) == repr(msgpack.unpackb(data))
    for _ in range(300):
        data = msgpack.packb(generated(random, random.randrange(4)))
        assert on_one_line(shown(data, format="MessagePack")) == repr(msgpack.unpackb(data))


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (datetime.datetime(2026, 3, 4, 5, 6, 7, 89, fold=1), "datetime.datetime('2026-03-04 05:06:07.000089', fold=1)"),
        (datetime.date(2026, 3, 4), "datetime.date('2026-03-04')"),
        (datetime.time(5, 6), "datetime.time('05:06:00')"),
        (uuid.UUID(int=1), "uuid.UUID('00000000-0000-0000-0000-000000000001')"),
        (OrderedDict(a={1}), "collections.OrderedDict({'a': {1}})"),
        (defaultdict(list, a=[]), "collections.defaultdict(list, {'a': []})"),
        (deque([1, 2], 5), "collections.deque((), 5, [1, 2])"),
        ([set(), frozenset(), frozenset({(1, 2)})], "[set(), frozenset(), frozenset({(1, 2)})]"),
        (-1 << 5000, hex(-1 << 5000)),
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
    found = shown(pickle.dumps(doubled), most=50_000)
    assert len(found["text"]) == 50_000 and not found["is_whole"]


def test_a_circle_is_freed_without_the_garbage_collector() -> None:
    gc.collect(1)
    gc.disable()
    try:
        assert flat(b"\x80\x02]q\x00h\x00a.") == "[[…]]"
        assert shown(b"\x80\x02]q\x00h\x00aa.") is None
        assert not [each for each in gc.get_objects(0) if isinstance(each, Group) and each.items]
    finally:
        gc.enable()


def test_deep_and_long_values_are_whole() -> None:
    deep: object = b"\xff" * 20_000
    for _ in range(100):
        deep = [deep]
    for data in (pickle.dumps({"deep": deep}, 2), msgpack.packb({"deep": deep})):
        assert on_one_line(shown(data)) == repr({"deep": deep})


def test_a_value_of_too_many_parts_is_not_shown_as_if_it_were_whole(monkeypatch) -> None:
    for module in ("pickles", "message_pack"):
        monkeypatch.setattr(f"miniredis.web.readable.{module}.MAX_STEPS", 1000)
    value = ["text", *range(2000)]
    assert shown(pickle.dumps(value)) is None
    assert "more than 1,000 instructions" in shown(pickle.dumps(value), format="pickle")["error"]
    found = shown(msgpack.packb(value))
    assert found["text"].endswith("996,\n  …\n]") and not found["is_whole"]


def test_a_text_of_python_2_is_bytes_unless_it_is_ascii() -> None:
    assert shown(b"]q\x01(U\x02abU\x02\xc3\xa9e.")["text"] == "['ab', b'\\xc3\\xa9']"


@pytest.mark.medium_after_first
@pytest.mark.parametrize("name", COMPRESSIONS)
def test_compressed_values_are_unpacked_up_to_a_limit(name: str) -> None:
    compress = COMPRESSIONS[name]
    assert shown(compress(pickle.dumps([1]))) == {"layers": [name, "pickle"], "text": "[1]", "is_whole": True}
    assert shown(compress("é<b>".encode() + b"\xff"))["text"] == "é<b>\\xff"
    assert shown(compress(b"text" * 100)[:-5]) is None
    text = Random(1).randbytes(50_000).hex() + "a" * 200_000
    assert shown(compress(text.encode()) + compress(b"end")) == {
        "layers": [name],
        "text": text + "end",
        "is_whole": True,
    }
    assert shown(compress(b"text") + b"other") is None
    large = compress(bytes(20 << 20))
    with tracing_memory() as traced:
        assert not shown(large, is_preview=True)["is_whole"]
        assert traced()[1] < 15 << 20


def test_compressed_bytes_show_no_control_characters() -> None:
    large = zlib.compress(pickle.dumps([7] * MAX_PREVIEW_BYTES))
    expected = {"layers": ["zlib", "pickle"], "text": f"More than {MAX_PREVIEW_BYTES:,} bytes", "is_whole": False}
    assert shown(large, is_preview=True) == expected
    assert shown(zlib.compress(b"\xff\x00a\x1b"))["text"] == r"\xff\x00a\x1b"


def test_the_beginning_of_a_long_value_is_shown() -> None:
    found = shown(pickle.dumps({"status": 200, "page": "<html>" * MAX_PREVIEW_BYTES}), most=1000)
    assert found["text"].startswith("{\n  'status': 200,\n  'page': '<html><html>") and not found["is_whole"]
    assert shown(b"\x93\xa2ab\xa2cd\xcd", is_cut=True)["text"] == "['ab', 'cd', …]"


def test_message_pack_is_read_only_if_all_of_it_fits() -> None:
    text = "{'a': [1, -1, 300, 1.5, None, b'\\xff'], 'é': {}}"
    assert shown(PACKED) == {"layers": ["MessagePack"], "text": text, "is_whole": True}
    assert shown(b"\x91\xd6\xff\x00\x01\x51\x80")["text"] == "[Timestamp('1970-01-02 00:00:00+00:00')]"
    for other in (PACKED + b"\0", PACKED[:-1], b"\xff", b"\x80", b"\x91" * 500, b"", b"text", b"gAme1234", b"cat\n."):
        assert shown(other) is None


@pytest.mark.parametrize("nanoseconds", [1, 999_999_999, 500_000_000])
@pytest.mark.parametrize("seconds", [-1, 1_800_000_000, 1 << 35])
def test_a_timestamp_keeps_its_digits(seconds: int, nanoseconds: int) -> None:
    moment = msgpack.Timestamp(seconds).to_datetime().replace(tzinfo=None)
    text = f"[Timestamp('{moment}.{f'{nanoseconds:09d}'.rstrip('0')}+00:00')]"
    assert shown(msgpack.packb([msgpack.Timestamp(seconds, nanoseconds)]))["text"] == text


@pytest.mark.medium
def test_bitmaps_numbers_and_texts_have_no_format() -> None:
    random = Random(1)
    others = [bytes([first, second]) for first in range(0x80, 0xE0) for second in (0, 1, 0x41, 0x80, 0xC0, 0xFF)]
    others += [random.randbytes(random.choice([3, 4, 8, 16, 32])) for _ in range(5000)]
    others += [bytes(1 << random.randrange(8) | 0x80 * (at == 0) for at in range(size % 20)) for size in range(2000)]
    others += ["§ 12 BGB".encode("latin-1"), b"N.", b"K1.", b"x^2 + 1"]
    assert [each for each in others if shown(each)] == []
    for start in (b"\x80\x02", b"\xdc", b"\xdd"):
        assert shown(start + bytes(3000), is_cut=True) is None


def test_a_chosen_format_is_read_or_refused() -> None:
    assert shown(b"\x91\x01") is None and shown(b"\x91\x01", format="MessagePack")["text"] == "[1]"
    assert shown(b"I7\n.") is None and shown(b"I7\n.", format="pickle")["text"] == "7"
    assert shown(zlib.compress(b"\x91\x01"), format="MessagePack")["layers"] == ["zlib", "MessagePack"]
    assert shown(b"\x91", format="MessagePack") == {
        "error": "The value cannot be read as MessagePack: it ends too early."
    }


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
    assert shown(json.dumps([message] * 3).encode()) is None
    message |= {"body": base64.b64encode(msgpack.packb([[2], {}])).decode(), "content-type": "application/x-msgpack"}
    assert shown(json.dumps(message).encode())["text"].endswith("body: [[2], {}]")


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


def test_other_requests_are_served_while_a_long_value_is_decoded() -> None:
    console = ConsoleUnderTest()
    page = console.open(console.cookie(), Origin=ORIGIN)
    value = {"b64": base64.b64encode(pickle.dumps(list(range(3000)))).decode()}
    page.send({"id": 99, "decode": {"value": value, "is_cut": False, "most": 10**6}})
    assert page.call("PING") == {"ok": "PONG"}
    console.advance(0.1)
    (message,) = page.received()
    assert message["reply"]["text"].endswith("2999\n]")
