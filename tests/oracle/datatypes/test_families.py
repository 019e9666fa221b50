"""Random commands of each group of COMMAND DOCS, compared with Redis 8.8.

Compared are replies, types, encodings and digests, the keyspace events of each command, and the append-only file, which
must give the same data on the other server.
"""

from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random
from typing import Final

import pytest

from budget import nightly_except
from miniredis.resp.decoder import RequestDecoder
from persistence.harness import DiskServer

from oracle.comparison import Peer
from oracle.datatypes.test_sequences import KEYS, compare_sequence, in_transactions, usual_limits  # noqa: F401
from oracle.drawn import Drawer
from oracle.grammar import LEFT_OUT, Words, documentation, is_wider
from oracle.ours import OurConnection
from oracle.server.test_events import EVENTS
from oracle.servers import reference_server
from oracle.templates import check_sequences
from oracle.wire import Command, Connection

FAMILIES: Final = (
    *("string", "list", "hash", "set", "sorted-set", "stream"),
    *("bitmap", "hyperloglog", "geo", "generic", "array"),
)
LENGTH: Final = 25


@pytest.fixture(scope="module")
def drawers(redis8_oracle: Peer) -> dict[str, Drawer]:
    docs = documentation(redis8_oracle.theirs.connect())
    return {family: Drawer(docs, [family], LEFT_OUT) for family in FAMILIES}


@pytest.fixture(params=nightly_except(range(3), 0))
def check(request: pytest.FixtureRequest, drawers: dict[str, Drawer], family: str) -> Callable[..., None]:
    """`check(count, compare)` compares sequences of the family.  Each test and each parameter gets other ones."""

    def draw(random: Random) -> list[Words]:
        return [command for command in drawers[family].sequence(random, LENGTH) if not is_wider(command)]

    return lambda count, compare: check_sequences(count, draw, compare, seed=request.node.name)


@pytest.mark.timeout(7200)
@pytest.mark.parametrize("low", [False, True], ids=["default limits", "low limits"])
@pytest.mark.parametrize("resp", [2, 3])
@pytest.mark.parametrize("family", FAMILIES)
def test_replies_and_data_of_random_commands_agree_with_redis(
    redis8_oracle: Peer, check, family: str, resp: int, low: bool
) -> None:
    check(5, lambda commands: compare_sequence(redis8_oracle, family, commands, low, resp))


@pytest.mark.timeout(7200)
@pytest.mark.parametrize("family", FAMILIES)
def test_events_of_random_commands_agree_with_redis(redis8_oracle: Peer, check) -> None:
    def compare(commands: list[Words]) -> None:
        steps: list[tuple[int, str | Command]] = [*EVENTS, *[(0, command) for command in in_transactions(commands)]]
        redis8_oracle.compare_clients(
            [*steps, (0, "CONFIG SET notify-keyspace-events g"), (0, "DEBUG SET-ACTIVE-EXPIRE 1")],
            normalise=dict.fromkeys({command[0].upper() for command in commands if command}, events_of),
        )

    check(2, compare)


def events_of(reply: bytes) -> bytes:
    """Only the events: the test above compares the replies."""
    return reply if reply.startswith(b"*4\r\n$8\r\npmessage\r\n") else b""


class Logging:
    """A server and its append-only file."""

    def __init__(self, connection: Connection, file: Path) -> None:
        self.call = connection
        self._file = file

    def run(self, commands: list[Words]) -> tuple[bytes, list[Words]]:
        """Run the commands; return the digest of all data and the logged commands."""
        self.call.pipeline([[b"SELECT", b"0"], [b"FLUSHALL"]])
        start = self._file.stat().st_size
        self.call.pipeline(commands)
        digest = self.call(b"DEBUG", b"DIGEST")
        decoder = RequestDecoder()
        decoder.feed(self._file.read_bytes()[start:])
        logged: list[Words] = []
        while (command := decoder.next()) is not None:
            logged.append(command)
        return digest, logged


@pytest.fixture(scope="module")
def logging_servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Logging, Logging]]:
    """Redis 8.8 and ours."""
    with reference_server("redis8", "--appendonly", "yes", "--appendfsync", "no") as theirs:
        folder = tmp_path_factory.mktemp("ours")
        ours = DiskServer(folder, None, appendonly="yes", appendfsync="always").load()
        name = Path("appendonlydir") / "appendonly.aof.1.incr.aof"
        yield Logging(theirs.connect(), theirs.folder / name), Logging(OurConnection(ours), folder / name)


@pytest.mark.timeout(7200)
@pytest.mark.parametrize("family", FAMILIES)
def test_logged_random_commands_give_the_same_data(logging_servers: tuple[Logging, Logging], check) -> None:
    theirs, ours = logging_servers

    def compare(commands: list[Words]) -> None:
        prepared = in_transactions(commands)
        for source, target in ((theirs, ours), (ours, theirs)):
            digest, logged = source.run(prepared)
            target.call.pipeline([[b"SELECT", b"0"], [b"FLUSHALL"]])
            replies = target.call.pipeline(logged)
            refused = [pair for pair in zip(logged, replies, strict=True) if pair[1].startswith(b"-")]
            assert not refused, (commands, refused)
            assert target.call(b"DEBUG", b"DIGEST") == digest, (commands, logged)

    check(3, compare)


@pytest.mark.timeout(7200)
@pytest.mark.parametrize("family", FAMILIES)
def test_payloads_after_random_commands_are_restored_in_both_directions(redis8_oracle: Peer, check) -> None:
    """DUMP of one server is restored by the other with the same digest."""

    def compare(commands: list[Words]) -> None:
        for source, target in (
            (redis8_oracle.theirs, redis8_oracle.ours),
            (redis8_oracle.ours, redis8_oracle.theirs),
        ):
            sender, receiver = source.connect(), target.connect()
            sender.pipeline([[b"FLUSHALL"], *in_transactions(commands)])
            receiver(b"FLUSHALL")
            for key in KEYS:
                reply = sender(b"DUMP", key)
                if reply == b"$-1\r\n":
                    continue
                payload = reply.split(b"\r\n", 1)[1][:-2]
                assert receiver(b"RESTORE", key, b"0", payload) == b"+OK\r\n", (source.name, key, payload, commands)
                sender(b"PERSIST", key)
                asked = (b"DEBUG", b"DIGEST-VALUE", key)
                assert receiver(*asked) == sender(*asked), (source.name, key, payload, commands)
            sender.close()
            receiver.close()

    check(7, compare)
