"""Every command and what it does besides its reply, compared with Redis 8.

That is the idle time or LFU counter of each key, the number of changes, the statistics, the slow log, the lines of
MONITOR, keyspace events, and which users may run the call.
"""

import re
import time
from collections.abc import Callable, Iterator
from itertools import cycle
from typing import Final

import pytest

from miniredis.commands.declaration import BLOCKING, NOSCRIPT, Command
from miniredis.testing.memory import MemoryServer

from oracle.ours import OurConnection
from oracle.servers import redis8_server
from oracle.side_effects import Observer, Words, calls_of, every_command, listed, name_of

LFU, LRU, LRM = b"allkeys-lfu", b"allkeys-lru", b"allkeys-lrm"
ALL: Final = slice(None)
#: How Redis refuses some options that only Valkey has.
WRONG_NUMBER: Final = b"-ERR wrong number of arguments"
#: Their arguments must not be drawn: they would reach other servers, stop this one or disturb the observation.
FIXED_CALLS: Final = {
    "MIGRATE": ["MIGRATE 127.0.0.1 0 new 0 1", "MIGRATE 127.0.0.1 0 new 0 1 AUTH2 user secret"],
    "CONFIG SET": ["CONFIG SET hz 10", "CONFIG SET masterauth secret hz 10", "CONFIG SET nothing 1"],
    "ACL SETUSER": ["ACL SETUSER new >secret", "ACL SETUSER new nonsense"],
    "CLIENT KILL": ["CLIENT KILL ID 1000000000"],
    "CLIENT PAUSE": ["CLIENT PAUSE 0"],
    "CLIENT REPLY": ["CLIENT REPLY ON"],
    "SCRIPT DEBUG": ["SCRIPT DEBUG NO"],
    "EXEC": ["EXEC"],
    "AUTH": ["AUTH secret", "AUTH default secret"],
    "COMMAND INFO": ["COMMAND INFO get"],
    "COMMAND DOCS": ["COMMAND DOCS get"],
}
#: Not compared: they reset what is observed, take long, or need what a server in memory lacks.
LEFT_OUT: Final = (
    "CONFIG RESETSTAT", "SLOWLOG RESET", "MONITOR", "COMMAND", "PFSELFTEST", "DEBUG", "SHUTDOWN", "SAVE", "BGSAVE",
    "BGREWRITEAOF", "REPLICAOF", "SLAVEOF", "FAILOVER", "SYNC", "PSYNC", "REPLCONF", "WAIT", "WAITAOF", "MODULE LOAD",
    "MODULE LOADEX", "MODULE UNLOAD",
)  # fmt: skip
#: What differs for the calls that match, because Redis looks a key up twice, or works on a copy or in a thread.
DIFFERING: Final = {
    rb"(BLMOVE|BRPOPLPUSH|BZPOPMIN|BZPOPMAX|BZMPOP|VADD) .*|MSETEX .* XX.*|SET .* IFD(EQ|NE) .*": "counters",
    rb"SPOP \S+ \d+": "hits and misses",
    rb"VADD .* CAS.*|XREADGROUP .* CLAIM .*": "changes",
}
#: For LRM, Redis overlooks the changes of some of these, and counts calls of the others that change nothing.
DIFFERING_FOR_LRM: Final = (
    "ZREMRANGEBYRANK", "ZREMRANGEBYSCORE", "ZREMRANGEBYLEX", "PFDEBUG", "XGROUP CREATECONSUMER", "XCLAIM", "XAUTOCLAIM",
    "VADD", "VREM", "VSETATTR",
)  # fmt: skip
#: How a client may send a call.
WAYS: Final[dict[str, Callable[[Words], list[Words]]]] = {
    "alone": lambda call: [call],
    "in a transaction": lambda call: [[b"MULTI"], call, [b"EXEC"]],
    "in a script": lambda call: [[b"EVAL", b"return redis.call(unpack(ARGV))", b"0", *call]],
    "without touching": lambda call: [[b"CLIENT", b"NO-TOUCH", b"ON"], call],
}
USERS: Final = {
    b"reader": b"+@all %R~*", b"writer": b"+@all %W~*", b"first": b"+@all ~*1 &a", b"reads": b"+@read ~*",
    b"writes": b"+@write ~*", b"careful": b"+@all -@dangerous -@slow ~* &*",
}  # fmt: skip


class Servers:
    """Redis and miniredis, each with its observer."""

    def __init__(self, theirs: Observer) -> None:
        server = MemoryServer(start_ms=time.time_ns() // 1_000_000)
        self.observers = theirs, Observer(lambda: OurConnection(server), lambda: server.engine.effects.dirty)
        known = set()
        for info in listed(theirs.control(b"COMMAND")):
            known.update(each[0].lower() for each in (info, *info[9]))
        self.commands = [
            command
            for command in every_command()
            if command.full_name in known and name_of(command) not in LEFT_OUT and command.container != b"cluster"
        ]
        for observer in self.observers:
            observer.control.pipeline([[b"ACL", b"SETUSER", name, *rules.split()] for name, rules in USERS.items()])

    def differences(self, policy: bytes, words: Words, act: Callable[[Observer], bytes]) -> dict[str, object] | None:
        """None if only one server refuses the call, or with another code: other tests compare replies."""
        named = [word for word in words if word in self.observers[1].payloads or word == b"new"]
        keys = list(dict.fromkeys([*named, b"text1", b"hash1"]))
        theirs, ours = (observer.observe(policy, keys, act) for observer in self.observers)
        if error_code(theirs.pop("reply")) != error_code(ours.pop("reply")):
            return None
        return {name: (theirs[name], ours[name]) for name in theirs if theirs[name] != ours[name]}


def error_code(reply: object) -> bytes:
    assert isinstance(reply, bytes)
    reply = reply.removeprefix(b"*1\r\n")
    if reply.startswith(WRONG_NUMBER):
        return WRONG_NUMBER
    return reply.split()[0] if reply.startswith(b"-") else b""


@pytest.fixture(scope="module")
def servers() -> Iterator[Servers]:
    with redis8_server() as process:
        theirs = Observer(process.connect)
        yield Servers(theirs)
        theirs.close()


def calls_for(command: Command, count: int) -> list[Words]:
    fixed = FIXED_CALLS.get(name_of(command))
    return calls_of(command, count) if fixed is None else [line.encode().split() for line in fixed]


def compare(servers: Servers, count: int, settings: list[tuple[bytes, str]], part: slice = ALL) -> None:
    """Compare `count` calls of each command; the policies and ways take turns."""
    found = []
    compared = total = 0
    turns = cycle(settings)
    for command in servers.commands[part]:
        for call in calls_for(command, count):
            policy, way = next(turns)
            if "SUBSCRIBE" in name_of(command) or (command.flags & NOSCRIPT and way == "in a transaction"):
                way = "alone"
            if command.flags & BLOCKING and way != "in a script":
                way = "in a transaction"
            if policy == LRM and name_of(command) in DIFFERING_FOR_LRM:
                policy = LRU
            commands = WAYS[way](call)
            differences = servers.differences(policy, call, lambda each, commands=commands: each.run(commands))
            total += 1
            compared += differences is not None
            excused = [name for calls, name in DIFFERING.items() if re.fullmatch(calls, b" ".join(call), re.DOTALL)]
            for name, both in (differences or {}).items():
                if name not in excused:
                    found.append(f"{call} {way}, {policy.decode()}: {name}: {both}")
    assert not found, "\n".join(found)
    assert compared > 0.9 * total


def test_the_side_effects_of_every_command_agree_with_redis(servers: Servers) -> None:
    compare(servers, 3, [(LFU, "alone")])


def test_they_agree_with_other_policies_and_ways_to_send_a_command(servers: Servers) -> None:
    compare(servers, 2, [(policy, way) for policy in (LFU, LRU, LRM) for way in WAYS][1:])


@pytest.mark.nightly
@pytest.mark.parametrize("quarter", range(4))
def test_the_side_effects_of_many_calls_agree_with_redis(servers: Servers, quarter: int) -> None:
    compare(servers, 20, [(LFU, "alone")], slice(quarter, None, 4))


@pytest.mark.nightly
@pytest.mark.parametrize(("policy", "way"), [(LRU, "alone"), (LRM, "alone"), *((LFU, way) for way in list(WAYS)[1:])])
def test_those_of_every_command_agree_in_each_setting(servers: Servers, policy: bytes, way: str) -> None:
    compare(servers, 4, [(policy, way)])


@pytest.mark.parametrize(
    ("blocking", "waking"),
    [
        ("BLPOP new 0", "RPUSH new a b"),
        ("BRPOP new 0", "RENAME list1 new"),
        ("BLMPOP 0 1 new LEFT", "RPUSH new a b"),
        ("BLMOVE new list1 LEFT RIGHT 0", "RPUSH new a b"),
        ("BRPOPLPUSH new text1 0", "RPUSH new a b"),
        ("BZPOPMIN new 0", "ZADD new 1 a 2 b"),
        ("BZPOPMAX new 0", "COPY zset1 new"),
        ("BZMPOP 0 1 new MIN", "ZADD new 1 a 2 b"),
        ("XREAD BLOCK 0 STREAMS stream1 $", "XADD stream1 9-1 a b"),
        ("XREADGROUP GROUP a b BLOCK 0 STREAMS stream1 >", "XADD stream1 9-1 a b"),
        ("XREADGROUP GROUP a b BLOCK 0 STREAMS stream1 >", "XGROUP DESTROY stream1 a"),
        ("XREADGROUP GROUP a b BLOCK 0 STREAMS stream1 >", "DEL stream1"),
    ],
)
def test_the_side_effects_of_a_blocked_command_agree_with_redis(servers: Servers, blocking: str, waking: str) -> None:
    first, second = blocking.encode().split(), waking.encode().split()

    def act(observer: Observer) -> bytes:
        if first[0] == b"XREADGROUP":
            observer.control(b"XGROUP", b"SETID", b"stream1", b"a", b"$")
        return observer.run_blocked(first, second)

    assert servers.differences(LRU, first + second, act) == {}


def test_the_same_users_may_run_each_call(servers: Servers) -> None:
    """Without vector sets, whose commands are in no category of Redis."""
    calls = [call for command in servers.commands if not command.module for call in calls_for(command, 4)]
    asking = [[b"ACL", b"DRYRUN", user, *call] for call in calls for user in USERS]
    theirs, ours = (observer.control.pipeline(asking) for observer in servers.observers)
    assert [
        each
        for each in zip(asking, theirs, ours, strict=True)
        if each[1] != each[2] and error_code(each[1]) != WRONG_NUMBER
    ] == []
