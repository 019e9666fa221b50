"""Random commands about the server, its clients, scripts and channels, compared with Redis 8.8."""

import re
from random import Random
from typing import Final

import pytest

from budget import examples

from oracle import drawn
from oracle.comparison import Peer
from oracle.drawn import Drawer
from oracle.grammar import LEFT_OUT, documentation, text
from oracle.normalise import elements
from oracle.wire import Connection

GROUPS: Final = ("server", "connection", "scripting", "pubsub", "transactions", "cluster", "generic", "string")
LENGTH: Final = 30
#: Commands that stop, block or reconfigure a server, or whose replies describe the server itself.
OTHERWISE_TESTED: Final = b"""
    SHUTDOWN DEBUG SYNC PSYNC MONITOR REPLICAOF SLAVEOF FAILOVER REPLCONF LOLWUT CLUSTER_RESET MODULE_LOAD MODULE_LOADEX
    MODULE_UNLOAD MODULE_LIST BGSAVE BGREWRITEAOF SAVE MEMORY_MALLOC-STATS MEMORY_DOCTOR MEMORY_STATS MEMORY_USAGE QUIT
    COMMAND COMMAND_DOCS COMMAND_INFO COMMAND_LIST COMMAND_COUNT CLIENT_PAUSE CLIENT_REPLY CLIENT_KILL CLIENT_LIST
    CLIENT_INFO CLIENT_ID CONFIG_SET CONFIG_GET CONFIG_REWRITE SWAPDB FUNCTION_RESTORE FUNCTION_DUMP INFO LATENCY_DOCTOR
    LATENCY_GRAPH LATENCY_HISTOGRAM TIME LASTSAVE ACL_GENPASS ACL_LOG ACL_CAT ACL_LIST ACL_GETUSER SUBSCRIBE PSUBSCRIBE
    SSUBSCRIBE HOTKEYS_GET HELLO ROLE SLOWLOG_GET SLOWLOG_LEN SCRIPT_DEBUG KEYS
"""
CLEAN: Final = (b"FLUSHALL", b"FUNCTION FLUSH", b"ACL DELUSER a b c d e 1 2 A", b"SCRIPT FLUSH", b"HOTKEYS STOP")


def comparable(reply: bytes) -> object:
    """The reply without large numbers, such as client ids, and the elements of an array in any order."""
    header, found = elements(re.sub(rb"\d{4,}", b"N", reply) if reply[:1] in b":+-" else reply)
    return header, sorted(found)


def call(connection: Connection, words: list[bytes]) -> bytes:
    return b"closed" if connection.closed_by_server else connection(*words)


@pytest.mark.timeout(7200)
@pytest.mark.parametrize("resp", [2, 3])
def test_random_server_commands_agree_with_redis(
    redis8_oracle: Peer, resp: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    docs = documentation(redis8_oracle.theirs.connect())
    for group in GROUPS[:6]:
        monkeypatch.setitem(drawn.OPENINGS, group, "PING")
    drawer = Drawer(docs, GROUPS, LEFT_OUT | {name.replace(b"_", b" ") for name in OTHERWISE_TESTED.split()})
    drawer.names = [name for name in drawer.names if not name.endswith(b" HELP")]
    for seed in range(examples(30)):
        pair = [backend.connect() for backend in (redis8_oracle.theirs, redis8_oracle.ours)]
        for each in pair:
            each.pipeline([words.split() for words in CLEAN])
            each(b"HELLO", b"%d" % resp)
        done: list[bytes] = []
        for words in drawer.sequence(Random(seed), LENGTH):
            if any(byte < 33 or byte > 126 for word in words for byte in word):
                continue  # Redis checks names of clients only up to a zero byte
            done.append(b" ".join(words))
            theirs, ours = [call(each, words) for each in pair]
            assert comparable(theirs) == comparable(ours), (done, theirs, ours)
        for each in pair:
            each.close()


def test_keys_and_permissions_of_random_calls_agree_with_redis(
    redis8_oracle: Peer, monkeypatch: pytest.MonkeyPatch
) -> None:
    """COMMAND GETKEYSANDFLAGS and ACL DRYRUN for calls of every command, by a user with different rights to three keys."""
    docs = documentation(redis8_oracle.theirs.connect())
    groups = sorted({text(tree, b"group").decode() for tree in docs.values()})
    for group in groups:
        monkeypatch.setitem(drawn.OPENINGS, group, "PING")
    # NO ONE are two arguments of CLUSTER REPLICATE here, and names of vector commands are in lower case.
    drawer = Drawer(docs, groups, {b"CLUSTER REPLICATE"})
    calls = drawer.sequence(Random(1), examples(3000))
    found = []
    for backend in (redis8_oracle.theirs, redis8_oracle.ours):
        connection = backend.connect()
        connection.pipeline([words.split() for words in (b"ACL DELUSER u", b"ACL SETUSER u on +@all %R~a %W~b ~c")])
        keys = connection.pipeline([[b"COMMAND", b"GETKEYSANDFLAGS", *words] for words in calls])
        allowed = connection.pipeline([[b"ACL", b"DRYRUN", b"u", *words] for words in calls])
        connection(b"ACL", b"DELUSER", b"u")
        connection.close()
        found.append([*zip(calls, keys, map(bytes.lower, allowed), strict=True)])
    wrong = [pair for pair in zip(*found, strict=True) if pair[0] != pair[1] and b"Invalid arguments" not in pair[0][1]]
    assert not wrong, wrong[:5]
