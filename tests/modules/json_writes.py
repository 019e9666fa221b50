"""Seeded JSON writes whose paths find nested and repeated nodes, and a plain model of them.

The model shares no code with the server.  It finds nodes with one function for each step, and builds a new document.
"""

import json
from collections.abc import Callable
from random import Random
from typing import Any

type Keys = tuple[str | int, ...]
type Step = Callable[[Any], list[str | int]]
LARGEST = (1 << 63) - 1


class Refused(Exception):
    """The command must fail and change nothing."""


def is_number(node: Any) -> bool:
    return type(node) in (int, float)


def children(node: Any) -> list[str | int]:
    return list(node) if isinstance(node, dict) else list(range(len(node))) if isinstance(node, list) else []


def named(*keys: str | int) -> Step:
    return lambda node: [key for key in keys if key in children(node)]


def where(test: Callable[[Any], bool]) -> Step:
    return lambda node: [key for key in children(node) if test(node[key])]


STEPS: dict[str, Step] = {
    "['a']": named("a"),
    "['b']": named("b"),
    "[0]": named(0),
    "[*]": children,
    "[0,1,0]": named(0, 1, 0),
    "['a','b','a']": named("a", "b", "a"),
    "[?(@>1)]": where(lambda node: is_number(node) and node > 1),
    "[?(@==true)]": where(lambda node: node is True),
    "[?(@.a)]": where(lambda node: isinstance(node, dict) and "a" in node),
    "[?(@!=1)]": where(lambda node: not (is_number(node) and node == 1)),
}
COMMANDS = [
    "NUMINCRBY 1", "NUMINCRBY 1", "NUMMULTBY 2", "TOGGLE", 'STRAPPEND "y"', 'ARRAPPEND {"a":[2]}', "ARRINSERT 0 [3]",
    "ARRINSERT 2 4", "ARRPOP 0", "ARRPOP", "ARRTRIM 1 1", "DEL", "CLEAR", 'SET {"a":[5]} XX', "MERGE [[6]]",
    'MERGE {"c":7,"d":null}', "ARRINSERT 1 4", "ARRINSERT 2 []",
]  # fmt: skip


def document(random: Random, depth: int = 4) -> Any:
    kind = random.randrange(3 if depth > 2 else 0, 9 if depth else 3)
    if kind < 3:
        return random.choice([1, 2, 2, 3, 2.5, True, False, "x", None, LARGEST, LARGEST])
    if kind < 6:
        return [document(random, depth - 1) for _ in range(random.randrange(4))]
    return {name: document(random, depth - 1) for name in random.sample("abd", random.randrange(1, 4))}


def steps(random: Random) -> list[str]:
    return [random.choice(["", "..", ".."]) + random.choice(list(STEPS)) for _ in range(random.choice([1, 1, 2]))]


def request(key: bytes, path: list[str], command: str) -> list[bytes]:
    name, *rest = command.encode().split()
    return [b"JSON." + name, key, ("$" + "".join(path)).encode(), *rest]


def text_of(node: Any) -> bytes:
    return json.dumps(node, separators=(",", ":")).encode()


def all_in(keys: Keys, node: Any) -> list[tuple[Keys, Any]]:
    return [(keys, node), *[inner for key in children(node) for inner in all_in((*keys, key), node[key])]]


def find(root: Any, path: list[str]) -> list[Keys]:
    found: list[tuple[Keys, Any]] = [((), root)]
    for step in path:
        if step.startswith(".."):
            found = [inner for keys, node in found for inner in all_in(keys, node)]
        found = [((*keys, key), node[key]) for keys, node in found for key in STEPS[step.lstrip(".")](node)]
    return [keys for keys, _ in found]


def changed(node: Any, keys: Keys, command: str) -> Any:
    """A node that the path has found, after the command."""
    name, *words = command.split()
    given = [json.loads(word) for word in words if word != "XX"]
    if name.startswith("NUM") and is_number(node):
        result = node + given[0] if name == "NUMINCRBY" else node * given[0]
        if isinstance(result, int) and result > LARGEST and isinstance(keys[-1], str):
            raise Refused
        return result
    if name.startswith("ARR") and isinstance(node, list):
        index = given[0] if name == "ARRINSERT" else len(node)
        if index > len(node):
            raise Refused
        if name == "ARRPOP":
            return node[1:] if given else node[:-1]
        return node[1:2] if name == "ARRTRIM" else [*node[:index], given[-1], *node[index:]]
    if name == "MERGE" and isinstance(given[0], dict):
        merged = {**(node if isinstance(node, dict) else {}), **given[0]}
        return {key: child for key, child in merged.items() if key != "d"}
    if name == "CLEAR" and (is_number(node) or isinstance(node, (list, dict))):
        return 0 if is_number(node) else type(node)()
    if name == "TOGGLE" and isinstance(node, bool):
        return not node
    if name == "STRAPPEND" and isinstance(node, str):
        return node + given[0]
    return given[0] if name in ("SET", "MERGE") else node


def after(node: Any, found: set[Keys], command: str, keys: Keys = ()) -> Any:
    """The document after the command, in which each node is changed once, after the nodes in it.  Raises Refused."""
    kept = [key for key in children(node) if not (command == "DEL" and (*keys, key) in found)]
    inner = {key: after(node[key], found, command, (*keys, key)) for key in kept}
    node = inner if isinstance(node, dict) else list(inner.values()) if isinstance(node, list) else node
    return changed(node, keys, command) if keys in found else node
