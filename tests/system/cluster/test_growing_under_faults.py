"""A cluster with min-sync-replicas grows from 3+3 nodes to 4+4 and shrinks back, while nodes are killed and stopped."""

import signal
import time
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from random import Random
from threading import Event

import pytest
import redis
from redis.crc import key_slot

from system.nodes import TIMEOUT_MS, NodeProcess, Nodes, kill, run_cli, until

ROUNDS = 10
OPTIONS = ("--min-sync-replicas", "1", "--appendonly", "yes", "--search-on-timeout", "fail")
#: What each of the first three shards lends to the fourth: a quarter of its slots at once, and one slot key by key.
RANGES = ((1, 1365), (5462, 6826), (10924, 12288))
SINGLE_SLOTS = (0, 5461, 10923)
#: A slot that stays, by which a shard's primary is found.
HOME_SLOTS = (5000, 10000, 16000)
DOCUMENTS = 600
WRITERS = 4
PATIENCE_S = 180


def call(port: int, *words: object, asking: bool = False) -> object:
    """The reply, or the exception.  A command is never repeated."""
    link = redis.Connection(host="127.0.0.1", port=port, socket_timeout=15, decode_responses=True, protocol=2)
    try:
        for command in [("ASKING",)] * asking + [words]:
            link.send_command(*command)
            reply = link.read_response()
    except redis.RedisError as problem:
        return problem
    finally:
        link.disconnect()
    return reply


def patiently(condition, what: str) -> None:
    """Asks seldom, to leave the processor to the nodes."""
    until(lambda: condition() or time.sleep(0.2), what, PATIENCE_S)


class Trial(Nodes):
    def __init__(self) -> None:
        super().__init__([NodeProcess(*OPTIONS) for _ in range(6)], 1)
        self.chance = Random(1)
        self.ids = {node: node.id() for node in self.processes}
        self.counts: Counter[str] = Counter()
        self.ending = Event()
        self.routes: dict[int, int] = {}
        self.acknowledged: dict[str, list[str]] = defaultdict(list)
        tags = [next(tag for tag in range(10**6) if key_slot(b"%d" % tag) == slot) for slot in SINGLE_SLOTS]
        self.keys = [f"list:{number}" for number in range(60)] + [f"{{{tag}}}{n}" for tag in tags for n in range(8)]

    # -- clients

    def routed(self, command: str, key: str, *words: object) -> object:
        slot = key_slot(key.encode())
        port, asking = self.routes.pop(slot, None) or self.chance.choice(self.processes[:6]).port, False
        for _ in range(4):
            reply = call(port, command, key, *words, asking=asking)
            if not isinstance(reply, redis.exceptions.AskError):
                break
            port, asking = reply.port, not isinstance(reply, redis.exceptions.MovedError)
        if not asking and not isinstance(reply, Exception):
            self.routes[slot] = port
        return reply

    def write(self, writer: int) -> None:
        number = 0
        while not self.ending.wait(0.08):
            number += 1
            key, value = self.chance.choice(self.keys), f"{writer}:{number}"
            if isinstance(self.routed("RPUSH", key, value), int):
                self.acknowledged[key].append(value)

    def found(self, node: NodeProcess) -> object:
        return call(node.port, "FT.SEARCH", "documents", "*", "LIMIT", 0, 0, "TIMEOUT", 5000)

    def search(self) -> None:
        while not self.ending.wait(0.3):
            reply = self.found(self.chance.choice(self.processes[:6]))
            outcome = "refused" if isinstance(reply, Exception) else "exact" if reply == [DOCUMENTS] else "inexact"
            self.counts[f"{outcome} searches"] += 1

    # -- the operator

    def owner(self, slot: int, asked: NodeProcess | None = None) -> NodeProcess | None:
        ranges = call((asked or self.processes[0]).port, "CLUSTER", "SLOTS")
        ports = [each[2][1] for each in ranges if each[0] <= slot <= each[1]] if isinstance(ranges, list) else []
        return next((node for node in self.processes if node.port in ports), None)

    def has_settled(self, slot: int, owner: NodeProcess, asked: NodeProcess) -> bool:
        """A claim alone is not enough: a target that was killed before SETSLOT NODE replied may lose it again."""
        if self.owner(slot, asked) is not owner:
            return False
        nodes = call(asked.port, "CLUSTER", "NODES")
        return isinstance(nodes, str) and f"[{slot}-" not in nodes

    def is_healthy(self) -> bool:
        for node in self.processes:
            info = str(call(node.port, "INFO", "replication")) + str(call(node.port, "CLUSTER", "INFO"))
            if not all(line in info for line in ("sync_available:1", "sync_witness:1", "cluster_state:ok")):
                return False
        return True

    def primary(self, shard: int) -> NodeProcess | None:
        if shard < 3:
            return self.owner(HOME_SLOTS[shard])
        return next((node for node in self.processes[6:] if "sync_state:primary" in str(call(node.port, "INFO"))), None)

    def strike(self, *primaries: NodeProcess) -> None:
        """Kill or stop the source or the target, for less or for more than an election needs."""
        victim = self.chance.choice(primaries)
        time.sleep(self.chance.choice([0, 0.01, 0.03, 0.1]) * self.chance.random())
        lasts_s = self.chance.choice([0.2, 2]) * TIMEOUT_MS / 1000
        if self.chance.random() < 0.5:
            self.counts["kills"] += 1
            kill(victim)
            time.sleep(lasts_s)
            victim.start_again()
        else:
            self.counts["stops"] += 1
            victim.process.send_signal(signal.SIGSTOP)
            time.sleep(lasts_s)
            victim.process.send_signal(signal.SIGCONT)

    def send_range(self, source: NodeProcess, target: NodeProcess, lender: int) -> None:
        call(source.port, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *RANGES[lender], "NODE", self.ids[target])

    def send_keys(self, source: NodeProcess, target: NodeProcess, lender: int) -> None:
        """The steps of redis-cli --cluster reshard, up to the first that fails."""
        slot = SINGLE_SLOTS[lender]
        for node, state, other in ((target, "IMPORTING", source), (source, "MIGRATING", target)):
            if call(node.port, "CLUSTER", "SETSLOT", slot, state, self.ids[other]) != "OK":
                return
        while keys := call(source.port, "CLUSTER", "GETKEYSINSLOT", slot, 3):
            words = ("MIGRATE", "127.0.0.1", target.port, "", 0, 60_000, "REPLACE", "KEYS")
            if not isinstance(keys, list) or call(source.port, *words, *keys) != "OK":
                return
        for node in (target, source):
            if call(node.port, "CLUSTER", "SETSLOT", slot, "NODE", self.ids[target]) != "OK":
                return

    def move(self, pool: ThreadPoolExecutor, origin: int, destination: int) -> None:
        lender = min(origin, destination)
        struck = self.chance.choice([self.send_keys, self.send_range, self.send_range])
        for send, slot in ((self.send_keys, SINGLE_SLOTS[lender]), (self.send_range, RANGES[lender][0])):

            def has_arrived(send=send, slot=slot) -> bool:
                source, target = self.primary(origin), self.primary(destination)
                if target is not None and all(self.has_settled(slot, target, node) for node in self.processes):
                    return True
                if source is not None and target is not None:
                    send(source, target, lender)
                return False

            patiently(self.is_healthy, "the cluster does not recover")
            ends = self.primary(origin), self.primary(destination)
            if send == struck and None not in ends:
                striking = pool.submit(self.strike, *ends)
                send(*ends, lender)
                striking.result()
            patiently(has_arrived, f"slot {slot} does not arrive")
            self.counts["migrations"] += 1

    def add_shard(self) -> None:
        primary, replica = new = [NodeProcess(*OPTIONS) for _ in range(2)]
        self.processes += new
        for node in new:
            node.wait_ready()
            self.ids[node] = node.id()
            self.check()
            role = ["--cluster-slave", "--cluster-master-id", self.ids[primary]] if node is replica else []
            run_cli("--cluster", "add-node", node.address, self.processes[0].address, *role)
            patiently(
                lambda node=node: all(self.ids[node] in each.cli("CLUSTER", "NODES") for each in self.processes[:7]),
                "the new node is not known",
            )

    def remove_shard(self) -> None:
        # redis-cli leaves out nodes with that flag, and each node clears it only when its own next ping is answered.
        patiently(
            lambda: not any(",fail" in node.cli("CLUSTER", "NODES") for node in self.processes), "a node stays failed"
        )
        for node in sorted(self.processes[6:], key=lambda node: "master" in node.cli("ROLE")):
            run_cli("--cluster", "del-node", self.processes[0].address, self.ids[node])
            self.processes.remove(node)
            self.note_log(node)
            node.remove()

    def note_log(self, node: NodeProcess) -> None:
        assert "Traceback" not in node.output, node.output[-3000:]
        self.counts["elections"] += node.output.count("Failover election won")

    def verify(self) -> None:
        patiently(self.is_healthy, "the cluster does not recover")
        for key in self.keys:
            expected = set(self.acknowledged[key])

            def is_complete(key=key, expected=expected) -> bool:
                stored = self.routed("LRANGE", key, 0, -1)
                if isinstance(stored, list):
                    assert not expected - set(stored), f"{key} has lost acknowledged writes"
                    assert len(stored) == len(set(stored))
                return isinstance(stored, list)

            patiently(is_complete, f"{key} is not served")
        patiently(lambda: all(self.found(node) == [DOCUMENTS] for node in self.processes), "searches are wrong")


@pytest.mark.nightly
@pytest.mark.timeout(3600)
def test_growing_and_shrinking_under_faults_loses_no_acknowledged_write(count) -> None:
    trial = Trial()
    with ThreadPoolExecutor(WRITERS + 2) as pool:
        try:
            patiently(trial.is_healthy, "the groups do not form")
            assert call(trial.processes[0].port, "FT.CREATE", "documents", "SCHEMA", "n", "NUMERIC") == "OK"
            for number in range(DOCUMENTS):
                patiently(lambda n=number: trial.routed("HSET", f"document:{n}", "n", n) in (0, 1), "no write")
            clients = [pool.submit(trial.search), *[pool.submit(trial.write, each) for each in range(WRITERS)]]
            for _ in range(ROUNDS):
                trial.add_shard()
                for shard in range(3):
                    trial.move(pool, shard, 3)
                trial.verify()
                for shard in range(3):
                    trial.move(pool, 3, shard)
                trial.verify()
                trial.remove_shard()
                print(dict(trial.counts), flush=True)
            trial.ending.set()
            for client in clients:
                client.result()
            trial.verify()
            for node in trial.processes:
                trial.note_log(node)
        except AssertionError:
            for node in trial.processes:
                print(node.address, call(node.port, "CLUSTER", "NODES"), node.output[-2500:], sep="\n")
            raise
        finally:
            trial.ending.set()
            trial.remove()
    acknowledged = sum(map(len, trial.acknowledged.values()))
    print(f"{ROUNDS} rounds, {acknowledged} acknowledged writes, none lost:", dict(trial.counts))
    assert acknowledged > 100 * ROUNDS
    count("kills", trial.counts["kills"])
