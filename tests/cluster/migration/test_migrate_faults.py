"""MIGRATE with a fault at one command after the other: each key stays, or arrives whole."""

from itertools import count

import pytest

from keyspace.views import run_all
from miniredis.cluster.migration import long_queues
from miniredis.cluster.migration.moving import TargetLinks
from miniredis.formats import large_values
from miniredis.testing.memory import MemoryServer
from simulation.cluster_invariants import leftover

from cluster.migration.proxy import OK, Pair, Proxy, call, keys_of, send

pytestmark = pytest.mark.medium
REFUSED = b"-ERR Target instance replied with error: "
REPLIES = {"error": b"-OOM no room\r\n", "no right": b"-NOPERM no\r\n", "garbage": b"?\r\n"}
QUEUE = b"{a}queue"


@pytest.fixture(autouse=True)
def short_queues_go_in_pieces(monkeypatch):
    monkeypatch.setattr(long_queues, "LONG_BYTES", -1)
    monkeypatch.setattr(long_queues, "REQUEST_COMMANDS", 2)
    monkeypatch.setattr(large_values, "STEP_ELEMENTS", 4)


def resharding() -> Pair:
    pair = Pair()
    assert call(pair.target, f"CLUSTER SETSLOT 15495 IMPORTING {pair.source.id.decode()}") == OK
    pair.write(f"CLUSTER SETSLOT 15495 MIGRATING {pair.target.id.decode()}")
    return pair


def values_of(server: MemoryServer) -> dict:
    """Value, whether it expires, and mark of BLESS.  MIGRATE sends the remaining time, so the expiry itself shifts."""
    return {key: (value[0], value[1] > 0, value[2]) for (_, key), value in keys_of(server).items()}


@pytest.mark.parametrize("fault", [*REPLIES, "reset", "eviction", "rival"])
@pytest.mark.parametrize(("is_cluster", "option"), [(True, ""), (True, "REPLACE"), (False, ""), (False, "COPY")])
def test_no_fault_loses_a_key_and_ok_means_that_all_have_arrived(fault, is_cluster, option):
    proxy = resharding() if is_cluster else Proxy({7001: MemoryServer(), 7002: MemoryServer()})
    source, target = proxy.servers
    here, there = source.connect(), target.connect()
    links = source.engine.parts.get(TargetLinks)
    filling = ["FLUSHALL", "CONFIG SET list-max-listpack-size 4", "SET {a} v EX 999", "RPUSH {a}queue" + " x" * 17]
    filling += ["BLESS SET {a} NO-EVICT", "BLESS SET {a}queue NO-EVICT"] * is_cluster
    filling += ["EXPIRE {a}queue 999"] * bool(option)
    if is_cluster:  # a slot that is migrating takes no new keys
        filling = [
            "CLUSTER SETSLOT 15495 STABLE",
            *filling,
            f"CLUSTER SETSLOT 15495 MIGRATING {proxy.target.id.decode()}",
        ]
    struck = []

    def strike(relay):
        if len(proxy.passed) < at:
            return proxy.before(b"", strike)
        struck.append(relay.commands[0][0])
        database = target.engine.keyspace.databases[0]
        if fault == "eviction":
            for key in database.table.keys_with_prefix(QUEUE + b":migrating:"):
                database.remove(key)
        elif fault == "rival" and not database.table.contains(QUEUE):
            database.set_key(QUEUE, b"rival")
        return relay.reset() if fault == "reset" else REPLIES.get(fault)

    for at in count():
        run_all(here, filling)
        run_all(there, ["FLUSHALL"])
        before, client = values_of(source), source.connect()
        proxy.passed.clear()
        struck.clear()
        proxy.before(b"", strike)
        client.run([b"MIGRATE", b"127.0.0.1", b"7002", b"", b"0", b"0", *option.encode().split(), b"KEYS", *before])
        proxy.until(lambda client=client: not client.is_idle())
        reply, left, arrived, command = client.received(), values_of(source), values_of(target), b"".join(struck)
        for key, value in before.items():
            may_lack_mark = (fault, command) == ("no right", b"BLESS") or (fault in REPLIES and command == b"ASKING")
            has_arrived = arrived.get(key) in (value, *[(*value[:2], False)] * may_lack_mark)
            assert left.get(key) == value or (has_arrived and option != "COPY"), (at, command)
            assert reply != OK or (has_arrived and (key in left) == (option == "COPY")), (at, command)
        assert reply.startswith((OK, b"-ERR", b"-IOERR"))
        if fault == "no right" and command in (b"EXISTS", b"RPUSH", b"LLEN", b"BLESS"):
            assert reply == OK, "RESTORE is enough"
        if fault == "rival" and option != "REPLACE" and command in (b"EXISTS", b"RPUSH", b"LLEN"):
            assert b"BUSYKEY" in reply
        assert sum(bool(each.connected) for each in proxy.relays) == links.kept_count()
        links.stop()  # so that each round sends the same commands
        proxy.step()
        if not struck:
            break
    assert reply == OK and proxy.count(b"^PEXPIRE") > 2, "the queue goes in several requests"


@pytest.mark.parametrize(
    ("setup", "options", "error"),
    [
        ("CLUSTER SETSLOT 15495 STABLE", "", b"MOVED"),
        ("CONFIG SET requirepass secret", "", b"NOAUTH"),
        ("ACL SETUSER guest on >secret +select", "AUTH2 guest secret", b"NOPERM"),
    ],
)
def test_a_key_that_the_target_refuses_stays(setup, options, error):
    pair = resharding()
    assert call(pair.target, setup) == OK
    client = send(pair.source, f"MIGRATE 127.0.0.1 7002 {{a}} 0 1000 {options}")
    pair.run(0.1)
    assert client.received().startswith(REFUSED + error)
    assert call(pair.source, "GET {a}") == b"$4\r\nword\r\n"


def test_migrate_keeps_its_timeout():
    pair = resharding()
    client = send(pair.source, "MIGRATE 127.0.0.1 7002 {a} 0 200")
    pair.catch(b"RESTORE")
    pair.run(0.16)
    assert client.received() == b""
    pair.run(0.1)
    assert client.received().startswith(b"-IOERR error or timeout reading")
    assert call(pair.source, "APPEND {a} s") == b":5\r\n"


def test_a_primary_whose_last_slot_has_moved_key_by_key_joins_the_target():
    pair = Pair()
    pair.write("CONFIG SET cluster-allow-replica-migration yes")
    assert pair.order("0 15494 15496 16000") == OK
    pair.until(lambda: not leftover(pair.source) and not leftover(pair.target))
    assert call(pair.target, f"CLUSTER SETSLOT 15495 IMPORTING {pair.source.id.decode()}") == OK
    pair.write(f"CLUSTER SETSLOT 15495 MIGRATING {pair.target.id.decode()}", "MIGRATE 127.0.0.1 7002 {a} 0 1000")
    pair.run(0.1)
    assert pair.source.view.myself.is_primary
    for node in (pair.source, pair.target):
        assert call(node, f"CLUSTER SETSLOT 15495 NODE {pair.target.id.decode()}") == OK
    assert pair.source.replication.primary == ("127.0.0.1", 7002)
