"""The replication backlog and its readers, in step or behind."""

from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from miniredis.dispatch.clients.session import Session
from miniredis.formats.aof import encode_command
from miniredis.keyspace.write_record import FOR_FILE, FOR_REPLICAS, Replay
from miniredis.replication.backlog import BLOCK_BYTES, Backlog, Reader
from miniredis.testing.memory import MemoryServer
from replication.world import SilentPort


def new_session(port: SilentPort) -> Session:
    return MemoryServer().engine.own_session(port)


def reader_at(backlog: Backlog, offset: int) -> tuple[Reader, SilentPort]:
    port = SilentPort()
    reader = Reader(new_session(port), offset)
    backlog.add(reader)
    return reader, port


def in_step():
    """A backlog that is part of an engine, and its only reader."""
    delivery = MemoryServer().engine.delivery
    reader, port = reader_at(backlog := Backlog(1000, 0, delivery), 0)
    backlog.fetch(reader, 100)
    return delivery, backlog, reader, port


def everything(backlog: Backlog) -> bytes:
    return backlog.read(backlog.start, 1 << 30)


def test_appended_commands_are_preceded_by_select_when_the_database_changes():
    backlog = Backlog(1000, 0)
    backlog.append(0, [b"SET", b"k", b"v"], b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n")
    backlog.append(0, [b"DEL", b"k"], None)
    backlog.append(9, [b"DEL", b"k"], None)
    assert everything(backlog) == (
        b"*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n"
        b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n"
        b"*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n"
        b"*2\r\n$6\r\nSELECT\r\n$1\r\n9\r\n"
        b"*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n"
    )
    assert backlog.db_index() == 9


def test_a_block_is_appended_between_multi_and_exec():
    backlog = Backlog(1000, 0)
    backlog.append_block([Replay(1, [b"A"], None), Replay(2, [b"B"], b"*1\r\n$1\r\nB\r\n")])
    assert everything(backlog) == (
        b"*2\r\n$6\r\nSELECT\r\n$1\r\n1\r\n*1\r\n$5\r\nMULTI\r\n*1\r\n$1\r\nA\r\n"
        b"*2\r\n$6\r\nSELECT\r\n$1\r\n2\r\n*1\r\n$1\r\nB\r\n*1\r\n$4\r\nEXEC\r\n"
    )
    backlog.append_block([Replay(2, [b"A"], None)])
    assert everything(backlog).endswith(b"EXEC\r\n*1\r\n$5\r\nMULTI\r\n*1\r\n$1\r\nA\r\n*1\r\n$4\r\nEXEC\r\n")


def test_select_is_written_again_after_forget_database():
    backlog = Backlog(1000, 0)
    backlog.append(0, [b"A"], None)
    backlog.forget_database()
    assert backlog.db_index() == -1
    before = backlog.end
    backlog.append(0, [b"A"], None)
    assert backlog.read(before, 1000).startswith(b"*2\r\n$6\r\nSELECT")


def test_a_reader_in_step_receives_the_same_bytes_without_a_copy():
    backlog = Backlog(1000, 0)
    reader, port = reader_at(backlog, 0)
    backlog.fetch(reader, 100)
    assert reader.in_step
    piece = b"x" * 50
    backlog.write(piece)
    backlog.write(b"y")
    assert reader.session.out[0] is piece
    assert port.woken == 1  # once in a turn
    assert backlog.unread_bytes(reader) == 0
    backlog._check()


def test_commands_of_one_turn_are_sent_to_readers_together():
    delivery, backlog, reader, port = in_step()
    backlog._db_index = 0
    delivery.gathers = True
    backlog.append(0, [b"SET", b"a", b"1"], None)
    backlog.append_block([Replay(0, [b"DEL", b"a"], None), Replay(0, [b"DEL", b"b"], None)])
    assert (reader.session.out, port.woken) == ([], 0)
    assert backlog.end == 27 + 15 + 2 * 20 + 14
    backlog._check()
    delivery.gathers = False
    backlog.send_collected()
    assert len(reader.session.out) == port.woken == 1
    backlog.append(0, [b"DEL", b"c"], None)
    assert len(reader.session.out) == 2, "outside of a turn nothing waits"
    assert b"".join(reader.session.out) == everything(backlog)


def test_long_and_short_commands_are_sent_in_order():
    delivery, backlog, reader, _ = in_step()
    backlog._db_index = 0
    delivery.gathers = True
    commands = [[b"SET", b"a", b"1"], [b"SET", b"b", b"x" * 20_000], [b"SET", b"c", b"3"]]
    for argv in commands:
        backlog.append(0, argv, None)
    backlog.send_collected()
    assert b"".join(reader.session.out) == b"".join([encode_command(argv) for argv in commands])


def test_a_reader_that_falls_behind_within_a_turn_misses_nothing():
    delivery, backlog, reader, port = in_step()
    port.unread = 1
    delivery.gathers = True
    backlog.append(0, [b"SET", b"a", b"1"], None)
    backlog.append(0, [b"SET", b"b", b"2"], None)
    backlog.send_collected()
    assert not reader.in_step
    assert backlog.unread_bytes(reader) == backlog.end
    backlog.append(0, [b"SET", b"c", b"3"], None)
    while not reader.in_step:
        backlog.fetch(reader, 10)
    assert b"".join(reader.session.out) == everything(backlog)


def test_a_reader_with_a_slow_peer_falls_behind_and_catches_up():
    backlog = Backlog(100, 0)
    reported: list[str] = []
    backlog.on_behind = lambda: reported.append("behind")
    reader, port = reader_at(backlog, 0)
    backlog.fetch(reader, 100)
    port.unread = 1
    for number in range(2000):
        backlog.write(b"%040d" % number)
    assert reported == ["behind"]
    assert not reader.in_step
    assert backlog.unread_bytes(reader) == 80000
    assert backlog.start == 0, "what it has not read stays, whatever the size"
    backlog._check()
    port.unread = 0
    while not reader.in_step:
        backlog.fetch(reader, 10000)
    assert b"".join(reader.session.out) == b"".join(b"%040d" % number for number in range(2000))
    backlog.trim()
    assert backlog.start > 0
    backlog._check()


def test_bytes_beyond_the_size_are_dropped_when_no_reader_needs_them():
    backlog = Backlog(20000, 500)
    assert backlog.holds(500)
    assert not backlog.holds(499)
    for _ in range(100):
        backlog.write(b"z" * 1000)
    assert backlog.end == 100500
    assert 20000 <= backlog.kept_bytes() <= 20000 + 2 * 17000
    assert not backlog.holds(500)
    assert backlog.holds(backlog.end)
    assert not backlog.holds(backlog.end + 1)
    backlog.resize(1000)
    assert backlog.kept_bytes() <= 2 * 17000, "the last block and what follows it"
    backlog._check()


def test_a_removed_reader_keeps_no_bytes():
    backlog = Backlog(10, 0)
    reader, _ = reader_at(backlog, 0)
    for _ in range(100):
        backlog.write(b"z" * 1000)
    backlog.remove(reader)
    backlog.remove(reader)
    backlog.trim()
    assert backlog.kept_bytes() < 40000


def test_reading_at_the_end_returns_nothing():
    backlog = Backlog(10, 7)
    assert backlog.read(7, 100) == b""


@given(
    st.lists(st.tuples(st.integers(0, 4), st.integers(1, 30000), st.booleans()), max_size=60), st.integers(1, 100_000)
)
@pytest.mark.slow
def test_every_reader_receives_the_whole_stream_in_order(steps: list[tuple[int, int, bool]], size: int):
    delivery = MemoryServer().engine.delivery
    backlog = Backlog(size, 0, delivery)
    backlog._db_index = 0
    readers = [reader_at(backlog, 0) for _ in range(2)]
    stream = b""
    for action, amount, stuck in steps:
        if action == 3:
            stream += encode_command([b"x" * amount])
            delivery.gathers = stuck
            backlog.append(0, [b"x" * amount], None)
        elif action == 4:
            backlog.send_collected()
        elif action == 0:
            piece = bytes([len(stream) % 251]) * amount
            stream += piece
            backlog.write(piece)
        else:
            reader, port = readers[action - 1]
            port.unread = int(stuck)
            if not stuck and not reader.in_step:
                backlog.fetch(reader, amount)
                backlog.trim()
        backlog._check()
    backlog.send_collected()
    for reader, _ in readers:
        while not reader.in_step:
            backlog.fetch(reader, 1000)
        assert b"".join(reader.session.out) == stream


def test_the_backlog_refuses_commands_for_the_file_only():
    backlog = Backlog(1000, 0)
    assert backlog.concerns(FOR_REPLICAS) and not backlog.concerns(FOR_FILE)


def test_a_backlog_that_continues_a_history_holds_only_what_it_can_read():
    first, text = 80_805, Random(1).randbytes(2 * BLOCK_BYTES)
    backlog = Backlog(20_000, first)
    for at in range(0, len(text), 1000):
        backlog.write(text[at : at + 1000])
        backlog.trim()
        assert everything(backlog) == text[backlog.start - first : backlog.end - first]
