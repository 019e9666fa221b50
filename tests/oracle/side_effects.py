"""What a call does besides its reply, observed in the same way on a real server and on miniredis.

`calls_of` draws calls from a command's declaration, so a new command is covered without an edit.  `Observer.observe`
runs one on fresh keys.  These are restored with an idle time and a counter, so that no test waits for them to age.
"""

import re
from collections.abc import Callable, Iterator
from random import Random
from typing import Final

from dispatch.extreme_writes import FAMILIES, Calls, Words
from miniredis.commands.declaration import Command
from miniredis.commands.syntax import Argument, parse_syntax
from miniredis.dispatch.registry import with_subcommands
from miniredis.testing.memory import MemoryServer

from oracle.grammar import parse
from oracle.wire import Connection, encode

IDLE_S: Final = 1000
FREQUENCY: Final = 20
#: What DUMP replies for the string "1".
PAYLOAD: Final = b"\x00\xc0\x01\n\x00&x\xe7\xb6\xd1\x01\x11\xfc"
MARK: Final = b"__keymark__:"
#: The keys for each group of commands; those of modules follow from the command's name.
FAMILY_OF_GROUP: Final = {
    "string": "text", "bitmap": "text", "list": "list", "hash": "hash", "set": "set", "sorted_set": "zset",
    "geo": "places", "stream": "stream", "hyperloglog": "counter", "array": "array",
}  # fmt: skip
CORE_FAMILIES: Final = ("text", "text", "list", "hash", "set", "zset", "stream")
#: Simpler data than that of `FAMILIES`, with which more calls succeed.
MAKING: Final = {
    **{family: lines for family, (_, lines) in FAMILIES.items()},
    "text": ["SET text% 1%", "EXPIRE text2 1000"],
    "list": ["RPUSH list% 1 2 3 1"],
    "set": ["SADD set% a b 1 %"],
    "zset": ["ZADD zset% 1 a 2 b 3 c"],
    "hash": ["HSET hash% a 1 b 2 c 3", "HEXPIRE hash% 5000 FIELDS 1 a"],
    "paths": ["PHSET paths% a FIELDS 2 a 1 b 2"],
}
#: Usual values, by the argument's name.
VALUES: Final = {
    "seconds": b"1000 1000 -1", "milliseconds": b"1000000 1000000 -1", "unix-time-seconds": b"4000000000 4000000000 1",
    "unix-time-milliseconds": b"4000000000000 4000000000000 1", "min": b"0 1 -inf", "max": b"2 +inf", "bit": b"0 1",
    "start": b"0 0 1", "stop": b"-1 1", "end": b"1 2", "db": b"0 1 1", "destination-db": b"0 1", "ttl": b"0 1000000",
    "radius": b"1 1000", "longitude": b"1 2", "latitude": b"1 2", "pattern": b"* text* hash*->a #", "protover": b"2 3",
    "script": b"return(1) return(redis.call('get','text1')) return(redis.call('set','text1',1)) return(nothing)",
    "timeout": b"1", "group": b"a a a new", "maxcount": b"5", "index": b"0 1 -1", "index1": b"0", "index2": b"0 1", "min-idle-time": b"0",
}  # fmt: skip
_COUNTS: Final = ("numkeys", "numfields", "numids", "nummembers")
_MONITOR_PREFIX: Final = re.compile(rb"^\+[0-9.]+ \[(\d+) (lua)?[^\]]*\]")
_COMMAND_STATISTICS: Final = re.compile(rb"cmdstat_(\S+?):calls=(\d+),\S*?rejected_calls=(\d+),failed_calls=(\d+)")


def every_command() -> list[Command]:
    """The commands and subcommands of miniredis that can run, with those of its modules."""
    table = MemoryServer().engine.commands
    return [each for each in with_subcommands(table.every()) if each.subcommands is None or each.code is not None]


def name_of(command: Command) -> str:
    return command.full_name.decode().upper().replace("|", " ")


class UsualCalls(Calls):
    """Draws calls of which most are valid: counts are right, and most keys have the command's type."""

    def __init__(self, random: Random, command: Command) -> None:
        super().__init__(random, extreme=0)
        self._command = command
        self._name = name_of(command)
        self._family = "paths" if command.group == "pathhash" else FAMILY_OF_GROUP.get(command.group, "")
        for family, (starts, _) in FAMILIES.items():
            if "." in starts and self._name.startswith(starts.split()[-1]) and not self._family:
                self._family = family
        if command.group == "vector_set" or (command.module and self._name.startswith("V")):
            self._family = "vectors"

    def one_call(self) -> Words:
        return [*self._name.encode().split(), *self._sequence(parse_syntax(self._command.syntax))]

    def _sequence(self, arguments: list[Argument]) -> Words:
        for at, argument in enumerate(arguments[:-1]):
            if argument.name in _COUNTS:
                times = self._random.choice((1, 2))
                count = [*argument.token.encode().split(), b"%d" % times]
                items = [word for _ in range(times) for word in self._one(arguments[at + 1])]
                return [*self._sequence(arguments[:at]), *count, *items, *self._sequence(arguments[at + 2 :])]
        if self._name.startswith("XREAD"):  # only Redis 8.10 has these options
            arguments = [each for each in arguments if each.token not in ("MAXCOUNT", "MAXSIZE")]
        return super()._sequence(arguments)

    def _value(self, argument: Argument) -> bytes:
        random, name = self._random, argument.name.lower()
        if argument.kind == "key" or name.endswith("-key"):
            family = self._family if self._family and random.random() < 0.92 else random.choice(CORE_FAMILIES)
            return random.choice((f"{family}1", f"{family}1", f"{family}2", f"{family}2", "new")).encode()
        if name == "serialized-value":
            return PAYLOAD
        if ("LEX" in self._name and name in ("min", "max")) or (self._name == "VRANGE" and name != "count"):
            return random.choice((b"-", b"+", b"[b"))
        if self._family == "stream" and name in ("id", "start", "end"):
            return random.choice({"XREADGROUP": b"> > 0", "XADD": b"9-1"}.get(self._name, b"1-1 2-0 0 9-1").split())
        if name in VALUES and not self._name.startswith(("FT.", "JSON.")):
            return random.choice(VALUES[name].split())
        return super()._value(argument)


def calls_of(command: Command, count: int) -> list[Words]:
    """Up to `count` different calls, the same in each run."""
    calls = UsualCalls(Random(command.full_name), command)
    found = dict.fromkeys(tuple(calls.one_call()) for _ in range(3 * count))
    return [list(words) for words in found][:count]


class Observer:
    """The connections to one server with which the side effects of calls are observed."""

    def __init__(self, connect: Callable[[], Connection], changes: Callable[[], int] | None = None) -> None:
        """`changes` reads the number of changes of a server that has no files, so that INFO lacks it."""
        self.connect = connect
        self.control = connect()
        self._changes = changes or self._changes_in_info
        self._policy = b""
        self.payloads: dict[bytes, tuple[bytes, bytes]] = {}
        self._make_payloads()
        settings = b"slowlog-log-slower-than 0 lfu-log-factor 0 lfu-decay-time 0 notify-keyspace-events EAmnoc".split()
        assert self.control(b"CONFIG", b"SET", *settings) == b"+OK\r\n"
        self._monitor, self._subscriber = connect(), connect()
        self._monitor(b"MONITOR")
        self._subscriber(b"PSUBSCRIBE", b"__key*__:*")

    def close(self) -> None:
        for connection in (self.control, self._monitor, self._subscriber):
            connection.close()

    def _make_payloads(self) -> None:
        lines = [line.replace("%", number) for lines in MAKING.values() for number in "12" for line in lines]
        self.control.pipeline([line.encode().split() for line in lines])
        for key in listed(self.control(b"KEYS", b"*")):
            ttl = b"1000000" if key == b"text2" else b"0"
            payload = parse(self.control(b"DUMP", key))
            assert isinstance(payload, bytes)
            self.payloads[key] = ttl, payload

    def _changes_in_info(self) -> int:
        found = re.search(rb"rdb_changes_since_last_save:(\d+)", self.control(b"INFO", b"persistence"))
        assert found is not None
        return int(found[1])

    def observe(self, policy: bytes, keys: list[bytes], act: Callable[[Observer], bytes]) -> dict[str, object]:
        """The reply that `act` returns and all else that it does, with these keys and this maxmemory-policy."""
        control = self.control
        if policy != self._policy:
            self._policy = policy
            assert control(b"CONFIG", b"SET", b"maxmemory-policy", policy) == b"+OK\r\n"
        counts = policy.endswith(b"lfu")
        age = [b"FREQ", b"%d" % FREQUENCY] if counts else [b"IDLETIME", b"%d" % IDLE_S]
        making = [[b"RESTORE", key, *self.payloads[key], *age] for key in keys if key in self.payloads]
        control.pipeline([[b"FLUSHALL", b"ASYNC"], *making])
        changes = self._changes()
        control.pipeline([[b"CONFIG", b"RESETSTAT"], [b"SLOWLOG", b"RESET"], [b"PUBLISH", MARK, b"begin"]])
        reply = act(self)
        _, slow, info = control.pipeline(
            [
                [b"PUBLISH", MARK, b"end"],
                [b"SLOWLOG", b"GET", b"-1"],
                [b"INFO", b"stats", b"commandstats", b"errorstats"],
            ]
        )
        changes = self._changes() - changes
        ages = self._ages(keys, counts)
        return {
            "reply": reply,
            "changes": changes,
            "unused keys": [key for key, age in ages.items() if (age == FREQUENCY if counts else age >= IDLE_S)],
            "counters": ages if counts else None,
            "hits and misses": re.findall(rb"keyspace_(?:hits|misses):(\d+)", info),
            "totals": re.findall(rb"(?:total_commands_processed|total_error_replies|expired_keys):(\d+)", info),
            "commandstats": sorted(_COMMAND_STATISTICS.findall(info.lower())),
            "errorstats": sorted(re.findall(rb"errorstat_\S+", info)),
            "slow log": [entry[3] for entry in listed(slow)[1:-2]],
            "monitor": [_MONITOR_PREFIX.sub(rb"\1 \2", line) for line in _between_marks(self._monitor)],
            "events": [listed(message)[2:] for message in _between_marks(self._subscriber)],
        }

    def _ages(self, keys: list[bytes], counts: bool) -> dict[bytes, int]:
        """The counter or the idle time of each key that exists in database 0 or 1."""
        asking = [[b"OBJECT", b"FREQ" if counts else b"IDLETIME", key] for key in keys]
        replies = self.control.pipeline([[b"SELECT", b"1"], *asking, [b"SELECT", b"0"], *asking])
        names = [b"", *[b"1:" + key for key in keys], b"", *keys]
        return {name: int(reply[1:]) for name, reply in zip(names, replies, strict=True) if reply[:1] == b":"}

    def run(self, commands: list[Words]) -> bytes:
        """Send the commands as a new client; return the last reply."""
        client = self.connect()
        try:
            # One by one: Redis does not answer a wrong password while other replies are unsent.
            return [client(*words) for words in commands][-1]
        finally:
            client.close()

    def run_blocked(self, blocking: Words, waking: Words) -> bytes:
        """Send a command that blocks, and from another client the one that ends its wait."""
        client = self.connect()
        try:
            # One write, which the server runs as a whole before it answers.
            client.send(encode([b"PING"]) + encode(blocking))
            client.frames(1)
            self.control(*waking)
            return client.frames(1)[0]
        finally:
            client.close()


def listed(reply: bytes) -> list:
    found = parse(reply)
    assert isinstance(found, list)
    return found


def _between_marks(connection: Connection) -> Iterator[bytes]:
    has_begun = False
    while True:
        frame = connection.frames(1)[0]
        if MARK in frame and b"end" in frame[-8:]:
            return
        if has_begun:
            yield frame
        has_begun = has_begun or (MARK in frame and b"begin" in frame[-10:])
