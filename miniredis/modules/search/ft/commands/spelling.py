"""FT.SPELLCHECK: suggest corrections for the words of a query, in steps."""

from dataclasses import dataclass, field
from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.modules.search.aggregation.reducers import whole
from miniredis.modules.search.analysis.chinese import segmenter_for
from miniredis.modules.search.analysis.tokenizer import lower_case
from miniredis.modules.search.base.ast import ALL_FIELDS, Node, Word
from miniredis.modules.search.base.long_work import Steps
from miniredis.modules.search.execution.suggestions import is_close
from miniredis.modules.search.ft.coordinator.broadcast import of_all_shards
from miniredis.modules.search.ft.formatting import format_score
from miniredis.modules.search.ft.index_access import catalog_of, readable_index
from miniredis.modules.search.ft.index_reads import read_index
from miniredis.modules.search.ft.indexing.indexer import Entry
from miniredis.modules.search.ft.request import SearchRequest, parse_request
from miniredis.modules.search.ft.scheduler import QuerySteps, SlicedQuery
from miniredis.modules.search.index.definition import ArgumentReader
from miniredis.modules.search.index.fuzzy import FuzzySearch
from miniredis.modules.search.index.postings import matching_numbers
from miniredis.modules.search.query.parser import QueryParser
from miniredis.modules.search.query.plain_text import NO_KIND, PlainAnalysis
from miniredis.resp.encoder import encode_reply
from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import Double, MapReply, Preencoded, Status

corrections = CommandGroup("module")

MAX_DISTANCE: Final = 4
#: Nodes of the query, or terms of a dictionary, that are examined in one step.
NODES_AT_ONCE: Final = 1000
TERMS_AT_ONCE: Final = 100


@dataclass
class SpellCheckOptions:
    """The options of FT.SPELLCHECK."""

    distance: int = 1
    included: list[list[bytes]] = field(default_factory=list)
    excluded: list[list[bytes]] = field(default_factory=list)
    shows_counts: bool = False


def _parse_options(ctx: Context, argv: list[bytes]) -> tuple[SpellCheckOptions, list[bytes]]:
    """Parse the options; returns them, and the command without them."""
    found = SpellCheckOptions()
    left = argv[:3]
    reader = ArgumentReader(argv, 3)
    while reader.left():
        if reader.take(b"DISTANCE"):
            if not reader.left():
                raise ReplyError(b"DISTANCE arg is given but no DISTANCE comes after")
            text = reader.next()
            if not text.isdigit() or not 1 <= int(text) <= MAX_DISTANCE:
                raise ReplyError(b"bad distance given, distance must be a natural number between 1 to 4")
            found.distance = int(text)
        elif reader.take(b"TERMS"):
            if reader.left() < 2:
                raise ReplyError(b"TERM arg is given but no TERM params comes after")
            kind = reader.next().upper()
            if kind not in (b"INCLUDE", b"EXCLUDE"):
                raise ReplyError(b"bad format, exclude/include operation was not given")
            name = reader.next()
            terms = catalog_of(ctx).dictionaries.get(name)
            if terms is None:
                raise ReplyError(b"Dict does not exist: " + name)
            (found.included if kind == b"INCLUDE" else found.excluded).append(list(terms))  # they may change later
        elif reader.take(b"FULLSCOREINFO"):
            found.shows_counts = True
        elif reader.take(b"DIALECT"):
            left += [b"DIALECT", reader.next() if reader.left() else b""]
        elif reader.take(b"PARAMS"):
            given = reader.several(b"PARAMS")
            left += [b"PARAMS", b"%d" % len(given), *given]
        else:
            reader.next()
    return found, left


class SpellCheck(SlicedQuery):
    """One FT.SPELLCHECK.  Raises an error reply for an invalid query."""

    def __init__(
        self, entry: Entry, options: SpellCheckOptions, text: bytes, request: SearchRequest, resp: int
    ) -> None:
        self._index = entry.current_index
        self._options = options
        self._parser = QueryParser(text, entry.definition, frozenset(), request.dialect, request.parameters)
        self._parser.segmenter = segmenter_for(entry.definition.language)
        self._report = _Report(resp, options.shows_counts)
        #: The terms of the excluded dictionaries, in lower case like the words of the index.
        self._excluded: set[bytes] = set()

    def reply(self) -> object:
        return self._report.whole()

    def run(self) -> QuerySteps:
        for terms in self._options.excluded:
            for at in range(0, len(terms), NODES_AT_ONCE):
                self._excluded.update(map(lower_case, terms[at : at + NODES_AT_ONCE]))
                yield None
        yield from self._parser.parse()
        definition = self._index.definition
        for plain in self._parser.plain_texts:
            yield from PlainAnalysis(plain, definition, self._index.stopwords, definition.language, NO_KIND).run()
        self._report.documents = self._index.documents.size()
        # The nodes to examine, the next one last.
        waiting: list[Node] = [self._parser.tree]
        examined = 0
        while waiting:
            node = waiting.pop()
            waiting += reversed(node.children)
            examined += 1
            if examined % NODES_AT_ONCE == 0:
                yield None
            if isinstance(node, Word) and self._is_misspelled(node.text):
                yield from self._correct(node.text, node.mask)

    def _is_misspelled(self, word: bytes) -> bool:
        is_known = self._index.terms.present(word) is not None
        return not is_known and word not in self._excluded

    def _correct(self, word: bytes, mask: int) -> Steps:
        """Find the corrections of a word in the fields of `mask`, the most frequent first."""
        options = self._options
        terms = self._index.terms
        found: dict[bytes, float] = {}
        search = FuzzySearch(terms.vocabulary, word, options.distance, terms.size())
        yield from search.run()
        for term in search.found:
            postings = terms.present(term)
            if postings is None or term[:1] in b"+~<" or term in self._excluded:
                continue
            if mask != ALL_FIELDS:
                for numbers in matching_numbers(postings, mask):
                    yield
                    if self._index.documents.has_any([numbers]):
                        break
                else:
                    continue
            found[term] = float(postings.living)
        for included in options.included:
            close: list[bytes] = []
            for at, term in enumerate(included):
                if at % TERMS_AT_ONCE == 0:
                    yield
                if is_close(term, word, options.distance):
                    close.append(term)
            for term in sorted(close):
                found.setdefault(term, 0.0)
        self._report.add(word, sorted(found.items(), key=lambda each: -each[1]))
        yield


class _Report:
    """Builds the reply: misspelled words with their corrections.

    Scores are numbers of documents (FULLSCOREINFO), or shares of all documents.
    """

    def __init__(self, resp: int, shows_counts: bool) -> None:
        self.documents = 0
        self._resp = resp
        self._shows_counts = shows_counts
        self._parts: list[object] = []

    def add(self, word: bytes, corrections: list[tuple[bytes, float]]) -> None:
        """Add a word with its corrections as (term, number of documents)."""
        share = 1.0 if self._shows_counts else float(max(self.documents, 1))
        scored = [(term, Double(format_score(count / share))) for term, count in corrections]
        if self._resp == 3:
            self._parts += [word, self._encoded([MapReply([term, score]) for term, score in scored])]
        else:
            self._parts.append(self._encoded([Status(b"TERM"), word, [[score, term] for term, score in scored]]))

    def _encoded(self, part: object) -> Preencoded:
        """Encode a part at once: encoding all of them at the end could take long."""
        return Preencoded(encode_reply(part, self._resp))

    def whole(self) -> object:
        if self._resp == 3:
            total: list[object] = [Status(b"total_docs"), self.documents] if self._shows_counts else []
            return MapReply([*total, Status(b"results"), MapReply(self._parts)])
        return [self.documents, *self._parts] if self._shows_counts else self._parts


def _merged_corrections(ctx: Context, argv: list[bytes], own: object, replies: list[object]) -> object:
    """Merge the corrections of all shards.  A word is misspelled only if no shard has it."""
    documents = 0
    counts: dict[bytes, dict[bytes, float]] = {}
    known: dict[bytes, int] = {}
    for reply in replies:
        assert isinstance(reply, MapReply)
        documents += whole(reply.flat[1])
        results = reply.flat[3]
        assert isinstance(results, MapReply)
        for at in range(0, len(results.flat), 2):
            word, corrections = results.flat[at], results.flat[at + 1]
            assert isinstance(word, bytes)
            assert isinstance(corrections, list)
            known[word] = known.get(word, 0) + 1
            found = counts.setdefault(word, {})
            for each in corrections:
                term, count = each.flat
                found[term] = found.get(term, 0.0) + count
    report = _Report(ctx.resp, b"FULLSCOREINFO" in [argument.upper() for argument in argv[3:]])
    report.documents = documents
    for word, found in counts.items():
        if known[word] == len(replies):
            report.add(word, sorted(found.items(), key=lambda each: (-each[1], each[0])))
    return report.whole()


@corrections.command(
    "FT.SPELLCHECK",
    arity=-3,
    flags="readonly",
    complexity="O(1)",
    summary="Performs spelling correction on a query, returning suggestions for misspelled terms.",
    syntax="index query [DISTANCE distance] [TERMS <INCLUDE | EXCLUDE> dictionary [terms [terms ...]]] "
    "[DIALECT dialect]",
    acl="only search",
)
@of_all_shards(_merged_corrections, (b"FULLSCOREINFO",), repeated=lambda reply: None)
def ft_spellcheck(ctx: Context, argv: list[bytes]) -> object:
    missing = b"Unknown Index name"
    entry = readable_index(ctx, argv, missing)
    catalog, resp = catalog_of(ctx), ctx.resp

    def open_(entry: Entry) -> SlicedQuery:
        options, rest = _parse_options(ctx, argv)
        return SpellCheck(entry, options, argv[2], parse_request(rest, catalog.defaults), resp)

    return read_index(catalog, entry, ctx, argv, open_, 0, missing)
