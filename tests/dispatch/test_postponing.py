"""A postponed request runs like any other, in the turn of its own client, whichever rule has postponed it."""

import pytest

from miniredis.dispatch.calls import calls_of
from miniredis.dispatch.gates import GATE_CLUSTER
from miniredis.dispatch.routing import Directory, Routing, ask_once
from miniredis.keyspace.slots import COMING, SLOTS
from miniredis.testing.faults import TRUNCATE, FaultRule
from miniredis.testing.memory import MemoryServer
from stepping import ask, replies, send


class Obstacle:
    """Postpones writes to the key `k` of database 0."""

    def __init__(self, kind):
        self.server = MemoryServer()
        self.engine = engine = self.server.engine
        self.client = self.server.connect()
        self.begin, self._end = {
            "pause": (lambda: engine.pause.begin(60_000, writes_only=True), engine.pause.end),
            "held key": (lambda: engine.held_keys.hold(0, [b"k"]), lambda: engine.held_keys.release(0, [b"k"])),
        }[kind]
        self.begin()

    def end(self):
        self._end()
        self.server.end_turn()


@pytest.fixture(params=["pause", "held key"])
def obstacle(request):
    return Obstacle(request.param)


def test_a_paused_write_does_not_run_within_the_transaction_that_ends_the_pause():
    obstacle = Obstacle("pause")
    other = obstacle.server.connect()
    send(obstacle.client, "INCR k")
    send(other, "MULTI", "EXISTS k", "CLIENT UNPAUSE", "EXISTS k", "EXEC")
    assert replies(other)[-1][::2] == [0, 0]
    obstacle.server.end_turn()
    assert replies(obstacle.client) == [1]


def test_requests_keep_their_places_if_they_are_woken_in_vain(obstacle):
    clients = [obstacle.server.connect() for _ in range(4)]
    for client in clients[:3]:
        send(client, "INCR k")
    obstacle._end()
    obstacle.begin()
    send(clients[3], "INCR k")
    obstacle.server.end_turn()
    obstacle.end()
    assert [replies(client) for client in clients] == [[1], [2], [3], [4]]


def test_asking_is_spent_when_the_command_runs(obstacle):
    class Elsewhere(Directory):
        def owner(self, slot, session):
            return b"127.0.0.1:1"

    engine = obstacle.engine
    routing = Routing(engine.clients, engine.admission, engine.delivery, engine.held_keys, Elsewhere())
    routing.learn(bytearray([COMING]) * SLOTS, is_up=True)
    engine.admission.rules[GATE_CLUSTER] = engine.admission.slot_rule = routing
    engine.admission.gates |= GATE_CLUSTER
    ask_once(obstacle.client.session)
    send(obstacle.client, "INCR k", "INCR k")
    obstacle.end()
    first, second = replies(obstacle.client)
    assert first == 1 and second.code() == b"MOVED"


def test_reply_skip_is_spent_when_the_command_runs(obstacle):
    send(obstacle.client, "CLIENT REPLY SKIP", "INCR k", "INCR k")
    obstacle.end()
    assert replies(obstacle.client) == [2]


def test_a_postponed_command_is_logged_and_counted_once(obstacle):
    client = obstacle.client
    ask(client, "CONFIG SET commandlog-reply-larger-than 500 commandlog-request-larger-than 500")
    send(client, [b"EVAL", b"return ARGV[1]", b"0", bytes(600)])
    assert replies(client) == []
    obstacle.end()
    assert replies(client) == [bytes(600)]
    assert [ask(client, f"COMMANDLOG LEN LARGE-{kind}") for kind in ("REQUEST", "REPLY")] == [1, 1]
    assert b"cmdstat_eval:calls=1," in ask(client, "INFO commandstats")


def test_the_request_of_a_killed_client_does_not_run(obstacle):
    other = obstacle.server.connect()
    send(obstacle.client, "INCR k")
    obstacle._end()
    send(other, f"CLIENT KILL ID {obstacle.client.session.id}")
    assert replies(other) == [1]
    obstacle.server.end_turn()
    assert ask(other, "EXISTS k") == 0


def test_an_injected_fault_meets_the_reply_of_a_postponed_request(obstacle):
    FaultRule(obstacle.engine).add(TRUNCATE, 2, "INCR", None, 1, 1)
    send(obstacle.client, "INCR k")
    obstacle.end()
    assert obstacle.client.received() == b":1" and obstacle.client.is_closed


@pytest.mark.parametrize(("before", "within", "waits"), [(1, 0, True), (0, 1, False)])
def test_a_transaction_touches_the_keys_of_the_database_that_it_selects(before, within, waits):
    client = Obstacle("held key").client
    send(client, f"SELECT {before}", "MULTI", f"SELECT {within}", "INCR k", "EXEC")
    assert client.session.is_done() != waits


def test_a_held_key_does_not_postpone_a_caller_that_cannot_wait():
    obstacle = Obstacle("held key")
    obstacle.client.session.context.may_block = False
    assert ask(obstacle.client, "INCR k") == 1


def test_the_keys_of_a_transaction_include_those_of_its_conditions():
    client = (server := MemoryServer()).connect()
    send(client, "MULTI", "INCR k")
    argv = b"EXEC IFEQ guard 1".split()
    calls = calls_of(client.session, server.engine.commands.find(argv), argv)
    assert [call.named_keys() for call in calls] == [[b"guard"], [b"k"]]


def test_a_read_that_updates_its_key_waits_for_a_held_key():
    obstacle = Obstacle("held key")
    send(obstacle.client, "CF.COMPACT k")
    assert replies(obstacle.client) == []
    obstacle.end()
    assert "not found" in str(replies(obstacle.client))


@pytest.mark.parametrize("flush", ["FLUSHALL", "FLUSHDB"])
def test_a_flush_waits_for_a_held_key(flush):
    obstacle = Obstacle("held key")
    send(obstacle.client, flush)
    assert replies(obstacle.client) == []
    obstacle.end()
    assert len(replies(obstacle.client)) == 1
