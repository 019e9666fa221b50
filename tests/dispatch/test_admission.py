"""Gates: which commands they refuse before they run, and which they let through."""

import pytest

from miniredis.commands.declaration import Command
from miniredis.dispatch import gates
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.rules import Rule
from miniredis.resp.errors import ReplyError


class Refusal(Rule):
    """Refuses every command that it checks."""

    def __init__(self, message: bytes) -> None:
        self.message = message

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        raise ReplyError(self.message)


class Redirection(Rule):
    """Replies instead of the command."""

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        return ReplyError(b"MOVED 1 127.0.0.1:7000")


@pytest.mark.parametrize(
    ("gate", "stopped", "reply", "passing"),
    [
        (gates.GATE_LOADING, b"GET k", b"-LOADING ", b"ECHO x"),
        (gates.GATE_REPLICA, b"SET k v", b"-READONLY ", b"GET k"),
        (gates.GATE_STALE, b"GET k", b"-MASTERDOWN ", b"ECHO x"),
        (gates.GATE_NO_AUTH, b"GET k", b"-NOAUTH ", b"QUIT"),
    ],
)
def test_each_gate_refuses_only_its_commands(gate, stopped, reply, passing, server, client):
    server.engine.admission.gates |= gate
    assert client.call(*stopped.split()).startswith(reply)
    assert not client.call(*passing.split()).startswith(reply)


@pytest.mark.parametrize("gate", [gates.GATE_ACL, gates.GATE_BUSY, gates.GATE_WRITES_REFUSED])
def test_the_rule_of_a_set_gate_can_refuse_a_command(gate, server, client):
    server.engine.admission.rules[gate] = server.engine.admission.acl_rule = Refusal(b"NOPE not today")
    server.engine.admission.gates |= gate
    assert client.call(b"SET", b"k", b"v") == b"-NOPE not today\r\n"


def test_a_rule_without_a_reply_lets_the_command_run(server):
    server.engine.admission.acl_rule = Rule()
    server.engine.admission.gates |= gates.GATE_ACL
    assert server.connect().call(b"PING") == b"+PONG\r\n"


def test_the_cluster_rule_can_reply_instead_of_the_command(server, client):
    for rule, reply in ((Redirection(), b"-MOVED 1 127.0.0.1:7000\r\n"), (Rule(), b"$-1\r\n")):
        server.engine.admission.rules[gates.GATE_CLUSTER] = server.engine.admission.slot_rule = rule
        server.engine.admission.gates |= gates.GATE_CLUSTER
        assert client.call(b"GET", b"k") == reply
        # The same when another gate is set too.
        server.engine.admission.gates |= gates.GATE_REPLICA
        assert client.call(b"GET", b"k") == reply
        server.engine.admission.gates &= ~gates.GATE_REPLICA


def test_writes_from_the_primary_pass_the_replica_gate(server):
    link = server.connect()
    link.session.gates |= gates.GATE_PRIMARY_LINK
    server.engine.admission.gates |= gates.GATE_REPLICA
    assert link.call(b"SET", b"k", b"v") == b"+OK\r\n"


def test_a_command_forbidden_in_transactions_aborts_exec(client):
    client.call(b"MULTI")
    assert client.call(b"CLIENT", b"REPLY", b"ON") == b"-ERR Command not allowed inside a transaction\r\n"
    assert client.call(b"EXEC").startswith(b"-EXECABORT")


def test_exec_is_refused_when_a_queued_command_would_be(server, client):
    client.call(b"MULTI")
    client.call(b"SET", b"k", b"v")
    client.call(b"GET", b"k")
    server.engine.admission.gates |= gates.GATE_REPLICA
    assert client.call(b"EXEC").startswith(b"-EXECABORT Transaction discarded because of: READONLY ")


def test_the_cluster_rule_can_reply_instead_of_a_queued_command(server, client):
    client.call(b"MULTI")
    client.call(b"GET", b"k")
    server.engine.admission.rules[gates.GATE_CLUSTER] = Redirection()
    session = client.session
    queued = session.queued[0]
    server.engine.admission.gates |= gates.GATE_CLUSTER
    reply = server.engine.call_queued(session, queued)
    assert isinstance(reply, ReplyError)


POLICIES = [
    *(f"allkeys-{way}" for way in ("lru", "lrm", "lfu", "random")),
    *(f"volatile-{way}" for way in ("lru", "lrm", "lfu", "random", "ttl")),
]


@pytest.mark.medium_after_first
@pytest.mark.parametrize("policy", POLICIES)
def test_eviction_keeps_memory_below_maxmemory_under_every_policy(policy, server, client):
    client.call(b"CONFIG", b"SET", b"maxmemory", b"50kb", b"maxmemory-policy", policy.encode())
    for number in range(1000):
        assert client.call(b"SET", b"k%d" % number, b"x" * 100, b"EX", b"1000") == b"+OK\r\n"
        client.call(b"GET", b"k0")
    assert server.engine.keyspace.keys_memory() < 51_300
    assert server.engine.keyspace.statistics.evicted > 500
    client.call(b"CONFIG", b"SET", b"maxmemory", b"0")
    assert not server.engine.admission.gates & gates.GATE_MEMORY


@pytest.mark.parametrize("policy", [b"allkeys-lrm", b"volatile-lrm"])
def test_lrm_policies_evict_by_last_modification_not_by_last_read(policy, server, client):
    client.call(b"CONFIG", b"SET", b"maxmemory-policy", policy, b"maxmemory-samples", b"64")
    for number in range(8):
        client.call(b"RPUSH", b"k%d" % number, b"x" * 1000)
        client.call(b"EXPIRE", b"k%d" % number, b"1000")
    server.advance(10)
    for number in range(1, 8):
        client.call(b"RPUSH", b"k%d" % number, b"x")
        client.call(b"PEXPIRE", b"k%d" % number, b"1000000")
    server.advance(10)
    client.call(b"LRANGE", b"k0", b"0", b"-1")
    assert client.call(b"OBJECT", b"IDLETIME", b"k0") == b":20\r\n"
    assert client.call(b"OBJECT", b"IDLETIME", b"k1") == b":10\r\n"
    client.call(b"CONFIG", b"SET", b"maxmemory", b"%d" % (server.engine.memory.used() - 1))
    client.call(b"PING")
    assert client.call(b"EXISTS", *[b"k%d" % number for number in range(1, 8)]) == b":7\r\n"
    assert client.call(b"EXISTS", b"k0") == b":0\r\n"


def test_leaving_an_lrm_policy_counts_reads_as_use_again(server, client):
    client.call(b"CONFIG", b"SET", b"maxmemory-policy", b"allkeys-lrm")
    client.call(b"SET", b"k", b"v")
    client.call(b"CONFIG", b"SET", b"maxmemory-policy", b"allkeys-lru")
    server.advance(10)
    client.call(b"GET", b"k")
    assert client.call(b"OBJECT", b"IDLETIME", b"k") == b":0\r\n"
    assert not server.engine.delivery.write_listeners


def test_nothing_is_evicted_while_data_is_loaded(server, client):
    """The rest of the append-only file may change any key, and deletes those that were evicted at that time."""
    client.call(b"CONFIG", b"SET", b"maxmemory", b"1kb", b"maxmemory-policy", b"allkeys-lru")
    server.engine.admission.gates |= gates.GATE_LOADING
    server.engine.keyspace.databases[0].put(b"k", b"x" * 5000)
    assert client.call(b"SET", b"other", b"v").startswith(b"-LOADING ")
    assert b"evicted_keys:0\r\n" in client.call(b"INFO", b"stats")
    server.engine.admission.gates &= ~gates.GATE_LOADING
    assert b"evicted_keys:1\r\n" in client.call(b"INFO", b"stats")


def test_noeviction_refuses_writes_and_allows_reads(client):
    client.call(b"RPUSH", b"l", b"x" * 5000)
    client.call(b"CONFIG", b"SET", b"maxmemory", b"5kb")
    assert client.call(b"SET", b"k", b"v").startswith(b"-OOM ")
    assert client.call(b"GET", b"k") == b"$-1\r\n"
    assert client.call(b"DEL", b"l") == b":1\r\n"
    assert client.call(b"SET", b"k", b"v") == b"+OK\r\n"


def test_exec_is_refused_without_memory_for_a_queued_write(server, client):
    client.call(b"MULTI")
    client.call(b"SET", b"k", b"v")
    other = server.connect()
    other.call(b"RPUSH", b"l", b"x" * 5000)
    other.call(b"CONFIG", b"SET", b"maxmemory", b"1kb")
    assert client.call(b"EXEC").startswith(b"-EXECABORT Transaction discarded because of: OOM ")


def test_one_command_evicts_a_limited_number_of_keys(server, client):
    for number in range(500):
        client.call(b"SET", b"k%d" % number, b"x" * 100)
    client.call(b"CONFIG", b"SET", b"maxmemory-policy", b"allkeys-random", b"maxmemory", b"1kb")
    before = server.engine.keyspace.databases[0].size()
    assert client.call(b"GET", b"none") == b"$-1\r\n"
    assert before - server.engine.keyspace.databases[0].size() == 128


def test_the_memory_count_follows_values_changed_in_place(server, client):
    client.call(b"CONFIG", b"SET", b"maxmemory", b"100mb")
    client.call(b"RPUSH", b"l", b"x")
    before = server.engine.keyspace.keys_memory()
    client.call(b"RPUSH", b"l", *[b"y" * 100] * 50)
    assert server.engine.keyspace.keys_memory() > before + 5000
    client.call(b"DEL", b"l")
    assert server.engine.keyspace.keys_memory() == 0


@pytest.mark.parametrize("command", [b"DEBUG SLEEP 0", b"MODULE LOAD x", b"MODULE LOADEX x", b"MODULE UNLOAD x"])
def test_commands_that_a_directive_forbids_abort_exec(command, client):
    client.call(b"MULTI")
    assert b" command not allowed. If the enable-" in client.call(*command.split())
    assert client.call(b"EXEC") == b"-EXECABORT Transaction discarded because of previous errors.\r\n"


def test_commands_that_a_directive_forbids_are_refused_before_authentication(server):
    server.connect().call(b"CONFIG", b"SET", b"requirepass", b"secret")
    client = server.connect()
    assert client.call(b"DEBUG", b"SLEEP", b"0").startswith(b"-ERR DEBUG command not allowed. ")
    server.engine.config.assign("enable-debug-command", b"yes")
    assert client.call(b"DEBUG", b"SLEEP", b"0") == b"-NOAUTH Authentication required.\r\n"


@pytest.mark.parametrize("command", [b"GET k", b"SET k v", b"DBSIZE", b"PUBLISH c x", b"EVAL x 0", b"FUNCTION FLUSH"])
def test_clients_that_use_monitor_cannot_use_keys_and_channels(command, client):
    client.call(b"MONITOR")
    assert client.call(*command.split()) == b"-ERR Replica can't interact with the keyspace\r\n"
    assert client.call(b"PING").startswith(b"+PONG\r\n")
    client.call(b"RESET")
    assert client.call(b"GET", b"k") == b"$-1\r\n"


def test_a_change_of_a_consumer_group_is_a_modification_under_an_lrm_policy(server, client):
    client.call(b"CONFIG", b"SET", b"maxmemory-policy", b"allkeys-lrm")
    client.call(b"XADD", b"s", b"1-1", b"f", b"v")
    client.call(b"XGROUP", b"CREATE", b"s", b"g", b"0")
    client.call(b"XREADGROUP", b"GROUP", b"g", b"c", b"STREAMS", b"s", b">")
    server.advance(10)
    assert client.call(b"XACK", b"s", b"g", b"2-2") == b":0\r\n"
    assert client.call(b"OBJECT", b"IDLETIME", b"s") == b":10\r\n"
    assert client.call(b"XACK", b"s", b"g", b"1-1") == b":1\r\n"
    assert client.call(b"OBJECT", b"IDLETIME", b"s") == b":0\r\n"
