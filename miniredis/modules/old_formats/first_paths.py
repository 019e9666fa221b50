"""Paths as miniredis 0.1 understood them, for the replay of its commands.

It used the grammar of jsonpath-ng, which allows names without quotes in brackets, `=` and `&`, and negative steps.  An
index before the start found nothing, a filter never tested a scalar itself, and `!=` held for a missing value.  These
paths were checked when they were logged, so the parser accepts more than the grammar does.
"""

import re
from collections.abc import Callable
from typing import Final, NamedTuple

from miniredis.modules.json.text import Json
from miniredis.resp.errors import error

TOKEN: Final = re.compile(
    r"""\s*("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|`this`|-?\d+\.\d+|-?\d+|[A-Za-z_][\w@-]*|@[\w@-]+"""
    r"|\.\.|[=!<>]=|&&|\|\||\S)",
    re.DOTALL,
)
INTEGER: Final = re.compile(r"-?\d+")
DECIMAL: Final = re.compile(r"-?\d+\.\d+")
CONSTANTS: Final[dict[str, Json]] = {"true": True, "false": False, "null": None}
OPERATORS: Final = ("==", "=", "!=", "<", ">", "<=", ">=")

type Container = dict[str, Json] | list[Json]
#: Arguments: the root of the document, and the node that is tested.
type Test = Callable[[Json, Json], bool]
type Operand = Callable[[Json, Json], list[Json]]


class Place(NamedTuple):
    """A node, in so many containers.  `container` is None for the root."""

    container: Container | None
    key: str | int
    node: Json
    depth: int


class Step(NamedTuple):
    """Selects children by one of its fields.  `descends`: those of all nested containers too."""

    names: tuple[str, ...] = ()
    indexes: tuple[int, ...] = ()
    window: slice | None = None
    test: Test | None = None
    descends: bool = False

    def keys_in(self, root: Json, node: Json) -> list[str] | list[int]:
        test = self.test
        if isinstance(node, dict):
            if test is not None:
                return [name for name, child in node.items() if test(root, child)]
            return [name for name in self.names if name in node]
        if not isinstance(node, list):
            return []
        if test is not None:
            return [index for index, child in enumerate(node) if test(root, child)]
        if self.window is not None:
            return list(range(len(node))[self.window])
        return [index % len(node) for index in self.indexes if -len(node) <= index < len(node)]


def find(steps: list[Step], root: Json, start: Json) -> list[Place]:
    """The places that the steps lead to from `start`, in document order."""
    found = [Place(None, "", start, 0)]
    for step in steps:
        following: list[Place] = []
        seen: set[int] = set()
        waiting = [(place.node, place.depth) for place in reversed(found)]
        while waiting:
            node, depth = waiting.pop()
            if not isinstance(node, (dict, list)) or id(node) in seen:
                continue
            keys = step.keys_in(root, node)
            for key in dict.fromkeys(keys) if step.descends else keys:
                following.append(Place(node, key, node[key], depth + 1))  # type: ignore[call-overload, index, arg-type]
            if step.descends:
                seen.add(id(node))
                waiting += [(child, depth + 1) for child in reversed(node.values() if isinstance(node, dict) else node)]
        found = following
    return found


def parse_path(text: bytes) -> list[Step]:
    """The steps of a JSONPath or a legacy path."""
    parser = _Parser(text.decode())
    steps = parser.steps()
    parser.demand("")
    return steps


class _Parser:
    def __init__(self, text: str) -> None:
        #: The next token is the last one; "" is the end.
        self._tokens: list[str] = ["", *reversed(TOKEN.findall(text))]

    def _takes(self, *tokens: str) -> bool:
        if self._tokens[-1] in tokens:
            self._tokens.pop()
            return True
        return False

    def demand(self, token: str) -> None:
        if not self._takes(token):
            raise error(b"this is no path of miniredis 0.1")

    def _integer(self) -> int | None:
        return int(self._tokens.pop()) if INTEGER.fullmatch(self._tokens[-1]) else None

    def _is_at_name(self) -> bool:
        token = self._tokens[-1]
        return token != "@" and re.match(r"""[\w"'@]|-\d""", token) is not None

    def _name(self) -> str:
        if DECIMAL.fullmatch(self._tokens[-1]):  # two names that are numbers
            first, second = self._tokens.pop().split(".")
            self._tokens += [second, ".", first]
        token = self._tokens.pop()
        if token.startswith(("'", '"')):
            return re.sub(r"\\(.)", r"\1", token[1:-1], flags=re.DOTALL)
        return str(int(token)) if INTEGER.fullmatch(token) else token

    def _names(self) -> Step:
        names = [self._name()]
        while self._takes(","):
            names.append(self._name())
        return Step(names=tuple(names))

    def steps(self) -> list[Step]:
        steps = self._part()
        while self._tokens[-1] in (".", "..", "["):
            descends = self._takes("..")
            self._takes(".")
            part = self._part()
            steps += [part[0]._replace(descends=True), *part[1:]] if descends and part else part
        return steps

    def _part(self) -> list[Step]:
        if self._takes("*"):
            return [Step(test=lambda root, node: True)]
        if self._takes("("):
            steps = self.steps()
            self.demand(")")
            return steps
        if self._takes("["):
            steps = [self._selector()]
            self.demand("]")
            return steps
        if self._is_at_name():
            return [self._names()]
        self._takes("$", "@", "`this`")
        return []

    def _selector(self) -> Step:
        if self._takes("?"):
            return Step(test=self._either())
        if self._takes("*"):
            return Step(test=lambda root, node: True)
        numbers = [self._integer()]
        if self._tokens[-1] == ":":
            while self._takes(":"):
                numbers.append(self._integer())
            return Step(window=slice(*numbers[:3]))
        if numbers[0] is None:
            return self._names()
        while self._takes(","):
            numbers.append(self._integer())
        return Step(indexes=tuple(number for number in numbers if number is not None))

    # -- filters

    def _either(self) -> Test:
        tests = [self._both()]
        while self._takes("||"):
            tests.append(self._both())
        return lambda root, node: any(test(root, node) for test in tests)

    def _both(self) -> Test:
        tests = [self._comparison()]
        while self._takes("&&", "&"):
            tests.append(self._comparison())
        return lambda root, node: all(test(root, node) for test in tests)

    def _comparison(self) -> Test:
        if self._takes("("):
            test = self._either()
            self.demand(")")
            return test
        is_negated = self._takes("!")
        left = self._query()
        if self._tokens[-1] not in OPERATORS:
            return lambda root, node: bool(left(root, node)) != is_negated
        operator = self._tokens.pop()
        right = self._query() if self._tokens[-1] in ("$", "@") else self._literal()
        return lambda root, node: _compare_all(operator, left(root, node), right(root, node))

    def _query(self) -> Operand:
        from_root = self._tokens[-1] == "$"
        steps = self.steps()
        return lambda root, node: [place.node for place in find(steps, root, root if from_root else node)]

    def _literal(self) -> Operand:
        token = self._tokens[-1]
        value: Json
        if token in CONSTANTS or DECIMAL.fullmatch(token):
            value = CONSTANTS[token] if token in CONSTANTS else float(token)
            self._tokens.pop()
        else:
            value = self._integer() if INTEGER.fullmatch(token) else self._name()
        return lambda root, node: [value]


def _compare_all(operator: str, left: list[Json], right: list[Json]) -> bool:
    if left and right:
        return any(_compare(operator, one, other) for one in left for other in right)
    # A missing value equals only another one.
    return operator == "!=" if left or right else _compare(operator, None, None)


def _compare(operator: str, one: Json, other: Json) -> bool:
    has_boolean = isinstance(one, bool) or isinstance(other, bool)
    is_equal = one is other if has_boolean else one == other
    if operator == "!=":
        return not is_equal
    if is_equal or operator in ("=", "=="):
        return is_equal and "=" in operator
    if isinstance(one, str) and isinstance(other, str):
        return (one < other) == ("<" in operator)
    if isinstance(one, (int, float)) and isinstance(other, (int, float)) and not has_boolean:
        return (one < other) == ("<" in operator)
    return False
