"""The replies of an index depend on its present documents alone, not on the writes that led to them."""

import struct
from random import Random

import pytest

from miniredis.modules.search.ft.index_access import catalog_of
from miniredis.modules.search.index.search_index import MAX_DROPPED_TERMS
from miniredis.testing.memory import MemoryClient
from modules.search.ft.test_search_values import lines
from modules.servers import call, serving

from commands.replies import parsed

WORDS = [b"sea", b"ship", b"ships", b"storm", b"queen", b"light", *[b"rare%d" % number for number in range(20)]]
SCHEMA = "SCHEMA t TEXT g TAG n NUMERIC p GEO v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"
QUERIES = [
    b"sea|rare1",
    b"sea ship storm",
    b"(sea|ship|storm|queen) ~light ship",
    b"rare*",
    b"%shop%",
    b"@g:{rare2|sea} light",
    b"(sea|rare3|rare4)=>{$weight: 3}",
    b"(sea|@n:[7 7])=>{$weight: 3}",
    b"sea -ship",
    b"sea=>[KNN 5 @v $q]",
    b"@v:[VECTOR_RANGE 0.1 $q] storm",
]


def scores(client: MemoryClient, query: bytes, scorer: bytes) -> dict[bytes, float]:
    options = b"WITHSCORES NOCONTENT LIMIT 0 100 DIALECT 2 PARAMS 2 q".split()
    reply = parsed(client.call(b"FT.SEARCH", b"i", query, b"SCORER", scorer, *options, struct.pack("f", 0.5)))
    assert isinstance(reply, list)
    return {key: float(score) for key, score in zip(reply[1::2], reply[2::2], strict=True)}


@pytest.mark.medium
@pytest.mark.parametrize("seed", range(4))
def test_scores_after_updates_and_deletions_equal_those_of_a_new_index(seed: int) -> None:
    random = Random(seed)
    changed, new = serving()[1], serving()[1]
    for client in (changed, new):
        call(client, f"FT.CREATE i {SCHEMA}")
    documents: dict[bytes, list[bytes]] = {}
    for _ in range(200):
        key = b"d%d" % random.randrange(30)
        changed.call(b"HDEL", key, b"v")
        documents.pop(key, None)
        if random.random() < 0.2:
            changed.call(b"DEL", key)
            continue
        words = [*random.choices(WORDS[:6], k=random.randint(1, 6)), random.choice(WORDS)]
        documents[key] = [b"t", b" ".join(words), b"g", random.choice(WORDS), b"n", b"%d" % random.randrange(50)]
        documents[key] += [b"v", struct.pack("f", random.random())] if random.random() < 0.8 else []
        changed.call(b"HSET", key, *documents[key])
    for key in sorted(documents):
        new.call(b"HSET", key, *documents[key])
    for query in QUERIES:
        for scorer in (b"BM25STD", b"TFIDF", b"BM25"):
            assert scores(changed, query, scorer) == scores(new, query, scorer), (query, scorer)
    for command in ("FT.TAGVALS i g", "FT.SPELLCHECK i rare", "FT.SPELLCHECK i rare5"):
        assert call(changed, command) == call(new, command)


def test_words_of_deleted_documents_do_not_use_up_the_expansions_of_a_prefix(client):
    call(client, "FT.CREATE i SCHEMA t TEXT")
    for number in range(300):
        call(client, f"HSET a t order{number:03}")
    assert lines(call(client, "FT.SEARCH i order* NOCONTENT")) == [b":1", b"a"]


def test_the_words_of_a_long_document_are_gone_when_it_is_deleted(client):
    call(client, "FT.CREATE i SCHEMA t TAG")
    client.call(b"HSET", b"a", b"t", b",".join([b"%d" % number for number in range(MAX_DROPPED_TERMS + 10)]))
    call(client, "DEL a")
    assert call(client, "FT.TAGVALS i t") == b"*0\r\n"


def test_a_write_concerns_only_the_indexes_with_a_prefix_of_its_key(client):
    for number in range(100):
        call(client, f"FT.CREATE i{number} PREFIX 3 p{number}: p{number}:a p{number}: SCHEMA t TEXT")
    call(client, "FT.CREATE wide PREFIX 1 p1 SCHEMA t TEXT")
    catalog = catalog_of(client.session.context)
    assert [entry.definition.name for entry in catalog.indexer.covering(b"p12:a")] == [b"wide", b"i12"]
    call(client, "HSET p12:a t word")
    call(client, "RENAME p12:a p13:a")
    found = [lines(call(client, f"FT.SEARCH {name} word NOCONTENT")) for name in ("i12", "i13", "wide")]
    assert found == [[b":0"], [b":1", b"p13:a"], [b":1", b"p13:a"]]
    call(client, "FT.DROPINDEX wide")
    assert [entry.definition.name for entry in catalog.indexer.covering(b"p12:a")] == [b"i12"]
