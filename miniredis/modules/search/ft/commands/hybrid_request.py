"""Parse the arguments of FT.HYBRID: text search, vector search, how to merge them, and further steps."""

from __future__ import annotations

from miniredis.config.config import Config
from miniredis.modules.search.base.errors import Code, search_error
from miniredis.modules.search.execution.fusion import Fusion
from miniredis.modules.search.execution.scoring import SCORERS
from miniredis.modules.search.ft.aggregate_request import AggregateRequest, GroupClause, parse_next
from miniredis.modules.search.index.definition import ArgumentReader
from miniredis.resp.numbers import INT64_MAX


class HybridRequest(AggregateRequest):
    """The options of FT.HYBRID."""

    def __init__(self, config: Config) -> None:
        super().__init__(config)
        self.dialect = max(self.dialect, 2)
        self.query: bytes = b""
        self.field: bytes = b""
        self.vector: bytes = b""
        self.is_range = False
        self.nearest: int = 10
        self.radius: float = 0.0
        self.ef_runtime: int = 0
        self.epsilon: float = 0.0
        self.filter: bytes = b"*"
        self.fusion = Fusion()
        self.text_name: bytes = b""
        self.vector_name: bytes = b""
        self.score_name: bytes = b""
        self.is_sorted = True

    def texts(self) -> list[bytes]:
        """The texts that are queries."""
        return [self.query, self.filter]

    def parameter(self, text: bytes) -> bytes:
        """The value of the parameter `$name`; any other text unchanged."""
        if not text.startswith(b"$"):
            return text
        value = self.parameters.get(text[1:])
        if value is None:
            raise search_error(Code.PARAM_NOT_FOUND, b"No such parameter `" + text[1:] + b"`")
        return value


def parse_hybrid(argv: list[bytes], config: Config) -> HybridRequest:
    """Parse the arguments after the index name.  Raises an error reply."""
    request = HybridRequest(config)
    words = ArgumentReader(argv, 2)
    if words.peek().isdigit() and int(words.next()) != 2:
        raise search_error(Code.PARSE_ARGS, b"FT.HYBRID currently supports only two subqueries")
    if not words.take(b"SEARCH"):
        raise search_error(Code.PARSE_ARGS, b"SEARCH keyword is required")
    request.query = words.argument(b"SEARCH")
    while not words.take(b"VSIM"):
        if words.take(b"SCORER"):
            name = words.argument(b"SCORER")
            if name not in SCORERS:
                raise search_error(Code.PARSE_ARGS, b"No such scorer " + name)
            request.scorer = SCORERS[name]
        elif words.take(b"YIELD_SCORE_AS"):
            request.text_name = words.argument(b"YIELD_SCORE_AS")
        elif words.left():
            raise search_error(Code.ARG_UNRECOGNIZED, b"Unknown argument `" + words.next() + b"` in SEARCH")
        else:
            raise search_error(Code.PARSE_ARGS, b"VSIM keyword is required")
    _parse_vector(request, words)
    if words.take(b"COMBINE"):
        _parse_combination(request, words)
    while words.left():
        if words.take(b"NOSORT"):
            request.is_sorted = False
        elif words.take(b"EXPLAINSCORE"):
            request.explains_scores = True
        elif words.take(b"FORMAT"):
            _parse_format(words)
        else:
            parse_next(request, words)
    if request.explains_scores and any(isinstance(step, GroupClause) for step in request.steps):
        raise search_error(Code.PARSE_ARGS, b"EXPLAINSCORE is not supported with GROUPBY")
    return request


def _parse_format(words: ArgumentReader) -> None:
    name = words.argument(b"FORMAT")
    if name.upper() != b"STRING":
        raise search_error(Code.PARSE_ARGS, b"FORMAT " + name + b" is not supported")


def _parse_vector(request: HybridRequest, words: ArgumentReader) -> None:
    name = words.argument(b"VSIM")
    if not name.startswith(b"@"):
        raise search_error(Code.PARSE_ARGS, b"Missing @ prefix for vector field name")
    request.field = name[1:]
    request.vector = words.argument(b"VSIM")
    while True:
        if words.take(b"KNN"):
            _parse_pairs(request, words, b"KNN", (b"K", b"EF_RUNTIME", b"SHARD_K_RATIO", b"YIELD_SCORE_AS"))
        elif words.take(b"RANGE"):
            request.is_range = True
            _parse_pairs(request, words, b"RANGE", (b"RADIUS", b"EPSILON", b"YIELD_SCORE_AS"))
        elif words.take(b"YIELD_SCORE_AS"):
            request.vector_name = words.argument(b"YIELD_SCORE_AS")
        elif words.take(b"FILTER"):
            text = words.argument(b"FILTER")
            # Newer clients send a count, the filter, and options for the search strategy, which are ignored.
            is_counted = text.isdigit() and 0 < int(text) <= words.left()
            request.filter = [words.next() for _ in range(int(text))][0] if is_counted else text
        else:
            return


def _parse_pairs(request: HybridRequest, words: ArgumentReader, of: bytes, known: tuple[bytes, ...]) -> None:
    """Parse a count and that many words: names and values in turn."""
    given = words.several(of)
    if len(given) % 2:
        raise search_error(Code.PARSE_ARGS, b"Invalid argument count for " + of)
    for at in range(0, len(given), 2):
        name, value = given[at].upper(), given[at + 1]
        if name not in known:
            raise search_error(Code.ARG_UNRECOGNIZED, b"Unknown argument `" + given[at] + b"` in " + of)
        try:
            _set(request, name, value)
        except ValueError:
            raise search_error(Code.PARSE_ARGS, b"Invalid " + name + b" value") from None


def _set(request: HybridRequest, name: bytes, value: bytes) -> None:
    """Set an option.  Raises ValueError if the value is invalid."""
    fusion = request.fusion
    if name == b"YIELD_SCORE_AS":
        request.vector_name = value
    elif name in (b"K", b"EF_RUNTIME", b"WINDOW"):
        number = int(value)
        if not 1 <= number <= INT64_MAX:
            raise ValueError
        if name == b"K":
            request.nearest = number
        elif name == b"WINDOW":
            fusion.window = number
        else:
            request.ef_runtime = number
    else:
        share = float(value)
        if share != share or (share < 0 and name == b"CONSTANT"):
            raise ValueError
        if name == b"RADIUS":
            request.radius = share
        elif name == b"EPSILON":
            request.epsilon = share
        elif name == b"CONSTANT":
            fusion.constant = share
        elif name == b"ALPHA":
            fusion.text_share = share
        elif name == b"BETA":
            fusion.vector_share = share


def _parse_combination(request: HybridRequest, words: ArgumentReader) -> None:
    """`<RRF | LINEAR> count name value ...`"""
    method = words.argument(b"COMBINE").upper()
    if method not in (b"RRF", b"LINEAR"):
        raise search_error(Code.PARSE_ARGS, b"Invalid value for COMBINE")
    request.fusion.is_linear = method == b"LINEAR"
    known = (b"ALPHA", b"BETA", b"WINDOW") if request.fusion.is_linear else (b"CONSTANT", b"WINDOW")
    if words.left() and words.peek().isdigit():
        vector_name = request.vector_name
        request.vector_name = b""
        _parse_pairs(request, words, method, (*known, b"YIELD_SCORE_AS"))
        request.score_name, request.vector_name = request.vector_name, vector_name
    if words.take(b"YIELD_SCORE_AS"):
        request.score_name = words.argument(b"YIELD_SCORE_AS")
