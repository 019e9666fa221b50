"""The slices of snapshots without a fork, the commands that wait for them, and values that cannot be saved."""

import pytest

from keyspace.views import Stepped, new_server, run_all
from miniredis.dispatch.forkless import POLL_S
from miniredis.dispatch.gates import GATE_SNAPSHOT
from miniredis.formats.large_values import MAX_COPIED_BYTES
from miniredis.modules.api import ItemWriter
from miniredis.testing.memory import MemoryServer
from modules.sample import Tally

BITMAP = f"SETBIT bits {8 * MAX_COPIED_BYTES + 9} 1"


def test_only_writers_of_a_huge_bitmap_wait_until_it_is_saved() -> None:
    server = new_server()
    client, writer = server.connect(), server.connect()
    run_all(client, ["SET text a", "SELECT 5", BITMAP])
    run_all(writer, ["SELECT 5"])
    stepped = Stepped(server)
    assert client.call(b"GETBIT", b"bits", b"0") == b":0\r\n"
    assert stepped.snapshot.extra_bytes() == 0
    assert writer.call(b"SETBIT", b"bits", b"0", b"1") == b""
    server.advance(POLL_S)
    assert writer.received() == b""
    stepped.check()
    server.advance(POLL_S)
    assert writer.received() == b":0\r\n"


def test_a_delayed_command_can_block_and_is_checked_with_its_arguments() -> None:
    server = new_server()
    client, reader = server.connect(), server.connect()
    run_all(client, [BITMAP, "ACL SETUSER ann on nopass +@all ~list ~bits"])
    run_all(reader, ["AUTH ann x"])
    stepped = Stepped(server)
    assert reader.call(b"BLMOVE", b"list", b"bits", b"LEFT", b"LEFT", b"0") == b""
    stepped.check()
    server.advance(POLL_S)
    run_all(client, ["DEL bits", "RPUSH list a"])
    assert reader.received() == b"$1\r\na\r\n"


def test_delayed_writes_are_not_run_after_the_final_save() -> None:
    server = new_server()
    client = server.connect()
    run_all(client, [BITMAP])
    stepped = Stepped(server)
    client.call(b"DEL", b"bits")
    stepped.snapshot.close()
    server.engine.give_up_postponed()
    assert server.clock.wait_s() is None and server.engine.keyspace.total_keys() == 1


def test_a_script_changes_a_huge_bitmap_at_once() -> None:
    server = new_server()
    run_all(server.connect(), [BITMAP])
    stepped = Stepped(server)
    run_all(server.connect(), [[b"EVAL", b"return redis.call('SETBIT', 'bits', 16000000, 1)", b"0"]])
    stepped.check()


def test_a_write_without_a_connection_does_not_wait() -> None:
    server = new_server()
    client = server.connect()
    run_all(client, [BITMAP, "MULTI", "SETBIT bits 0 1"])
    stepped = Stepped(server)
    client.session.context.may_block = False
    assert client.call(b"EXEC") == b"*1\r\n:0\r\n"
    stepped.check()


def test_a_complete_snapshot_can_be_cancelled_before_its_bytes_are_taken() -> None:
    server = new_server()
    run_all(server.connect(), ["SET a 1"])
    snapshot, other = Stepped(server).snapshot, Stepped(server)
    while not snapshot.view.is_done:
        snapshot.step()
    snapshot.close()
    assert snapshot.failure == "it was cancelled"
    other.check()


def test_a_slice_ends_when_its_time_is_over() -> None:
    server = new_server()
    run_all(server.connect(), [BITMAP])
    snapshot = Stepped(server).snapshot
    snapshot.resume_ns = 0
    assert snapshot.run_slice(server.engine.time.monotonic_ns(), has_waiting_writers=False)
    assert snapshot.extra_bytes() < 100


def test_a_small_encoding_with_a_high_limit_is_saved_in_that_encoding() -> None:
    server = new_server()
    run_all(server.connect(), [[b"SADD", b"numbers", *[b"%d" % number for number in range(400)]]])
    Stepped(server).check()


@pytest.fixture
def broken(monkeypatch: pytest.MonkeyPatch) -> tuple[MemoryServer, Stepped]:
    def fail(self: Tally, items: ItemWriter) -> None:
        raise ValueError("no items")

    server = new_server()
    run_all(server.connect(), ["TALLY.ADD tally 1"])
    stepped = Stepped(server)
    monkeypatch.setattr(Tally, "save", fail)
    stepped.snapshot.resume_ns = 0
    return server, stepped


@pytest.mark.parametrize("commands", [[], ["TALLY.ADD tally 1"]])
def test_a_value_that_cannot_be_saved_fails_the_snapshot_and_no_command(
    broken: tuple[MemoryServer, Stepped], commands: list[str]
) -> None:
    server, stepped = broken
    run_all(server.connect(), commands)
    server.advance(POLL_S)
    assert stepped.snapshot.failure == "ValueError: no items"
    assert (
        not server.engine.admission.gates & GATE_SNAPSHOT and server.engine.keyspace.databases[0].table.guards is None
    )


def test_a_defect_of_a_reader_is_logged() -> None:
    server = new_server()
    snapshot = Stepped(server).snapshot
    snapshot.resume_ns = 0
    snapshot.on_output = lambda: print(1 // 0)
    server.advance(POLL_S)
    assert "a snapshot failed" in server.logged[-1][1]
