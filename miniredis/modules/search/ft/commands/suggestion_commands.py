"""FT.SUGADD, FT.SUGGET, FT.SUGDEL and FT.SUGLEN: suggestions for a prefix, stored in a key."""

from collections.abc import Iterator
from decimal import ROUND_HALF_UP, Decimal
from typing import ClassVar, Final

from mypy_extensions import mypyc_attr

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import NAMED_KEYS
from miniredis.commands.key_specs import CHANGE_KEY
from miniredis.dispatch.contexts import engine_of
from miniredis.dispatch.postponing.key_reads import KeyRead
from miniredis.keyspace.effects import NOTIFY_MODULE
from miniredis.modules.items import STEP_ELEMENTS, ItemReader, ItemWriter
from miniredis.modules.search.base.errors import Code, search_error
from miniredis.modules.search.execution.suggestions import Suggestions, best_suggestions
from miniredis.modules.search.ft.formatting import format_score
from miniredis.modules.search.ft.scheduler import in_pieces
from miniredis.modules.values import SteppedValue, read_value, write_value
from miniredis.resp.drawn import PIECE_ITEMS
from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import Double

suggestions = CommandGroup("module", NAMED_KEYS)

#: FT.SUGGET refuses prefixes with this many bytes or characters.
TOO_MANY_BYTES: Final = 200
TOO_MANY_CHARACTERS: Final = 100
#: TRIM leaves out suggestions whose score is so many times lower than the best.
TRIM_FACTOR: Final = 10
#: The objects of a value without its suggestions.
LIST_BYTES: Final = 480


@mypyc_attr(acyclic=True)
class SuggestionValue(SteppedValue):
    """The value of a suggestion key; RDB files store it in RediSearch's format."""

    __slots__ = ("suggestions",)

    TYPE: ClassVar[str] = "trietype0"
    CHANGES_ON_READ: ClassVar[bool] = False
    ENCODING: ClassVar[int] = 1
    #: Version 0 has no payloads; version 2 adds a number of documents, which suggestions do not use.
    OLDEST_ENCODING: ClassVar[int] = 0
    OTHER_ENCODINGS: ClassVar[tuple[int, ...]] = (2,)

    def __init__(self) -> None:
        self.suggestions = Suggestions()

    def save_in_steps(self, items: ItemWriter) -> Iterator[None]:
        entries = self.suggestions.entries
        items.unsigned(len(entries))
        for number, (text, entry) in enumerate(entries.items(), 1):
            items.string(text + b"\0")
            items.double(entry.score)
            items.string(entry.payload + b"\0")
            if number % STEP_ELEMENTS == 0:
                yield

    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> SuggestionValue:
        value = cls()
        for _ in range(items.count(2)):
            text, score = items.string(), items.double()
            payload = items.string() if encoding >= 1 else b""
            if encoding >= 2:
                items.unsigned()
            value.suggestions.add(
                text.removesuffix(b"\0"), score, increments=False, payload=payload.removesuffix(b"\0")
            )
        return value

    def size(self) -> int:
        return max(len(self.suggestions.entries), 1)

    def memory(self) -> int:
        return LIST_BYTES + self.suggestions.size

    def free_effort(self) -> int:
        return len(self.suggestions.entries)


def _score(text: bytes) -> float:
    try:
        return float(text)
    except ValueError:
        raise ReplyError(b"ERR invalid score") from None


def _score_text(score: float) -> bytes:
    """Format a score.  In single precision the last digit is often a tie: round it up."""
    text = format_score(score)
    if b"." not in text or b"e" in text:
        return text
    places = Decimal(1).scaleb(-len(text.split(b".")[1]))
    return str(Decimal(score).quantize(places, ROUND_HALF_UP)).encode()


@suggestions.command(
    "FT.SUGADD",
    arity=-4,
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(1)",
    summary="Adds a suggestion string to an auto-complete suggestion dictionary.",
    syntax="key string score [INCR] [PAYLOAD payload]",
    acl="only search write",
)
def ft_sugadd(ctx: Context, argv: list[bytes]) -> object:
    score = _score(argv[3])
    increments = False
    payload: bytes | None = None
    at = 4
    while at < len(argv):
        option = argv[at].upper()
        if option == b"INCR":
            increments = True
        elif option == b"PAYLOAD":
            at += 1
            if at == len(argv):
                raise search_error(Code.PARSE_ARGS, b"Invalid payload: Expected an argument, but none provided")
            payload = argv[at]
        else:
            raise search_error(Code.ARG_UNRECOGNIZED, b"Unknown argument `" + argv[at] + b"`")
        at += 1
    value = write_value(ctx, argv[1], SuggestionValue) or SuggestionValue()
    if argv[2]:
        value.suggestions.add(argv[2], score, increments, payload)
    ctx.db.put(argv[1], value)
    ctx.changed(NOTIFY_MODULE, b"ft.sugadd", argv[1])
    return len(value.suggestions.entries)


@suggestions.command(
    "FT.SUGDEL",
    flags="write",
    keys=CHANGE_KEY,
    complexity="O(1)",
    summary="Deletes a string from a suggestion index.",
    syntax="key string",
    acl="only search write",
)
def ft_sugdel(ctx: Context, argv: list[bytes]) -> object:
    value = write_value(ctx, argv[1], SuggestionValue)
    if value is None or not value.suggestions.remove(argv[2]):
        return 0
    if value.suggestions.entries:
        ctx.db.put(argv[1], value)
    else:
        ctx.db.remove(argv[1])
    ctx.changed(NOTIFY_MODULE, b"ft.sugdel", argv[1])
    return 1


@suggestions.command(
    "FT.SUGLEN",
    flags="readonly",
    keys=CHANGE_KEY,
    complexity="O(1)",
    summary="Gets the size of an auto-complete suggestion dictionary.",
    syntax="key",
    acl="only search read",
)
def ft_suglen(ctx: Context, argv: list[bytes]) -> object:
    value = read_value(ctx, argv[1], SuggestionValue)
    return 0 if value is None else len(value.suggestions.entries)


def _most(argv: list[bytes], at: int) -> int:
    if at >= len(argv):
        raise search_error(Code.PARSE_ARGS, b"MAX: Expected an argument, but none provided")
    try:
        most = int(argv[at])
    except ValueError:
        raise search_error(Code.PARSE_ARGS, b"MAX: Could not convert argument to expected type") from None
    if most < 1:
        raise search_error(Code.PARSE_ARGS, b"MAX: Value is outside acceptable bounds")
    return most


class _SuggestionRead(KeyRead):
    """One FT.SUGGET."""

    def __init__(self, ctx: Context, argv: list[bytes], options: set[bytes], most: int) -> None:
        super().__init__(ctx, argv)
        self._most = most
        self._is_fuzzy = b"FUZZY" in options
        self._has_scores = b"WITHSCORES" in options
        self._has_payloads = b"WITHPAYLOADS" in options
        self._trims = b"TRIM" in options
        self._suggestions: Suggestions | None = None
        self._search: Iterator[list[tuple[float, bytes]]] = iter(())
        self._best = 0.0
        self._flat: list[object] = []

    def begin(self) -> None:
        self._best, self._flat = 0.0, []
        value = read_value(self.ctx, self.argv[1], SuggestionValue)
        if value is None:
            self._search = iter(())
            return
        if len(self.argv[2].decode("utf-8", "surrogateescape")) >= TOO_MANY_CHARACTERS:
            raise ReplyError(b"Invalid query")
        self._suggestions = value.suggestions
        self._search = best_suggestions(value.suggestions, self.argv[2], self._is_fuzzy, self._most)

    def advance(self, end_ns: int) -> bool:
        monotonic_ns = engine_of(self.ctx).time.monotonic_ns
        for found in self._search:
            self._add(found)
            if monotonic_ns() >= end_ns:
                return False
        return True

    def _add(self, found: list[tuple[float, bytes]]) -> None:
        assert self._suggestions is not None
        for score, text in found:
            entry = self._suggestions.entries.get(text)
            assert entry is not None
            self._best = max(self._best, score)
            if self._trims and self._best and score < self._best / TRIM_FACTOR:
                return
            self._flat.append(text)
            if self._has_scores:
                self._flat.append(Double(_score_text(score)))
            if self._has_payloads:
                self._flat.append(entry.payload or None)

    def result(self) -> object:
        is_long = len(self._flat) > PIECE_ITEMS and self.ctx.may_block
        return in_pieces(self._flat, self.ctx.resp) if is_long else self._flat


@suggestions.command(
    "FT.SUGGET",
    arity=-3,
    flags="readonly",
    keys=CHANGE_KEY,
    complexity="O(1)",
    summary="Gets completion suggestions for a prefix.",
    syntax="key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [MAX max] [TRIM]",
    acl="only search read",
)
def ft_sugget(ctx: Context, argv: list[bytes]) -> object:
    if len(argv[2]) >= TOO_MANY_BYTES:
        raise ReplyError(b"Invalid query length")
    options: set[bytes] = set()
    most = 5
    at = 3
    while at < len(argv):
        option = argv[at].upper()
        if option == b"MAX":
            at += 1
            most = _most(argv, at)
        elif option in (b"FUZZY", b"WITHSCORES", b"WITHPAYLOADS", b"TRIM"):
            options.add(option)
        else:
            raise search_error(Code.PARSE_ARGS, b"Unrecognized argument: " + argv[at])
        at += 1
    read = _SuggestionRead(ctx, argv, options, most)
    read.begin()
    return read.result() if read.advance(engine_of(ctx).reads.budget.first_slice_end_ns()) else read.finish()
