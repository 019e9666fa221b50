"""Random commands of all types, also in transactions and scripts: replies and digests compared with redis-server.

The test runs a fixed number of seeds; `make fuzz` sets MINIREDIS_MIXED_SECONDS and uses new ones.
"""

import os
import time
from collections.abc import Callable
from functools import partial
from random import Random

import pytest

from budget import examples

from oracle.comparison import Peer
from oracle.datatypes.test_sequences import DEFAULT, LOW, usual_limits  # noqa: F401 (a fixture)
from oracle.grammar import GROUPS, LEFT_OUT, NORMALISERS, Words, documentation, is_newer, text
from oracle.mixed import PRELUDE, called, sequence
from oracle.normalise import Normaliser, shape, unordered, unordered_pairs
from oracle.templates import shortened

SECONDS = float(os.environ.get("MINIREDIS_MIXED_SECONDS", "0"))
SEQUENCES = 12
LENGTH = 120
LAST: list[Words] = [[b"SELECT", b"1"], [b"KEYS", b"*"], [b"SELECT", b"0"], [b"KEYS", b"*"], [b"DEBUG", b"DIGEST"]]


def encoding(reply: bytes) -> bytes:
    """For OBJECT ENCODING: since 7.2 lists and sets can be listpacks, and SORT changes sorted sets in 7.0."""
    large = (b"$9\r\nquicklist\r\n", b"$9\r\nhashtable\r\n", b"$8\r\nskiplist\r\n")
    return b"$8\r\nlistpack\r\n" if reply in large else reply


#: The replies within an EXEC are compared one by one, with the same exceptions.
MIXED: dict[bytes, Normaliser] = {
    **NORMALISERS,
    b"KEYS": unordered,
    b"HGETALL": unordered_pairs,
    **dict.fromkeys(
        (b"GEOSEARCH", b"GEORADIUS", b"GEORADIUS_RO", b"GEORADIUSBYMEMBER", b"GEORADIUSBYMEMBER_RO"), unordered
    ),
    b"SORT_RO": shape,
    b"SORT": shape,  # redis-server compares texts only up to their first zero byte
    b"DUMP": shape,
    b"OBJECT": encoding,
}


def compare(oracle: Peer, commands: list[Words], low: bool, resp: int) -> None:
    limits = [[b"CONFIG", b"SET", name, value] for name, value in (LOW if low else DEFAULT).items()]
    oracle.compare([*limits, *PRELUDE, *commands, *LAST], resp=resp, normalise=MIXED)


#: Excluded from sequences: see grammar.LEFT_OUT; commands that change the protocol or the scripts that all sequences
#: share.
ELSEWHERE = {
    *LEFT_OUT,
    *(b"SUBSCRIBE UNSUBSCRIBE PSUBSCRIBE PUNSUBSCRIBE SSUBSCRIBE SUNSUBSCRIBE".split()),
    *(b"SCRIPT " + name for name in (b"FLUSH", b"KILL", b"DEBUG", b"HELP")),
    *(b"FUNCTION " + name for name in (b"FLUSH", b"KILL", b"DELETE", b"DUMP", b"RESTORE", b"STATS", b"HELP")),
    *(b"PUBSUB " + name for name in (b"NUMPAT", b"CHANNELS", b"SHARDCHANNELS", b"SHARDNUMSUB", b"HELP")),
}


def test_random_sequences_contain_every_data_command(oracle: Peer) -> None:
    wanted: set[bytes] = set()
    for name, tree in documentation(oracle.theirs.connect()).items():
        if text(tree, b"group").decode() in (*GROUPS, "transactions", "scripting", "pubsub"):
            found = tree.get(b"subcommands") or {name: tree}
            wanted |= {full_name.upper().replace(b"|", b" ") for full_name in found}
    random = Random(7)
    sent: set[bytes] = set()
    for command in [*PRELUDE, *(each for _ in range(400) for each in sequence(random, LENGTH))]:
        for part in (command, called(command)):
            sent |= {b" ".join(part[:count]).upper() for count in (1, 2)}
    assert wanted - ELSEWHERE - sent == set()


@pytest.mark.timeout(7200)
def test_random_commands_of_all_types_agree_with_redis(redis8_oracle: Peer, count: Callable[[str, int], None]) -> None:
    random = Random(time.time_ns() if SECONDS else 7)
    deadline = time.monotonic() + SECONDS
    done = digests = 0
    try:
        while done < examples(SEQUENCES) if not SECONDS else time.monotonic() < deadline:
            low, resp = random.random() < 0.5, random.choice((2, 3))
            commands = [command for command in sequence(random, LENGTH) if not is_newer(called(command))]
            done += 1
            digests += 1 + commands.count([b"DEBUG", b"DIGEST"])
            try:
                compare(redis8_oracle, commands, low, resp)
            except AssertionError as problem:
                report = shortened(commands, partial(compare, redis8_oracle, low=low, resp=resp)) or str(problem)
                raise AssertionError(f"resp {resp}, low limits {low}: {report}") from problem
    finally:
        count("inputs", done)
        count("digests compared", digests)
