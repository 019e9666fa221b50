"""The buffer of commands to be logged, and the output that is held until they are written."""

import pytest

from miniredis.dispatch.log_buffer import LogBuffer
from miniredis.formats.aof import encode_command
from miniredis.keyspace.write_record import Replay
from replication.world import SilentPort

from commands.recording import attach_log


class UnheldLog(LogBuffer):
    """A log that holds no output."""

    def settle(self) -> None:
        self.release(self.appended)


def test_select_is_logged_before_the_first_command_of_a_database() -> None:
    log = LogBuffer()
    log.append(0, [b"SET", b"a", b"1"], b"raw request")
    log.append(0, [b"DEL", b"a"], None)
    log.append(2, [b"DEL", b"b"], None)
    text = log.take()
    assert text.startswith(b"*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\nraw request*2\r\n$3\r\nDEL\r\n")
    assert text.count(b"SELECT") == 2 and log.appended == len(text)
    log.forget_database()
    log.append(2, [b"DEL", b"b"], None)
    assert log.take().startswith(b"*2\r\n$6\r\nSELECT\r\n$1\r\n2\r\n")


def test_a_block_is_logged_as_a_transaction() -> None:
    log = LogBuffer()
    log.append_block([Replay(0, [b"DEL", b"a"], None), Replay(0, [b"DEL", b"b"], None)])
    text = log.take()
    assert text.startswith(b"*1\r\n$5\r\nMULTI\r\n") and text.endswith(b"*1\r\n$4\r\nEXEC\r\n")
    log.put_back(text)
    log.append(0, [b"DEL", b"c"], None)
    assert log.take().startswith(text)


def test_output_is_held_until_the_log_before_it_is_released() -> None:
    log = LogBuffer()
    first, second = SilentPort(), SilentPort()
    assert not log.is_behind()
    log.append(0, [b"DEL", b"a"], None)
    log.hold(first)
    early = log.appended
    log.append(0, [b"DEL", b"b"], None)
    log.hold(second)
    log.hold(second)
    assert log.is_behind() and first.is_held
    log.release(early)
    assert (first.woken, second.woken) == (1, 0) and not first.is_held
    log.release(log.appended)
    assert second.woken == 1 and not log.is_behind()
    log.release(log.appended)


def test_the_base_class_cannot_settle() -> None:
    with pytest.raises(AssertionError):
        LogBuffer().settle()


def test_released_bytes_count_as_durable_by_default() -> None:
    log = LogBuffer()
    log.append(0, [b"A"], None)
    assert log.durable() == 0
    log.release(log.appended)
    assert log.durable() == log.appended


def test_long_and_short_commands_are_logged_in_order() -> None:
    log = LogBuffer()
    commands = [[b"SET", b"a", b"1"], [b"SET", b"b", b"x" * 20_000], [b"SET", b"c", b"3"]]
    assert log.is_empty()
    log.forget_database()
    for argv in commands:
        log.append(0, argv, None)
    assert not log.is_empty()
    assert log.gathered_bytes() == log.appended
    text = log.take()
    assert text.endswith(b"".join([encode_command(argv) for argv in commands]))
    assert log.appended == len(text)
    assert log.gathered_bytes() == 0


def test_publish_is_not_logged(server):
    log = attach_log(server, UnheldLog())
    client = server.connect()
    for line in (b"PUBLISH c m", b"MULTI", b"SET k v", b"PUBLISH c m", b"EXEC"):
        client.call(*line.split())
    assert log.take() == b"*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n"


def test_serving_a_blocked_client_after_exec_logs_only_its_pop(server):
    log = attach_log(server, UnheldLog())
    waiting, client = server.connect(), server.connect()
    waiting.send(b"BLPOP l 0\r\n")
    for line in (b"MULTI", b"RPUSH l a", b"EXEC"):
        client.call(*line.split())
    assert log.take().endswith(b"*3\r\n$5\r\nRPUSH\r\n$1\r\nl\r\n$1\r\na\r\n*2\r\n$4\r\nLPOP\r\n$1\r\nl\r\n")


def test_a_log_without_a_file_has_no_sync_to_wait_for() -> None:
    calls = []
    LogBuffer().after_sync(lambda: calls.append("done"))
    assert calls == ["done"]
