"""CLUSTER MIGRATION fetches slots from other nodes; TRIMSLOTS deletes keys of slots that the node does not serve."""

import pytest

from miniredis.config.config import Config
from miniredis.dispatch.replay import LogReplay
from miniredis.formats.aof import AofReader
from miniredis.resp.encoder import encode_command
from miniredis.testing.memory import MemoryServer

from cluster.harness import MemoryNode, formed, nodes_of
from cluster.migration.test_moving import MemoryLinks
from cluster.migration.test_slot_migration import short_requests  # noqa: F401
from oracle.grammar import parse

KEY = b"{06S}%d"  # of slot 0


class Fetching:
    """The second node fetches slots of the first."""

    def __init__(self, keys: int = 10) -> None:
        self.joined = formed(3, 1)
        self.source, self.target, self.third, *_ = nodes_of(self.joined)
        self.requests = MemoryLinks(self.source.server)
        self.target.engine.parts.add(self.requests)
        self.transfers = MemoryLinks(self.target.server)
        self.source.engine.parts.add(self.transfers)
        for number in range(keys):
            self.source.call("SET", KEY % number, "v")

    def begin(self, *ranges: int) -> bytes:
        reply = parse(self.target.call("CLUSTER", "MIGRATION", "IMPORT", *(ranges or (0, 99))))
        assert isinstance(reply, bytes)
        self.target.server.advance(0)
        if self.requests.asked:
            self.requests.answer()  # the question which server it is
        return reply

    def finish(self) -> None:
        while self.requests.asked or self.transfers.asked:
            for links in (self.requests, self.transfers):
                if links.asked:
                    links.answer()
            self.source.server.run_woken()
            self.target.server.run_woken()
        self.joined.run(1)


def status(node: MemoryNode, *which: object) -> list[dict[bytes, object]]:
    reply = parse(node.call("CLUSTER", "MIGRATION", "STATUS", *(which or ("ALL",))))
    assert isinstance(reply, list)
    return [dict(zip(flat[::2], flat[1::2], strict=True)) for flat in reply]


def test_migration_import_moves_slots_with_their_keys() -> None:
    fetching = Fetching(500)
    task = fetching.begin(0, 9, 20, 20)
    [before] = status(fetching.target, "ID", task)
    assert (before[b"state"], before[b"slots"], before[b"end_time"]) == (b"connecting", b"0-9 20-20", -1)
    fetching.finish()
    [shown] = status(fetching.target)
    assert shown[b"id"] == task and len(task) == 40
    assert (shown[b"operation"], shown[b"state"], shown[b"last_error"]) == (b"import", b"completed", b"")
    assert (shown[b"source"], shown[b"dest"]) == (fetching.source.id, fetching.target.id)
    [sent] = status(fetching.source, "ID", task)
    assert (sent[b"operation"], sent[b"state"], sent[b"retries"]) == (b"migrate", b"completed", 0)
    assert fetching.target.view.myself.ranges == ((0, 9), (20, 20), (5461, 10921))
    assert fetching.target.call("GET", KEY % 499) == b"$1\r\nv\r\n"
    assert fetching.source.call("DBSIZE") == b":0\r\n"
    assert status(fetching.target, "ID", "other") == []


def test_a_failed_import_is_retried_until_it_is_cancelled() -> None:
    fetching = Fetching()
    task = fetching.begin()
    fetching.requests.asked.pop().fail()
    [shown] = status(fetching.target)
    assert (shown[b"state"], shown[b"retries"]) == (b"failed", 1)
    assert shown[b"last_error"] == b"The connection to the source broke"
    fetching.target.server.advance(1.1)
    assert status(fetching.target)[0][b"state"] == b"connecting"
    assert fetching.target.call("CLUSTER", "MIGRATION", "CANCEL", "ID", "other") == b":0\r\n"
    assert fetching.target.call("CLUSTER", "MIGRATION", "CANCEL", "ID", task) == b":1\r\n"
    assert fetching.target.call("CLUSTER", "MIGRATION", "CANCEL", "ALL") == b":0\r\n"
    [shown] = status(fetching.target)
    assert (shown[b"state"], shown[b"last_error"]) == (b"canceled", b"Cancelled due to user request")
    fetching.target.server.advance(5)
    assert status(fetching.target)[0][b"state"] == b"canceled"


def test_a_cancelled_import_refuses_a_source_that_has_accepted_its_request() -> None:
    fetching = Fetching()
    task = fetching.begin()
    fetching.requests.answer()
    assert fetching.target.call("CLUSTER", "MIGRATION", "CANCEL", "ID", task) == b":1\r\n"
    while fetching.transfers.asked:
        fetching.transfers.answer()
    [shown] = status(fetching.source)
    assert (shown[b"state"], shown[b"last_error"]) == (b"failed", b"The target refused: ERR The import was cancelled")
    assert fetching.source.call("GET", KEY % 0) == b"$1\r\nv\r\n"


@pytest.mark.medium
def test_an_import_without_an_answer_is_retried() -> None:
    fetching = Fetching()
    fetching.source.engine.parts.add(MemoryLinks(None))
    fetching.begin()
    fetching.requests.answer()
    assert status(fetching.target)[0][b"state"] == b"wait-rdbchannel"
    fetching.joined.run(10.1)
    assert status(fetching.target)[0][b"state"] == b"failed"
    fetching.source.engine.parts.add(fetching.transfers)
    fetching.joined.run(1.1)
    fetching.finish()
    assert status(fetching.target)[0][b"state"] == b"completed"


def test_a_cancelled_import_changes_nothing() -> None:
    fetching = Fetching(1000)
    fetching.begin()
    fetching.requests.answer()
    for _ in range(3):
        fetching.transfers.answer()
    assert status(fetching.target)[0][b"state"] == b"accumulate-buffer"
    assert fetching.target.call("CLUSTER", "MIGRATION", "CANCEL", "ALL") == b":1\r\n"
    fetching.finish()
    assert fetching.source.call("DBSIZE") == b":1000\r\n"
    assert fetching.target.call("DBSIZE") == b":0\r\n"
    assert fetching.source.view.owners[0] is fetching.source.view.myself
    assert status(fetching.source)[0][b"state"] == b"failed"


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    ("words", "problem"),
    [
        ("IMPORT 0", "wrong number of arguments for 'cluster|migration' command"),
        ("IMPORT 0 1 2", "wrong number of arguments for 'cluster|migration' command"),
        ("IMPORT 0 16384", "Invalid or out of range slot"),
        ("IMPORT 9 8", "start slot number 9 is greater than end slot number 8"),
        ("IMPORT 0 9 9 9", "Slot 9 specified multiple times"),
        ("IMPORT 0 9 16000 16000", "slots belong to different source nodes"),
        ("IMPORT 6000 6000", "this node is already the owner of the slot range"),
        ("STATUS SOME", "unknown argument"),
        ("STATUS ID", "wrong number of arguments for 'cluster|migration' command"),
        ("CANCEL ALL 1", "wrong number of arguments for 'cluster|migration' command"),
        ("EXPORT 1 2", "unknown argument"),
    ],
)
def test_migration_import_refuses_slots_that_cannot_be_fetched(words: str, problem: str) -> None:
    target = nodes_of(formed(3))[1]
    assert target.call("CLUSTER", "MIGRATION", *words.split()) == f"-ERR {problem}\r\n".encode()


def test_a_replica_imports_no_slots() -> None:
    replica = nodes_of(formed(2, 1))[3]
    assert replica.call("CLUSTER", "MIGRATION", "IMPORT", 0, 0) == b"-ERR slot migration not allowed on replica.\r\n"


def test_only_one_import_runs_at_a_time() -> None:
    fetching = Fetching()
    fetching.begin()
    again = ["CLUSTER", "MIGRATION", "IMPORT"]
    assert fetching.target.call(*again, 99, 100) == b"-ERR overlapping import exists for slot range: 99-100\r\n"
    assert fetching.target.call(*again, 200, 201) == b"-ERR another ASM task is already in progress\r\n"
    fetching.requests.asked.pop().fail()
    fetching.begin(200, 201)
    fetching.finish()
    assert [shown[b"state"] for shown in status(fetching.target)] == [b"completed", b"canceled"]


def test_trimslots_deletes_keys_of_slots_of_other_nodes() -> None:
    joined = formed(3)
    node = nodes_of(joined)[1]
    mine = b"{450}"  # of slot 5462
    for key in (KEY % 1, KEY % 2, mine):
        node.engine.keyspace.databases[0].set_key(key, b"v")
    assert node.call("TRIMSLOTS", "RANGES", 1, 5462, 5462) == b"-ERR the slot 5462 is served by this node\r\n"
    assert node.call("TRIMSLOTS", "RANGES", 2, 0, 5) == b"-ERR invalid number of ranges\r\n"
    assert node.call("TRIMSLOTS", "SLOTS", 1, 0, 5) == b"-ERR missing ranges argument\r\n"
    assert node.call("TRIMSLOTS", "RANGES", "x", 0, 5) == b"-ERR value is not an integer or out of range\r\n"
    assert node.call("TRIMSLOTS", "RANGES", 1, 0, 5) == b"+OK\r\n"
    node.server.advance(0)
    assert node.call("DBSIZE") == b":1\r\n"


def test_trimslots_in_a_log_works_without_cluster_mode() -> None:
    server = MemoryServer(Config())
    client = server.connect()
    client.call(b"SET", KEY % 1, b"v")
    client.call(b"SET", b"{450}", b"v")
    assert client.call(b"TRIMSLOTS", b"RANGES", b"1", b"0", b"5") == (
        b"-ERR This instance has cluster support disabled\r\n"
    )
    log = AofReader()
    log.feed(encode_command([b"TRIMSLOTS", b"RANGES", b"1", b"0", b"5"]))
    LogReplay(server.engine).run(log, 1)
    assert client.call(b"KEYS", b"*") == b"*1\r\n$5\r\n{450}\r\n"
