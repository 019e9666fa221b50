"""The JSON functions in C give the results of their twins in Python."""

from decimal import Decimal
from math import inf, nextafter
from random import Random
from types import ModuleType

import pytest

from budget import examples
from compiler.fixtures import build_native_fixture
from fuzz.loop import mutate
from miniredis.modules.json import packing, text
from miniredis.modules.json.sizes import tree_bytes_in_python
from modules import json_samples as samples

json_text = build_native_fixture("json_text")
json_paths = build_native_fixture("json_paths")


def test_documents_and_damaged_texts_are_read_and_written_alike(json_text: ModuleType) -> None:
    random = Random(1)
    words = [
        b"\\u",
        b"\\ud83d",
        b"\\udc00",
        b"e",
        b"-",
        b".",
        b"0",
        b",",
        b'"a":1,',
        b"\xed\xa0\x80",
        b"\xf4\x90\x80\x80",
    ]
    for _ in range(examples(1500)):
        data = samples.written(random, samples.document(random))
        assert samples.compare_texts(json_text, data)
        samples.compare_texts(json_text, data, deepest=2)
        samples.compare_texts(json_text, mutate(random, data, [data], words))


def test_doubles_are_read_exactly_and_written_with_the_fewest_digits(json_text: ModuleType) -> None:
    random = Random(2)
    numbers = [samples.double(random) for _ in range(examples(8000))] + [2.0**power for power in range(-1074, 1024)]
    for number in numbers:
        assert json_text.serialize(number) == text.written_double(number).encode()
        tie = (Decimal(number) + Decimal(nextafter(number, inf))) / 2
        for form in (repr(number), f"{number:.14e}", f"{number:.18e}", f"{tie:.18e}", f"{tie:e}"):
            if abs(float(form)) < inf:
                assert repr(json_text.decode(form.encode(), 1)) == repr(float(form))
                assert json_text.pack(form.encode(), 1) == text.written_double(float(form)).encode()


@pytest.mark.parametrize(
    "data",
    [
        b"-0", b"-0.0", b"0e0", b"1E+2", b"1.50", b"1e-400", b"1e309", b"0e999999999999", b"9007199254740993.0",
        b"18446744073709551615", b"18446744073709551616", b"-9223372036854775809", b"0." + b"0" * 200_000 + b"1e200001",
        b'{"a":1,"b":{"a":2},"\\u0061":3}', b"[1,]", b"[1}", b"1\0", b'"\\/\\u00E9"', b'"\xc0\x80"', b'"\xe0\x9f\x80"',
        b"[" * 127 + b"]" * 127, b"[" * 128 + b"]" * 128, b"[" + b"1," * 126 + b"1]", b"[" + b"1," * 127 + b"1]",
        b"[" + b"0.5," * 5000 + b"1]", b'"' + b"x" * packing.MAX_PACKED_BYTES * 3 + b'"',
        b"{" + b"".join(b'"%d":0.5,' % number for number in range(127)) + b'"z":0.5}',
        *[b'{"%b":{"5":1},' % one + b"".join(b'"%d":[],' % n for n in range(300)) + b'"":0}' for one in (b"a", b"57")],
        *[b'"' + b"x" * (packing.MAX_PROVISIONAL_BYTES - less) + b'"' for less in (1, 2)],
    ],
    ids=lambda data: repr(data[:24]),
)  # fmt: skip
def test_texts_at_the_limits_are_read_alike(json_text: ModuleType, data: bytes) -> None:
    samples.compare_texts(json_text, data)


def test_paths_find_the_same_nodes_with_the_same_work(json_paths: ModuleType, json_text: ModuleType) -> None:
    random = Random(3)
    found = 0
    for _ in range(examples(1500)):
        root = samples.document(random)
        path = samples.path(random)
        assert json_paths.plan_of(path) is not None, path
        found += samples.compare_paths(json_paths, json_text, path, root)
        assert samples.compare_paths(json_paths, json_text, samples.definite_path(random), root)
        samples.compare_paths(json_paths, json_text, mutate(random, path, [path], [b" ", b".", b"(", b"@", b"-"]), root)
    assert found > examples(1400)


def test_nodes_are_found_wherever_strings_and_escapes_cross_blocks(json_text: ModuleType) -> None:
    random = Random(4)

    def words() -> str:
        return "".join(random.choice('x\\\\"[]{},') * random.choice([1, 2, 3, 5, 9, 17, 64]) for _ in range(4))

    for _ in range(examples(300)):
        root = {words(): [words(), {words(): [[], words()]}, 5, words()] for _ in range(3)}
        packed = text.serialize_in_python(root)
        for name in [*root, words()]:
            for keys in ([name], *([name, index] for index in (0, 1, 3, 4, -1, -9))):
                assert json_text.locate(packed, keys) == packing.locate_in_python(packed, keys)
                assert json_text.array_end(packed, keys) == packing.array_end_in_python(packed, keys)
                damaged = packed[: random.randrange(len(packed))]
                assert max(json_text.locate(damaged, keys)[1], json_text.array_end(damaged, keys)[0]) <= len(damaged)


def test_a_copy_shares_no_container(json_text: ModuleType) -> None:
    node = {"a": [[1], {"b": []}]}
    copy = json_text.copy_of(node)
    copy["a"][0].append(2)
    copy["a"][1]["b"].append(3)
    assert node == {"a": [[1], {"b": []}]}


def test_the_memory_of_a_tree_is_the_same_in_c_and_in_python(json_text: ModuleType) -> None:
    random = Random(5)
    leaves = [None, True, -6, -5, 256, 257, 1 << 63, 0.5, "", "text", "\u20ac", [], {}, [1, ["x"]]]
    for count in [*range(90), 21_845, 21_846]:
        names = [random.choice("n\u00e9") * random.randrange(70 if count < 90 else 1) + str(n) for n in range(count)]
        node = {name: random.choice(leaves) for name in names}
        assert json_text.tree_bytes(node) == tree_bytes_in_python(node)


def test_documents_share_their_names_and_short_strings(json_text: ModuleType) -> None:
    one, other = [json_text.decode(b'{"status":"active"}', 9).popitem() for _ in range(2)]
    assert one[0] is other[0] and one[1] is other[1]


def test_what_is_no_document_is_refused(json_text: ModuleType, json_paths: ModuleType) -> None:
    endless: list[object] = []
    endless.append(endless)
    for function in (
        json_text.serialize,
        json_text.measure,
        json_text.tree_bytes,
        json_text.depth_of,
        json_text.copy_of,
    ):
        with pytest.raises(RecursionError):
            function(endless)
    for node, problem in ((b"x", TypeError), ({1: 2}, TypeError), (inf, ValueError), ("\ud800", UnicodeError)):
        with pytest.raises(problem):
            json_text.serialize(node)
    assert json_paths.select(json_paths.plan_of(b"$..a"), endless, 10_000, None) is None
    for function in (json_text.decode, json_text.pack, json_text.locate, json_paths.select):
        with pytest.raises(TypeError):
            function("1", 1)
