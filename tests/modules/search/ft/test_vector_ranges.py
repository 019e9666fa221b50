"""Vector ranges inside other clauses: a document has the distances of those that take part in its match."""

import re
from struct import pack

import pytest

from miniredis.testing.memory import MemoryClient
from modules.servers import call, serving

from commands.replies import parsed

#: The documents 0 to 2, and 2 to 4; their distances are called `a` and `b`.
LOW = "(@v:[VECTOR_RANGE 4 $low]=>{$yield_distance_as: a})"
HIGH = "(@v:[VECTOR_RANGE 4 $high]=>{$yield_distance_as: b})"
PARAMETERS = (b"PARAMS", b"4", b"low", pack("f", 0), b"high", pack("f", 4), b"DIALECT", b"2")


@pytest.fixture(scope="module")
def client() -> MemoryClient:
    _, client = serving()
    call(client, "FT.CREATE i SCHEMA t TEXT n NUMERIC SORTABLE v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2")
    for number in range(5):
        word = b"odd" if number % 2 else b"even"
        client.call(b"HSET", b"%d" % number, b"t", word, b"n", b"%d" % number, b"v", pack("f", number))
    return client


def ask(client: MemoryClient, verb: str, query: str, options: str) -> list[object]:
    return parsed(client.call(*verb.encode().split(), query.encode(), *options.encode().split(), *PARAMETERS))


def summary(rows: list[list[bytes]]) -> str:
    """Each row as its number, followed by the names and values of its distances."""
    return " ".join(re.sub(r"(.*)n(\d)(.*)", r"\2\1\3", b"".join(row).decode()) for row in rows)


@pytest.mark.parametrize(
    ("query", "rows"),
    [
        (f"{LOW} | {HIGH}", "0a0 1a1 2a4b4 3b1 4b0"),
        (f"{LOW} {HIGH}", "2a4b4"),
        (f"({LOW} odd) | even", "0 1a1 2 4"),
        (f"({LOW} {HIGH}) | odd", "1 2a4b4 3"),
        (f"-{LOW} | odd", "1 3 4"),
        (f"-({LOW} odd)", "0 2 3 4"),
        (f"-(-{LOW})", "0 1 2"),
        (f"even ~{LOW}", "0a0 2a4 4"),
        (f"~({LOW} odd)", "0 1a1 2 3 4"),
        (f"({LOW})=>[KNN 2 @v $high AS k]", "1k9a1 2k4a4"),
        (f"(({LOW} odd) | even)=>[KNN 3 @v $low AS k]", "0k0 1k1a1 2k4"),
    ],
)
def test_only_ranges_that_take_part_in_a_match_give_distances(client: MemoryClient, query: str, rows: str) -> None:
    assert summary(ask(client, "FT.SEARCH i", query, "RETURN 4 a b k n SORTBY n")[2::2]) == rows
    assert summary(ask(client, "FT.AGGREGATE i", query, "SORTBY 1 @n")[1:]) == rows
    assert summary(ask(client, "FT.PROFILE i AGGREGATE QUERY", query, "SORTBY 1 @n")[0][1:]) == rows


def test_distances_come_before_the_fields_also_if_the_first_document_has_none(client: MemoryClient) -> None:
    found = ask(client, "FT.SEARCH i", f"~{HIGH}", "LIMIT 0 3")
    assert [row[0] for row in found[2::2]] == [b"t", b"t", b"b"]


def test_two_distances_cannot_have_one_name(client: MemoryClient) -> None:
    reply = client.call(b"FT.SEARCH", b"i", f"({LOW})=>[KNN 1 @v $low AS a]".encode(), *PARAMETERS)
    assert reply == b"-SEARCH_FIELD_DUP Property `a` specified more than once\r\n"


@pytest.mark.parametrize("steps", ["SORTBY 1 @n", "LOAD 1 @n"])
def test_an_aggregation_does_not_read_on_after_the_last_match_of_a_negation(client: MemoryClient, steps: str) -> None:
    assert summary(ask(client, "FT.AGGREGATE i", "-@n:[2 4]", steps)[1:]) == "0 1"
