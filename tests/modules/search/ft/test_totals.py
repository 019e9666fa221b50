"""The total of FT.AGGREGATE.  Without WITHCOUNT: the rows that were read, less those that a FILTER has dropped.

Redis 8 writes it after the first row in RESP2, and after the last row in RESP3.
"""

import re

import pytest

from modules.searching_cluster import SearchingCluster


@pytest.fixture(scope="module")
def cluster() -> SearchingCluster:
    cluster = SearchingCluster()
    cluster.both(*b"FT.CREATE i SCHEMA n NUMERIC SORTABLE m NUMERIC".split())
    for number in range(150):
        cluster.write(b"HSET", b"d%d" % number, b"n", b"%d" % number, b"m", b"%d" % (number % 5))
    return cluster


def total(reply: bytes) -> int:
    match = re.search(rb":(\d+)\r\n", reply)
    assert match is not None, reply
    return int(match[1])


@pytest.mark.parametrize(
    ("steps", "in_resp2", "in_resp3"),
    [
        ("LOAD 1 @n", 1, 150),
        ("LOAD 1 @n LIMIT 2 5", 3, 7),
        ("LOAD 1 @n WITHCURSOR COUNT 4", 1, 4),
        ("LIMIT 0 0", 150, 150),
        ("FILTER @n>9", 1, 140),
        ("FILTER @n>9 LIMIT 0 3", 1, 3),
        ("FILTER @n>9 LIMIT 1 1", 2, 2),
        ("FILTER @n<0", 0, 0),
        ("FILTER @n>9 LIMIT 0 0", 140, 140),
        ("FILTER @n>9 SORTBY 1 @n", 140, 140),
        ("SORTBY 1 @n MAX 20 FILTER @n%2", 149, 140),
        ("FILTER @n>9 GROUPBY 1 @m", 5, 5),
        ("GROUPBY 1 @m SORTBY 1 @m FILTER @m%2", 4, 2),
        ("FILTER @n>9 LIMIT 0 3 WITHCOUNT", 140, 140),
    ],
)
def test_totals(cluster: SearchingCluster, steps: str, in_resp2: int, in_resp3: int) -> None:
    argv = f"FT.AGGREGATE i * {steps}".encode().split()
    assert total(cluster.expected(*argv)) == in_resp2
    assert total(cluster.expected(*argv, resp=3)) == total(cluster.ask(*argv, resp=3)) == in_resp3


@pytest.mark.parametrize(
    ("steps", "passing"),
    [
        ("SORTBY 1 @n FILTER @n>0 LIMIT 0 2", 149),
        ("SORTBY 1 @n MAX 20 FILTER @n%2 FILTER @n<100", 50),
        ("SORTBY 1 @n APPLY @n+1 AS n FILTER @n>5", 145),
        ("SORTBY 1 @n LOAD 1 @m FILTER @m==1", 30),
        ("SORTBY 1 @n APPLY case(@n<100,1,lower(geodistance('x','y'))) AS fails FILTER @n>0", 99),
        ("LIMIT 0 0 FILTER @n>9", 140),
        ("GROUPBY 1 @m SORTBY 1 @m MAX 2 FILTER @m>0", 4),
    ],
)
def test_withcount_heeds_filters_after_the_limit(cluster: SearchingCluster, steps: str, passing: int) -> None:
    argv = f"FT.AGGREGATE i * {steps}".encode().split()
    for ask in (cluster.expected, cluster.ask):
        for resp in (2, 3):
            counted, plain = ask(*argv, b"WITHCOUNT", resp=resp), ask(*argv, resp=resp)
            assert counted == re.sub(rb":\d+\r\n", b":%d\r\n" % passing, plain, count=1)


def test_each_reply_of_a_cursor_counts_its_own_rows(cluster: SearchingCluster) -> None:
    number = cluster.expected(*b"FT.AGGREGATE i * LOAD 1 @m WITHCURSOR COUNT 100".split(), resp=3).split(b":")[-1]
    assert total(cluster.expected(b"FT.CURSOR", b"READ", b"i", number.strip(), resp=3)) == 50
