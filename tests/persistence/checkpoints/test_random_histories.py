"""Random commands between all steps of checkpoints, merges, spills and snapshots, beside a server without files."""

from random import Random

import pytest

from miniredis.keyspace.segments import merging
from miniredis.keyspace.segments.key_list import CHANGED, FIRST_KIND, weight_at
from miniredis.keyspace.segments.segment import LOCATION, record_of
from miniredis.testing.memory import MemoryServer

COMMANDS = [
    "SET s{0} {2}", "SET s{0} {3}", "SET s{0} {2} EXAT 1800009999", "APPEND s{0} {1}", "GET s{0}",
    "MGET s{0} h{1} s{1} s{0}",
    "DEL s{0} l{1}", "DEL h{0} z{1} s{1}", "EXPIRE h{0} 9999", "PERSIST s{0}", "RENAME s{0} s{1}", "RENAME l{0} l{1}",
    "RPUSH l{0} {2}", "RPUSH l{0} {4}", "LMOVE l{0} l{1} LEFT RIGHT", "HSET h{0} f{1} {2}", "HGET h{0} f{1}",
    "HEXPIRE h{0} 9999 FIELDS 1 f{1}", "ZADD z{0} {1} m{1}", "ZADD z{0} {4}", "ZUNIONSTORE z{0} 2 z{1} z1", "TYPE z{0}",
    "OBJECT ENCODING z{0}", "OBJECT ENCODING s{0}", "XADD x{0} 1-* f {1}", "MOVE s{0} 1", "MOVE l{0} 0",
    "COPY h{0} h{1} DB 2 REPLACE", "SELECT 0", "SELECT 0", "SELECT 1", "SELECT 2", "DBSIZE", "BLESS SET s{0} NO-EVICT",
    "BLESS GET s{0}", "JSON.SET j{0} $ [1]", "JSON.ARRAPPEND j{0} $ {1}", "SET " + "k" * 1100 + " {1}",
    "MULTI; LPOP l{0}; HINCRBY h{1} n 1; GET s{1}; EXEC",
]  # fmt: skip
#: With tiny blocks and pages, these work on both sides of their borders.
PAGED_COMMANDS = [
    "RPUSH l{0} {5}", "LPUSH l{0} {5}", "LPOP l{0}", "RPOP l{0}", "LPOP l{0} {6}", "RPOP l{0} {1}",
    "LTRIM l{0} {1} -{6}", "LSET l{0} {6} {2}", "LREM l{0} -{1}{1} {6}", "LREM l{0} {1} {6}",
    "LINSERT l{0} AFTER {6} {1}", "LRANGE l{0} {1} -{6}", "LINDEX l{0} -{6}", "LPOS l{0} {6} RANK -2 COUNT {1}",
    "COPY l{0} l{1} DB 1 REPLACE", "LLEN l{0}", "; ".join(["XADD x{0} 1-* f {2}"] * 12),
    "XADD x{0} MAXLEN ~ {6} 1-* g {1}", "XDEL x{0} 1-{6} 1-{1}", "XTRIM x{0} MINID 1-{1}",
    "XTRIM x{0} MAXLEN {6} ACKED", "XTRIM x{0} MINID ~ 1-{6} LIMIT 5", "XRANGE x{0} 1-{1} 1-{6}",
    "XREVRANGE x{0} 1-{6} - COUNT 7", "XGROUP CREATE x{0} g 0; XREADGROUP GROUP g c COUNT 9 STREAMS x{0} >",
    "XACK x{0} g 1-{1} 1-{6}", "XPENDING x{0} g", "XINFO STREAM x{0}", "XINFO GROUPS x{0}", "RENAME x{0} x{1}",
    "EXPIREAT s{0} 19000000{6}", "EXPIREAT l{0} 19000000{6}", "PERSIST l{0}", "EXPIRETIME s{0}", "EXPIRETIME l{0}",
    "SADD t{0} {4}", "SMOVE t{0} t{1} {6}", "ZINCRBY z{0} 1 {6}", "ZPOPMIN z{0}", "ZRANGE z{0} 0 3",
    "SETBIT s{0} {6} 1",
]  # fmt: skip
RARE = ["FLUSHDB", "SWAPDB 0 1", "SWAPDB 1 2", "SWAPDB 0 3"]


def check_counts(server):
    for database, backing in server.persistence.checkpoints.store.current():
        table = database.table
        cold = [address for key in table.keys_with_prefix(b"") if (address := table.address(key))]
        warm = [address for _, address in backing.warm.items()]
        changed = [address for _, address in backing.changed.items() if address]
        assert len(cold) + len(warm) + len(table.compare(backing.changed, wanted=True)) == table.size()
        assert backing.cold_weight == sum(weight_at(each, LOCATION) for each in cold)
        assert backing.warm_weight == sum(weight_at(each, LOCATION) for each in warm)
        assert backing.live_bytes == sum(backing.segment_of(each).bytes_of(each) for each in cold + warm)
        assert backing.changed_bytes == sum(backing.segment_of(each).bytes_of(each) for each in changed)
        assert all(backing.segment_of(each).states[record_of(each)] == CHANGED for each in changed)
        assert sum(state >= FIRST_KIND for each in backing.segments for state in each.states) == len(cold + warm) + len(
            backing.expiries.recorded
        )


def seeds():
    yield pytest.param(0, 400)
    yield from (pytest.param(seed, 1500, marks=pytest.mark.slow) for seed in range(1, 3))
    yield from (pytest.param(seed, 3000, marks=pytest.mark.nightly) for seed in range(3, 60))


@pytest.mark.parametrize("has_pages", [False, True])
@pytest.mark.parametrize(("seed", "steps"), list(seeds()))
def test_replies_and_files_are_those_of_a_server_in_memory(begin, monkeypatch, seed, steps, has_pages):
    random = Random(seed)

    def choose(backing, *_):
        """Any choice must be correct."""
        is_allowed = merging.may_merge(backing) and random.random() < 0.3
        return [each for each in backing.segments if is_allowed and random.random() < 0.3]

    def read_cached(disk, *place):
        """The system's answer would depend on the file system and on the machine's free memory."""
        return disk.read_at(*place) if random.random() < 0.3 else None

    monkeypatch.setattr("miniredis.data_folder.disk.Disk.read_cached", read_cached)
    monkeypatch.setattr("miniredis.persistence.checkpoints.checkpoints.merging.choose", choose)
    monkeypatch.setattr("miniredis.persistence.checkpoints.checkpoints.segment_bytes", lambda size: 3000)
    options = {"hot_memory": "0" if seed % 2 else "20000"}
    model, commands, keys = MemoryServer(), COMMANDS, 6
    if has_pages:
        monkeypatch.setattr("miniredis.persistence.checkpoints.checkpoints.PAGED_BYTES", 50)
        blocks = {"list-max-listpack-size": "3", "stream-node-max-entries": "2"}
        options, commands, keys = (
            {"hot_memory": "20000" if seed % 2 else "1mb", **blocks},
            COMMANDS + 2 * PAGED_COMMANDS,
            2,
        )
        for name, size in blocks.items():
            model.connect().call(b"CONFIG", b"SET", name.encode(), size.encode())
    model.engine.config.assign("enable-debug-command", b"yes")
    model.set_wall_ms(1_800_000_000_000)
    server = saved = None
    for _ in range(steps):
        if server is None:
            server, saved = begin(**options).stepwise(), None
            persistence, clients = server.persistence, [model.connect(), server.connect()]
        draw = random.random()
        if draw < 0.5:
            numbers = " ".join(map(str, range(random.choice([2, 2, 2, 700]))))
            words = random.randrange(keys), random.randrange(6), random.randbytes(40).hex(), "ab" * 400, numbers
            words += " ".join(map(str, range(60))), random.randrange(10, 50)
            for line in random.choice(RARE if draw < 0.01 else commands).format(*words).split("; "):
                expected, found = [client.call(*line.encode().split()) for client in clients]
                while not found:
                    server.step(random)
                    found = clients[1].received()
                assert found == expected, line
        elif draw < 0.93:
            for _ in range(random.choice([1, 1, 9])):
                server.step(random)
        elif draw < 0.975:
            persistence.rewriter.is_scheduled = True
            persistence.rewriter.advance()
        elif draw < 0.98:
            persistence.checkpoints.spill(server.engine.keyspace)
        elif draw < 0.983:
            persistence.rewriter.cancel()
        elif draw < 0.993:
            check_counts(server)
            persistence.snapshots.poll()
            if persistence.snapshots.child is None:
                if saved is not None:
                    assert begin("copy", appendonly="no", appenddirname="none").digest() == saved, server.logged[-3:]
                saved = clients[0].call(b"DEBUG", b"DIGEST")
                assert clients[1].call(random.choice([b"SAVE", b"BGSAVE", b"BGSAVE"])).startswith(b"+")
        else:  # a kill
            assert not [line for level, line in server.logged if level == "warning" and "dump.rdb" not in line]
            for path in sorted(server.folder.glob("appendonlydir/*.keys")):
                if random.random() < 0.1 and b"raw" not in path.read_bytes():
                    path.unlink()
            assert begin("copy", aof_checkpoints="no").digest() == clients[0].call(b"DEBUG", b"DIGEST")
            server = None
    assert begin("copy").digest() == clients[0].call(b"DEBUG", b"DIGEST")
