"""The packs of lists in C and in Python, compared with a Python list and with the encoder of listpacks."""

from contextlib import suppress
from random import Random
from types import ModuleType

import pytest

from compiler.fixtures import build_native_fixture
from miniredis.datatypes.flat_forms import FLAT_LIMIT, LIST_LISTPACK
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.lists import list_packs
from miniredis.datatypes.lists.lists import ListValue
from miniredis.formats.codecs import list_codec
from miniredis.formats.compact.listpack import decode, encode_in_python
from miniredis.resp.bytework import encode_bulk_in_python

NUMBERS = [
    b"%d" % (sign * (1 << bits) - less) for bits in (0, 7, 12, 15, 23, 31, 63) for sign in (1, -1) for less in (0, 1)
]
TEXTS = [b"", b"-0", b"007", b"\xff", *[b"x" * size for size in (63, 64, 125, 126, 300, 4095, 4096, 16377, 16378)]]
native = build_native_fixture("list_packs")


def pack_of(elements: list[bytes]) -> bytes:
    return bytes([LIST_LISTPACK]) + encode_in_python(elements)


def test_c_and_python_edit_a_pack_like_a_list(native: ModuleType) -> None:
    random = Random(1)
    for _ in range(300):
        choices = random.sample(NUMBERS + TEXTS, 4)
        model = random.choices(choices, k=random.randrange(1, 9))
        pack, element = pack_of(model), choices[0]
        at = random.randrange(len(model))
        end = random.randint(at, len(model))
        most = random.randint(-3, 3)
        equal = [index for index, each in enumerate(model) if each == element][:: -1 if most < 0 else 1][: abs(most)]
        cases: list[tuple[str, tuple[object, ...], object]] = [
            ("get", (at,), model[at]),
            ("read", (at, end - at), model[at:end]),
            ("reply", (at, end - at), b"".join(map(encode_bulk_in_python, model[at:end]))),
            ("insert", (end, element), pack_of([*model[:end], element, *model[end:]])),
            ("delete", (at, end - at), pack_of(model[:at] + model[end:])),
            ("splice", (at, end - at, choices), pack_of(model[:at] + choices + model[end:])),
            ("find", (element, most), equal),
            ("remove", (element, most), pack_of([each for index, each in enumerate(model) if index not in equal])),
        ]
        for name, arguments, expected in cases:
            assert getattr(native, f"pack_{name}")(pack, *arguments) == expected, name
            assert getattr(list_packs, f"pack_{name}_in_python")(pack, *arguments) == expected, name
        assert native.pack_adopt(pack[1:]) == pack


@pytest.mark.parametrize("element", [b"\x811\x02", b"\xf1\x01\x00\x03", b"\xe0\x01a\x03"])
def test_a_listpack_with_a_longer_encoding_than_needed_is_not_adopted(native: ModuleType, element: bytes) -> None:
    """A search compares encoded elements, and would miss this one."""
    listpack = bytes([7 + len(element), 0, 0, 0, 1, 0]) + element + b"\xff"
    assert len(decode(listpack)) == 1
    assert native.pack_adopt(listpack) is None


def test_a_damaged_listpack_is_adopted_only_if_it_is_still_valid(native: ModuleType) -> None:
    random = Random(2)
    whole = pack_of([b"a", b"-5000", b"y" * 130, b"1", b"", b"a"])
    for _ in range(2000):
        damaged = bytearray(whole)
        damaged[random.choice([*range(1, 20), *range(-12, 0)])] = random.randrange(256)
        pack = bytes(damaged)
        if native.pack_adopt(pack[1:]) is not None:
            assert pack_of(decode(pack[1:])) == pack
        for function, arguments in (
            (native.pack_reply, (1, 4)),
            (native.pack_remove, (b"a", -2)),
            (native.pack_delete, (2, 3)),
        ):
            with suppress(ValueError, IndexError):  # the sanitizers see a read outside the pack
                function(pack, *arguments)


def test_c_refuses_wrong_arguments(native: ModuleType) -> None:
    pack = pack_of([b"a"])
    for index, count in ((-1, 1), (1, 1), (0, 2), (0, -1)):
        with pytest.raises(IndexError):
            native.pack_read(pack, index, count)
    for arguments in ((b"", 0, 0, []), (pack, "0", 0, []), (pack, 0, 0, ()), (pack, 0, 0, ["a"]), (pack,)):
        with pytest.raises(TypeError):
            native.pack_splice(*arguments)
    with pytest.raises(OverflowError):
        native.pack_splice(pack, 0, 0, [b"1"] * 65534)


def test_a_short_list_opens_from_its_flat_form() -> None:
    limits = EncodingLimits()
    value = ListValue(limits)
    assert value.flat() is None
    value.extend_right([b"a", b"12"])
    flat = value.flat()
    assert flat is not None and flat == pack_of([b"a", b"12"])
    opened = list_codec.ListCodec(limits).flat_openers()[flat[0]](flat)
    assert isinstance(opened, ListValue)
    assert (opened.range(0, -1), opened.encoding()) == ([b"a", b"12"], b"listpack")
    assert opened.flat() is flat
    opened.push_left(b"x" * FLAT_LIMIT)
    assert opened.flat() is None
    limits.list_max_listpack_size = 2
    value.push_left(b"b")
    assert value.flat() is None


@pytest.mark.interpreted
def test_only_a_list_within_the_limits_loads_flat(native: ModuleType, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(list_codec, "pack_adopt", native.pack_adopt)
    limits = EncodingLimits()
    limits.list_max_listpack_size = 2
    load = list_codec.ListCodec(limits).flat_loaders()[LIST_LISTPACK]
    assert load(encode_in_python([b"a", b"1"])) == pack_of([b"a", b"1"])
    for elements in ([], [b"a"] * 3, [b"x" * FLAT_LIMIT]):
        assert load(encode_in_python(elements)) is None
