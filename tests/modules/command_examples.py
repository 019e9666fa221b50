"""A valid call of every command of the shipped modules, for tests that walk them all.

In the texts, `X` stands for an area: the prefix of some keys, and the name of the index over them.  `pub:` keys let a
command with several keys name the area in only one position.
"""

import re
from collections.abc import Callable
from typing import Final

from miniredis.commands.declaration import Command
from miniredis.modules import ratelimit
from miniredis.modules.builtin import BUILT_IN
from miniredis.modules.loading import import_module

#: Creates the data of one area.
DATA: Final = """
FT.CREATE X PREFIX 1 X:doc SCHEMA t TEXT g TAG n NUMERIC SORTABLE v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2
FT.ALIASADD X-alias X
FT.SYNUPDATE X group hello hi
HSET X:doc1 t hello g red n 1 v abcd
HSET X:doc2 t world g blue n 2 v abce
FT.SUGADD X:sug hello 1
JSON.SET X:json $ {"a":[1,2],"n":1,"s":"x","b":true}
TS.ADD X:ts 1 1 LABELS area X
TS.CREATE X:sums
TS.CREATE X:empty
TS.CREATERULE X:ts X:sums AGGREGATION sum 10
BF.ADD X:bf a
CF.ADD X:cf a
CMS.INITBYDIM X:cms 8 2
CMS.INCRBY X:cms a 1
TOPK.RESERVE X:topk 2
TDIGEST.CREATE X:td
TDIGEST.ADD X:td 1 2
VADD X:vs VALUES 2 1 0 a SETATTR {}
""".strip().splitlines()

#: Calls that use the index of the area, which `INDEX` names; `CURSOR-ID` is a cursor on it.
ON_INDEX: Final = """
FT.SEARCH INDEX hello
FT.AGGREGATE INDEX * LOAD *
FT.AGGREGATE INDEX * LOAD 1 @t WITHCURSOR COUNT 1
FT.HYBRID INDEX SEARCH hello VSIM @v $q PARAMS 2 q abcd
FT.PROFILE INDEX SEARCH QUERY hello
FT.PROFILE INDEX AGGREGATE QUERY * LOAD *
FT.PROFILE INDEX HYBRID QUERY SEARCH hello VSIM @v $q PARAMS 2 q abcd
FT.CURSOR READ INDEX CURSOR-ID
FT.CURSOR READ pub CURSOR-ID
FT.CURSOR DEL pub CURSOR-ID
FT.EXPLAIN INDEX hello
FT.EXPLAINCLI INDEX hello
FT.SPELLCHECK INDEX hallo DISTANCE 2
FT.TAGVALS INDEX g
FT.INFO INDEX
FT.SYNDUMP INDEX
FT.SYNUPDATE INDEX group hey
FT.ALTER INDEX SCHEMA ADD u TEXT
FT._ALTERIFNX INDEX SCHEMA ADD u TEXT
FT.ALIASLIST INDEX
FT.ALIASADD new X
FT._ALIASADDIFNX new X
FT.ALIASUPDATE new X
FT.ALIASUPDATE X-alias pub
FT.ALIASDEL X-alias
FT._ALIASDELIFX X-alias
FT.CREATE new PREFIX 2 pub: X: SCHEMA t TEXT
FT.CREATE new PREFIX 1 X: TEMPORARY 1 SCHEMA t TEXT
FT.CREATE X-alias PREFIX 1 pub: SCHEMA t TEXT
FT._CREATEIFNX new PREFIX 1 X: SCHEMA t TEXT
FT.DROPINDEX INDEX
FT.DROPINDEX INDEX DD
FT._DROPINDEXIFX INDEX DD
FT.DROP INDEX
FT._DROPIFX INDEX
FT.MGET INDEX pub:doc1
FT.MGET pub pub:doc1 X:doc1
""".strip().splitlines()

#: Calls that use keys of the area.
ON_KEYS: Final = (
    """
FT.GET pub X:doc1; FT.GET INDEX pub:doc1; FT.DEL pub X:doc1; FT.DEL INDEX pub:doc1
FT.ADD pub X:doc3 1 FIELDS t new; FT.ADD INDEX pub:doc3 1 FIELDS t new; FT.SAFEADD pub X:doc3 1 FIELDS t new
FT.SUGADD X:sug help 1; FT.SUGGET X:sug he MAX 5; FT.SUGDEL X:sug hello; FT.SUGLEN X:sug
_FT.SHARD FT.SEARCH INDEX hello; _FT.SHARD FT.AGGREGATE INDEX * LOAD *; _FT.SHARD FT.CURSOR READ pub CURSOR-ID
_FT.SHARD FT.CURSOR DEL pub CURSOR-ID; _FT.SHARD FT.MGET pub X:doc1; _FT.SHARD FT.SUGGET X:sug he
_FT.CHANGE FT.DROPINDEX INDEX DD; _FT.CHANGE FT.SUGDEL X:sug hello
JSON.SET X:json $.n 2; JSON.MSET pub:json $.n 2 X:json $.n 2; JSON.MERGE X:json $.n 2; JSON.DEL X:json
JSON.FORGET X:json; JSON.CLEAR X:json; JSON.GET X:json; JSON.MGET pub:json X:json $; JSON.TYPE X:json
JSON.RESP X:json; JSON.DEBUG memory X:json; JSON.ARRAPPEND X:json $.a 1; JSON.ARRINSERT X:json $.a 0 1
JSON.ARRLEN X:json $.a; JSON.ARRINDEX X:json $.a 1; JSON.ARRPOP X:json $.a; JSON.ARRTRIM X:json $.a 0 0
JSON.NUMINCRBY X:json $.n 2; JSON.NUMMULTBY X:json $.n 2; JSON.NUMPOWBY X:json $.n 2; JSON.STRAPPEND X:json $.s "y"
JSON.STRLEN X:json $.s; JSON.OBJKEYS X:json; JSON.OBJLEN X:json; JSON.TOGGLE X:json $.b
TS.CREATE X:new; TS.ALTER X:ts RETENTION 5; TS.ADD X:ts 20 1; TS.MADD pub:ts 20 1 X:ts 20 1; TS.INCRBY X:ts 1
TS.DECRBY X:ts 1; TS.DEL X:ts 0 5; TS.CREATERULE X:ts pub:empty AGGREGATION last 1
TS.CREATERULE pub:ts X:empty AGGREGATION last 1; TS.DELETERULE X:ts X:sums; TS.RANGE X:ts - +; TS.REVRANGE X:ts - +
TS.NRANGE 2 pub:ts X:ts - +; TS.NREVRANGE 2 pub:ts X:ts - +; TS.GET X:sums LATEST; TS.READ X:ts 0; TS.INFO X:ts
TS.MRANGE - + FILTER area=X; TS.MRANGE - + FILTER area=(pub,X) GROUPBY area REDUCE sum
TS.MREVRANGE - + FILTER area=X; TS.MGET FILTER area=X; TS.QUERYINDEX area=X
_TS.SHARD TS.MGET FILTER area=X
BF.RESERVE X:new 0.1 9; BF.ADD X:bf b; BF.MADD X:bf b; BF.INSERT X:bf ITEMS b; BF.EXISTS X:bf a; BF.MEXISTS X:bf a
BF.CARD X:bf; BF.INFO X:bf; BF.DEBUG X:bf; BF.SCANDUMP X:bf 0; BF.LOADCHUNK X:bf 2 a
CF.RESERVE X:new 9; CF.ADD X:cf b; CF.ADDNX X:cf b; CF.INSERT X:cf ITEMS b; CF.INSERTNX X:cf ITEMS b; CF.EXISTS X:cf a
CF.MEXISTS X:cf a; CF.COUNT X:cf a; CF.DEL X:cf a; CF.COMPACT X:cf; CF.INFO X:cf; CF.DEBUG X:cf; CF.SCANDUMP X:cf 0
CF.LOADCHUNK X:cf 2 a
CMS.INITBYDIM X:new 8 2; CMS.INITBYPROB X:new 0.1 0.1; CMS.INCRBY X:cms a 1; CMS.QUERY X:cms a; CMS.INFO X:cms
CMS.MERGE X:cms 1 pub:cms WEIGHTS 2; CMS.MERGE pub:cms 2 pub:cms X:cms
TOPK.RESERVE X:new 2; TOPK.ADD X:topk a; TOPK.INCRBY X:topk a 1; TOPK._ADD_SEEDED X:topk 1 a
TOPK._INCRBY_SEEDED X:topk 1 a 1; TOPK.QUERY X:topk a; TOPK.COUNT X:topk a; TOPK.LIST X:topk; TOPK.INFO X:topk
TDIGEST.CREATE X:new; TDIGEST.RESET X:td; TDIGEST.ADD X:td 1; TDIGEST.MERGE X:td 1 pub:td
TDIGEST.MERGE pub:td 2 pub:td X:td; TDIGEST.MIN X:td; TDIGEST.MAX X:td; TDIGEST.QUANTILE X:td 0.5; TDIGEST.CDF X:td 1
TDIGEST.RANK X:td 1; TDIGEST.REVRANK X:td 1; TDIGEST.BYRANK X:td 0; TDIGEST.BYREVRANK X:td 0
TDIGEST.TRIMMED_MEAN X:td 0 1; TDIGEST.INFO X:td
VADD X:vs VALUES 2 0 1 b EF 10; VREM X:vs a; VSETATTR X:vs a {"a":1}; VCARD X:vs; VDIM X:vs; VEMB X:vs a RAW
VGETATTR X:vs a; VISMEMBER X:vs a; VINFO X:vs; VLINKS X:vs a; VRANDMEMBER X:vs 2; VRANGE X:vs - + 2
VSIM X:vs ELE a COUNT 2 EF 10 EPSILON 0.5 FILTER 1 FILTER-EF 10
CL.THROTTLE X:new 1 1 60
""".strip()
    .replace("; ", "\n")
    .splitlines()
)

#: Calls that need no access to any key.  TS.QUERYLABELS leaves out the series that a user may not read.
WITHOUT_KEYS: Final = (
    """
FT._LIST; FT.CURSOR GC pub; FT.SYNADD pub a; FT.DICTADD words a; FT.DICTDUMP words; FT.DICTDEL words a
FT.CONFIG GET TIMEOUT; FT.CONFIG HELP TIMEOUT; FT.CONFIG SET TIMEOUT 500
_FT.CONFIG GET TIMEOUT; _FT.CONFIG HELP TIMEOUT; _FT.CONFIG SET TIMEOUT 500; TS.QUERYLABELS VALUES area
""".strip()
    .replace("; ", "\n")
    .splitlines()
)


def words_of(text: str, area: str, index: str = "", cursor: bytes = b"0") -> list[bytes]:
    """The arguments of an example for an area."""
    text = re.sub(r"\bX\b", area, re.sub(r"(?<= )INDEX\b", index or area, text))
    return text.encode().replace(b"CURSOR-ID", cursor).split()


def create_area(run: Callable[..., bytes], area: str) -> None:
    for text in DATA:
        reply = run(*words_of(text, area))
        assert not reply.startswith(b"-"), (text, reply)


def shipped_commands() -> list[Command]:
    """The commands of all shipped modules that can run."""
    modules = [*map(import_module, BUILT_IN), ratelimit.module]
    return [command for module in modules for group in module.groups for command in group.commands if command.code]
