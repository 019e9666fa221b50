"""Parsing queries: their trees as FT.EXPLAIN shows them, and syntax errors."""

import re
from random import Random

import pytest

from miniredis.modules.search.analysis.tokenizer import STOPWORDS, stemmer_for
from miniredis.modules.search.index.definition import parse_definition
from miniredis.modules.search.query import lexer as query_lexer
from miniredis.modules.search.query.expansion import expanded
from miniredis.modules.search.query.explain import Explanation
from miniredis.resp.errors import ReplyError
from modules.query_trees import parse_query

DEFINITION = parse_definition(
    b"i",
    b"SCHEMA t TEXT u TEXT tag TAG n NUMERIC g GEO v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2 "
    b"m TAG INDEXMISSING s TEXT NOSTEM".split(),
)
PARAMETERS = {b"x": b"abcd", b"low": b"3", b"high": b"9" * 20}


def plan(query: str, dialect: int = 2, stems: bool = False) -> str:
    """The query tree in one line."""
    tree = parse_query(query.encode(), DEFINITION, STOPWORDS, dialect, PARAMETERS)
    if stems:
        tree = expanded(tree, stemmer_for(b"english"), DEFINITION)
    (text,) = Explanation(tree, DEFINITION).pieces()
    return " ".join(text.decode().split())


@pytest.mark.parametrize(
    ("query", "shown"),
    [
        ("", "<empty>"),
        ("the", "<empty>"),
        ("*", "<WILDCARD>"),
        ("hello world", "INTERSECT { hello world }"),
        ("hello world | again moon", "UNION { INTERSECT { hello world } INTERSECT { again moon } }"),
        ('"hello world"', "EXACT { hello world }"),
        ("-hello world", "INTERSECT { NOT{ hello } world }"),
        ("@t:hello world", "INTERSECT { @t:hello world }"),
        ("@t|u:(hello world)", "@t|u:INTERSECT { @t|u:hello @t|u:world }"),
        ("@t:hello he*", "@t:INTERSECT { @t:hello @t:PREFIX{he*} }"),
        ("@zz:hello | world", "UNION { @NULL:hello world }"),
        (r"@tag:{a b|c\-d|e*}", r"TAG:@tag { INTERSECT { a b } c\-d PREFIX{e*} }"),
        ("@n:[$low (5]", "NUMERIC {3.000000 <= @n < 5.000000}"),
        ("@n>=2", "NUMERIC {2.000000 <= @n <= inf}"),
        ("@n!=2", "NOT{ NUMERIC {2.000000 <= @n <= 2.000000} }"),
        ("@g:[1 2 3 km]", "GEO g:{1.000000,2.000000 --> 3.000000 km}"),
        (
            "*ll* *llo w'h?l*' %hello%",
            "INTERSECT { INFIX{*ll*} INTERSECT { SUFFIX{*llo} INTERSECT { WILDCARD{h?l*} FUZZY{hello} } } }",
        ),
        ("(hello world)=>{$slop:1; $inorder:true}", "INTERSECT { hello world } => { $slop: 1; $inorder: true; }"),
        ("hello=>{$weight: 5.0}", "hello => {$weight: 5;}"),
        ("ismissing(@m)", "ISMISSING{m}"),
        ("2020-01-01", "INTERSECT { 2020 INTERSECT { -01 -01 } }"),
    ],
)
def test_queries_in_dialect_2_have_the_expected_tree(query: str, shown: str) -> None:
    assert plan(query) == shown


@pytest.mark.parametrize(
    ("query", "shown"),
    [
        ("-hello world", "NOT{ INTERSECT { hello world } }"),
        ("@t:hello world", "@t:INTERSECT { @t:hello @t:world }"),
        ("@t:hello | world", "@t:UNION { @t:hello @t:world }"),
        ("hello | world @t:foo", "INTERSECT { UNION { hello world } @t:foo }"),
        ('@t:hello "foo bar"', "INTERSECT { @t:hello EXACT { foo bar } }"),
        ("@t:hello | @t:world", "@t:UNION { @t:hello @t:world }"),
        (
            "@t|u:hello | @u:world | @n:[1 2]",
            "@t|u:UNION { @t|u:hello @u:UNION { @u:world NUMERIC {1.000000 <= @n <= 2.000000} } }",
        ),
        (
            "(@t:hello | @t:dear) | (@t:world) => { $weight: 5.0; }",
            "UNION { @t:UNION { @t:hello @t:dear } @t:world => {$weight: 5;} }",
        ),
        ('~hello -dear "my world"', "OPTIONAL{ INTERSECT { hello NOT{ dear } EXACT { my world } } }"),
        ("-hello ~world", "INTERSECT { NOT{ hello } OPTIONAL{ world } }"),
        ("*2.5", "SUFFIX{*2.5}"),
    ],
)
def test_queries_in_dialect_1_have_the_expected_tree(query: str, shown: str) -> None:
    assert plan(query, 1) == shown


def test_words_are_expanded_with_stems_only_in_fields_with_stemming() -> None:
    assert plan("running", stems=True) == "UNION { running +run(expanded) run(expanded) }"
    assert plan("@s:running", stems=True) == "@s:running"
    assert plan('-running "running"', stems=True) == (
        "INTERSECT { NOT{ UNION { running +run(expanded) run(expanded) } } EXACT { running } }"
    )


def test_vector_queries_have_the_expected_tree() -> None:
    where = "vector index associated with field @v"
    assert plan("*=>[KNN 2 @v $x AS s]") == f"VECTOR {{K=2 nearest vectors to `$x` in {where}, yields distance as `s`}}"
    assert plan("(@n:[1 2])=>[KNN $low @v $x EF_RUNTIME 10]").endswith(
        f"}} => {{K=3 nearest vectors to `$x` in {where}, EF_RUNTIME = 10, yields distance as `__v_score`}}"
    )
    assert (
        plan("@v:[VECTOR_RANGE 2 $x]") == f"VECTOR {{Vectors that are within 2 distance radius from `$x` in {where}}}"
    )


@pytest.mark.parametrize(
    ("query", "problem"),
    [
        ("(hello", "Syntax error at offset 1 near hello"),
        ("hello)", "Syntax error at offset 5 near hello"),
        ("hello *", "Syntax error at offset 6 near hello"),
        ("@t:(hello @u:world)", "Syntax error at offset 10 near u"),
        ("@tag:{hello w*}", "Syntax error at offset 12 near w"),
        ("@tag:{*w hello}", "Syntax error at offset 9 near hello"),
        ("()", "Syntax error at offset 1 near "),
        ("$nobody", "Parameter not found `nobody`"),
        ("@n:[$x 5]", "Bad lower range: abcd"),
        ("@g:[1 2 3 miles]", "Invalid GeoFilter unit"),
        ("hello=>{$foo:1}", "Invalid attribute foo"),
        ("ismissing(@t)", "'ismissing' requires defining the field with 'INDEXMISSING' at offset 10 near t"),
        ("*=>[KNN 2 @v $x HYBRID_POLICY fast]", "invalid hybrid policy was given (Error parsing vector similarity"),
        ("*=>[KNN 2 @v $low]", "Error parsing vector similarity query: query vector blob size (1) does not match "),
        ("*=>[KNN 9223372036854775808 @v $x]", "Syntax error at offset 8 near 9223372036854775808"),
        ("*=>[KNN " + "9" * 4301 + " @v $x]", "Syntax error at offset 8 near 9999"),
        ("*=>[KNN $high @v $x]", "Invalid numeric value (99999999999999999999) for parameter `high`"),
        ("(" * 500 + "a" + ")" * 500, "Parser stack overflow"),
        ("-" * 500 + "a", "Parser stack overflow"),
        ("~" * 500 + "a", "Parser stack overflow"),
    ],
)
def test_invalid_queries_are_refused(query: str, problem: str) -> None:
    with pytest.raises(ReplyError) as refused:
        plan(query)
    assert re.match(rb"SEARCH_[A-Z_]+ " + re.escape(problem.encode()), refused.value.message)


@pytest.mark.medium
def test_a_query_with_many_blanks_is_parsed() -> None:
    """Looking at all later blanks again from each one would take longer than a test may."""
    assert plan("b" + " " * 400_000) == "b"


@pytest.mark.parametrize("query", ["@n  >=  2", "@n>= 2", "@n >=2"])
def test_a_comparison_may_have_blanks_around_it(query: str) -> None:
    assert plan(query) == plan("@n>=2")


def test_words_end_where_the_pattern_says() -> None:
    random = Random(1)
    for _ in range(3000):
        query = bytes(random.choices(b"ab_9\\\\- \xc3*\x7f^", k=random.randrange(7)))
        match = query_lexer._word.match(query)
        assert query_lexer.word_end(query, 0) == (-1 if match is None else match.end()), query
