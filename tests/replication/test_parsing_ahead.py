"""The decoder in C parses several commands of a primary at once.  The offset still counts them one by one."""

from itertools import accumulate

import pytest

from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.replication.stream import PrimaryStream
from miniredis.resp.encoder import encode_command
from miniredis.testing.memory import MemoryServer
from native_build import build_native

pytestmark = pytest.mark.interpreted

#: Lengths of one to four digits, and an inline command, which C leaves to Python.
COMMANDS = [encode_command([b"SET", b"k%d" % number, b"x" * number**2]) for number in range(50)]
COMMANDS[40] = b"SET inline 1\r\n"


@pytest.fixture
def stream(tmp_path, monkeypatch):
    monkeypatch.setattr("miniredis.resp.decoder.split_requests", build_native("bytework", tmp_path).split_requests)
    engine = MemoryServer().engine
    return PrimaryStream(engine, engine.connect(ClientConnection()), 0, lambda data: None, lambda word, offset: None)


@pytest.mark.parametrize("piece", [100, 5000, 100_000])
def test_each_command_moves_the_offset_to_its_own_end(stream, piece):
    sent, offsets, passed = b"".join(COMMANDS), [], []
    stream.engine.timer.on_call.append(lambda *call: offsets.append(stream.applied))
    stream.pass_on = passed.append
    for start in range(0, len(sent), piece):
        stream.feed(sent[start : start + piece])
        stream.proceed(3)
        assert b"".join(passed) == sent[: stream.applied]
    stream.proceed(100)
    assert offsets == list(accumulate(map(len, COMMANDS)))


def test_commands_that_were_parsed_behind_a_failing_one_do_not_count(stream):
    stream.feed(b"".join([*COMMANDS[:5], encode_command([b"LPOP", b"k1"]), *COMMANDS[5:]]))
    assert not stream.proceed(100)
    assert "WRONGTYPE" in stream.failure
    assert stream.applied == sum(map(len, COMMANDS[:5]))
