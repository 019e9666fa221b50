"""Values as applications store them keep their digits, types and bytes in searches, on one server and in a cluster."""

from collections.abc import Iterator

import pytest

from miniredis.testing.memory import MemoryClient
from modules.search.ft.test_search_values import lines
from modules.searching_cluster import SearchingCluster
from modules.servers import call, serving

TIMES = [b"1700000000124", b"1700000000123", b"1700000000125"]
IDS = [b"9007199254740993", b"9007199254740992", b"9007199254740993"]
VECTOR = "VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"


@pytest.fixture(scope="module")
def stored() -> Iterator[SearchingCluster]:
    made = SearchingCluster()
    for create in (
        f"FT.CREATE h PREFIX 1 h: SCHEMA at NUMERIC at AS sorted NUMERIC SORTABLE y NUMERIC k AS kind TAG v {VECTOR}",
        "FT.CREATE j ON JSON PREFIX 1 j: SCHEMA $.at AS at NUMERIC $.at AS sorted NUMERIC SORTABLE $.y AS y NUMERIC"
        " $.k AS kind TAG $.sizes[*] AS sizes NUMERIC SORTABLE",
        "FT.CREATE f PREFIX 1 f: SCHEMA at NUMERIC",
    ):
        assert made.ask(*create.encode().split()) == call(made.single, create) == b"+OK\r\n"
    for number, (at, id_, y, kind) in enumerate(
        zip(TIMES, IDS, [b"9", b"100", b"10.0"], [b"x", b"z", b"x"], strict=True)
    ):
        made.write(b"HSET", b"h:%d" % number, b"at", at, b"y", y, b"k", kind, b"v", b"abcd")
        document = b'{"at":%s,"id":%s,"y":%s,"k":"%s","sizes":[%d,50]}' % (at, id_, y, kind, 3 - number)
        made.write(b"JSON.SET", b"j:%d" % number, b"$", document)
        made.write(b"HSET", b"f:%d" % number, b"at", b"1700000000.00%d" % (3 - number))
    yield made


def column(stored: SearchingCluster, command: str, name: str) -> list[bytes]:
    """The values after a name in the reply; the cluster and the single server must agree on them."""
    replies = [lines(stored.expected(*command.encode().split())), lines(stored.ask(*command.encode().split()))]
    single, merged = [[reply[at + 1] for at, line in enumerate(reply) if line == name.encode()] for reply in replies]
    assert single == merged
    return single


@pytest.mark.parametrize("index", ["h", "j"])
@pytest.mark.parametrize("field", ["at", "sorted"])
def test_timestamps_in_milliseconds_keep_their_digits(stored: SearchingCluster, index: str, field: str) -> None:
    search, loaded = f"FT.SEARCH {index} * SORTBY {field}", f"FT.AGGREGATE {index} * LOAD 1 @{field}"
    assert column(stored, f"{search} RETURN 1 {field}", field) == sorted(TIMES)
    assert column(stored, f"{search} WITHSORTKEYS NOCONTENT", f"{index}:1") == [b"#1700000000123"]
    assert column(stored, f"{loaded} SORTBY 2 @{field} DESC", field) == sorted(TIMES, reverse=True)
    assert column(stored, f"{loaded} FILTER @{field}>1700000000124", field) == [b"1700000000125"]
    assert column(stored, f"{loaded} APPLY @{field}%1000 AS ms SORTBY 1 @ms", "ms") == [b"123", b"124", b"125"]
    assert column(stored, f"{loaded} GROUPBY 1 @{field} SORTBY 1 @{field}", field) == sorted(TIMES)
    assert column(stored, f"{loaded} GROUPBY 0 REDUCE COUNT_DISTINCT 1 @{field} AS n", "n") == [b"3"]
    assert column(stored, f"{loaded} GROUPBY 0 REDUCE SUM 1 @{field} AS n", "n") == [b"5100000000372"]


def test_ft_hybrid_keeps_the_digits_of_timestamps(stored: SearchingCluster) -> None:
    command = "FT.HYBRID h SEARCH * VSIM @v $q LOAD 1 @at SORTBY 2 @at ASC PARAMS 2 q abcd"
    assert column(stored, command, "at") == sorted(TIMES)


def test_numbers_are_sorted_by_more_digits_than_replies_show(stored: SearchingCluster) -> None:
    assert lines(call(stored.single, "FT.SEARCH f * SORTBY at NOCONTENT")) == [b":3", b"f:2", b"f:1", b"f:0"]
    assert column(stored, "FT.AGGREGATE f * LOAD 1 @__key SORTBY 1 @at", "__key") == [b"f:2", b"f:1", b"f:0"]


def test_ids_of_64_bits_in_json_are_returned_and_grouped_exactly(stored: SearchingCluster) -> None:
    assert column(stored, "FT.SEARCH j * SORTBY y RETURN 3 $.id AS id", "id") == [IDS[0], IDS[2], IDS[1]]
    grouped = "FT.AGGREGATE j * LOAD 3 $.id AS id GROUPBY 1 @id REDUCE COUNT 0 AS n SORTBY 1 @n"
    assert column(stored, grouped, "id") == [b"9007199254740992", b"9007199254740993"]


@pytest.mark.parametrize(
    ("loading", "expected"),
    [
        ("j * LOAD *", [b"9", b"10", b"100"]),
        ("j * LOAD 3 $.y AS y", [b"9", b"10", b"100"]),
        ("h * LOAD *", [b"9", b"10.0", b"100"]),
    ],
)
def test_loaded_numbers_are_sorted_as_numbers(stored: SearchingCluster, loading: str, expected: list[bytes]) -> None:
    assert column(stored, f"FT.AGGREGATE {loading} SORTBY 2 @y ASC", "y") == expected


@pytest.mark.parametrize("index", ["h", "j"])
def test_fields_can_be_grouped_by_after_load_all(stored: SearchingCluster, index: str) -> None:
    command = f"FT.AGGREGATE {index} * LOAD * GROUPBY 1 @kind REDUCE SUM 1 @y AS total SORTBY 1 @kind"
    assert column(stored, command, "total") == [b"19", b"100"]


def test_dialect_3_shows_all_values_of_a_sortable_field(stored: SearchingCluster) -> None:
    command = "FT.AGGREGATE j * GROUPBY 1 @sizes SORTBY 1 @sizes DIALECT 3"
    assert column(stored, command, "sizes") == [b"[1,50]", b"[2,50]", b"[3,50]"]


@pytest.fixture
def client() -> Iterator[MemoryClient]:
    """A client of a server on which no document may cause an internal error in the index `i`."""
    client = serving()[1]
    yield client
    assert b"Internal error" not in call(client, "FT.INFO i")


def failures_of(client: MemoryClient) -> bytes:
    reply = lines(call(client, "FT.INFO i"))
    return reply[reply.index(b"+hash_indexing_failures") + 1]


@pytest.mark.parametrize("word", [b"caf\xe9s", b"caf\xc3", b"\xff\xfe\xfdabc", b"\xed\xa0\x80abc"])
@pytest.mark.parametrize("language", ["english", "russian"])
def test_a_text_that_is_not_utf8_is_indexed(client: MemoryClient, word: bytes, language: str) -> None:
    call(client, f"FT.CREATE i LANGUAGE {language} SCHEMA t TEXT SORTABLE")
    client.call(b"HSET", b"a", b"t", b"hello " + word)
    for query in (b"hello", word, word[:4] + b"*", b"%" + word + b"%", b'"hello ' + word + b'"'):
        assert lines(client.call(b"FT.SEARCH", b"i", query, b"NOCONTENT")) == [b":1", b"a"]
    assert b"<b>" + word + b"</b>" in client.call(b"FT.SEARCH", b"i", word, b"HIGHLIGHT", b"SUMMARIZE")


@pytest.mark.parametrize("place", [b"13.4, 52.5", b"13.4  52.5", b"13.4,\t52.5"])
def test_a_position_may_have_blanks_before_its_latitude(client: MemoryClient, place: bytes) -> None:
    call(client, "FT.CREATE i SCHEMA p GEO")
    client.call(b"HSET", b"a", b"p", place)
    assert lines(client.call(b"FT.SEARCH", b"i", b"@p:[13.4 52.5 1 km]", b"NOCONTENT")) == [b":1", b"a"]


@pytest.mark.parametrize(("kind", "vector"), [("INT8", "[300]"), ("UINT8", "[-1]"), ("FLOAT16", "[1e9]")])
def test_a_vector_out_of_the_range_of_its_type_is_a_counted_failure(
    client: MemoryClient, kind: str, vector: str
) -> None:
    call(client, f"FT.CREATE i ON JSON SCHEMA $.v AS v {VECTOR.replace('FLOAT32', kind)}")
    call(client, f'JSON.SET a $ {{"v":{vector}}}')
    assert failures_of(client) == b":1"
