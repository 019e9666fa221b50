"""Every operator of the query language, in every place of a query, with every option.

The expected matches come from a model that reads each document word by word.  The lists of operators and options are
checked against the classes of the query tree and the declarations of the commands, so a new one needs an entry here.
"""

import itertools
import re
import shlex
import struct
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from typing import Any

import hiredis
import pytest

from compiler.fixtures import build_native_fixture
from miniredis.modules.search.analysis.tokenizer import STOPWORDS
from miniredis.modules.search.base import ast
from miniredis.modules.search.execution.scoring import Scorer
from miniredis.modules.search.ft.commands.aggregate_commands import AGGREGATE_SYNTAX
from miniredis.modules.search.ft.commands.queries import SEARCH_SYNTAX
from miniredis.modules.search.ft.request import DIALECTS
from miniredis.modules.search.index.definition import parse_definition
from miniredis.testing.memory import MemoryClient
from modules.inverted_index import index_in
from modules.query_trees import parse_query
from modules.servers import serving

SCHEMA = (
    "SCHEMA title TEXT body TEXT tag TAG n NUMERIC SORTABLE extra NUMERIC INDEXMISSING place GEO shape GEOSHAPE FLAT"
    " v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"
)
#: Title and body.  Each word is missing before its first and after its last document, where iterators have no match.
TEXTS = [
    ("fox", "hill"),
    ("red fox", "sea"),
    ("fox red", "owl"),
    ("red big old fox", "stone"),
    ("sea big old stone fox", "red"),
    ("foxes", "red owl"),
    ("stone", "big old hill red fox"),
    ("owl", "sand salt silk soup"),
    ("sand hill big soup fox", "bed"),
    ("reds fox", "big"),
    ("fox", "old"),
    ("hill", "big"),
]
STEMS = {"foxes": "fox", "reds": "red"}
PARAMETERS = [b"PARAMS", b"6", b"q", struct.pack("f", 4.2), b"area", b"POLYGON((1.5 0, 6.5 0, 6.5 9, 1.5 9, 1.5 0))"]
PARAMETERS += [b"typed", b"Red: owl?"]


@dataclass(frozen=True)
class Rules:
    """What the options change about the matches."""

    stems: bool = True
    fields: tuple[int, ...] = (0, 1)
    slop: int | None = None
    in_order: bool = False
    numbers: range = range(len(TEXTS))


#: The positions of the words by which a document matches; None if it does not.
type Model = Callable[[int, Rules], list[int] | None]


@dataclass(frozen=True)
class Query:
    """The text of a query, its model, and the first dialect that has it."""

    text: str
    model: Model
    dialect: int = 1


def words(text: str, accepts: Callable[[str, Rules], bool], field: int | None = None, dialect: int = 1) -> Query:
    def model(number: int, rules: Rules) -> list[int] | None:
        found = [(at, word) for at, each in enumerate(TEXTS[number]) for word in each.split()]
        wanted = [at for at in rules.fields if field in (None, at)]
        return [place for place, (at, word) in enumerate(found) if at in wanted and accepts(word, rules)] or None

    return Query(text, model, dialect)


def word(text: str, field: int | None = None) -> Query:
    name = "" if field is None else ("@title:", "@body:")[field]
    return words(name + text, lambda each, rules: text in (each, rules.stems and STEMS.get(each)), field)


def pattern(text: str, shell_pattern: str, dialect: int = 1) -> Query:
    return words(text, lambda each, rules: fnmatchcase(each, shell_pattern), dialect=dialect)


def condition(text: str, holds: Callable[[int], bool], dialect: int = 1) -> Query:
    return Query(text, lambda number, rules: [] if holds(number) else None, dialect)


def is_near(places: tuple[int, ...], rules: Rules) -> bool:
    if rules.in_order and list(places) != sorted(places):
        return False
    if rules.slop is None:
        return True
    width = max(places) - min(places)
    return (width > 0 or rules.in_order) and width - (len(places) - 1) <= rules.slop


def both(left: Query, right: Query, text: str = "", **own_rules: Any) -> Query:
    def model(number: int, rules: Rules) -> list[int] | None:
        rules = replace(rules, **own_rules)
        first, second = left.model(number, rules), right.model(number, rules)
        if first is None or second is None:
            return None
        if first and second and not any(is_near(pair, rules) for pair in itertools.product(first, second)):
            return None
        return first + second

    return Query(text or f"({left.text}) ({right.text})", model, max(left.dialect, right.dialect))


def either(left: Query, right: Query) -> Query:
    def model(number: int, rules: Rules) -> list[int] | None:
        found = [places for side in (left, right) if (places := side.model(number, rules)) is not None]
        return list(itertools.chain(*found)) if found else None

    return Query(f"({left.text})|({right.text})", model, max(left.dialect, right.dialect))


def negated(child: Query) -> Query:
    def model(number: int, rules: Rules) -> list[int] | None:
        return [] if child.model(number, rules) is None else None

    return Query(f"-({child.text})", model, child.dialect)


def optional(child: Query) -> Query:
    return Query(f"~({child.text})", lambda n, rules: child.model(n, rules) or [], child.dialect)


def nearest(child: Query) -> Query:
    def model(number: int, rules: Rules) -> list[int] | None:
        matches = [n for n in rules.numbers if child.model(n, rules) is not None]
        return [] if number in sorted(matches, key=lambda n: abs(n - 4.2))[:3] else None

    return Query(f"({child.text})=>[KNN 3 @v $q]", model, 2)


RED, FOX, OWL = word("red"), word("fox"), word("owl")
OPERATORS: dict[type[ast.Node], list[Query]] = {
    ast.Word: [RED, word("red", field=1), word("absent")],
    ast.Affix: [pattern("st*", "st*"), pattern("*ed", "*ed"), pattern("*ol*", "*ol*")],
    ast.Pattern: [pattern("w's?*'", "s?*", dialect=2)],
    ast.Fuzzy: [words("%rad%", lambda each, rules: each == "red")],
    ast.Intersection: [
        both(word("big"), word("old")),
        both(RED, FOX, '"red fox"', stems=False, slop=0, in_order=True),
    ],
    ast.Union: [either(RED, OWL)],
    ast.PlainText: [Query("($typed)=>{$plain: true}", either(RED, OWL).model, dialect=2)],
    ast.Not: [negated(RED)],
    ast.Optional: [optional(RED), optional(pattern("w's?*'", "s?*", dialect=2))],
    ast.Tags: [condition("@tag:{t0|t1}", lambda n: n % 3 < 2), condition("@tag:{t2*}", lambda n: n % 3 == 2)],
    ast.Range: [condition("@n:[2 (9]", lambda n: 2 <= n < 9)],
    ast.GeoRadius: [condition("@place:[4 0 250 km]", lambda n: 2 <= n <= 6)],
    ast.Missing: [condition("ismissing(@extra)", lambda n: n % 2 == 1, dialect=2)],
    ast.Shape: [condition("@shape:[WITHIN $area]", lambda n: 2 <= n <= 6, dialect=2)],
    ast.VectorQuery: [condition("@v:[VECTOR_RANGE 9 $q]", lambda n: 2 <= n <= 7, dialect=2)],
}
#: These can only be the whole query.
WHOLE_QUERIES: dict[type[ast.Node], Query] = {
    ast.MatchAll: condition("*", lambda n: True),
    ast.MatchNone: condition("", lambda n: False),
}
#: The option INKEYS makes this one.
FROM_OPTIONS = {ast.Keys}
PLACES: dict[str, Callable[[Query], Query]] = {
    "alone": lambda query: query,
    "before a word": lambda query: both(query, FOX),
    "after a word": lambda query: both(FOX, query),
    "in a union": lambda query: both(either(query, OWL), FOX),
    "negated": lambda query: both(FOX, negated(query)),
    "optional": lambda query: both(optional(query), FOX),
    "filter of KNN": nearest,
}

#: Options of both commands, with the rules that they change.
OPTIONS: dict[str, dict[str, Any]] = {
    "": {},
    "VERBATIM": {"stems": False},
    "NOSTOPWORDS TIMEOUT 0 LANGUAGE english": {},
    "EXPANDER SYNONYM": {"stems": False},
    "INFIELDS 1 title": {"fields": (0,)},
    "INKEYS 5 1 2 3 4 5": {"numbers": range(1, 6)},
    "SLOP 0": {"slop": 0},
    "SLOP 2": {"slop": 2},
    "INORDER": {"in_order": True},
    "INORDER SLOP 1 VERBATIM": {"in_order": True, "slop": 1, "stems": False},
    **{f"DIALECT {dialect}": {} for dialect in DIALECTS},
}
SEARCH_OPTIONS: dict[str, dict[str, Any]] = {
    **OPTIONS,
    "FILTER n 3 9": {"numbers": range(3, 10)},
    "GEOFILTER place 4 0 250 km SLOP 1": {"numbers": range(2, 7), "slop": 1},
    "NOCONTENT WITHPAYLOADS WITHSORTKEYS SORTBY n DESC": {},
    "RETURN 3 title AS name SORTBY title ASC": {},
    "HIGHLIGHT FIELDS 2 title body TAGS < > SUMMARIZE FIELDS 1 body FRAGS 2 LEN 3 SEPARATOR |": {},
    **{f"WITHSCORES SCORER {scorer.value.decode()} PAYLOAD x": {} for scorer in Scorer},
    **{f"WITHSCORES EXPLAINSCORE SLOP 2 SCORER {scorer.value.decode()}": {"slop": 2} for scorer in Scorer},
}
AGGREGATE_OPTIONS: dict[str, dict[str, Any]] = {
    **OPTIONS,
    "ADDSCORES SCORER TFIDF SORTBY 4 @__score DESC @n ASC MAX 20": {},
    "APPLY matched_terms() AS terms FILTER @n>=0": {},
    "GROUPBY 1 @__key REDUCE COUNT 0 AS count WITHCURSOR COUNT 20 MAXIDLE 1": {},
}


def filled() -> MemoryClient:
    client = serving()[1]
    client.call(b"HELLO", b"3")
    ask(client, "FT.CREATE", "i", *SCHEMA.split())
    for number, (title, body) in enumerate(TEXTS):
        fields = {"title": title, "body": body, "tag": f"t{number % 3}", "n": number, "place": f"{number},0"}
        fields |= {"shape": f"POINT({number} 1)", "v": struct.pack("f", number), **({} if number % 2 else {"extra": 1})}
        for _ in range(1 + number % 2):  # the index keeps the postings of the first version for a while
            ask(client, "DEL", number)
            ask(client, "HSET", number, *itertools.chain(*fields.items()))
    return client


def ask(client: MemoryClient, *arguments: object) -> Any:
    reader = hiredis.Reader()
    reader.feed(client.call(*[each if isinstance(each, bytes) else str(each).encode() for each in arguments]))
    reply = reader.gets()
    assert not isinstance(reply, Exception), (reply, arguments)
    return reply


def replies_of(client: MemoryClient, query: Query, option_lists: slice) -> Iterator[object]:
    """Run a query with the options of each command and check its matches.  Yields the replies, for their scores."""
    for command, table in (("FT.SEARCH", SEARCH_OPTIONS), ("FT.AGGREGATE", AGGREGATE_OPTIONS)):
        for options, changes in list(table.items())[option_lists]:
            if options == "DIALECT 1" and query.dialect > 1:
                continue
            rules = Rules(**changes)
            expected = [number for number in rules.numbers if query.model(number, rules) is not None]
            more = [*PARAMETERS, "DIALECT", 2, *shlex.split(options)]
            if command == "FT.SEARCH":
                reply = ask(client, command, "i", query.text, *more, "LIMIT", 0, 20)
                found = [int(row[b"id"]) for row in reply[b"results"]]
                assert reply[b"total_results"] == len(found), (query.text, options)
            else:
                reply = ask(client, command, "i", query.text, "LOAD", 2, "@__key", "@n", *more)
                reply = reply[0] if "WITHCURSOR" in options else reply
                found = [int(row[b"extra_attributes"][b"__key"]) for row in reply[b"results"]]
            assert sorted(found) == expected, (command, query.text, options)
            yield reply
            if options in OPTIONS and command == "FT.SEARCH":
                yield ask(client, "FT.EXPLAIN", "i", query.text, *more)
                profiled = ask(client, "FT.PROFILE", "i", "SEARCH", "QUERY", query.text, *more, "LIMIT", 0, 20)
                assert profiled[b"Results"] == reply, (query.text, options)


def assert_right(queries: list[Query], native: Any, share: int) -> None:
    """Each query gets one of `share` options, in turns."""
    replies = []
    for module in (None, native):
        with index_in(module):
            client = filled()
            replies.append(
                [list(replies_of(client, query, slice(at % share, None, share))) for at, query in enumerate(queries)]
            )
    for query, in_python, in_c in zip(queries, *replies, strict=True):
        assert in_python == in_c, query.text


native = build_native_fixture("postings")


def test_every_class_of_the_query_tree_has_an_example() -> None:
    assert {*OPERATORS, *WHOLE_QUERIES, *FROM_OPTIONS} == set(ast.Node.__subclasses__())
    definition = parse_definition(b"i", SCHEMA.encode().split())
    parameters = dict(zip(PARAMETERS[2::2], PARAMETERS[3::2], strict=True))
    for kind, queries in (OPERATORS | {kind: [query] for kind, query in WHOLE_QUERIES.items()}).items():
        for query in queries:
            assert type(parse_query(query.text.encode(), definition, STOPWORDS, 2, parameters)) is kind


@pytest.mark.parametrize(("syntax", "table"), [(SEARCH_SYNTAX, SEARCH_OPTIONS), (AGGREGATE_SYNTAX, AGGREGATE_OPTIONS)])
def test_every_declared_option_has_an_example(syntax: str, table: dict[str, object]) -> None:
    always_given = {"LIMIT", "PARAMS", "LOAD"}
    assert set(re.findall(r"\b[A-Z]+\b", syntax)) <= {*" ".join(table).split(), *always_given}


@pytest.mark.parametrize("kind", OPERATORS, ids=lambda kind: kind.__name__)
def test_an_operator_finds_the_right_documents_with_every_option(kind: type[ast.Node], native: Any) -> None:
    assert_right([both(query, FOX) for query in OPERATORS[kind]], native, share=1)
    assert_right([place(query) for query in OPERATORS[kind] for place in PLACES.values()], native, share=11)


def test_whole_queries_find_the_right_documents_with_every_option(native: Any) -> None:
    assert_right([*WHOLE_QUERIES.values(), nearest(WHOLE_QUERIES[ast.MatchAll])], native, share=1)


@pytest.mark.nightly
@pytest.mark.parametrize("place", PLACES)
def test_every_operator_in_every_place_with_every_option(place: str, native: Any) -> None:
    assert_right([PLACES[place](query) for queries in OPERATORS.values() for query in queries], native, share=1)
