"""The data that releases from 82fc7e96 on also store, and the queries whose replies are in answers.json."""

import shlex
import struct
import time

from released.content import Call

#: One command per line, quoted as in a shell.  `<1,2>` is a vector of 32-bit floats.
WRITES = """
HSET book:1 title "The Sea Around Us" genre science,sea year 1951 place 13.36,38.11 v <1,0,0> w <1,0>
FT.CREATE books PREFIX 1 book: STOPWORDS 1 the SCHEMA title TEXT WEIGHT 2 SORTABLE genre TAG year NUMERIC SORTABLE \
place GEO v VECTOR HNSW 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2 w VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC IP
HSET book:2 title "Twenty Seas" genre novel year 1998 place 15.08,37.50 v <0,1,0> w <0,1> author Zoë
HSET book:3 title "Ocean Gardens" genre science year 2020 place 2.35,48.85 v <0,0,1> w <1,2>
FT.ALTER books SCHEMA ADD author TEXT NOSTEM
FT.ALIASADD library books
FT.SYNUPDATE books water sea ocean
FT.CREATE shops ON JSON PREFIX 1 shop: FILTER "@size>1" SCHEMA $.name AS name TEXT $.tags[*] AS tags TAG \
$.size AS size NUMERIC SORTABLE $.area AS area GEOSHAPE FLAT
JSON.SET shop:1 $ '{"name":"bakery","tags":["bread","cake"],"size":2,"area":"POLYGON((1 1,1 2,2 2,1 1))"}'
JSON.SET shop:2 $ '{"name":"kiosk","tags":["bread"],"size":1,"area":"POINT(9 9)"}'
JSON.NUMINCRBY shop:1 $.size 3
JSON.ARRAPPEND shop:1 $.tags '"tea"'
FT.CREATE dropped SCHEMA title TEXT
FT.DROPINDEX dropped
FT.DICTADD words oceans seaside unwanted
FT.DICTDEL words unwanted
FT.SUGADD suggestions "sea horse" 2 PAYLOAD animal
FT.SUGADD suggestions season 1
VADD points VALUES 3 1 0 0 east SETATTR '{"year":1951}'
VADD points VALUES 3 0 1 0 north
VADD points VALUES 3 0.9 0.1 0 removed
VREM points removed
VSETATTR points north '{"year":2020}'
VADD points:exact VALUES 2 3 4 one NOQUANT
VADD points:bits VALUES 4 1 -1 1 -1 one BIN
VADD points:reduced REDUCE 2 VALUES 4 1 2 3 4 one
CMS.INITBYDIM counts 20 3
CMS.INCRBY counts apple 5 pear 2
TOPK.RESERVE top 2 20 3 0.9
TOPK.INCRBY top apple 5 pear 2
TDIGEST.CREATE digest
TDIGEST.ADD digest 1 2 3 4 100
BF.RESERVE bloom:grown 0.01 2 EXPANSION 2
BF.MADD bloom:grown a b c d e
CF.RESERVE cuckoo:small 64
CF.ADD cuckoo:small twice
CF.ADD cuckoo:small twice
TS.CREATE power DUPLICATE_POLICY SUM LABELS room cellar
TS.CREATE power:sums
TS.CREATERULE power power:sums AGGREGATION sum 1000
TS.MADD power 1000 1 power 1500 2 power 1500 2 power 2000 8
ARSET array 0 first second
ARSET array 100000 far
HSETEX hash:set-with-expiry EXAT 4102444800 FIELDS 1 field value
"""

QUERIES = """
FT.SEARCH books * NOCONTENT SORTBY year
FT.SEARCH library "@title:gardening" NOCONTENT
FT.SEARCH books "@title:ocean" NOCONTENT SORTBY year
FT.SEARCH books "@genre:{science} @year:[1900 2000]" NOCONTENT
FT.SEARCH books "@author:zoë" NOCONTENT
FT.SEARCH books "@place:[15 37.5 50 km]" NOCONTENT
FT.SEARCH books "*=>[KNN 1 @v $q]" PARAMS 2 q <0,0.9,0.1> NOCONTENT DIALECT 2
FT.SEARCH books "*=>[KNN 1 @w $q]" PARAMS 2 q <1,1> NOCONTENT DIALECT 2
FT.SEARCH shops "@tags:{bread}" NOCONTENT
FT.SEARCH shops "@tags:{tea} @size:[5 5]" NOCONTENT
FT.SEARCH shops "@area:[WITHIN $p]" PARAMS 2 p "POLYGON((0 0,0 5,5 5,5 0,0 0))" NOCONTENT DIALECT 3
FT.DICTDUMP words
FT.SUGGET suggestions sea WITHPAYLOADS
VSIM points VALUES 3 1 0.1 0
VSIM points ELE east FILTER ".year > 2000"
VGETATTR points east
VEMB points:exact one
VDIM points:bits
VSIM points:reduced VALUES 4 1 2 3 4
CMS.QUERY counts apple pear
TOPK.LIST top WITHCOUNT
TDIGEST.BYRANK digest 0 2 4
BF.MEXISTS bloom:grown a e absent
CF.COUNT cuckoo:small twice
TS.RANGE power:sums - +
TS.QUERYINDEX room=cellar
ARMGET array 1 2 100000
HEXPIRETIME hash:set-with-expiry FIELDS 1 field
"""


def run(call: Call, line: str) -> object:
    return call(*[_vector(word) if word.startswith("<") else word for word in shlex.split(line)])


def _vector(word: str) -> bytes:
    return b"".join(struct.pack("<f", float(number)) for number in word[1:-1].split(","))


def write(call: Call) -> None:
    for line in WRITES.strip().splitlines():
        run(call, line)


def answers(call: Call, queries: list[str]) -> dict[str, str]:
    """Query -> its reply, once all indexes are complete; also the names of the indexes."""
    indexes = sorted(call("FT._LIST"))
    deadline = time.monotonic() + 60
    for name in indexes:
        while int((info := call("FT.INFO", name))[info.index(b"indexing") + 1]):
            assert time.monotonic() < deadline
    return {"indexes": repr(indexes)} | {query: repr(run(call, query)) for query in queries}
