"""Seeded documents and paths, and the comparison of the JSON functions in C with their twins."""

import json
import struct
from collections.abc import Callable
from random import Random
from typing import Any

from miniredis.modules.json import packing, text
from miniredis.modules.json.path_parser import parse_path
from miniredis.modules.json.query import FREE_OPERATIONS, Walk
from miniredis.resp.errors import ReplyError

NAMES = ["a", "b", "c", "x y", "\u00e9", 'q"', ""]
STRINGS = ["", "a", "b", "1", "]},[{:", 'a"\\/\b\f\n\r\t\x00\x1f\x7f', "\u00e9\u20ac\U0001f600\ud7ff", "z" * 40 + '"\\']
INTEGERS = [0, 1, 2, -7, 1 << 53, (1 << 63) - 1, 1 << 63, -(1 << 63), (1 << 64) - 1]
DOUBLES = [0.0, -0.0, 1.0, 1.5, 0.1, 1e-5, 9.9e-6, 1e15, 1e16, 123456.789, 5e-324, 1.7976931348623157e308]


def double(random: Random) -> float:
    kind = random.randrange(4)
    if kind == 0:
        return float(f"{random.randrange(10 ** random.randrange(1, 18))}e{random.randrange(-25, 20)}")
    if kind == 1:
        return float(struct.unpack("f", struct.pack("f", random.uniform(-1, 1)))[0])
    number = struct.unpack("d", random.randbytes(8))[0] if kind == 2 else 2.0 ** random.randrange(-1074, 1024)
    return number if number - number == 0 else 1.0


def document(random: Random, depth: int = 3) -> Any:
    kind = random.randrange(11 if depth else 5)
    if kind < 5:
        return random.choice([[None, True, False], STRINGS, INTEGERS, DOUBLES, [double(random), 1, 2]][kind])
    if kind == 5:
        return [double(random) for _ in range(random.randrange(4))]
    if kind < 8:
        return [document(random, depth - 1) for _ in range(random.randrange(5))]
    return {name: document(random, depth - 1) for name in random.sample(NAMES, random.randrange(len(NAMES)))}


def written(random: Random, node: Any) -> bytes:
    return json.dumps(node, ensure_ascii=random.random() < 0.5, indent=random.choice([None, None, 1, "\t"])).encode()


def condition(random: Random, depth: int = 2) -> str:
    kind = random.randrange(8 if depth else 5)
    blank = random.choice(["", " "])
    if kind >= 5:
        one, other = condition(random, depth - 1), condition(random, depth - 1)
        return [f"{one}{blank}&&{blank}{other}", f"{one}{blank}||{other}", f"{random.choice('! ')}({one})"][kind - 5]
    paths = ["@", "@", "@.a", "@.b", "@[0]", "@[-1]", "@['x y']", "@.a.b"]
    if kind == 0:
        return random.choice(paths)
    sides = [random.choice(paths), random.choice([*paths[1:3], "1", "-7", "1.5", "0.0", "'a'", '"b"', "true", "null"])]
    random.shuffle(sides)
    return f"{blank}{random.choice(['==', '!=', '<', '<=', '>', '>='])}{blank}".join(sides)


def definite_path(random: Random) -> bytes:
    steps = [".a", ".a", ".b", ".b", ".c", "[0]", "[1]", "[-1]", "[-9]", "['x y']", '["\u00e9"]', "['q\"']", "['']"]
    return ("$" + "".join(random.choices(steps, k=random.choice([0, 1, 1, 1, 2, 2, 3])))).encode()


def path(random: Random) -> bytes:
    steps = [
        ".*",
        "[*]",
        "..a",
        "..*",
        "..[0]",
        ".[1]",
        "['a', 'b']",
        "[0,-1,0]",
        "[1:]",
        "[:-1]",
        "[ -3 : 9 : 2]",
        ".a",
    ]
    steps += [f"[?({condition(random)})]", f"..[?{condition(random)}]"] * 4
    start = definite_path(random) if random.random() < 0.3 else b"$"
    return start + "".join(random.choices(steps, k=random.choice([1, 2]))).encode()


def _result(function: Callable[..., object], *arguments: object) -> str:
    """As text, in which 1, 1.0 and True differ, and so does the order of names."""
    try:
        return repr(function(*arguments))
    except ValueError:
        return "invalid"


def compare_texts(native: Any, data: bytes, deepest: int = text.DEEPEST) -> bool:
    """Check the functions of json_text.c for any bytes; return whether those are JSON."""
    expected = _result(text.decode_in_python, data, deepest)
    assert _result(native.decode, data, deepest) == expected, data
    packed, large = native.pack(data, deepest), native.pack_large(data, deepest)
    if expected == "invalid":
        assert not packed and not large, data
        return False
    repeats: list[bool] = []
    json.loads(data, object_pairs_hook=lambda pairs: repeats.append(len(dict(pairs)) < len(pairs)))
    assert packed == (b"" if any(repeats) else packing.pack_in_python(data, deepest)), data
    assert large == (b"" if any(repeats) else packing.pack_large_in_python(data, deepest)), data
    node = native.decode(data, deepest)
    assert native.serialize(node) == text.serialize_in_python(node), data
    assert (native.measure(node), native.depth_of(node)) == (
        text.measure_in_python(node),
        text.depth_of_in_python(node),
    )
    spacing = (b"<>", b"\n", b"_")
    assert native.serialize_spaced(node, *spacing) == text.serialize_spaced_in_python(node, *spacing), data
    assert repr(native.copy_of(node)) == expected
    return True


def compare_paths(native_paths: Any, native_text: Any, full: bytes, root: Any) -> bool:
    """Check json_paths.c and `locate` for any bytes as a path; return whether C found the nodes."""
    plan = native_paths.plan_of(full)
    if plan is None:
        return False
    walk = Walk(root)
    try:
        matches = walk.find(parse_path(full, full).steps, root)
    except ReplyError as refusal:
        assert b"looks at more" in refusal.message, full
        return False
    used = FREE_OPERATIONS - walk._operations_left
    places: list[object] = []
    nodes = native_paths.select(plan, root, FREE_OPERATIONS, places)
    if nodes is None:  # it has met two containers
        assert not places and (full.count(b"@") > 1 or walk._most_visits), full
        return False
    assert places == [match.keys() for match in matches], (full, root)
    assert list(map(id, nodes)) == [id(match.node) for match in matches], (full, root)
    assert native_paths.select(plan, root, used, None) is not None, (full, root)
    assert native_paths.select(plan, root, used - 1, None) is None, (full, root)
    if all(isinstance(step, (str, int)) for step in plan):
        packed = text.serialize_in_python(root)
        start, end = native_text.locate(packed, plan)
        assert (start, end) == packing.locate_in_python(packed, plan), (full, packed)
        assert native_text.array_end(packed, plan) == packing.array_end_in_python(packed, plan), (full, packed)
        assert packed[start:end] == b"".join(map(text.serialize_in_python, nodes)), (full, packed)
    return True
