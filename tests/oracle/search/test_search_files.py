"""RDB files with search indexes are exchanged with the real search module."""

import re
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from persistence.harness import DiskServer

from oracle.servers import ServerProcess, reference_server

COMMANDS = """
FT.CREATE plain SCHEMA t TEXT n NUMERIC
FT.CREATE full PREFIX 2 a: b: FILTER @n>5 LANGUAGE german LANGUAGE_FIELD l SCORE 0.5 SCORE_FIELD s PAYLOAD_FIELD \
p MAXTEXTFIELDS NOOFFSETS NOHL NOFREQS STOPWORDS 2 foo bar SCHEMA t TEXT WEIGHT 3 NOSTEM SORTABLE u AS v TEXT n \
NUMERIC SORTABLE NOINDEX g GEO x TAG SEPARATOR ; CASESENSITIVE y TAG SORTABLE UNF z TAG WITHSUFFIXTRIE \
INDEXEMPTY INDEXMISSING
FT.CREATE vectors SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 w VECTOR HNSW 12 TYPE FLOAT64 DIM \
3 DISTANCE_METRIC COSINE M 20 EF_CONSTRUCTION 150 EF_RUNTIME 30
FT.CREATE json ON JSON PREFIX 1 j: SCHEMA $.t AS t TEXT $.a[*] AS a TAG $.s AS s GEOSHAPE FLAT
FT.CREATE short TEMPORARY 1000 LANGUAGE spanish SCHEMA t TEXT
FT.ALIASADD alias plain
FT.SYNUPDATE plain group hello hi
FT.DICTADD words one two
HSET a:1 t hello n 7 v 12345678
HSET other t hi n 1
JSON.SET j:1 $ {"t":"hello","a":["x","y"],"s":"POINT(1\\u00201)"}
FT.SUGADD suggestions hello 2 PAYLOAD more
"""
QUESTIONS = """
FT.SEARCH alias hello NOCONTENT SORTBY n
FT.SEARCH full hello NOCONTENT
FT.SEARCH vectors * LIMIT 0 0
FT.SEARCH json @a:{y} NOCONTENT
FT.SYNDUMP plain
FT.DICTDUMP words
FT.SUGGET suggestions he WITHPAYLOADS
"""
INDEXES = ("plain", "full", "vectors", "json", "short")

type Call = Callable[..., bytes]


def answers(call: Call) -> list[bytes]:
    found = [call(*line.encode().split()) for line in QUESTIONS.strip().splitlines()]
    for index in INDEXES:
        # The definition of the index, without its size.
        definition = call(b"FT.INFO", index.encode()).partition(b"+num_docs")[0].partition(b"+")[2]
        # Redis 8 has two more fields, so the lengths of lists differ.
        found.append(re.sub(rb"\+(indexes_all|ef_runtime)\r\n.*\n|\*\d+\r\n", b"", definition))
    return found


@pytest.fixture
def theirs() -> Iterator[ServerProcess]:
    with reference_server("search") as server:
        yield server


def test_search_indexes_in_rdb_files_are_loaded_in_both_directions(theirs: ServerProcess, tmp_path: Path) -> None:
    call = theirs.connect()
    for line in COMMANDS.strip().splitlines():
        assert not call(*line.encode().split()).startswith(b"-"), line
    wanted = answers(call)
    assert call(b"SAVE") == b"+OK\r\n"
    shutil.copy(theirs.folder / "dump.rdb", tmp_path / "dump.rdb")
    own = DiskServer(tmp_path, None, rdb_format="redis-7.0").load()
    assert answers(own.connect().call) == wanted
    assert own.client().run("SAVE") == b"+OK\r\n"
    theirs.load(tmp_path)
    theirs.wait_ready()
    assert answers(theirs.connect()) == wanted


def test_redisearch_2_loads_an_index_with_sq8_as_one_without(theirs: ServerProcess, tmp_path: Path) -> None:
    own = DiskServer(tmp_path, None, rdb_format="redis-7.0").load().client()
    own.run("FT.CREATE i SCHEMA v VECTOR HNSW 8 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2 COMPRESSION SQ8")
    own.run("HSET a v 1234")
    assert own.run("SAVE") == b"+OK\r\n"
    theirs.load(tmp_path)
    theirs.wait_ready()
    call = theirs.connect()
    found = call(*b"FT.SEARCH i *=>[KNN\t1\t@v\t$q] PARAMS 2 q 1234 NOCONTENT DIALECT 2".split(b" "))
    call.close()
    assert found == b"*2\r\n:1\r\n$1\r\na\r\n"
