"""The data of the two folders of `miniredis.open` that releases from 8f8a466b on also store, each with a history.

They are two because a folder with search indexes gets no key map.  They are ZIP files because a key map needs 1 MB.
"""

from released import content, extensions, queries
from released.content import Call

#: A century, so that no server of a test deletes the history as too old.
HISTORY_SECONDS = 100 * 365 * 86400
#: Enough for an index to be saved, and for several ranges in a key map.
COUNT = 300
WORDS = ("running", "gardens", "ocean", "stone", "Zoë", "bread", "winter")
INDEX = """FT.CREATE notes PREFIX 1 note: SCHEMA text TEXT kind TAG number NUMERIC SORTABLE place GEO
v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2
small VECTOR HNSW 8 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 COMPRESSION SQ8"""
QUERIES = """
FT.SEARCH notes "run garden" NOCONTENT SORTBY number
FT.SEARCH notes '"ocean stone"' NOCONTENT SORTBY number
FT.SEARCH notes "win* @kind:{zoë}" NOCONTENT SORTBY number
FT.SEARCH notes "@number:[297 +inf]" NOCONTENT SORTBY number
FT.SEARCH notes "@place:[3 4 10 km]" NOCONTENT
FT.SEARCH notes "*=>[KNN 3 @v $q AS away]" PARAMS 2 q <7.1,9.3> NOCONTENT SORTBY away DIALECT 2
FT.SEARCH notes "*=>[KNN 1 @small $q]" PARAMS 2 q <3,4> NOCONTENT DIALECT 2
"""


def write_mapped(call: Call) -> None:
    content.write(call)
    extensions.write(call)
    for number in range(COUNT):
        call("SET", f"page:{number}", page(number))


def page(number: int) -> bytes:
    return b"%04d" % number * 900


def read_mapped(call: Call) -> dict[str, str]:
    """The pages come first, while they are still loaded one by one."""
    assert call("GET", "page:150") == page(150)
    assert call("MGET", *(f"page:{number}" for number in range(COUNT))) == [*map(page, range(COUNT))]
    found = extensions.answers(call) | content.read(call)
    return {name: value for name, value in found.items() if not name.startswith("page:")}


def write_indexed(call: Call) -> None:
    queries.write(call)
    queries.run(call, INDEX)
    for number in range(COUNT):
        first, second, point = WORDS[number % 7], WORDS[number // 7 % 7], f"{number % 20},{number // 20}"
        fields = f"text '{first} {second}' kind {first} number {number} place {point} v <{point}> small <{point}>"
        queries.run(call, f"HSET note:{number} {fields}")


def read_indexed(call: Call) -> dict[str, str]:
    return queries.answers(call, [*QUERIES.strip().splitlines(), *queries.QUERIES.strip().splitlines()])


WRITERS = {"mapped": write_mapped, "indexed": write_indexed}
READERS = {"mapped": read_mapped, "indexed": read_indexed}
