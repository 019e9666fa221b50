"""The policy ADHOC_BF compares all vectors that pass the filter, however poor the graph is."""

from random import Random
from struct import pack

import pytest

from modules.servers import call, serving


@pytest.mark.slow
def test_the_adhoc_policy_is_exact() -> None:
    client, chance = serving()[1], Random(1)
    call(
        client, "FT.CREATE i SCHEMA g TAG v VECTOR HNSW 10 TYPE FLOAT32 DIM 16 DISTANCE_METRIC L2 M 2 EF_CONSTRUCTION 1"
    )
    vectors = [pack("16f", *[chance.random() for _ in range(16)]) for _ in range(1000)]
    for number, vector in enumerate(vectors):
        client.call(b"HSET", b"d%d" % number, b"g", b"a", b"v", vector)

    def finds_all(*words: bytes) -> bool:
        replies = (client.call(*words, b"PARAMS", b"2", b"q", vector, b"DIALECT", b"2") for vector in vectors[:20])
        return all(b"\nd%d\r" % number in reply for number, reply in enumerate(replies))

    assert not finds_all(b"FT.SEARCH", b"i", b"@g:{a}=>[KNN 1 @v $q]")
    assert finds_all(b"FT.SEARCH", b"i", b"@g:{a}=>[KNN 1 @v $q HYBRID_POLICY ADHOC_BF]")
    assert finds_all(b"FT.SEARCH", b"i", b"@g:{a}=>[KNN 1 @v $q]=>{$hybrid_policy: adhoc_bf}")
    assert finds_all(*b"FT.HYBRID i SEARCH none VSIM @v $q KNN 2 K 1 FILTER 3 @g:{a} POLICY ADHOC".split())
