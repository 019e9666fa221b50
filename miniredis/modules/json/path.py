"""Paths into JSON documents: JSONPath, which begins with $, and the legacy syntax, which does not."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from miniredis.modules.json.path_errors import describe_path_error
from miniredis.modules.json.path_parser import NotAPath, PathParser
from miniredis.modules.json.query import Indexes, Match, Names, Operand, Step, Walk
from miniredis.modules.json.text import Json
from miniredis.resp.errors import ReplyError

LONGEST_PATH: Final = 1 << 16
MAX_CACHED: Final = 256
#: Common paths, which are parsed without `PathParser`.
SIMPLE: Final = re.compile(r"\$(?:\.[A-Za-z_]\w*|\[-?[0-9]{1,9}\])*", re.ASCII)
SIMPLE_STEP: Final = re.compile(r"\.(\w+)|\[(-?[0-9]+)\]", re.ASCII)


class Path:
    """A path of a request, parsed when first used; errors are raised only then.

    `is_legacy`: the text has the legacy syntax, so commands reply about one node and not about all.  `full`: the path
    as a JSONPath.
    """

    def __init__(self, text: bytes, allows_expressions: bool = False) -> None:
        self.text = text
        self.full = full_path(text)
        self._parsed: _ParsedPath | None = None
        self._allows_expressions = allows_expressions

    @property
    def is_legacy(self) -> bool:
        return self.text != self.full and not (self._allows_expressions and self._parsed_path().is_expression)

    def is_valid(self) -> bool:
        try:
            return self._parsed_path() is not None
        except ReplyError:
            return False

    def is_root(self) -> bool:
        return self.full == b"$" or (self.text.startswith(b"(") and self.is_valid() and not self.steps)

    def find(self, root: Json) -> list[Match]:
        """All matching nodes, in document order."""
        return Walk(root).find(self.steps, root)

    def values(self, root: Json) -> list[Json]:
        """The values at the path, or the results of the expression."""
        computed = self._parsed_path().projection
        if computed is not None:
            return computed(Walk(root), root) or []
        return [match.node for match in self.find(root)]

    @property
    def steps(self) -> list[Step]:
        return self._parsed_path().steps

    def is_static(self) -> bool:
        """Whether the path can match one node at most."""
        return all(
            (isinstance(step, Names) and len(step.names) == 1) or (isinstance(step, Indexes) and len(step.indexes) == 1)
            for step in self.steps
        )

    def _parsed_path(self) -> _ParsedPath:
        if self._parsed is None:
            parsed = _cache.get(self.text)
            if parsed is None:
                parsed = _parse(self.text, self.full)
                if len(_cache) >= MAX_CACHED:
                    _cache.pop(next(iter(_cache)))
                _cache[self.text] = parsed
            if parsed.projection is not None and not self._allows_expressions:
                raise not_a_path(self.full)
            self._parsed = parsed
        return self._parsed


class _ParsedPath(NamedTuple):
    """A parsed path or expression."""

    steps: list[Step]
    #: Set if the text computes values instead of selecting nodes.
    projection: Operand | None = None
    #: The text is an expression, so it is not a legacy path although it does not begin like a JSONPath.
    is_expression: bool = False


_cache: dict[bytes, _ParsedPath] = {}


def path_of(text: bytes) -> Path:
    """The path of a text, for other modules: search uses JSON paths too."""
    return Path(text)


def full_path(text: bytes) -> bytes:
    """Convert a legacy path to a JSONPath."""
    if text.startswith(b"$") and text[1:2] in (b"", b".", b"["):
        return text
    if text == b".":
        return b"$"
    return b"$" + text if text.startswith(b".") else b"$." + text


def not_a_path(full: bytes) -> ReplyError:
    shown = describe_path_error(full.decode("utf-8", "replace")).encode()
    return ReplyError(shown.replace(b"\r", b" ").replace(b"\n", b" "))


def _parse(text: bytes, full: bytes) -> _ParsedPath:
    try:
        words = full.decode()
        if len(words) > LONGEST_PATH:
            raise NotAPath
        if SIMPLE.fullmatch(words):
            return _ParsedPath([_simple_step(found) for found in SIMPLE_STEP.finditer(words)])
        steps = _plain_steps(words)
        if steps is not None:
            return _ParsedPath(steps)
        part = PathParser(text.decode()).expression()
        if part.steps is None:
            return _ParsedPath([], part.operand, is_expression=True)
        if not text.startswith(b"("):
            raise NotAPath  # without parentheses, `_plain_steps` would have accepted it
        return _ParsedPath(part.steps, None, is_expression=True)
    except (NotAPath, UnicodeDecodeError):
        raise not_a_path(full) from None


def _plain_steps(words: str) -> list[Step] | None:
    try:
        return PathParser(words).path()
    except NotAPath:
        return None


def _simple_step(found: re.Match[str]) -> Step:
    name, index = found.groups()
    return Names([name]) if name is not None else Indexes([int(index)])
