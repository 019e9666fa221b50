"""A plugin (`-p values_on_disk`): each server in memory sends all its values to segments before each command.

A change that the store has missed is then lost, and whatever a record does not keep of a value shows in the replies.
"""

import pytest

from miniredis.dispatch.gates import GATE_DISK
from miniredis.dispatch.rules import Rule
from miniredis.keyspace.segments.key_list import KeyList
from miniredis.keyspace.segments.output import Output
from miniredis.keyspace.segments.pages.paged_form import PagedForm
from miniredis.keyspace.segments.segment import SegmentFile
from miniredis.keyspace.segments.store import SegmentStore
from miniredis.keyspace.view import KeyspaceView
from miniredis.persistence.checkpoints.gate import DiskGate
from miniredis.persistence.checkpoints.reserve import Reserve
from miniredis.persistence.checkpoints.room import Room
from miniredis.testing.memory import MemoryServer

#: So small that most collections are stored as pages, and the others still as records.
PAGED_BYTES = 150
#: The tests with these words in their names are not about what clients get from a value on disk.
NOT_FOR_DISK = (
    # These tests measure the memory of values, or hold an object that is replaced when its value returns.
    *("memory_count_follows", "structure_counts_with", "memory_uncounted", "size_of_a_document_follows"),
    *("provisional_and_then_a_tree", "unpacked_and_counted", "counted_with_the_width", "counts_with_what_it_allocates"),
    *("gives_their_room_back", "slow_memory_method", "memory_of_a_set_includes", "drops_hashes_without_an_expiry"),
    "value_that_cannot_be_saved",
    # Redis's formats lack the buffer of a t-digest, and the numbers and empty attributes of a vector set.
    *("redisbloom[tdigest", "vinfo_and_vlinks", "random_vector_set_commands"),
)


class SegmentInMemory(SegmentFile):
    def __init__(self, text, key_list):
        super().__init__("memory", 0, len(text))
        self.text, self.key_list = text, key_list

    def read(self, offset, size):
        return self.text[offset : offset + size]

    def read_key_list(self):
        return self.key_list


class Cooling(Rule):
    def __init__(self, engine):
        self.engine = engine
        self.store = SegmentStore(engine.keyspace, int, PAGED_BYTES)
        room = Room(engine, self.store, Reserve(engine, None, None))
        room.hot_memory = 1 << 50  # `set_limits` would also record the times of lookups
        self.store.set_limits(room.hot_memory, 0)
        self.gate = DiskGate(engine, self.store, room, bool, bool)

    def apply(self, session, command, argv):
        if self.engine.timer.may_sample:
            self.cool()
        return self.gate.apply(session, command, argv)

    def cool(self):
        store = self.store
        store.settle(is_between_commands=True)
        tables = [database.table for database in store.keyspace.databases]
        is_retimed = any(backing.expiries.unsaved.size() for backing in store.backings)
        if is_retimed or any((table.backing.changed if table.backing else table).size() for table in tables):
            self.save()
        for database, backing in store.current():
            for key in backing.warm.keys_with_prefix(b""):
                assert backing.cool(database.table, key)

    def save(self):
        store, output = self.store, Output(1 << 30)
        view = KeyspaceView(PagedForm(store, store.keyspace, output, compress=False), bool, 0)
        while not view.is_done:
            view.step()
        view.close()
        output.finish()
        for new, parts, key_list in output.take():
            file = SegmentInMemory(b"".join(parts), key_list)
            keys = KeyList(key_list, file.size)
            list(new.backing.adopt(new.table, store.add_segment(file, keys), keys, is_merge=False, cools=True))
            for each in new.backing.segments[-9:]:
                if each.dead_bytes + each.deletion_bytes == each.total_bytes and not each.readers:
                    new.backing.segments.remove(each)
                    store.remove_segment(each)
        store.pages.collect(is_all_committed=True)
        store.backings = [each for each in store.backings if not each.is_abandoned]


def pytest_configure():
    pytest.MonkeyPatch().setattr("miniredis.keyspace.segments.pages.paged_keys.READ_BYTES", 0)
    pytest.MonkeyPatch().setattr("miniredis.datatypes.streams.pending_pages.PAGE_ROWS", 2)
    create = MemoryServer.__init__

    def create_with_segments(self, *arguments, **keywords):
        create(self, *arguments, **keywords)
        self.engine.admission.disk_rule = Cooling(self.engine)
        self.engine.admission.gates |= GATE_DISK

    pytest.MonkeyPatch().setattr(MemoryServer, "__init__", create_with_segments)


def pytest_collection_modifyitems(items):
    items[:] = [item for item in items if not any(words in item.name for words in NOT_FOR_DISK)]
