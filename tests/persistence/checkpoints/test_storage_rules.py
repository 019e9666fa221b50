"""The rules on which the data in segments depends.  `make mutants` runs these tests, so each must be very fast."""

import pytest

from miniredis.data_folder.disk import Disk
from miniredis.keyspace.segments import merging
from miniredis.keyspace.segments.key_list import DELETION
from persistence.harness import FaultyDisk


class Storage:
    """A server with one database in use, whose merges the test chooses."""

    def __init__(self, begin, monkeypatch):
        self._begin, self._monkeypatch = begin, monkeypatch
        self.server = begin(disk=FaultyDisk(), auto_aof_rewrite_percentage="0")
        self.rewriter, self.checkpoints = self.server.persistence.rewriter, self.server.persistence.checkpoints
        self.run = self.server.client().run
        self.table = self.server.engine.keyspace.databases[0].table

    def save(self, *rounds):
        """Write a checkpoint after each round of commands."""
        for lines in rounds:
            for line in lines.split(";"):
                self.run(line)
            self.rewriter.begin()
            self.rewriter.finish()
        return self.table.backing

    def merge(self, *places):
        choices = [[], [self.table.backing.segments[place] for place in places]]
        with self._monkeypatch.context() as patch:
            patch.setattr(merging, "choose", lambda *_: choices.pop())
            self.rewriter.finish_checkpoints()
        self.checkpoints.is_closing = False

    def tombstones(self):
        return sum(segment.states.count(DELETION) for segment in self.table.backing.segments)

    def files(self):
        self.checkpoints.review(is_busy=False)
        return len(list(self.server.folder.glob("appendonlydir/*.seg.aof")))

    def survives_a_kill(self):
        self.server.persistence.check_invariants()
        return self._begin("copy").digest() == self.server.digest()


@pytest.fixture
def storage(begin, monkeypatch):
    monkeypatch.setattr(Disk, "sync", lambda self, descriptor: None)
    monkeypatch.setattr(Disk, "sync_folder", lambda self, path: None)
    return Storage(begin, monkeypatch)


def test_only_a_saved_value_that_no_command_holds_leaves_memory(storage):
    backing = storage.save("RPUSH held a; RPUSH free a; RPUSH changed a")
    storage.run("RPUSH changed b")
    storage.table.get(b"held")
    assert [backing.cool(storage.table, key) for key in (b"held", b"changed", b"free")] == [False, False, True]
    assert storage.table.address(b"free") and not storage.table.address(b"held")


def test_a_change_in_place_reaches_the_next_checkpoint(storage):
    storage.save("RPUSH list a", "RPUSH list b")
    storage.run("RPUSH list c")
    storage.rewriter.begin()
    storage.run("RPUSH list d")
    storage.rewriter.finish()
    storage.table.backing.note_change(b"missing")
    assert storage.table.backing.changed.keys() == [b"list"]
    storage.save("PING")
    assert storage.survives_a_kill()


def test_the_keys_of_a_cancelled_checkpoint_are_in_the_next(storage):
    storage.save("SET a 1")
    storage.run("SET a 2")
    storage.rewriter.begin()
    storage.rewriter.cancel()
    storage.save("SET b 1")
    assert storage.survives_a_kill()


def test_only_a_key_with_a_record_gets_a_tombstone(storage):
    backing = storage.save("SET saved 1", "DEL saved; SET passing 1; DEL passing")
    assert (storage.tombstones(), backing.changed.size()) == (1, 0)


def test_nothing_is_merged_while_the_tail_builds_on_replaced_records(storage):
    backing = storage.save("RPUSH list a")
    storage.run("RPUSH list b")
    storage.checkpoints.spill(storage.server.engine.keyspace)
    assert merging.choose(backing, 1000, False, -1) == []
    storage.save("PING")
    assert merging.choose(backing, 1000, False, -1) == backing.segments[:1]


@pytest.mark.parametrize(
    ("rounds", "merged", "tombstones"),
    [
        (["SET a 1", "DEL a; SET b 1"], [1], 1),
        (["SET a 1", "SET a 2", "DEL a"], [1, 2], 1),
        (["SET a 1", "DEL a; SET b 1"], [0, 1], 0),
        (["SET a 1", "DEL a", "SET a 2"], [1], 0),
        (["SET a 1", "DEL a", "SET b 1", "SET b 2"], [0, 1], 0),
    ],
)
def test_a_merge_keeps_a_tombstone_only_while_an_older_record_would_return(storage, rounds, merged, tombstones):
    storage.save(*rounds)
    storage.merge(*merged)
    assert storage.tombstones() == tombstones and storage.survives_a_kill()


def test_a_merge_keeps_the_record_on_which_the_tail_builds_and_drops_a_replaced_one(storage):
    storage.save("RPUSH list a; SET text old; SET kept 1", "SET text new")
    storage.run("RPUSH list b")
    storage.merge(0)
    assert storage.files() == 2 and storage.survives_a_kill()


def test_a_merged_segment_stays_for_its_readers(storage):
    (segment,) = storage.save("SET a 1").segments
    segment.readers = 1
    storage.merge(0)
    assert storage.files() == 2
    segment.readers = 0
    assert storage.files() == 1


def test_a_merged_segment_stays_while_the_manifest_lists_it(storage):
    storage.save("SET a 1")
    storage.server.disk.fails = lambda number, name: name == "rename"
    storage.merge(0)
    assert storage.files() == 2 and storage.survives_a_kill()


def test_flushed_segments_stay_until_a_checkpoint_has_replaced_them(storage):
    storage.save("SET a 1")
    del storage.table
    storage.run("MOVE a 1")
    storage.run("FLUSHDB")
    assert storage.files() == 1 and storage.survives_a_kill()
    storage.rewriter.begin()
    storage.rewriter.finish()
    assert storage.files() == 1 and storage.survives_a_kill()


def test_flushed_segments_that_no_manifest_lists_are_deleted_at_once(storage):
    del storage.table
    storage.run("SET a 1")
    storage.checkpoints.spill(storage.server.engine.keyspace)
    assert storage.files() == 1
    storage.run("FLUSHDB")
    assert storage.files() == 0


def test_a_merge_gives_a_value_the_expiry_of_its_retiming(storage):
    backing = storage.save(f"SET a {'x' * 200}", "EXPIRE a 999")
    assert backing.expiries.recorded.size() == 1
    storage.merge(0)
    assert backing.expiries.is_empty() and storage.survives_a_kill()


def test_consumed_pages_stay_while_the_manifest_has_a_head_that_lists_them(storage):
    store = storage.checkpoints.store
    store.paged_bytes = 10
    storage.save(f"CONFIG SET hot-memory 1mb list-max-listpack-size 2; RPUSH list {'item ' * 20}")
    (segment,) = store.pages.segments
    storage.run("LPOP list 10")
    storage.checkpoints.spill(storage.server.engine.keyspace)
    storage.files()
    assert segment.dead_bytes == 0
    storage.save("PING")
    storage.checkpoints.review(is_busy=True)
    assert segment.dead_bytes == 0
    storage.files()
    assert segment.dead_bytes > 0 and storage.survives_a_kill()


def test_the_pages_of_a_key_that_never_got_a_record_are_freed(storage):
    store = storage.checkpoints.store
    store.paged_bytes = 10
    storage.save("CONFIG SET hot-memory 1mb")
    storage.run(f"SET text {'x' * 200}")
    storage.server.disk.fails = lambda number, name: name == "sync"
    storage.checkpoints.spill(storage.server.engine.keyspace)
    storage.server.disk.fails = lambda number, name: False
    assert store.cache.unwritten
    assert not storage.save("DEL text").paged.by_key and storage.files() == 0
