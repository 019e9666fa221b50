"""Random sequences of commands of one type, made from the COMMAND DOCS of the real server.

Half of the runs use low encoding limits, so that values change their encoding often.  At the end types, encodings and
the digest of all data must be equal, too.
"""

from collections.abc import Iterator
from random import Random

import pytest

from oracle.comparison import Backend, Peer
from oracle.datatypes.test_streams import as_in_8_2
from oracle.differences import REDIS8, VALKEY
from oracle.drawn import Drawer
from oracle.grammar import GROUPS, LEFT_OUT, NORMALISERS, Words, documentation, is_misread
from oracle.normalise import shape
from oracle.templates import check_sequences
from oracle.wire import Command

LOW: dict[bytes, bytes] = {
    b"hash-max-listpack-entries": b"3",
    b"hash-max-listpack-value": b"8",
    b"list-max-listpack-size": b"3",
    b"set-max-intset-entries": b"3",
    b"zset-max-listpack-entries": b"3",
    b"zset-max-listpack-value": b"8",
    b"stream-node-max-entries": b"3",
    b"hll-sparse-max-bytes": b"20",
}
DEFAULT: dict[bytes, bytes] = {
    b"hash-max-listpack-entries": b"512",
    b"hash-max-listpack-value": b"64",
    b"list-max-listpack-size": b"-2",
    b"set-max-intset-entries": b"512",
    b"zset-max-listpack-entries": b"128",
    b"zset-max-listpack-value": b"64",
    b"stream-node-max-entries": b"100",
    b"hll-sparse-max-bytes": b"3000",
}
BLOCKING = {b"BLPOP", b"BRPOP", b"BLMOVE", b"BRPOPLPUSH", b"BLMPOP", b"BZPOPMIN", b"BZPOPMAX", b"BZMPOP"}
BLOCKING |= {b"XREAD", b"XREADGROUP"}
#: The server whose encodings of small values miniredis follows; those of strings depend on their history (see
#: differences.py).
SHOWN_ENCODINGS = {
    VALKEY: {"list", "set", "sorted-set"},
    REDIS8: {"list", "hash", "set", "sorted-set", "stream", "geo", "array"},
}
#: Valkey formats scores differently in digests.
OWN_DIGESTS = {"sorted-set", "geo"}
#: Valkey writes positions with more digits, and lacks the newer fields of a stream.
FOR_VALKEY = {b"GEOPOS": shape, b"XINFO": lambda reply: shape(as_in_8_2(reply))}
KEYS = (b"a", b"b", b"c", b"other")


@pytest.fixture(scope="module")
def drawers(oracle: Peer, valkey_oracle: Peer) -> dict[str, Drawer]:
    """Valkey is the reference for the commands that redis-server 7.0 lacks; the others get plain values."""
    older = Drawer(documentation(oracle.theirs.connect()), GROUPS, LEFT_OUT).names
    left_out = LEFT_OUT | {name for name in older if name.startswith(b"GEORADIUS")}  # Valkey has other texts
    docs, for_any_key = documentation(valkey_oracle.theirs.connect()), (b"DEL", b"RENAME", b"COPY", b"EXPIRE")
    return {group: Drawer(docs, [group], left_out, also=for_any_key, tame=older) for group in GROUPS}


@pytest.fixture(autouse=True)
def usual_limits(ours: Backend, redis_backend: Backend, valkey_backend: Backend, redis8_oracle: Peer) -> Iterator[None]:
    """Restore the limits after each test, because the whole session shares the servers."""
    yield
    for backend in (ours, redis_backend, valkey_backend, redis8_oracle.theirs):
        connection = backend.connect()
        for name, value in DEFAULT.items():
            assert connection(b"CONFIG", b"SET", name, value) == b"+OK\r\n"
        connection.close()


def in_transactions(commands: list[Words]) -> list[Words]:
    """Run commands that may block within a transaction, where they do not."""
    found: list[Words] = []
    for command in commands:
        if command[0].upper() in BLOCKING:
            found += [[b"MULTI"], command, [b"EXEC"]]
        else:
            found.append(command)
    return found


def compare_sequence(peer: Peer, group: str, commands: list[Words], low: bool, resp: int) -> None:
    limits = LOW if low else DEFAULT
    sequence: list[str | Command] = [[b"CONFIG", b"SET", name, value] for name, value in limits.items()]
    sequence += in_transactions(commands)
    sequence += [[b"TYPE", key] for key in KEYS]
    if group in SHOWN_ENCODINGS[peer.name]:
        sequence += [[b"OBJECT", b"ENCODING", key] for key in KEYS[:3]]
    sequence += [[b"DBSIZE"]]
    # In digests of Redis 8 and of ours, fields with an expiry are marked; Valkey's have no mark.
    expires = any(
        command[0].upper() in (b"HSETEX", b"HGETEX") or b"HEXPIRE" in command[0].upper() for command in commands
    )
    expires = expires or any(command[0].upper().startswith(b"HPEXPIRE") for command in commands)
    if peer.name == VALKEY and expires:
        sequence += [[b"HGETALL", key] for key in KEYS]
    elif peer.name != VALKEY or group not in OWN_DIGESTS:
        sequence += [[b"DEBUG", b"DIGEST-VALUE", *KEYS], [b"DEBUG", b"DIGEST"]]
    normalise = NORMALISERS | (FOR_VALKEY if peer.name == VALKEY else {})
    if low and group == "set" and any(command[0].endswith(b"STORE") for command in commands):
        # A real server stores a listpack or a hashtable, by the random order in which it meets integers and texts.
        normalise[b"OBJECT"] = lambda reply: reply.replace(b"9\r\nhashtable", b"8\r\nlistpack")
    peer.compare(sequence, resp=resp, normalise=normalise)


@pytest.mark.timeout(7200)
@pytest.mark.parametrize("group", GROUPS)
@pytest.mark.parametrize(("low", "resp"), [(False, 2), (False, 3), (True, 2), (True, 3)])
def test_random_commands_of_each_group_agree_with_valkey(valkey_oracle: Peer, drawers, group, low, resp) -> None:
    def draw(random: Random) -> list[Words]:
        return [command for command in drawers[group].sequence(random, 25) if not is_misread(command)]

    check_sequences(7, draw, lambda commands: compare_sequence(valkey_oracle, group, commands, low, resp), (low, resp))
