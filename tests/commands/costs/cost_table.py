"""The calls of all commands on data by their documented cost, and the internal forms of the values that they run on.

A *row* is one or more requests with `;` between them; those that remove data put it back.  `|` or a new line ends a
row.  The key `k` has the value under test, and `j` a copy of it.  Rows may contain:

    {n}        the size                      {i}        a number above the size, which grows with each call
    {m}, {e}   half the size, and 4 more     {x}, {y}   the names of the items with these numbers
    {f}        the name of the first item    {dump}     the reply of DUMP k
    {c}        a number that counts the calls of the row, from 1

A request with `<words>` is sent with these words for each item, {b} items at a time, and `<request>` once for each
item; {m} and {x} are then its number and name.  `<<text>>` repeats a text within a word.  `CLOCK seconds` sets
the time.

A nightly test counts their instructions with valgrind at one size and at 100 times that size.  What Redis does in
constant or logarithmic time may grow 3 times, anything else 400 times.  It is marked `only_compiled`; `make compiled
NIGHTLY=1 ARGS='-k test_costs'` runs it alone.
"""

import re
from dataclasses import dataclass


def rows_of(text: str) -> list[str]:
    return [row.strip() for row in re.split(r"[|\n]", text) if row.strip()]


@dataclass(frozen=True)
class Form:
    fill: str
    #: Rows that Redis runs in constant or logarithmic time.
    constant: str = ""
    #: Rows that take linear time, or that of sorting.
    linear: str = ""
    #: The smaller size for the constant rows, and that for the linear ones.
    sizes: tuple[int, int] = (300, 30)
    #: The expected reply of OBJECT ENCODING at the larger size.
    encoding: str = ""
    item: str = "m%07d"
    #: Requests that restore the form before each row.
    reset: str = ""
    #: The calls of a constant row before it is measured: a cost that is paid once is not that of each call.
    warming: int = 2


def pack(fill: str, rows: str, encoding: str, item: str = "m%07d") -> Form:
    """A small value in one block of memory, which Redis too searches and copies."""
    limits = "CONFIG SET set-max-listpack-entries 512 zset-max-listpack-entries 512"
    return Form(f"{limits}; {fill}", "", rows, (0, 5), encoding, item)


def expiry_rows(letter: str, word: str) -> str:
    calls = """EXPIRE k 9000 | PEXPIRE k 9000000 | EXPIREAT k 4102444800 | PEXPIREAT k 4102444800000
        TTL k | PTTL k | EXPIRETIME k | PEXPIRETIME k | PERSIST k"""
    return "".join(f"{letter}{call} {word} 1 {{x}}\n" for call in rows_of(calls))


def due(fill: str, rows: str) -> Form:
    """A collection in which all items but one have expired, and are not yet deleted."""
    return Form(fill, rows, sizes=(1100, 0), reset="CLOCK 0; COPY j k REPLACE; CLOCK 10000", warming=0)


ANY = """
TYPE k; EXISTS k; TOUCH k | OBJECT ENCODING k; OBJECT REFCOUNT k | MEMORY USAGE k | MEMORY USAGE k SAMPLES 2
EXPIRE k 90000; TTL k; PERSIST k | RENAME k t; RENAMENX t k | MOVE k 1; SELECT 1; MOVE k 0; SELECT 0
"""
WHOLE = "\nDUMP k | RESTORE t 0 {dump} REPLACE; UNLINK t | COPY k t REPLACE; DEL t\n"

KEYS = """
GET {x} | SET {x} 1 | SETNX {x} 1 | SETEX {x} 9000 1 | PSETEX {x} 9000000 1 | GETSET {x} 1 | GETEX {x} EX 9000
MGET {x} {y} | MSET {x} 1 {y} 1 | MSETNX {x} 1 | MSETEX 1 {x} 1 EX 9000 | INCR {x} | DECR {x} | INCRBY {x} 2
DECRBY {x} 2 | INCREX {x} | INCRBYFLOAT {x} 0.5 | GETDEL {x}; SET {x} 1 | DELEX {x}; SET {x} 1
DELIFEQ {x} 1; SET {x} 1 | DEL {x}; SET {x} 1 | UNLINK {x}; SET {x} 1 | PEXPIRE {x} 9000000 | PTTL {x}
EXPIREAT {x} 4102444800 | PEXPIREAT {x} 4102444800000 | EXPIRETIME {x} | PEXPIRETIME {x} | RANDOMKEY | DBSIZE
SCAN 0 | SCAN 0 COUNT 5 MATCH z* | SCAN 0 TYPE list | RM 0 MATCH z* COUNT 5 | SWAPDB 0 1; SWAPDB 0 1 | INFO keyspace
BLESS SET {x} NO-EVICT; BLESS GET {x}; BLESS SCAN 0 NO-EVICT COUNT 5; BLESS CLEAR {x} NO-EVICT
HIMPORT PREPARE s a; HIMPORT SET h s 1; HIMPORT DISCARD s; HIMPORT DISCARDALL | WATCH {x}; UNWATCH
BF.RESERVE t 0.01 100; DEL t | CF.RESERVE t 100; DEL t | TOPK.RESERVE t 5; DEL t | TDIGEST.CREATE t; DEL t
CMS.INITBYDIM t 9 2; DEL t | CMS.INITBYPROB t 0.1 0.1; DEL t | TS.CREATE t LABELS a b; TS.QUERYINDEX a=b; DEL t
"""

STRING = """
STRLEN k | GETRANGE k {m} {e} | SUBSTR k -5 -1 | GETBIT k {m} | BITCOUNT k {m} {e} | BITCOUNT k {m} {e} BIT
BITPOS k 0 | BITPOS k 1 | BITPOS k 1 {m} {e} | BITFIELD k GET u8 {m} | BITFIELD_RO k GET u8 {m} | SETNX k v
BITRANGEINTARRAY k {m} {e} | BITRANGEINTARRAY k 0 -1 LIMIT 5 | SET k v IFEQ other | SET k v NX
DELEX k IFEQ other | DELIFEQ k other
"""
STRING_EDITS = "SETBIT k {m} 1; SETBIT k {m} 0 | SETRANGE k {m} v | APPEND k v | BITFIELD k INCRBY u8 {m} 1"
STRING_LINEAR = """
GET k | DIGEST k | BITCOUNT k | BITRANGEINTARRAY k 0 -1 | BITOP XOR t k j | BITOP ONE t k j | BITOP NOT t k
SET t abc; LCS k t
"""

LIST = """
LLEN k | LINDEX k 0 | LINDEX k -1 | LRANGE k 0 3 | LRANGE k -4 -1 | LSET k 0 {f} | LPOS k {f} | LPOS k {f} COUNT 1
LPOS k none MAXLEN 3 | LPOS k none RANK -1 MAXLEN 3 | LINSERT k AFTER {f} v; LREM k 1 v | RPUSH k v; LREM k -1 v
LINDEX k {m} | LRANGE k {m} {e} | LSET k {m} {x} | LPUSH k {x}; RPOP k | RPUSH k {x}; LPOP k
LPUSHX k {x} {x}; RPOP k 2 | RPUSHX k {x} {x}; LPOP k 2 | LPUSH k {x}; LTRIM k 0 -2 | RPUSH k {x}; LTRIM k 1 -1
LPUSH k {x}; LINDEX k 3; RPOP k | LPUSH k {x}; LRANGE k 2 3; LTRIM k 0 -2 | LPUSH k {x}; LREM k 1 {x}; LINDEX k -4
RPOPLPUSH k k | BRPOPLPUSH k k 0 | LMOVE k k LEFT RIGHT | BLMOVE k k LEFT RIGHT 0 | BLPOP k 0; RPUSH k {x}
BRPOP k 0; LPUSH k {x} | LMPOP 1 k LEFT COUNT 1; RPUSH k {x} | BLMPOP 0 1 k LEFT COUNT 1; RPUSH k {x}
LMOVEM k k LEFT RIGHT COUNT 2 BULK | BLMOVEM k k LEFT RIGHT 0 COUNT 2 OBO
SORT k BY nosort LIMIT 0 3 | SORT_RO k BY nosort LIMIT 0 3 DESC
"""
LIST_LINEAR = """
LRANGE k 0 -1 | LPOS k none | LINSERT k BEFORE none v | LREM k 0 none | SORT k ALPHA | COPY k t REPLACE; LPOP t {n}
COPY k t REPLACE; LTRIM t 1 1 | DEL t; RPUSH t <a b>; LPOS t a COUNT 0; LREM t 0 a | DEL t; LPUSH t <{x}>
"""

HASH = """
HLEN k | HGET k {x} | HMGET k {x} {y} | HEXISTS k {x} | HSTRLEN k {x} | HSET k {x} 1 | HMSET k {x} 1 | HSETNX k {x} 1
HINCRBY k {x} 1 | HINCRBYFLOAT k {x} 1 | HDEL k {x}; HSET k {x} 1 | HGETDEL k FIELDS 1 {x}; HSET k {x} 1
HSCAN k 0 COUNT 5 | HSCAN k 0 MATCH z* NOVALUES
"""
HASH_DRAWS = "HRANDFIELD k | HRANDFIELD k 3 WITHVALUES | HRANDFIELD k -3\n"
HASH_TIMES = expiry_rows("H", "FIELDS") + "HGETEX k EX 9000 FIELDS 1 {x} | HSETEX k EX 9000 FIELDS 1 {x} 1\n"
HASH_LINEAR = "HGETALL k | HKEYS k | HVALS k | HRANDFIELD k {m}\n"

SET = """
SCARD k | SISMEMBER k {x} | SMISMEMBER k {x} {y} | SREM k {x}; SADD k {x} | SMOVE k s {x}; SMOVE s k {x}
SSCAN k 0 COUNT 5
"""
SET_DRAWS = """
SINTERCARD 2 k j LIMIT 1 | SINTERCARD 1 k LIMIT 3 | SUNIONCARD 2 k j LIMIT 3 | SUNIONCARD 2 k j APPROX LIMIT 3
SADD s {x}; SDIFFCARD 2 k s LIMIT 3 | SINTER k s | SINTER k none | SDIFF s k | SINTERSTORE t k s | ZINTER 2 k s
ZINTERCARD 2 k j LIMIT 1 | SRANDMEMBER k | SRANDMEMBER k 3 | SRANDMEMBER k -3 | SPOP k; SADD k {i}
SPOP k 2; SADD k {i} -{i}
"""
SET_TIMES = expiry_rows("S", "MEMBERS") + "SADDEX k EX 9000 MEMBERS 1 {x}\n"
SET_LINEAR = """
SMEMBERS k | SINTER k j | SINTERSTORE t k j | SUNION k j | SUNIONSTORE t k j | SDIFF k j | SDIFFSTORE t k none
SINTERCARD 2 k j | SUNIONCARD 2 k j | SDIFFCARD 2 k j LIMIT 1 | SRANDMEMBER k {m} | COPY k t REPLACE; SPOP t {m}
"""

SCORES = "ZCARD k | ZSCORE k {x} | ZMSCORE k {x} {y} | ZINCRBY k 0 {x} | ZREM k {x}; ZADD k {m} {x} | ZSCAN k 0 COUNT 5"
RANKS = """
ZRANK k {x} | ZREVRANK k {x} | ZCOUNT k 2 {m} | ZRANGE k {m} {e} | ZREVRANGE k {m} {e} | ZRANGE k {m} {e} BYSCORE
ZRANGE k +inf -inf BYSCORE REV LIMIT 1 3 | ZRANGEBYSCORE k -inf +inf LIMIT 1 3 | ZREVRANGEBYSCORE k {m} 0 LIMIT 1 3
ZRANGESTORE t k 0 +inf BYSCORE LIMIT 1 3 | ZRANDMEMBER k | ZRANDMEMBER k 3 WITHSCORES | ZRANDMEMBER k -3
ZINTERCARD 2 k j LIMIT 1 | ZADD s 1 {x}; ZINTER 2 k s | ZDIFF 2 s k | ZINTERSTORE t 2 k s | SORT k BY nosort LIMIT 0 3
ZREMRANGEBYSCORE k {m} {m}; ZADD k {m} {x} | ZREMRANGEBYRANK k 0 0; ZADD k 1 {f} | ZPOPMIN k; ZADD k 1 {f}
ZPOPMAX k 1; ZADD k {i} z | BZPOPMIN k 0; ZADD k 1 {f} | BZPOPMAX k 0; ZADD k {i} z
ZMPOP 1 k MIN COUNT 1; ZADD k 1 {f} | BZMPOP 0 1 k MIN COUNT 1; ZADD k 1 {f} | ZMOVE k s MIN COUNT 1; ZADD k 1 {f}
ZMOVE k s BYSCORE 0 {n} COUNT 1; ZADD k 1 {f} | BZMOVE k s MIN 0 COUNT 1; ZADD k 1 {f}
ZMOVEMEMBER k s MEMBERS 1 {x}; ZADD k {m} {x}
"""
SCORES_LINEAR = """
ZRANGE k 0 -1 WITHSCORES | ZUNION 2 k j | ZUNIONSTORE t 2 k j | ZINTER 2 k j | ZDIFFSTORE t 2 k j | ZINTERCARD 2 k j
ZRANDMEMBER k {m} | ZRANGESTORE t k 0 -1; ZPOPMIN t {m} | COPY k t REPLACE; ZREMRANGEBYRANK t 1 -2
"""
NAMES = """
ZRANGEBYLEX k [{x} + LIMIT 1 3 | ZREVRANGEBYLEX k [{x} - LIMIT 1 3 | ZRANGE k [{x} [{y} BYLEX | ZLEXCOUNT k - [{x}
ZRANK k {x} | ZRANGEBYSCORE k 0 0 LIMIT 0 3 | ZREMRANGEBYLEX k [{x} [{x}; ZADD k 0 {x}
"""
PLACES = """
GEOADD k 50 50 far | GEODIST k {x} far | GEOHASH k {x} | GEOPOS k {x} | GEOSEARCH k FROMMEMBER far BYRADIUS 1 km
GEOSEARCH k FROMMEMBER {x} BYBOX 900 900 km COUNT 3 ANY | GEOSEARCHSTORE t k FROMMEMBER {x} BYRADIUS 900 km COUNT 3 ANY
GEORADIUS k 13 52 900 km COUNT 3 ANY | GEORADIUS_RO k 13 52 900 km COUNT 3 ANY
GEORADIUSBYMEMBER k {x} 900 km COUNT 3 ANY | GEORADIUSBYMEMBER_RO k {x} 900 km COUNT 3 ANY
"""

PENDING = "XGROUP CREATE k g 0; XREADGROUP GROUP g c STREAMS k >; CLOCK 10"
STREAM = """
XLEN k | XRANGE k {m} {e} | XRANGE k - + COUNT 3 | XREVRANGE k + - COUNT 3 | XREAD COUNT 3 STREAMS k {m}
XREAD MAXCOUNT 3 STREAMS k 0 | XREAD MAXSIZE 99 STREAMS k 0 | XREAD STREAMS k + | XINFO STREAM k
XADD k {i}-1 f v; XINFO STREAM k | XINFO STREAM k FULL COUNT 3 | XINFO GROUPS k | XINFO CONSUMERS k g | XPENDING k g
XPENDING k g - + 3 | XPENDING k g {m} + 3 c | XPENDING k g IDLE 1 - + 3 | XPENDING k g IDLE 1 - + 3 c
XREADGROUP GROUP g c COUNT 3 STREAMS k 0 | XREADGROUP GROUP g c MAXCOUNT 3 STREAMS k 0
XREADGROUP GROUP g c MAXSIZE 99 STREAMS k 0 | XREADGROUP GROUP g d COUNT 3 CLAIM 1 STREAMS k >
XADD k {i}-1 f v; XREADGROUP GROUP g c COUNT 1 STREAMS k > | XACK k g {m}-1; XCLAIM k g c 0 {m}-1 FORCE IDLE 5
XNACK k g FAIL IDS 1 {m}-1; XCLAIM k g c 0 {m}-1 | XAUTOCLAIM k g d 0 {m} COUNT 3 | XAUTOCLAIM k g d 99999 0 COUNT 3
XGROUP CREATE k h {m}; XGROUP SETID k h {e}; XINFO GROUPS k; XGROUP DESTROY k h | XSETID k {i}-1
XGROUP CREATECONSUMER k g e; XGROUP DELCONSUMER k g e | XCFGSET k IDMP-DURATION 100 | XIDMPRECORD k p {i} {m}-1
XDEL k 1{c}-1 | XDELEX k DELREF IDS 1 2{c}-1 | XACKDEL k g ACKED IDS 1 3{c}-1 | XADD k MAXLEN {n} {i}-1 f v
XADD k MAXLEN ~ {n} LIMIT 100 {i}-1 f v | XTRIM k MINID 4{c} | XTRIM k MAXLEN ~ 0 LIMIT 1 | XADD k IDMP p {i} * f v
"""
STREAM_LINEAR = """
XRANGE k - + | XREVRANGE k + - | XPENDING k g - + {n} | XPENDING k g IDLE 99999 - + 3 | XTRIM k MAXLEN 0 ACKED
XAUTOCLAIM k g d 0 0 COUNT {n} JUSTID | XGROUP DELCONSUMER k g d | XTRIM j MAXLEN 0 DELREF
"""

ARRAY = """
ARGET k {m} | ARMGET k {m} {e} | ARGETRANGE k {m} {e} | ARSCAN k 0 {n}000 LIMIT 3 | ARSCAN k {n}000 0 LIMIT 3
ARGREP k - + MATCH m LIMIT 3 | AROP k {m} {e} USED | ARLEN k | ARCOUNT k | ARNEXT k | ARINFO k | ARLASTITEMS k 3
ARDEL k {m}; ARSET k {m} v | ARDELRANGE k {m} {m}; ARMSET k {m} v | ARSEEK k {m}; ARINSERT k v
ARSET k {i}000 v; ARDEL k {i}000; ARLEN k
"""
ARRAY_LINEAR = "ARSCAN k 0 {n}000 | ARGREP k - + EXACT z | AROP k 0 {n}000 MAX | ARINFO k FULL | ARDELRANGE j 0 {n}000"
PATHS = """
PHGET k {x} f | PHMGET k {x} FIELDS 1 f | PHGETALL k {x} | PHPATHEXISTS k {x} | PHDEL k {x} f; PHSET k {x} FIELDS 1 f v
PHPATHDEL k {x} WITHSUBPATHS; PHMSET k {x} FIELDS 1 f v | PHPREFIXES k {x} COUNT 1 | PHSCAN k {x} 0 COUNT 3
PHPATHSCAN k 0 COUNT 3 | PHPATHSCAN k 0 PREFIX m COUNT 3 | PHPATHCOUNT k | PHPATHCOUNT k PREFIX m
"""

SERIES = """
TS.GET k | TS.INFO k | TS.ALTER k DUPLICATE_POLICY LAST | TS.RANGE k {m}0 {e}0 | TS.RANGE k - + COUNT 3
TS.REVRANGE k - + COUNT 3 | TS.RANGE k - + COUNT 3 AGGREGATION avg 50 | TS.REVRANGE k - + COUNT 3 AGGREGATION twa 50
TS.RANGE k - + FILTER_BY_VALUE 0 {n} COUNT 3 | TS.RANGE k - + COUNT 3 AGGREGATION min,max 5 EMPTY
TS.NRANGE 2 k j - + COUNT 3 | TS.NREVRANGE 2 k j - + COUNT 3 | TS.READ k 0 MAX_COUNT 3
TS.MRANGE - + COUNT 3 FILTER a=b | TS.MREVRANGE - + COUNT 3 FILTER a=b | TS.MGET FILTER a=b
TS.ADD k {i}0 1 | TS.MADD k {i}0 1
TS.INCRBY k 1 TIMESTAMP {i}0 | TS.DECRBY k 1 TIMESTAMP {i}0 | TS.ADD k {c}0 1 | TS.ADD k {c}5 1 | TS.DEL k {c}5 {c}5
TS.CREATE t; TS.CREATERULE k t AGGREGATION sum 50; TS.ADD k {i}0 1; TS.DELETERULE k t; DEL t
"""
SERIES_LINEAR = """
TS.MRANGE - + FILTER a=b GROUPBY a REDUCE sum
TS.RANGE k - + | TS.REVRANGE k - + AGGREGATION avg 50 | TS.NRANGE 2 k j - + | TS.DEL j 20 {m}0
"""

DOCUMENT = 'JSON.SET k $ {{"s":"a","n":1,"b":true,"o":{{}},"a":[<<%s,>>0.5]}}'
JSON_READS = """
JSON.TYPE k $ | JSON.TYPE k $.a | JSON.OBJKEYS k | JSON.OBJLEN k | JSON.STRLEN k $.s | JSON.GET k $.s $.n
JSON.GET k $.a[0:2] | JSON.MGET k $.n | JSON.RESP k $.s | JSON.ARRINDEX k $.a 7 0 3 | JSON.DEBUG MEMORY k $.s
"""
JSON_EDITS = """
JSON.ARRLEN k $.a | JSON.GET k $.a[-1] | JSON.SET k $.n 1 | JSON.MSET k $.n 1 | JSON.MERGE k $.o {{"p":1}}
JSON.MERGE k $ {{"n":1}} | JSON.NUMINCRBY k $.n 0 | JSON.NUMMULTBY k $.n 1 | JSON.NUMPOWBY k $.n 1 | JSON.TOGGLE k $.b
JSON.STRAPPEND k $.s "a" | JSON.ARRAPPEND k $.a 1; JSON.ARRPOP k $.a | JSON.ARRINSERT k $.a -1 1; JSON.DEL k $.a[-1]
JSON.SET k $.z 1; JSON.FORGET k $.z | JSON.CLEAR k $.o
"""
JSON_LINEAR = """
JSON.GET k | JSON.GET k $..s | JSON.GET k $.a[?(@>3)] | JSON.RESP k | JSON.ARRINDEX k $.a -1 | JSON.ARRTRIM k $.a 1 -2
JSON.NUMINCRBY k $.a[*] 1 | JSON.SET k $.a[*] 1 | JSON.DEL k $.a[*]
"""
VECTORS = """
VCARD k | VDIM k | VEMB k {x} | VSETATTR k {x} {{}} | VGETATTR k {x} | VISMEMBER k {x} | VINFO k | VLINKS k {x}
VRANDMEMBER k | VRANDMEMBER k 3 | VRANGE k [{x} + 3 | VSIM k ELE {x} COUNT 3 EF 10
VADD k VALUES 2 1 {c} new NOQUANT EF 10 M 4; VRANGE k - + 3; VRANDMEMBER k; VREM k new
"""
DIGEST = """
TDIGEST.ADD k 1 | TDIGEST.MIN k | TDIGEST.MAX k | TDIGEST.RANK k {m} | TDIGEST.REVRANK k {m} | TDIGEST.BYRANK k {m}
TDIGEST.BYREVRANK k {m} | TDIGEST.TRIMMED_MEAN k 0.1 0.9 | TDIGEST.INFO k | TDIGEST.QUANTILE k 0.5 | TDIGEST.CDF k {m}
TDIGEST.MERGE t 1 k OVERRIDE | TDIGEST.RESET j
"""

TABLES = "CONFIG SET hash-max-listpack-entries 0 set-max-listpack-entries 0 zset-max-listpack-entries 0; "
FIELDS = "HSET k <{x} 1>"
MEMBERS = "SADD k <{x}>"
SCORED = "ZADD k <{m} {x}>"
EXPIRING_FIELDS = "HSETEX k EX 9000 FIELDS {b} <{x} 1>"
EXPIRING_MEMBERS = "SADDEX k EX 9000 MEMBERS {b} <{x}>"
EXPIRING_SCORED = SCORED + "; ZEXPIRE k 9000 MEMBERS {b} <{x}>"
SCORE_TIMES = expiry_rows("Z", "MEMBERS")
SPARSE_TEXT = "SET k <<" + "\0" * 15 + "a>>"
SAMPLES = "TS.CREATE k %s LABELS a b; TS.MADD <k {m}0 {m}.37>"
#: Above 128 items a collection is a table, if Redis has one.
TABLE_SIZES = (300, 130)

FORMS = {
    "keys": Form("MSET <{x} 1>", KEYS + "OBJECT IDLETIME {x}", "KEYS * | SCAN 0 COUNT {n} | FLUSHDB SYNC"),
    "expiring keys of a cache": Form(
        "CONFIG SET maxmemory 1gb maxmemory-policy allkeys-lfu; <SET {x} 1 EX 9{m}>",
        KEYS + "OBJECT FREQ {x}",
        "KEYS * | FLUSHALL SYNC",
    ),
    "string": Form(SPARSE_TEXT, ANY + STRING, WHOLE + STRING_LINEAR),
    "edited string": Form(SPARSE_TEXT + "; APPEND k a", ANY + STRING + STRING_EDITS, WHOLE + STRING_LINEAR),
    "sparse HyperLogLog": Form("PFADD k <{x}>", "PFCOUNT k", "PFADD k a | PFCOUNT k j | PFMERGE t k j", (10, 10)),
    "dense HyperLogLog": Form(
        "PFADD k <{x}>; PFDEBUG TODENSE k", "PFCOUNT k | PFADD k {i} | PFCOUNT k j | PFMERGE t k j | PFDEBUG ENCODING k"
    ),
    "packed list": pack("RPUSH k <{x}>", WHOLE + LIST + LIST_LINEAR, "listpack"),
    "list": Form("RPUSH k <{x}>", ANY + LIST, WHOLE + LIST_LINEAR, (2000, 50), "quicklist"),
    "compressed list": Form("CONFIG SET list-compress-depth 1; RPUSH k <{x}>", LIST, WHOLE + LIST_LINEAR, (2500, 50)),
    "list of 4 kB items": Form("RPUSH k <{x}>", ANY + LIST, WHOLE + LIST_LINEAR, (100, 5), item="m%04095d"),
    "list of plain nodes": Form(
        "CONFIG SET list-max-listpack-size 1; DEBUG QUICKLIST-PACKED-THRESHOLD 1; RPUSH k <{x}>",
        LIST,
        WHOLE + LIST_LINEAR,
    ),
    "packed hash": pack(FIELDS, WHOLE + HASH + HASH_DRAWS + HASH_LINEAR, "listpack"),
    "packed expiring hash": pack(EXPIRING_FIELDS, WHOLE + HASH + HASH_DRAWS + HASH_TIMES + HASH_LINEAR, "listpackex"),
    "hash": Form(TABLES + FIELDS, ANY + HASH + HASH_DRAWS + HASH_TIMES, WHOLE + HASH_LINEAR, TABLE_SIZES, "hashtable"),
    "expiring hash": Form(TABLES + EXPIRING_FIELDS, ANY + HASH + HASH_DRAWS + HASH_TIMES, WHOLE, TABLE_SIZES),
    "hash with due fields": due(EXPIRING_FIELDS + "; HSET k a 1", ANY + HASH + HASH_TIMES),
    "hash with a long value": Form("HSET k a 1 b <<{x}>>", ANY + "HSTRLEN k b | HEXISTS k b | HKEYS k | HSET k a {i}"),
    "intset": pack(MEMBERS, WHOLE + SET + SET_DRAWS + SET_LINEAR, "intset", "%d"),
    "packed set": pack(MEMBERS, WHOLE + SET + SET_DRAWS + SET_LINEAR + SET_TIMES, "listpack"),
    "set": Form(MEMBERS, ANY + SET + SET_DRAWS + SET_TIMES, WHOLE + SET_LINEAR, TABLE_SIZES, "hashtable"),
    "expiring set": Form(EXPIRING_MEMBERS, ANY + SET + SET_DRAWS + SET_TIMES, WHOLE + SET_LINEAR, TABLE_SIZES),
    "set with due members": due(EXPIRING_MEMBERS + "; SADD k a", SET),
    "packed sorted set": pack(SCORED, WHOLE + SCORES + RANKS + SCORES_LINEAR, "listpack"),
    "sorted set": Form(SCORED, ANY + SCORES + RANKS, WHOLE + SCORES_LINEAR, TABLE_SIZES, "skiplist"),
    "expiring sorted set": Form(EXPIRING_SCORED, ANY + SCORES + RANKS + SCORE_TIMES, WHOLE, TABLE_SIZES),
    "sorted set with due members": due(EXPIRING_SCORED + "; ZADD k 0 a", SCORES),
    "equal scores": Form("ZADD k <0 {x}>", NAMES, "ZRANGEBYLEX k - + | ZUNION 2 k j", TABLE_SIZES),
    "places": Form("GEOADD k <13.{m} 52.{m} {x}>", PLACES, "GEOSEARCH k FROMMEMBER {x} BYRADIUS 900 km ASC"),
    "stream": Form("<XADD k {m}-1 f v>; " + PENDING, ANY + STREAM, WHOLE + STREAM_LINEAR, (500, 30)),
    "stream of small nodes": Form(
        "CONFIG SET stream-node-max-entries 1; <XADD k {m}-1 f v>; " + PENDING, STREAM, STREAM_LINEAR, (200, 20)
    ),
    "released entries": Form(
        "<XADD k {m}-1 f v>; " + PENDING + "; <XNACK k g FAIL IDS 1 {m}-1>",
        "XREADGROUP GROUP g d COUNT 3 CLAIM 1 STREAMS k > | XPENDING k g IDLE 1 - + 3 | XAUTOCLAIM k g d 1 0 COUNT 3",
        WHOLE,
        (100, 20),
    ),
    "many consumers": Form(
        "XGROUP CREATE k g 0 MKSTREAM; <XGROUP CREATECONSUMER k g {x}>",
        ANY + "XINFO STREAM k | XINFO GROUPS k | XADD k {i}-1 f v; XREADGROUP GROUP g {x} STREAMS k >; XACK k g {i}-1",
        "XINFO CONSUMERS k g | XPENDING k g",
        (100, 30),
    ),
    "array": Form("ARMSET k <{m} {x}>", ANY + ARRAY, WHOLE + ARRAY_LINEAR),
    "sparse array": Form("ARMSET k <{m}000 {x}>", ANY + ARRAY, WHOLE + ARRAY_LINEAR),
    "ring": Form("ARRING k {n} <{x}>", "ARRING k {n} v | ARLASTITEMS k 3 REV", "ARRING k {m} v"),
    "path hash": Form("<PHSET k {x} FIELDS 1 f v>", ANY + PATHS, WHOLE + "PHPATHDEL k m WITHSUBPATHS", (200, 20)),
    "series": Form(SAMPLES % "", ANY + SERIES, WHOLE + SERIES_LINEAR, (1500, 50)),
    "uncompressed series": Form(SAMPLES % "ENCODING UNCOMPRESSED", SERIES, WHOLE + SERIES_LINEAR, (1500, 50)),
    "open bucket": Form(
        "TS.CREATE k; TS.CREATE day; TS.CREATERULE k day AGGREGATION avg 86400000; TS.MADD <k {m}0 {m}.37>",
        "TS.GET day LATEST | TS.RANGE day - + LATEST",
        sizes=(1500, 0),
    ),
    "many series": Form(
        "<TS.CREATE {x} LABELS a b id {x}>",
        """TS.QUERYINDEX a=b id={x} | TS.MGET FILTER a=b id={x} | TS.MRANGE - + FILTER id={x} a!=c
        TS.QUERYLABELS LABELS FILTER id={x} | TS.ALTER {x} LABELS a b id {x}; TS.QUERYINDEX id={x}""",
        "TS.QUERYINDEX a=b | TS.MGET FILTER a=b | TS.QUERYLABELS VALUES id",
        (100, 20),
    ),
    # A packed document is scanned or copied as long as that takes under ten microseconds: see json/value.py.
    "packed document": Form(
        DOCUMENT % "0.1234567890{m}1",
        ANY + JSON_READS,
        WHOLE + JSON_EDITS + JSON_LINEAR,
        (16, 16),
        reset="COPY j k REPLACE",
        warming=8,
    ),
    "provisional document": Form(
        DOCUMENT % "{m}", JSON_READS, WHOLE + JSON_LINEAR, (150, 50), reset="COPY j k REPLACE", warming=8
    ),
    "document as a tree": Form(DOCUMENT % "{m}" + "; JSON.GET k $..s" * 12, ANY + JSON_READS + JSON_EDITS),
    "wide document": Form(
        'JSON.SET k $ {{<<"{x}":1,>>"s":"<<{x}>>"}}' + "; JSON.GET k $..z" * 12,
        "JSON.OBJLEN k | JSON.GET k $.{x} | JSON.STRLEN k $.s | JSON.DEL k $.{x}; JSON.SET k $.{x} 1",
        "JSON.OBJKEYS k | JSON.DEL k $.*",
        (300, 50),
    ),
    "Bloom filter": Form(
        "BF.RESERVE k 0.01 {n}0; BF.ADD k a",
        ANY
        + """BF.ADD k {i} | BF.MADD k {i} | BF.INSERT k ITEMS {i} | BF.EXISTS k a | BF.MEXISTS k a | BF.CARD k
        BF.INFO k | BF.DEBUG k | BF.SCANDUMP k 0""",
        WHOLE + "BF.SCANDUMP k 1",
    ),
    "cuckoo filter": Form(
        "CF.RESERVE k {n}0; CF.ADD k a",
        ANY
        + """CF.ADD k b; CF.DEL k b | CF.ADDNX k {i} | CF.INSERT k ITEMS {i} | CF.INSERTNX k ITEMS {i} | CF.INFO k
        CF.EXISTS k a | CF.MEXISTS k a | CF.COUNT k a | CF.DEBUG k | CF.SCANDUMP k 0""",
        WHOLE + "CF.SCANDUMP k 1 | CF.COMPACT k",
    ),
    "count-min sketch": Form(
        "CMS.INITBYDIM k {n} 3", ANY + "CMS.INCRBY k a 1 | CMS.QUERY k a | CMS.INFO k", WHOLE + "CMS.MERGE k 1 j"
    ),
    "top k": Form(
        "TOPK.RESERVE k 5 {n} 3 0.9",
        ANY + "TOPK.ADD k {c} | TOPK.INCRBY k a 3 | TOPK.QUERY k a | TOPK.COUNT k a | TOPK.LIST k | TOPK.INFO k",
        WHOLE,
    ),
    "t-digest": Form("TDIGEST.CREATE k; TDIGEST.ADD k <{m}>; TDIGEST.CDF k 1", ANY + DIGEST, WHOLE),
    "vector set": Form(
        "<VADD k VALUES 2 0.{m} 0.5 {x} NOQUANT EF 10 M 4>", ANY + VECTORS, WHOLE + "VSIM k ELE {x} TRUTH", (200, 20)
    ),
    "suggestions": Form(
        "<FT.SUGADD k {x} 1>",
        ANY + "FT.SUGLEN k | FT.SUGGET k {x}",
        # Unlike Redis's trie, the sorted list of texts moves a pointer for each text after the one that comes or goes.
        "FT.SUGGET k m MAX 3 | FT.SUGDEL k {x}; FT.SUGADD k {x} 1",
        (200, 20),
    ),
    "search index": Form(
        "FT.CREATE i SCHEMA t TEXT g TAG n NUMERIC; <HSET {x} t {x},all g {x} n {m}>",
        """FT.SEARCH i {x} LIMIT 0 3 | FT.SEARCH i @g:{{{x}}} | FT.AGGREGATE i {x} LIMIT 0 3 | FT.GET i {x}
        FT.MGET i {x} | HSET {x} n {c} | FT.ADD i d 1 FIELDS t a; FT.DEL i d DD
        FT.AGGREGATE i {x} SORTBY 1 @n MAX 3 WITHCURSOR COUNT 3""",
        "FT.SEARCH i all SORTBY n | FT.AGGREGATE i * GROUPBY 1 @n | FT.TAGVALS i g | FT.DROPINDEX i DD",
        (100, 20),
    ),
}

#: Why a command on data has no row; each name is the start of one or more commands.
REASONS = {
    "reads no key": "lolwut pfselftest wait function| ssubscribe sunsubscribe spublish",
    "costs what its script does": "eval fcall",
    "needs another server or a cluster": "migrate trimslots cluster _ft. _ts.",
    "runs the code of another command": (
        "restore-asking bitconvert bitroarop topk._ ft._drop ft.drop ft.safeadd ft.profile ft.hybrid ft.cursor"
    ),
    "copies its argument into a filter": "bf.loadchunk cf.loadchunk",
}
