"""VSIM: find the elements whose vectors are nearest to a given vector."""

from array import array
from math import inf, nan
from typing import Final

from miniredis.commands.footprint import NAMED_KEYS
from miniredis.commands.key_specs import CHANGE_KEY
from miniredis.dispatch.postponing.key_reads import KeyRead
from miniredis.modules.api import CommandGroup, Context, read_value
from miniredis.modules.vectors.arguments import MAX_EF, VectorArgument, dimension_mismatch, positive, projected
from miniredis.modules.vectors.filter import Filter, FilterError
from miniredis.modules.vectors.search import Search
from miniredis.modules.vectors.value import VectorSet
from miniredis.resp.errors import ReplyError, error, wrong_number_of_arguments
from miniredis.resp.numbers import INT64_MAX, parse_double
from miniredis.resp.replies import MapReply

similarity = CommandGroup("module", NAMED_KEYS)

DEFAULT_EF: Final = 100
#: Additional elements to search for, so that equally near ones can be sorted as Redis does.
MORE: Final = 20
#: The default of FILTER-EF, for each element that is requested.
FILTER_EFFORT: Final = 100


class _Options:
    """The options after the vector of VSIM."""

    def __init__(self) -> None:
        self.count = 10
        self.ef = DEFAULT_EF
        self.epsilon = 2.0
        self.filter: bytes | None = None
        self.filter_effort = 0
        self.has_scores = self.has_attributes = self.is_exact = False

    def read(self, words: list[bytes]) -> None:
        """Raises the first error: the search compiles the filter later, so an invalid one comes first here."""
        try:
            self._read_all(words)
        except ReplyError:
            self._check_filter()
            raise

    def _check_filter(self) -> None:
        if self.filter is not None:
            try:
                Filter(self.filter)
            except FilterError as problem:
                raise _filter_error(problem, self.filter) from problem

    def _read_all(self, words: list[bytes]) -> None:
        at = 0
        while at < len(words):
            word = words[at].upper()
            if word == b"WITHSCORES":
                self.has_scores = True
            elif word == b"WITHATTRIBS":
                self.has_attributes = True
            elif word == b"TRUTH":
                self.is_exact = True
            elif word != b"NOTHREAD":
                if at + 1 == len(words):
                    raise error(b"syntax error in VSIM command")
                self._read_pair(words, at, word)
                at += 1
            at += 1

    def _read_pair(self, words: list[bytes], at: int, word: bytes) -> None:
        if word == b"COUNT":
            self.count = positive(words, at, INT64_MAX, word)
        elif word == b"EPSILON":
            epsilon = parse_double(words[at + 1])
            if epsilon is None or epsilon <= 0:
                raise error(b"invalid EPSILON")
            self.epsilon = array("f", [epsilon])[0]
        elif word == b"EF":
            self.ef = positive(words, at, MAX_EF, word)
        elif word == b"FILTER-EF":
            self.filter_effort = positive(words, at, INT64_MAX, word)
        elif word == b"FILTER":
            self._check_filter()  # of an earlier FILTER
            self.filter = words[at + 1].partition(b"\0")[0]  # Redis ignores everything after a zero byte
        else:
            raise error(b"syntax error in VSIM command")


def _query(value: VectorSet, argv: list[bytes]) -> tuple[bytes, int]:
    """The vector to compare with, and the position of the options."""
    if argv[2].upper() == b"ELE":
        label = value.label_of(argv[3])
        vector = None if label is None else value.index.vector(label)
        if vector is None:
            raise error(b"element not found in set")
        return vector, 4
    given = VectorArgument(argv, may_reduce=False)
    if value.projection and given.dimension != value.dimension:
        return projected(given, value), given.end
    if given.dimension != value.dimension:
        raise dimension_mismatch(given.dimension, value)
    return given.data, given.end


def _filter_error(problem: FilterError, text: bytes) -> ReplyError:
    place = problem.place if problem.place < len(text) else 0
    return error(b"syntax error in FILTER expression near: " + text[place:])


@similarity.command(
    "VSIM",
    arity=-4,
    flags="readonly",
    keys=CHANGE_KEY,
    since="8.0.0",
    complexity="O(log(N)) where N is the number of elements in the vector set.",
    summary="Returns the elements of a vector set that are most similar to a vector.",
    syntax="key <ELE | FP32 | VALUES> vector_or_element [WITHSCORES] [WITHATTRIBS] [COUNT count]"
    " [EPSILON max_distance] [EF search-exploration-factor] [FILTER expression] [FILTER-EF max-filtering-effort]"
    " [TRUTH] [NOTHREAD]",
)
def vsim(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) < 4:
        raise wrong_number_of_arguments(b"VSIM")
    value = read_value(ctx, argv[1], VectorSet)
    if value is None:
        return []
    search, options = _open_search(value, argv)
    found = search.advance()
    if found is None:
        return _LongSearch(ctx, argv, (value, search, options)).finish()
    return _reply(ctx, value, found, options)


def _open_search(value: VectorSet, argv: list[bytes]) -> tuple[Search, _Options]:
    query, end = _query(value, argv)
    options = _Options()
    options.read(argv[end:])
    text = options.filter
    wanted = min(options.count, value.size())
    effort = min(options.filter_effort or options.count * FILTER_EFFORT, INT64_MAX)
    try:
        found_at_least = wanted if options.is_exact else wanted + MORE
        search = Search(value, query, found_at_least, max(options.ef, wanted), options.is_exact, text, effort)
    except FilterError as problem:
        raise _filter_error(problem, text or b"") from problem
    return search, options


class _LongSearch(KeyRead):
    """A VSIM that goes on between the commands of other clients."""

    def __init__(self, ctx: Context, argv: list[bytes], opened: tuple[VectorSet, Search, _Options]) -> None:
        super().__init__(ctx, argv)
        #: None if the key does not exist any more.
        self._opened: tuple[VectorSet, Search, _Options] | None = opened
        self._reply: object = []

    def begin(self) -> None:
        value = read_value(self.ctx, self.argv[1], VectorSet)
        self._opened = None if value is None else (value, *_open_search(value, self.argv))

    def advance(self, end_ns: int) -> bool:
        if self._opened is not None:
            value, search, options = self._opened
            found = search.advance()
            if found is None:
                return False
            self._reply = _reply(self.ctx, value, found, options)
        return True

    def result(self) -> object:
        return self._reply


def _reply(ctx: Context, value: VectorSet, found: list[tuple[float, int]], options: _Options) -> object:
    """The elements with the requested scores and attributes: a flat list in RESP2, a map in RESP3."""
    if not options.is_exact:
        # Redis usually replies the newest of equally near elements first, but not with TRUTH.
        found.sort(key=lambda near: (near[0], -near[1]))
        del found[options.count :]
    flat: list[object] = []
    has_both = options.has_scores and options.has_attributes and ctx.resp == 3
    for distance, label in found:
        if distance / 2 > options.epsilon and distance != inf:
            break
        flat.append(value.element_of(label))
        facts: list[object] = []
        if options.has_scores:
            facts.append(nan if distance == inf else 1.0 - distance / 2.0)
        if options.has_attributes:
            facts.append(value.attributes.get(label))
        if has_both:
            flat.append(facts)
        else:
            flat += facts
    return MapReply(flat) if ctx.resp == 3 and (options.has_scores or options.has_attributes) else flat
