"""The shortcuts for mypyc's calls, which are compiled here with its runtime, give what Python gives."""

import operator
import shutil
import subprocess
import sys
import sysconfig
from array import array
from bisect import bisect_left
from collections.abc import Callable
from functools import partial
from itertools import product
from pathlib import Path
from random import Random
from types import ModuleType

import pytest
from mypyc.build import include_dir
from mypyc.common import RUNTIME_C_FILES

from native_build import COMPILER, SOURCES, import_file

pytestmark = pytest.mark.external


@pytest.fixture(scope="module")
def calls(tmp_path_factory: pytest.TempPathFactory) -> ModuleType:
    folder = tmp_path_factory.mktemp("shortcuts")
    runtime = folder / "runtime.c"
    names = ["CPy.h", "static_data.c", *RUNTIME_C_FILES, "shortcut_calls.h"]
    runtime.write_text("".join(f'#include "{name}"\n' for name in names))
    source = shutil.copy(Path(__file__).with_name("shortcut_calls.c"), folder)
    library = folder / f"shortcut_calls{sysconfig.get_config_var('EXT_SUFFIX')}"
    includes = [f"-I{path}" for path in (sysconfig.get_paths()["include"], include_dir(), SOURCES / "common")]
    subprocess.run([*COMPILER, "-shared", "-fPIC", *includes, source, runtime, "-o", library], check=True)
    return import_file(library)


def outcome(function: Callable[..., object], *arguments: object) -> object:
    """The result with its type, or the type of the exception."""
    try:
        result = function(*arguments)
    except Exception as error:
        return type(error)
    return type(result), result


class Shouting(bytes):
    def lower(self) -> bytes:
        return self.upper()


class Shifted(list[int]):
    def __getitem__(self, key):
        return key


def test_functions_and_conversions(calls: ModuleType) -> None:
    functions = [
        int,
        bytes,
        bytearray,
        len,
        abs,
        divmod,
        bisect_left,
        max,
        sys.getdefaultencoding,
        lambda *words: words,
        bytes.isdigit,
        bytes.strip,
        list.count,
    ]
    texts = [b"", b"007", b"-1", b" 1", b"1_0", b"9" * 18, b"9" * 19, b"1x", bytearray(b"12"), bytearray(), 3]
    texts += [True, Shouting(b"1")]
    for function, arguments in product(functions, [(), *zip(texts), (7, 2), ([1, 5], 2), (b"11", 2)]):
        assert outcome(calls.call, function, *arguments) == outcome(function, *arguments)


def test_methods_of_any_type(calls: ModuleType) -> None:
    makers = [
        lambda: b"aB",
        lambda: "aB",
        lambda: Shouting(b"aB"),
        lambda: [2, 1],
        lambda: array("d", [1]),
        lambda: int,
    ]
    names = ["lower", "isdigit", "count", "insert", "sort", "pop", "maketrans", "__len__", "mro", "missing"]
    for make, name, arguments in product(makers * 2, names, [(), (1,), (0, 1), (b"a",)]):
        expected = outcome(operator.methodcaller(name, *arguments), make())
        assert outcome(calls.method, name, make(), *arguments) == expected


def test_searches_in_bytes(calls: ModuleType) -> None:
    random = Random(1)
    for _ in range(5000):
        text, sought = (
            bytes(random.choices(b"ab\0", k=random.choice(sizes))) for sizes in ([0, 5, 40, 2000], range(5))
        )
        arguments = random.choice(
            [(sought,), (sought, random.randint(-3, 45)), (sought, 1 << 70), (97,), (sought, 1, 9)]
        )
        assert calls.method("find", text, *arguments) == text.find(*arguments)


def test_items_of_lists(calls: ModuleType) -> None:
    items: list[object] = []
    for number in range(20):
        calls.append(items, str(number))
    assert items == list(map(str, range(20)))
    for index in range(-22, 22):
        assert outcome(calls.items, items, index) == outcome(lambda at: (items[at],) * 4, index)


def test_items_of_other_containers(calls: ModuleType) -> None:
    containers = [bytearray(b"a\xff"), bytearray(), b"ab", {1: 2}, array("d", [1, 2]), (1,), range(2), Shifted([5])]
    for container, key in product(containers, [-3, -1, 0, 1, 2, 1 << 70, True, slice(1), "x"]):
        assert outcome(calls.item, container, key) == outcome(operator.getitem, container, key)


def test_changes_of_containers(calls: ModuleType) -> None:
    bounds = [None, -1, 0, 1, 2, 3, 4, 1 << 70]
    keys = [*bounds, slice(0, 2, 2), *(slice(*pair) for pair in product(bounds, repeat=2))]
    values = [-1, 0, 255, 256, 1 << 70, True, b"", b"x", b"xyzw" * 9, bytearray(b"x")]
    changes = [
        *((calls.put, operator.setitem, arguments) for arguments in product(keys, values)),
        *((calls.delete, operator.delitem, (key,)) for key in keys),
        *((calls.add, operator.iadd, (value,)) for value in values),
    ]
    for make, text, (shortcut, general, arguments) in product([bytearray, list, bytes], [b"", b"abc"], changes):
        for is_viewed in {False, make is bytearray}:  # a bytearray with a view must keep its size
            ours, theirs = make(text), make(text)
            views = [memoryview(ours), memoryview(theirs)] if is_viewed else []
            assert outcome(shortcut, ours, *arguments) == outcome(general, theirs, *arguments), (views, arguments)
            assert ours == theirs


def test_integers_become_objects(calls: ModuleType) -> None:
    edges = [*(10**power for power in range(19)), 1 << 11, 1 << 62, (1 << 63) - 2]
    for number in [*range(3000), *(sign * edge + step for edge in edges for sign in (1, -1) for step in (-1, 0, 1))]:
        assert calls.box(number) == (number, number)
        assert calls.text(number) == b"%d" % number


@pytest.mark.parametrize("number", [10**6, -(1 << 62), 1 << 62, -(1 << 63), 3 << 100])
def test_formatting_an_integer_keeps_no_reference_to_it(calls: ModuleType, number: int) -> None:
    before = sys.getrefcount(number)
    assert (calls.text(number), calls.string(number)) == (b"%d" % number, str(number))
    assert sys.getrefcount(number) == before
    assert outcome(calls.text, 10**5000) is outcome(calls.string, 10**5000) is ValueError


def test_items_are_found_in_containers(calls: ModuleType) -> None:
    items = [b"", b"a", b"\0", b"\xff", b"c", b"a\0", 0, 97, 255, 256, 353, -1, "a"]
    for container, item in product([b"", b"a\0b\xff", bytearray(b"a"), [b"a"]], items):
        assert outcome(calls.has, container, item) == outcome(operator.contains, container, item)


def test_pieces_are_joined(calls: ModuleType) -> None:
    pieces = [b"", b"a", b"bc\0", bytes(700_000), bytearray(b"d"), Shouting(b"e"), "f"]
    for separator, count, make in product([b"", b", "], range(3), [list, tuple]):
        for chosen in map(make, product(pieces, repeat=count)):
            assert outcome(calls.join, separator, chosen) == outcome(separator.join, chosen)


def test_the_case_of_letters(calls: ModuleType) -> None:
    for name, byte, start in product(["upper", "lower"], range(256), [b"", b"EX", b"ex"]):
        text = start + bytes([byte])
        assert calls.method(name, text) == getattr(text, name)()


def test_comparisons_and_products(calls: ModuleType) -> None:
    sizes = (0, 1000, 1 << 31, 1 << 61, 1 << 62, 1 << 63, 1 << 128)
    numbers = [sign * size + step for sign in (1, -1) for size in sizes for step in (-2, -1, 0, 1)]
    for left, right in product(numbers, repeat=2):
        assert calls.is_less(left, right) == (left < right)
        assert calls.times(left, right) == left * right


def test_a_function_with_two_parameters_takes_its_arguments(calls: ModuleType) -> None:
    def pair(first: object, second: object = None) -> object:
        return first, second

    for count, named in product(range(4), [{}, {"second": "b"}, {"other": "c"}]):
        assert outcome(partial(calls.pair, **named), *range(count)) == outcome(partial(pair, **named), *range(count))
