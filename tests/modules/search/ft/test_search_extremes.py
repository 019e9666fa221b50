"""No argument of a search or vector-set command, and no damaged index definition, causes an internal error."""

import os
import re
from collections.abc import Iterator
from random import Random

import pytest

from miniredis.formats.errors import FormatError
from miniredis.modules.search.ft.index_access import catalog_of
from miniredis.testing.memory import MemoryClient, MemoryServer
from modules.command_examples import DATA, ON_INDEX, ON_KEYS, WITHOUT_KEYS, words_of
from modules.searching_cluster import SearchingCluster
from modules.servers import call, serving

#: More seeds for a longer search: MINIREDIS_SEEDS=20.
SEEDS = range(int(os.environ.get("MINIREDIS_SEEDS", "1")))
NUMBERS = [
    *(b"%d" % number for bits in (31, 32, 63, 64) for number in ((1 << bits) - 1, 1 << bits)),
    *b"0 -1 -9223372036854775808 -9223372036854775809 1e308 -1e308 1e-320 1e999 nan inf -inf 0.5".split(),
    b"9" * 400,
    b"9" * 5000,
]
TEXTS = [b"", b"\xff\xfe", b"\0", b"@", b"@t", b"@n", b"$", b"*", b"\\", b"%s%n", b"a\r\nb", b"(" * 300, b"@__key"]
GRAPH = "TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"
#: Calls with many options, beside the plain ones of command_examples.py.  `_` stands for a blank within an argument.
WITH_OPTIONS = f"""
FT.CREATE new PREFIX 1 X: SCORE 1 TEMPORARY 99 STOPWORDS 1 a FILTER @n>0 SCHEMA t TEXT WEIGHT 2 g TAG SEPARATOR ,
FT.CREATE new SCORE-FIELD n LANGUAGE-FIELD t PAYLOAD-FIELD g SCHEMA t AS u TEXT PHONETIC dm:en SORTABLE
FT.CREATE new ON JSON SCHEMA $.a[0:1] AS n NUMERIC $.s AS t TEXT $.a AS v VECTOR FLAT 6 {GRAPH}
FT.CREATE new SCHEMA v VECTOR FLAT 10 {GRAPH} INITIAL-CAP 1 BLOCK-SIZE 1
FT.CREATE new SCHEMA v VECTOR HNSW 14 {GRAPH} M 4 EF-CONSTRUCTION 9 EF-RUNTIME 9 EPSILON 0.1
FT.CREATE new SCHEMA v VECTOR SVS--VAMANA 12 {GRAPH} GRAPH-MAX-DEGREE 4 CONSTRUCTION-WINDOW-SIZE 9 SEARCH-WINDOW-SIZE 9
FT.CREATE new ON JSON SCORE-FIELD $.n LANGUAGE-FIELD $.s FILTER @n>0 SCHEMA $.n AS n NUMERIC
FT.ALTER X SCHEMA ADD w VECTOR HNSW 10 {GRAPH} M 4 EF-CONSTRUCTION 9
FT.SEARCH X hello|world LIMIT 0 10 SLOP 1 TIMEOUT 500 DIALECT 2 SORTBY n RETURN 1 t INKEYS 1 X:doc1 INFIELDS 1 t
FT.SEARCH X hello SUMMARIZE FIELDS 1 t FRAGS 2 LEN 3 SEPARATOR x HIGHLIGHT FIELDS 1 t TAGS a b WITHSCORES EXPLAINSCORE
FT.SEARCH X * FILTER n 0 5 GEOFILTER p 1 1 5 km SCORER HAMMING PAYLOAD a LANGUAGE german LIMIT 1 1 WITHSORTKEYS
FT.SEARCH X (hello_world)=>{{$weight:2;$slop:1;$inorder:true}}|@n:[0_5]|@p:[1_1_5_km]|@n>=1 DIALECT 2 WITHSCORES
FT.SEARCH X @n:[$a_$b]|@p:[$a_$a_$b_km]|@g:{{$a}}|%$a% PARAMS 4 a 1 b 5 DIALECT 2
FT.SEARCH X *=>[KNN_2_@h_$q_EF-RUNTIME_5_AS_d] PARAMS 2 q abcd SORTBY d DIALECT 2
FT.SEARCH X hello=>[KNN_$k_@h_$q]=>{{$BATCH-SIZE:2;$SHARD-K-RATIO:0.5}} PARAMS 4 q abcd k 2 DIALECT 2
FT.SEARCH X @h:[VECTOR-RANGE_9_$q]=>{{$EPSILON:0.5;$YIELD-DISTANCE-AS:d}} PARAMS 2 q abcd DIALECT 2
FT.AGGREGATE X * LOAD 2 @t @g GROUPBY 2 @t @g REDUCE COUNT 0 AS c SORTBY 2 @c DESC MAX 5 LIMIT 0 5
FT.AGGREGATE X * GROUPBY 1 @g REDUCE QUANTILE 2 @n 0.5 REDUCE RANDOM-SAMPLE 2 @n 2 REDUCE FIRST-VALUE 3 @n BY @t
FT.AGGREGATE X * APPLY @n*2 AS m GROUPBY 0 REDUCE SUM 1 @m REDUCE STDDEV 1 @m REDUCE COUNT-DISTINCTISH 1 @m
FT.AGGREGATE X * LOAD 3 @t AS u APPLY substr(@u,1,2) AS a APPLY 5%2+2^3+floor(1)+exp(1)+log(1)+sqrt(1) AS b FILTER @n>0
FT.AGGREGATE X * APPLY timefmt(1) AS a APPLY day(1)+month(1)+year(1)+dayofweek(1)+hour(1)+minute(1) AS b
FT.AGGREGATE X * APPLY geodistance(1,1,2,2) AS a APPLY format("%s",1) AS b APPLY to-number("1") AS c ADDSCORES
FT.AGGREGATE X * LOAD 1 @t WITHCURSOR COUNT 1 MAXIDLE 100 TIMEOUT 100
FT.SEARCH json * RETURN 3 $.a[0:1] AS a SORTBY n DIALECT 3
FT.AGGREGATE json * LOAD 3 $.a[1] AS a APPLY @a+1 AS b GROUPBY 1 @b
FT.CURSOR READ X CURSOR-ID COUNT 1
FT.HYBRID X SEARCH hello VSIM @h $q KNN 4 K 2 EF-RUNTIME 5 COMBINE RRF 4 CONSTANT 60 WINDOW 5 LIMIT 0 5 PARAMS 2 q abcd
FT.HYBRID X SEARCH hello VSIM @h $q RANGE 4 RADIUS 9 EPSILON 0.1 COMBINE LINEAR 4 ALPHA 1 BETA 1 PARAMS 2 q abcd
FT.HYBRID X SEARCH hello VSIM @v $q FILTER @n:[0_5] LOAD 2 @t @g GROUPBY 2 @t @g PARAMS 2 q abcd TIMEOUT 100
FT.SUGADD X:sug help 1 INCR PAYLOAD p
FT.SUGGET X:sug hel FUZZY MAX 2 WITHSCORES WITHPAYLOADS
FT.CONFIG SET MAXSEARCHRESULTS 100
VADD X:new REDUCE 1 VALUES 2 1 1 a M 4 EF 10 SETATTR {{"a":1}}
VADD X:new VALUES 2 1 1 a NOQUANT
VADD X:new FP32 abcd a BIN
VSIM X:vs VALUES 2 1 1 WITHSCORES WITHATTRIBS COUNT 2 FILTER .a*2**3%2>1
""".strip().splitlines()
#: Run after a call that was accepted: they use what it may have created.
AFTERWARDS = (
    "HSET pub:doc3 t hello n 3 v abcf",
    "FT.SEARCH new hello WITHSCORES",
    "FT.SEARCH new *=>[KNN_1_@v_$q] PARAMS 2 q abcd DIALECT 2",
    "FT.SEARCH new @v:[VECTOR-RANGE_9_$q] PARAMS 2 q abcd DIALECT 2",
    "FT.INFO new",
    "FT.SUGGET pub:sug he WITHSCORES",
    "VSIM pub:new ELE a WITHSCORES",
    "VEMB pub:new a",
    "DEBUG RELOAD",
)


def spelled(text: str, cursor: bytes = b"0") -> list[bytes]:
    """The arguments of a text in which `_` is a blank, `-` within a name `_`, and `--` a hyphen."""
    words = words_of(text, "pub", cursor=cursor)
    words = [word.replace(b"_", b" ").replace(b"DISTANCE METRIC", b"DISTANCE_METRIC") for word in words]
    return [re.sub(rb"(?<=[A-Za-z])-(?=[A-Za-z])", b"_", word).replace(b"--", b"-") for word in words]


def variants(argv: list[bytes], random: Random) -> Iterator[list[bytes]]:
    """The call with one number, anywhere in an argument, or one argument replaced by extreme ones."""
    for at in range(1, len(argv)):
        word = argv[at]
        changed = [random.choice(TEXTS), argv[at - 1]]
        for number in re.finditer(rb"(?<![\w:.])[\d.]*\d|(?<=:)[\d.]*\d", word):
            extremes = [NUMBERS[6], *random.sample(NUMBERS, 2)]
            changed += [word[: number.start()] + each + word[number.end() :] for each in extremes]
        for each in changed:
            yield [*argv[:at], each, *argv[at + 1 :]]
        yield argv[:at]


class Tried:
    """A server with indexes and a vector set, which collects the calls that caused a defect."""

    def __init__(self) -> None:
        self.server, self.client = serving()
        self.defects: list[tuple[bytes, str]] = []
        self.fill()

    def fill(self) -> None:
        call(self.client, "FLUSHALL")
        call(self.client, "FT.CONFIG SET MAXSEARCHRESULTS 1000000")
        for text in DATA:
            if text.startswith(("FT.", "HSET", "JSON", "V")):
                more = f" p GEO v AS h VECTOR HNSW 6 {GRAPH}" if text.startswith("FT.CREATE") else ""
                assert not self.client.call(*words_of(text + more, "pub")).startswith(b"-"), text
        call(self.client, "HSET pub:doc1 p 1,1")
        call(self.client, "FT.CREATE json ON JSON SCHEMA $.n AS n NUMERIC")

    def cursor(self) -> bytes:
        return call(self.client, "FT.AGGREGATE pub * LOAD 1 @t WITHCURSOR COUNT 1").rsplit(b":", 1)[-1].strip()

    def run(self, argv: list[bytes]) -> bytes:
        dirty = self.server.engine.effects.dirty
        reply = self.client.call(*argv)
        if self.server.engine.effects.dirty != dirty:
            for text in AFTERWARDS:
                last = self.client.call(*spelled(text))
            assert last == b"+OK\r\n" or defects_of(self.server), (argv, self.server.logged[-2:])
            self.fill()
        self.defects += [(b" ".join(word[:60] for word in argv), text[-300:]) for text in defects_of(self.server)]
        self.server.logged.clear()
        return reply


def defects_of(server: MemoryServer) -> list[str]:
    return [text for _, text in server.logged if "Traceback" in text]


@pytest.mark.medium
@pytest.mark.parametrize("seed", SEEDS)
def test_extreme_arguments_cause_no_internal_error(seed: int) -> None:
    random = Random(seed)
    tried = Tried()
    plain = [text for text in ON_INDEX + ON_KEYS + WITHOUT_KEYS if text.startswith(("FT.", "_FT.", "V"))]
    for text in WITH_OPTIONS + plain:
        cursor = tried.cursor() if "CURSOR-ID" in text else b"0"
        argv = spelled(text, cursor) if text in WITH_OPTIONS else words_of(text, "pub", cursor=cursor)
        for variant in variants(argv, random):
            if variant[0] == b"VRANDMEMBER" and variant[-1].startswith(b"-9"):
                continue  # a valid request for an endless reply
            assert tried.run(variant), variant
        if text in WITH_OPTIONS and "CURSOR-ID" not in text:
            assert not (reply := tried.run(argv)).startswith(b"-"), (text, reply)
    assert tried.defects == []


@pytest.mark.parametrize(
    ("text", "reply"),
    [
        ("DIM 18446744073709551615", b"`DIM`: Could not convert argument to expected type"),
        ("DIM 1 M 18446744073709551615", b"`M`: Could not convert argument to expected type"),
        ("DIM 1 EF_CONSTRUCTION 18446744073709551615", b"Could not convert argument to expected type"),
        ("DIM 65537", b"must be between 1 and 65536"),
        ("DIM 1 M 100000 EF_CONSTRUCTION 4294967296", b"+OK"),
    ],
)
def test_sizes_of_a_vector_field_are_checked_before_the_index_is_changed(text, reply, client):
    call(client, "FT.CREATE i SCHEMA t TEXT")
    field = f"v VECTOR HNSW {len(text.split()) + 4} TYPE FLOAT32 DISTANCE_METRIC L2 {text}"
    assert reply in call(client, f"FT.CREATE j SCHEMA {field}")
    assert reply in call(client, f"FT.ALTER i SCHEMA ADD {field}")
    assert (b"VECTOR" in call(client, "FT.INFO i")) == (reply == b"+OK")


@pytest.mark.parametrize(
    ("option", "refusal"),
    [
        ("RANGE 2 RADIUS nan", b"-SEARCH_SYNTAX Invalid RADIUS value\r\n"),
        ("COMBINE RRF 2 CONSTANT -1", b"-SEARCH_PARSE_ARGS CONSTANT: Value below minimum\r\n"),
    ],
)
def test_ft_hybrid_refuses_numbers_that_cannot_rank(option: str, refusal: bytes) -> None:
    reply = call(Tried().client, f"FT.HYBRID pub SEARCH hello VSIM @h $q {option} PARAMS 2 q abcd")
    assert reply == refusal


def test_a_schema_with_an_invalid_json_path_is_refused() -> None:
    client = Tried().client
    refusal = b"-SEARCH_PATH_BAD Invalid JSONPath '$.a..' in attribute 'a'\r\n"
    assert call(client, "FT.CREATE new ON JSON SCHEMA $.a.. AS a TEXT") == refusal
    assert call(client, "FT.ALTER json SCHEMA ADD $.a.. AS a TEXT") == refusal


def test_a_mistyped_option_drops_no_documents() -> None:
    client = Tried().client
    assert call(client, "FT.DROP pub KEEPDOC") == b"-SEARCH_ARG_UNRECOGNIZED Unknown argument\r\n"
    assert call(client, "FT._DROPIFX pub _FORCEKEEPDOCS") == b"+OK\r\n"
    assert call(client, "EXISTS pub:doc1") == b":1\r\n"


def test_ft_alter_adds_a_field_whose_path_is_the_name_of_another(client):
    assert call(client, "FT.CREATE i NOSCOREIDX SCHEMA heading AS title TEXT") == b"+OK\r\n"
    assert call(client, "FT.ALTER i SCHEMA ADD title AS subtitle TEXT") == b"+OK\r\n"
    assert call(client, "FT._ALTERIFNX i SCHEMA ADD title AS subtitle TEXT") == b"+OK\r\n"


def test_a_cluster_accepts_any_timeout() -> None:
    searching = SearchingCluster()
    searching.ask(*b"FT.CREATE i SCHEMA t TEXT".split())
    assert searching.ask(b"FT.SEARCH", b"i", b"*", b"TIMEOUT", b"9" * 400) == b"*1\r\n:0\r\n"


def test_a_property_named_twice_in_groupby_is_refused() -> None:
    assert (
        call(Tried().client, "FT.AGGREGATE pub * GROUPBY 2 @t @t")
        == b"-SEARCH_FIELD_DUP Property `t` specified more than once\r\n"
    )


def damaged_copies(items: list[tuple[int, object]], random: Random) -> Iterator[list[tuple[int, object]]]:
    for at, (kind, item) in enumerate(items):
        choices: list[object] = [b"", b"\0", b"t\0", b"\xff(\0", b"JSON\0", b"$[?(\0"]
        if isinstance(item, int):
            choices = [0, 1, 2, 3, 8, 16, 0x3FF, 1 << 31, 1 << 62, (1 << 64) - 1]
        elif isinstance(item, float):
            choices = [-1.0, 0.0, 1e308, float("inf"), float("nan")]
        for choice in random.sample(choices, 3):
            yield [*items[:at], (kind, choice), *items[at + 1 :]]


@pytest.mark.medium
@pytest.mark.parametrize("seed", SEEDS)
def test_a_damaged_index_definition_is_refused_or_works(seed: int) -> None:
    tried = Tried()
    server, client = tried.server, tried.client
    aux = server.engine.keyspace.values.module_aux["ft_index0"]
    replaying = server.connect()
    replaying.session.is_replaying = True
    for text in WITH_OPTIONS[0:3] + WITH_OPTIONS[4:7]:
        aux.replace([])
        assert client.call(*spelled(text)) == b"+OK\r\n"
        call(client, "FT.SYNUPDATE new group hello hi")
        call(client, "FT.ALIASADD alias new")
        for items in damaged_copies(aux.save(), Random(seed)):
            try:
                aux.replace([aux.load(aux.encoding(), items)])
            except FormatError:
                continue
            for name in catalog_of(client.session.context).entries:
                ask_index(client, name)
            aux.load(aux.encoding(), aux.save())
            # A log without RDB data must be able to create it again.
            commands = aux.commands()
            aux.replace([])
            assert [command for command in commands if replaying.call(*command) != b"+OK\r\n"] == []
            assert defects_of(server) == [], items


def ask_index(client: MemoryClient, name: bytes) -> None:
    for text in AFTERWARDS[:5]:
        client.call(*[name if word == b"new" else word for word in spelled(text)])
