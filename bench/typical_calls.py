"""A typical small call of every command, made from its declaration, and the data that it needs.

A call has the required arguments of the command's syntax, two of each that can be repeated, and values that are chosen
by the names of the arguments.  In all texts, `<n>` stands for the number of the call: each call has its own keys, so
that one which removes data does not change what the next one finds.
"""

import shlex
from dataclasses import dataclass
from hashlib import sha1

from miniredis.commands.declaration import Command
from miniredis.commands.syntax import Argument, parse_syntax
from miniredis.dispatch.registry import with_subcommands
from miniredis.formats.crc64 import crc64
from miniredis.testing.memory import MemoryServer

#: The hash tag puts the keys of a call into one slot of a cluster.
KEYS = ("app:{<n>}a", "app:{<n>}b")
NEW_KEY = "app:{<n>}new"
SCRIPT = "return redis.call('GET', KEYS[1])"
LIBRARY = (
    "#!lua name=sweep\nredis.register_function{function_name='read', flags={'no-writes'},"
    " callback=function(keys) return redis.call('GET', keys[1]) end}"
)
DOCUMENT = '{"name":"Ada Lovelace","visits":3,"active":true,"tags":["a","b","c"],"address":{"city":"London"}}'
TEN = range(1, 11)


def _ten(text: str) -> str:
    return " ".join(text.replace("#", str(number)) for number in TEN)


@dataclass(frozen=True)
class Family:
    """The commands on one type of value.  `data` creates such a value at KEY; `once` runs before all of that."""

    prefixes: str
    data: str = ""
    references: tuple[str, ...] = ("redis8", "valkey")
    once: str = ""


#: The first that fits a command's name or group is taken.
FAMILIES = (
    Family("bf.", f"BF.MADD KEY {_ten('m#')}", ("search",)),
    Family("cf.", f"CF.INSERT KEY ITEMS {_ten('m#')}", ("search",)),
    Family("cms.", f"CMS.INITBYDIM KEY 100 5; CMS.INCRBY KEY {_ten('m# #')}", ("search",)),
    Family("topk.", f"TOPK.RESERVE KEY 5; TOPK.ADD KEY {_ten('m#')}", ("search",)),
    Family("tdigest.", f"TDIGEST.CREATE KEY; TDIGEST.ADD KEY {_ten('#.5')}", ("search",)),
    Family("ts.", f"TS.CREATE KEY LABELS host h<n> kind cpu; TS.MADD {_ten('KEY #000 #.5')}", ("series",)),
    Family("json.", f"JSON.SET KEY $ '{DOCUMENT}'", ("search",)),
    Family("ft.sug", "FT.SUGADD KEY hello 1; FT.SUGADD KEY help 2", ("search",)),
    Family(
        "ft.",
        "HSET KEY title 'hello w<n>' kind k<n> price <n>",
        ("search",),
        once="FT.CREATE shop PREFIX 1 app: SCHEMA title TEXT kind TAG price NUMERIC SORTABLE",
    ),
    Family("v", "; ".join(f"VADD KEY VALUES 4 {n} 1 2 {n % 3} m{n} SETATTR '{{\"a\":1}}'" for n in (1, 2, 3, 4))),
    Family("list sort", f"RPUSH KEY {_ten('m#')}"),
    Family("hash", f"HSET KEY {_ten('m# 100#')}"),
    Family("set", f"SADD KEY {_ten('m#')}"),
    Family("sorted_set", f"ZADD KEY {_ten('#.5 m#')}"),
    Family("geo", f"GEOADD KEY {_ten('13.4# 52.5# m#')}"),
    Family(
        "stream",
        "; ".join(f"XADD KEY {number}-1 kind click" for number in range(1, 6))
        + "; XGROUP CREATE KEY workers 0; XREADGROUP GROUP workers first COUNT 2 STREAMS KEY >",
    ),
    Family("hyperloglog", f"PFADD KEY {_ten('m#')}"),
    Family("array", f"ARSET KEY 0 {_ten('m#')}"),
    Family("scripting", "SET KEY 1000", once=f'SCRIPT LOAD "{SCRIPT}"; FUNCTION LOAD REPLACE "{LIBRARY}"'),
    Family("string bitmap generic transactions memory", "SET KEY 1234567890 EX 3600"),
    Family(""),
)

#: The value of an argument by its name, and those of its repetition; any other is 2.
VALUES = {
    "member field element item pivot member1 vector_or_element": ("m2", "m3"),
    "member2": ("m5",),
    "value message connection-name libname string": ("some-value",),
    "score increment addend subtrahend number": ("3", "4"),
    "seconds": ("3600",),
    "milliseconds": ("3600000",),
    "unix-time-seconds": ("4102444800",),
    "unix-time-milliseconds": ("4102444800000",),
    "start cursor iterator min-idle-time ttl": ("0",),
    "stop end max": ("5",),
    "bit db timeout": ("1",),
    "longitude": ("13.41", "13.52"),
    "latitude": ("52.52", "52.43"),
    "id stream-id": ("1-1", "2-1"),
    "last-id": ("9-1",),
    "group": ("workers",),
    "consumer": ("first",),
    "pattern": ("app:{1}*",),
    "channel shardchannel": ("news", "sport"),
    "command-name": ("get", "set"),
    "path": ("$.tags",),
    "json json-value json-string": ('"b"', '"d"'),
    "timestamp": ("20000", "21000"),
    "fromTimestamp": ("-",),
    "toTimestamp": ("+",),
    "filterExpr": ("host=h<n>", "kind=cpu"),
    "quantile": ("0.5", "0.99"),
    "error error_rate probability low_cut_quantile": ("0.01",),
    "high_cut_quantile": ("0.9",),
    "capacity width": ("100",),
    "script": (SCRIPT,),
    "sha1": (sha1(SCRIPT.encode()).hexdigest(),),
}
VALUE_BY_NAME = {name: values for names, values in VALUES.items() for name in names.split()}
NEW_KEY_ARGUMENTS = ("destination", "destination-key", "destkey", "destKey", "dst", "newkey")
#: Commands that refuse an existing key, or usually get a new one.
CREATING = (
    "setnx", "bf.reserve", "cf.reserve", "cms.initbydim", "cms.initbyprob", "topk.reserve", "tdigest.create",
    "ts.create",
)  # fmt: skip

_STRING = b"\x00\x05hello\x09\x00"
DUMPED = (_STRING + crc64(_STRING).to_bytes(8, "little")).decode("latin-1")

#: Calls whose values do not follow from the names of the arguments; they replace the generated ones.
WRITTEN = """
select 0; client|setinfo LIB-NAME sweep; command|info get; command|docs get; command|getkeys GET A
command|getkeysandflags GET A; restore NEW 0 DUMPED; restore-asking NEW 0 DUMPED; msetnx NEW some-value
eval LUA 1 A; eval_ro LUA 1 A; evalsha SHA 1 A; evalsha_ro SHA 1 A; fcall read 1 A; fcall_ro read 1 A
wait 0 0; waitaof 0 0 0; sort A ALPHA; sort_ro A ALPHA; pfadd A m2 m11; pfmerge NEW A B; setbit A 7 1
bitfield A INCRBY u8 0 1; bitfield_ro A GET u8 0; incrbyfloat A 0.25; hincrbyfloat A m2 0.25; zadd A 3.25 m2 11 m11
zrangebylex A - + LIMIT 0 5; zrevrangebylex A + - LIMIT 0 5; zlexcount A - +; zremrangebylex A [m1 [m2
zrevrangebyscore A 5 2; geohash A m2; geopos A m2; geosearch A FROMLONLAT 13.42 52.52 BYRADIUS 2 km ASC
geosearchstore NEW A FROMMEMBER m2 BYRADIUS 2 km; georadius A 13.42 52.52 2 km; georadius_ro A 13.42 52.52 2 km
xadd A * kind click; xrevrange A + -; xread COUNT 2 STREAMS A 0; xreadgroup GROUP workers first COUNT 2 STREAMS A >
xgroup|create A others $; xgroup|createconsumer A workers second; xcfgset A IDMP-DURATION 10
json.set A $ DOCUMENT; json.mset A $.visits 4 B $.visits 5; json.merge A $.address '{"zip":"N1"}'; json.debug MEMORY A
json.numincrby A $.visits 1; json.nummultby A $.visits 2; json.numpowby A $.visits 2; json.toggle A $.active
json.strappend A $.name '"x"'; json.strlen A $.name; json.arrlen A $.tags; json.arrpop A $.tags
vadd A VALUES 4 1 2 3 4 new; vsim A VALUES 4 1 2 3 4; vrange A - +; vsetattr A m2 '{"a":2}'
cf.compact A; cms.merge A 1 B; tdigest.add A 2.5 7.25; tdigest.cdf A 2.5; tdigest.rank A 2.5; tdigest.revrank A 2.5
tdigest.merge NEW 2 A B; ts.add A 20000 2.5; ts.madd A 20000 2.5 B 20000 7.25; ts.alter A RETENTION 60000
ts.createrule A B AGGREGATION avg 60000
ft.search shop w<n>; ft.aggregate shop w<n> GROUPBY 1 @kind REDUCE COUNT 0; ft.info shop; ft.explain shop w<n>
ft.sugadd A helm 1; ft.sugget A he; ft.sugdel A help
"""
#: Further calls, with the options that applications use most.
WITH_OPTIONS = """
set NEW some-value EX 3600; set NEW some-value NX PX 30000; getex A EX 60; expire A 60 GT; scan 0 MATCH app:{1* COUNT 20
lpop A 3; spop A 3; hset NEW m1 1 m2 2 m3 3; rpush NEW m1; sadd NEW m1; zadd NEW 1 m1; zadd A GT CH 3.25 m2
zrange A 0 5 WITHSCORES; zrange A 2 +inf BYSCORE LIMIT 0 5; zrangebyscore A -inf 5 WITHSCORES LIMIT 0 5
zrevrange A 0 5 WITHSCORES; xadd A MAXLEN ~ 1000 * kind click; xpending A workers - + 10; info server; info stats
geosearch A FROMMEMBER m2 BYRADIUS 2 km WITHDIST WITHCOORD; json.get A $.address.city; json.set A $.visits 4
ts.range A - + AGGREGATION avg 5000; ts.mrange - + WITHLABELS AGGREGATION max 5000 FILTER host=h<n>
"""
#: Commands that only work together.
SEQUENCES = ("MULTI; INCR A; EXPIRE A 60; EXEC", "WATCH A; UNWATCH", "MULTI; DISCARD")
#: The starts of the names of commands that change the connection or the whole server, need what no call prepares, or
#: are in SEQUENCES.  The commands of administrators are left out too, and those of search that WRITTEN does not have.
LEFT_OUT = """
auth hello quit reset client|reply client|tracking client|caching client|capa client|import-source client|no-touch
subscribe psubscribe ssubscribe unsubscribe punsubscribe sunsubscribe multi exec discard watch unwatch flush swapdb
migrate trimslots cluster asking readonly readwrite script|flush script|kill script|debug function|load function|delete
function|flush function|kill function|restore memory|purge memory|malloc-stats lolwut object|freq himport bf.loadchunk
cf.loadchunk topk._ ts.deleterule ft. _ft. search.
"""
SHORT_FORMS = {
    "A": KEYS[0], "B": KEYS[1], "NEW": NEW_KEY, "DUMPED": DUMPED, "DOCUMENT": DOCUMENT, "LUA": SCRIPT,
    "SHA": VALUE_BY_NAME["sha1"][0],
}  # fmt: skip


@dataclass(frozen=True)
class Call:
    """One or more requests, each a list of words."""

    name: str
    requests: list[list[str]]
    family: Family

    def data(self) -> list[list[str]]:
        """The requests that create the keys which the call expects."""
        used = [key for key in KEYS if key == KEYS[0] or any(key in words for words in self.requests)]
        return [words for key in used for words in requests_of(self.family.data.replace("KEY", key))]


def requests_of(text: str) -> list[list[str]]:
    """Split requests that are separated by semicolons."""
    return [[SHORT_FORMS.get(word, word) for word in shlex.split(line)] for line in text.split(";") if line.strip()]


def _by_command(table: str) -> dict[str, list[list[str]]]:
    found: dict[str, list[list[str]]] = {}
    for name, *arguments in requests_of(table.replace("\n", ";")):
        found.setdefault(name, []).append(arguments)
    return found


def _family_of(command: Command) -> Family:
    name = command.full_name.decode()
    for family in FAMILIES:
        prefixes = tuple(family.prefixes.split())
        if command.module:
            if name.startswith(prefixes):
                return family
        elif command.group in prefixes or name.replace("_", "|").partition("|")[0] in prefixes:
            return family
    return FAMILIES[-1]


def _words(arguments: list[Argument], keys: list[str], turn: int = 0) -> list[str]:
    """The words of the required arguments; each key is taken from `keys`."""
    words: list[str] = []
    for argument in arguments:
        if argument.optional:
            continue
        if argument.token:
            words.append(argument.token)
        for repetition in range(2) if argument.multiple else (turn,):
            if argument.kind in ("block", "oneof"):
                words += _words(argument.parts if argument.kind == "block" else argument.parts[:1], keys, repetition)
            elif argument.name in NEW_KEY_ARGUMENTS:
                words.append(NEW_KEY)
            elif argument.kind == "key":
                words.append(keys.pop(0) if len(keys) > 1 else keys[0])
            elif argument.kind != "pure-token":
                values = VALUE_BY_NAME.get(argument.name, ("2",))
                words.append(values[repetition % len(values)])
    return words


def typical_calls() -> list[Call]:
    """The calls of all commands, in the order of their declarations."""
    server = MemoryServer()
    server.connect().call(b"COMMAND", b"COUNT")  # a server for tests adds most commands only when it needs them
    written, with_options = _by_command(WRITTEN), _by_command(WITH_OPTIONS)
    calls = [Call(text.replace(" A", ""), requests_of(text), FAMILIES[-2]) for text in SEQUENCES]
    for command in with_subcommands(server.engine.commands.every()):
        name = command.full_name.decode()
        is_left_out = (
            name.startswith(tuple(LEFT_OUT.split())) or "admin" in command.categories or command.name == b"help"
        )
        if name not in written and (is_left_out or command.subcommands is not None):
            continue
        first = name.upper().split("|")
        keys = [NEW_KEY] if name in CREATING else list(KEYS)
        arguments = written[name][0] if name in written else _words(parse_syntax(command.syntax), keys)
        calls.append(Call(" ".join(first), [first + arguments], _family_of(command)))
        for arguments in with_options.get(name, []):
            shown = [{KEYS[0]: "key", NEW_KEY: "new-key"}.get(word, word) for word in first + arguments]
            calls.append(Call(" ".join(shown), [first + arguments], _family_of(command)))
    return calls
