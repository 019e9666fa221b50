"""Rarely used options and settings of search, and the errors that Redis 8 has for them."""

import pytest

from miniredis.testing.memory import MemoryClient
from modules.search.ft.test_redis_8 import VECTOR, ask, keys
from modules.servers import serving


@pytest.fixture
def client() -> MemoryClient:
    client = serving()[1]
    ask(client, f"FT.CREATE i SCHEMA t TEXT n NUMERIC g GEO v VECTOR HNSW 6 {VECTOR}")
    for number in range(3):
        ask(client, f"HSET d{number} t pony n {number} v aaa{number}")
    return client


NO_NUMBER = "NUMERIC_VALUE_INVALID Invalid numeric value (x) for parameter `a`"


@pytest.mark.parametrize(
    ("query", "error"),
    [
        ("@n:[$a 5]", "PARSE_ARGS Bad lower range: x"),
        ("@n:[(-1 (-$a]", "PARSE_ARGS Bad upper range: x"),
        ("@n:[$a]", NO_NUMBER),
        ("@n>=$a", NO_NUMBER),
        ("@g:[$a -1 1 km]", NO_NUMBER),
        ("@g:[1 1 $a km]", NO_NUMBER),
        ("@v:[VECTOR_RANGE $a $a]", NO_NUMBER),
        ("@v:[FAR 1 $a]", "SYNTAX Syntax error: expecting vector similarity range command at offset 4 near FAR"),
        ("*=>[FAR 1 @v $a]", "SYNTAX Syntax error: Expecting Vector Similarity command at offset 4 near FAR"),
        ("(old pony)=>{$slop:-2}", "SYNTAX Invalid value (-2) for `slop`"),
        ("ismissing(@n)", "SYNTAX 'ismissing' requires defining the field with 'INDEXMISSING' at offset 10 near n"),
    ],
)
def test_errors_of_queries(client: MemoryClient, query: str, error: str) -> None:
    assert ask(client, f"FT.SEARCH i '{query}' PARAMS 2 a x DIALECT 2") == f"SEARCH_{error}"


@pytest.mark.parametrize(
    ("command", "error"),
    [
        ("FT.PROFILE i SEARCH LIMITED QUERY", "PARSE_ARGS No query string provided"),
        ("FT.PROFILE i AGGREGATE LIMITED QUERY", "PARSE_ARGS No query string provided"),
        ("FT.SEARCH i * GROUPBY 1 @t", "QUERY_BAD option `GROUPBY` is mutually exclusive"),
        ("FT.SEARCH i * FORMAT", "VALUE_BAD Need an argument for FORMAT"),
        ("FT.AGGREGATE i * GROUPBY 0 REDUCE QUANTILE 3 @n 0.5 1001", "PARSE_ARGS Invalid resolution"),
        ("FT.AGGREGATE i * GROUPBY 0 REDUCE COUNT 1 @n", "ATTR_BAD Count accepts 0 values only"),
        ("FT.EXPLAIN i * SORTBY n UP", "ARG_UNRECOGNIZED Unknown argument `UP`"),
        ("FT.CONFIG SET BM25STD_TANH_FACTOR 10001", "LIMIT_OVER BM25STD_TANH_FACTOR must be between"),
    ],
)
def test_errors_of_options(client: MemoryClient, command: str, error: str) -> None:
    assert ask(client, command).startswith(f"SEARCH_{error}")


def test_parenthesis_in_a_parameter_of_a_range_excludes_the_bound(client: MemoryClient) -> None:
    assert keys(client, "'@n:[$a 5]' PARAMS 2 a (1 DIALECT 2") == ["d2"]


def test_spellcheck_uses_parameters(client: MemoryClient) -> None:
    assert ask(client, "FT.SPELLCHECK i $a PARAMS 2 a pomy DIALECT 2") == [["TERM", "pomy", [["1", "pony"]]]]


def test_explain_accepts_the_arguments_of_both_queries(client: MemoryClient) -> None:
    plain = ask(client, "FT.EXPLAIN i pony")
    assert ask(client, "FT.EXPLAIN i pony LOAD 1 t GROUPBY 1 @t SORTBY 2 @t ASC") == plain
    assert ask(client, "FT.EXPLAIN i pony NOCONTENT SORTBY n DESC") == plain


@pytest.mark.parametrize("option", ["", "REPLACE", "REPLACE PARTIAL"])
def test_add_keeps_keys_of_other_types(client: MemoryClient, option: str) -> None:
    ask(client, "SET s kept")
    assert ask(client, f"FT.ADD i s 1 {option} FIELDS t mule") == "SEARCH_REDIS_KEY_TYPE_BAD Invalid Redis key"
    assert ask(client, "GET s") == "kept"


@pytest.mark.parametrize(
    ("query", "mode"),
    [
        ("*=>[KNN 2 @v $q]", "STANDARD_KNN"),
        ("pony=>[KNN 2 @v $q HYBRID_POLICY ADHOC_BF]", "HYBRID_ADHOC_BF"),
        ("@v:[VECTOR_RANGE 1 $q]", "RANGE_QUERY"),
    ],
)
def test_profile_shows_the_mode_of_a_vector_search(client: MemoryClient, query: str, mode: str) -> None:
    reply = ask(client, f"FT.PROFILE i SEARCH QUERY '{query}' NOCONTENT PARAMS 2 q aaa1 DIALECT 2")
    assert f"'Vector search mode', '{mode}'" in str(reply)


def test_size_of_cursor_replies_is_a_setting(client: MemoryClient) -> None:
    assert ask(client, "CONFIG SET search-cursor-read-size 2") == "OK"
    rows, cursor = ask(client, "FT.AGGREGATE i * LOAD 1 n WITHCURSOR")
    assert len(rows[1:]) == 2
    assert cursor


def test_number_of_groups_can_be_limited(client: MemoryClient) -> None:
    command = "FT.AGGREGATE i * GROUPBY 1 @n"
    ask(client, "CONFIG SET search-max-aggregate-groups 3")
    assert ask(client, command)[0] == 3
    ask(client, "CONFIG SET search-max-aggregate-groups 2")
    assert ask(client, command) == "SEARCH_LIMIT_OVER Aggregate GROUPBY exceeded MAX_AGGREGATE_GROUPS limit of 2 groups"


def test_strict_timeout_policy_is_read_back(client: MemoryClient) -> None:
    ask(client, "CONFIG SET search-on-timeout return-strict")
    assert ask(client, "CONFIG GET search-on-timeout") == ["search-on-timeout", "return-strict"]


@pytest.mark.parametrize(
    ("options", "shown"),
    [
        ("COMPRESSION sq8", ["compression", "SQ8", "training_threshold", 10240]),
        ("TRAINING_THRESHOLD 0 COMPRESSION SQ8", ["compression", "SQ8", "training_threshold", 0]),
        ("COMPRESSION LVQ8", "Bad arguments for vector similarity HNSW index `COMPRESSION`"),
        ("TRAINING_THRESHOLD 5", "TRAINING_THRESHOLD is irrelevant"),
        ("COMPRESSION SQ8 TRAINING_THRESHOLD 102401", "cannot exceed 102400"),
        ("COMPRESSION SQ8 TYPE INT8", "Not supported data type"),
    ],
)
def test_compression_of_hnsw(client: MemoryClient, options: str, shown: list[object] | str) -> None:
    reply = ask(client, f"FT.CREATE q SCHEMA v VECTOR HNSW {6 + len(options.split())} {VECTOR} {options}")
    if isinstance(shown, str):
        assert shown in reply
    else:
        info = ask(client, "FT.INFO q")
        assert info[info.index("attributes") + 1][0][-4:] == shown


@pytest.mark.parametrize("query", ["@k:{x}}", "@k:{x}}} pony", "@k:{y|x", "@k:{x @t:pony"])
def test_only_dialect_1_takes_any_number_of_closing_braces(client: MemoryClient, query: str) -> None:
    ask(client, "FT.ALTER i SCHEMA ADD k TAG")
    ask(client, "HSET d1 k x")
    assert keys(client, f"'{query}' DIALECT 1") == ["d1"]
    assert "Syntax error" in ask(client, f"FT.SEARCH i '{query}' DIALECT 2")


def test_each_fragment_of_a_summary_has_the_words_before_its_match(client: MemoryClient) -> None:
    between = "w0 w1 w2 w3 w4 w5 w6 w7 w8"
    ask(client, f"HSET d1 t 'owl {between} owl end'")
    assert ask(client, "FT.SEARCH i owl SUMMARIZE RETURN 1 t")[2][1] == f"owl {between}... {between} owl ... "


def test_a_vector_does_not_change_the_score_of_a_text(client: MemoryClient) -> None:
    ask(client, "HSET without t pony")
    reply = ask(client, "FT.SEARCH i pony SCORER TFIDF WITHSCORES NOCONTENT")
    assert reply[0] == 4
    assert len(set(reply[2::2])) == 1


@pytest.mark.parametrize("sign", ["===", "!>=", "<>", "=<", "!==", " ! > ", ">>", ",>"])
def test_a_mistyped_comparison_is_refused(client: MemoryClient, sign: str) -> None:
    reply = client.call(b"FT.SEARCH", b"i", f"@n{sign}1".encode(), b"DIALECT", b"2")
    assert reply == b"-SEARCH_SYNTAX Syntax error at offset %d near 1\r\n" % (2 + len(sign))


def test_max_keeps_the_offset_and_the_count_0_of_an_earlier_limit(client: MemoryClient) -> None:
    assert ask(client, "FT.AGGREGATE i * LIMIT 0 0 SORTBY 1 @n MAX 2")[1:] == []
    rows = ask(client, "FT.AGGREGATE i * SORTBY 1 @n LIMIT 1 2")
    assert ask(client, "FT.AGGREGATE i * LIMIT 1 1 SORTBY 1 @n MAX 2") == rows


def test_an_empty_text_is_highlighted_and_is_near_a_letter_from_dialect_2_on(client: MemoryClient) -> None:
    ask(client, "FT.CREATE forms PREFIX 1 form SCHEMA note TEXT INDEXEMPTY other TEXT")
    client.call(b"HSET", b"form", b"note", b"", b"other", b"")
    assert [ask(client, f"FT.SEARCH forms %x% DIALECT {dialect}")[0] for dialect in (1, 2)] == [0, 1]
    assert client.call(b"FT.SEARCH", b"forms", b'@note:""', b"HIGHLIGHT", b"DIALECT", b"2").count(b"<b></b>") == 1


def test_ft_add_changes_the_score_alone_and_reports_a_failing_condition(client: MemoryClient) -> None:
    for score, stored in [("1", b"$-1\r\n"), ("0.3", b"$3\r\n0.3\r\n"), ("1", b"$1\r\n1\r\n")]:
        assert ask(client, f"FT.ADD i d0 {score} REPLACE PARTIAL FIELDS") == "OK"
        assert client.call(b"HGET", b"d0", b"__score") == stored
    assert "cannot convert" in ask(client, "FT.ADD i d0 1 REPLACE IF to_number(@t) FIELDS t mule")
    assert ask(client, "FT.ADD i d0 1 REPLACE IF @g>1 FIELDS t mule") == "NOADD"


def test_ft_info_names_many_text_fields_and_the_form_of_a_polygon(client: MemoryClient) -> None:
    ask(client, "FT.CREATE wide SCHEMA s GEOSHAPE " + " ".join(f"t{number} TEXT" for number in range(33)))
    client.call(b"HSET", b"plot", b"s", b"POLYGON(0 0, 0 7, 7 7, 0 0)")
    reply = client.call(b"FT.INFO", b"wide")
    assert b"MAXTEXTFIELDS" in reply and b"POLYGON((x y" in reply


@pytest.mark.parametrize("algorithm", ["FLAT", "HNSW"])
def test_a_vector_can_be_null_before_and_after_it_is_set(client: MemoryClient, algorithm: str) -> None:
    ask(client, f"FT.CREATE j ON JSON SCHEMA $.v AS v VECTOR {algorithm} 6 {VECTOR}")
    for key, value, count in [("a", "null", 0), ("b", "[1]", 1), ("a", "[2]", 2), ("b", "null", 1), ("b", "null", 1)]:
        client.call(b"JSON.SET", key.encode(), b"$", b'{"v":%b}' % value.encode())
        reply = client.call(b"FT.SEARCH", b"j", b"*=>[KNN 5 @v $p]", *b"PARAMS 2 p 0000 DIALECT 2".split())
        assert reply.split()[1] == b":%d" % count
    assert ask(client, "FT.SEARCH j *")[0] == 2


def test_the_condition_of_ft_add_may_name_only_known_fields(client: MemoryClient) -> None:
    ask(client, "FT.ALTER i SCHEMA ADD colour AS c TAG")
    ask(client, "HSET d0 colour 1 unindexed 1")
    for condition in ("!exists(@typo)", "@typo>1", "1||@typo"):
        assert "`typo` not loaded" in ask(client, f"FT.ADD i d0 1 REPLACE IF {condition} FIELDS t mule")
    assert ask(client, "HGET d0 t") == "pony"
    for condition in ("!exists(@lock)", "!exists(@g)", "@c==1", "@colour==1", "@unindexed==1"):
        assert ask(client, f"FT.ADD i d0 1 REPLACE PARTIAL IF {condition} FIELDS lock 1") == "OK"


def test_a_bound_that_is_nan_matches_nothing(client: MemoryClient) -> None:
    options = "PARAMS 4 a nan q aaa1 DIALECT 2"
    for query in ("@n:[0 $a]", "@n:[$a 9]", "@n:[$a]", "@n>=$a", "@n<=$a", "@v:[VECTOR_RANGE $a $q]"):
        assert keys(client, f"'{query}' {options}") == keys(client, f"'pony {query}' {options}") == []
    assert keys(client, "* FILTER n 0 nan") == []
    assert keys(client, f"@n!=$a {options}") == ["d0", "d1", "d2"]


@pytest.mark.parametrize("name", ["kg ", "kg  ", "kg\t", "net kg", "kg\\"])
def test_a_comparison_follows_a_name_with_escapes(client: MemoryClient, name: str) -> None:
    ask(client, f"FT.CREATE parcels PREFIX 1 p SCHEMA '{name}' NUMERIC")
    for weight in (3, 30):
        ask(client, f"HSET p{weight} '{name}' {weight}")
    escaped = "".join(each if each.isalpha() else "\\" + each for each in name)
    for blanks in range(4):
        assert keys(client, f"'@{escaped}{' ' * blanks}> 7' DIALECT 2", "parcels") == ["p30"]


def test_a_hybrid_query_fails_in_a_later_row_if_partial_results_are_unwanted(client: MemoryClient) -> None:
    for number, text in enumerate(("1", "2", "x")):
        ask(client, f"HSET d{number} size {text}")
    ask(client, "CONFIG SET search-on-timeout fail")
    query = "FT.HYBRID i SEARCH pony VSIM @v $q LOAD 1 @size APPLY to_number(@size) AS s PARAMS 2 q aaa0"
    assert "cannot convert" in ask(client, query)
