"""A server with small segments and pages, whose reads, writes and files a test can measure."""

from collections import Counter
from contextlib import contextmanager
from itertools import chain
from pathlib import Path
from random import Random

from miniredis.data_folder.disk import Disk
from miniredis.datatypes.streams.pending_pages import PendingStub
from miniredis.keyspace.segments import key_list, output, text
from miniredis.keyspace.segments.segment import LOCATION, slot_of
from miniredis.persistence.checkpoints import policy
from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import Status
from persistence.harness import DiskServer
from stepping import replies, send

PAGE_BYTES = 4000
VALUE_BYTES = 1000
#: With these constants a little data makes many segments, and a page has many blocks.
CONSTANTS = {
    "persistence.checkpoints.checkpoints.PAGED_BYTES": PAGE_BYTES,
    "persistence.checkpoints.policy.MIN_DATA_BYTES": 2000,
    "persistence.checkpoints.small_keys.MANY_KEYS": 20,
    "keyspace.segments.output.MIN_SEGMENT_BYTES": 40_000,
    "keyspace.segments.merging.MIN_WASTE_BYTES": 4000,
    "persistence.checkpoints.policy.MIN_UNSAVED_BYTES": 4096,
    "keyspace.segments.pinned.LARGE_BYTES": 8192,
    "keyspace.segments.pages.paged_keys.READ_BYTES": 200,
    "keyspace.segments.text.BLOCK_RECORDS": 16,
    "datatypes.streams.pending_pages.PAGE_ROWS": 40,
}
SETTINGS = {
    "appendonly": "yes",
    "hot_memory": "1mb",
    "rdbcompression": "no",
    "forkless_policy": "prefer-forkless",
    "list_max_listpack_size": 3,
    "stream_node_max_entries": 3,
}
IN_MEMORY = {"hot_memory": 0, "aof_checkpoints": "no"}
UNLIMITED = {"hot_memory": 0, "aof_checkpoints": "yes"}


def some_keys(count):
    return [b"k%d" % number for number in range(count)]


def words(command):
    """The arguments of a command that is a text, or a list of bytes, texts and numbers."""
    parts = command.split() if isinstance(command, str) else command
    return [each if isinstance(each, bytes) else str(each).encode() for each in parts]


class MeteredDisk(Disk):
    """Counts the reads of segments, and those that would block the reactor.  `failing` selects calls that raise EIO."""

    def __init__(self):
        self.counts, self._paths = Counter(), {}
        self.failing = lambda kind: False
        self.is_cached = self.is_in_thread = False

    def _call(self, kind):
        if self.failing(kind):
            raise OSError(5, "Input/output error")

    def sync(self, descriptor):
        self._call("sync")

    def sync_folder(self, path):
        self._call("sync")

    def open_append(self, path):
        self._call("open")
        return super().open_append(path)

    def open_locked(self, path):
        self._call("open")
        return super().open_locked(path)

    def open_read(self, path):
        self._paths[descriptor := super().open_read(path)] = path
        return descriptor

    def write(self, descriptor, data):
        self._call("write")
        self.counts["written"] += len(data)
        return super().write(descriptor, data)

    def read_at(self, descriptor, offset, size):
        self._call("read")
        if self._paths[descriptor].endswith(".seg.aof"):
            self.counts.update(read_bytes=size, blocking_reads=int(not (self.is_in_thread or self.is_cached)))
        return super().read_at(descriptor, offset, size)

    def read_cached(self, *place):
        return self.read_at(*place) if self.is_cached and not self.failing("read") else None


class MeteredServer(DiskServer):
    def __init__(self, folder, now_ms, **options):
        super().__init__(folder, MeteredDisk(), **{name: str(each) for name, each in (SETTINGS | options).items()})
        self.set_wall_ms(now_ms)
        self.random, self.store = Random(1), self.persistence.checkpoints.store
        self.load().stepwise()
        self._client = self.connect()

    def _run_thread(self):
        work, done = self.threads[0]

        def marked():
            self.disk.is_in_thread = True
            try:
                work()
            finally:
                self.disk.is_in_thread = False

        self.threads[0] = marked, done
        super()._run_thread()

    def turn(self, seconds=0.01):
        self.run_threads()
        self.poll(seconds)

    def call(self, command):
        """The parsed reply, after any read or checkpoint for which the command waits."""
        self.engine.begin_turn()
        send(self._client, words(command))
        for _ in range(1000):
            if found := replies(self._client):
                return found[0].text if isinstance(found[0], Status) else found[0]
            self.turn()
        raise AssertionError(f"{command!s:.60} waits for ever")

    def order(self, *commands):
        """As `call`, but no command may fail."""
        found = [self.call(each) for each in commands]
        assert not [each.message for each in found if isinstance(each, ReplyError)]
        return found

    def error(self, command):
        return self.call(command).message

    def fill(self, keys, size=VALUE_BYTES):
        self.order(["MSET", *chain(*[(key, self.random.randbytes(size)) for key in keys])])

    def fill_hash(self, key, size):
        self.order(["HSET", key, *chain(*[(at, self.random.randbytes(500)) for at in range(size // 500)])])

    def items(self, count, size=200):
        return [self.random.randbytes(size) for _ in range(count)]

    def _finish_work(self):
        for _ in range(5000):
            if not (self.threads or self.persistence.rewriter.is_running() or self.persistence.has_child()):
                return
            self.turn()
        raise AssertionError("the server stays busy")

    def rest(self, idle_s=0.1):
        """Let this time pass, and run the periodic work until it writes no more."""
        written = None
        while written != (written := self.disk.counts["written"]):
            self.turn(idle_s)
            self._finish_work()
            idle_s = 0.1

    def checkpoint(self):
        self._finish_work()
        self.persistence.rewriter.schedule()
        self.turn()
        self._finish_work()

    def rewrite(self):
        self._finish_work()
        self.order("BGREWRITEAOF")
        self.rest()

    def digest(self):
        return self.call("DEBUG DIGEST")

    def figures(self):
        lines = self.client().run("INFO persistence memory").decode().split()
        return {
            name: int(value) for name, _, value in (each.partition(":") for each in lines) if value.isdigit()
        } | self.disk.counts

    def figure(self, name):
        return self.figures()[name]

    @contextmanager
    def measured(self):
        """By how much the counters of the disk and of INFO grow within the block."""
        before, growth = self.figures(), Counter()
        yield growth
        growth.update(self.figures())
        growth.subtract(before)

    def problems(self):
        return {each.kind.name for each in self.engine.problems.listed()}

    @property
    def table(self):
        return self.engine.keyspace.databases[0].table

    def head(self, key):
        return self.table.backing.paged.recorded(key)

    def cold_among(self, keys):
        return [key for key in keys if self.table.address(key) is not None]

    def resident_bytes(self):
        """The values and pages in memory, counted without the server's running totals."""
        values = sum(self.table.memory_of(key) for key in self.table.keys() if self.table.address(key) is None)  # noqa: SIM118
        return values + sum(block.listpack_bytes() for blocks in self.store.cache._cached.values() for block in blocks)

    def segment_files(self):
        return sorted(self.folder.glob("appendonlydir/*.seg.aof"))

    def segment_bytes(self):
        return sum(path.stat().st_size for path in self.folder.glob("appendonlydir/*.seg.aof*"))

    def damage(self, address):
        """Flip a bit in the middle of a record or a page."""
        path = Path(self.store.segments[slot_of(address)].file.path)
        flip(path, key_list.offset_at(address, LOCATION) + key_list.size_at(address, LOCATION) // 2)

    def check_at_rest(self):
        """After a checkpoint, memory and folder hold what the data needs, and nothing else."""
        self.checkpoint()
        self.rest()
        store, now = self.store, self.persistence.checkpoints.room.measure()
        listed = sorted(Path(each.file.path) for _, held in store.sets() for each in held.segments)
        assert listed == self.segment_files() and not [*self.folder.rglob("temp-*")]
        assert sum(each.file.descriptor >= 0 for each in store.segments.values()) == len(listed)
        assert (self.figure("hot_changed_bytes"), store.account.freed_pages(), policy.pressure(now)) == (0, 0, 0)
        assert self.engine.storage.fetching == 0 and len(store.backings) == len(store.current())
        for _, backing in store.current():
            assert (backing.changed.size(), backing.expiries.unsaved.size(), backing._found_heads) == (0, 0, {})
        check_pages(store)
        for segment in store.segments.values():
            check_key_list(store, segment.file)


def flip(path, offset):
    with path.open("r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 1]))


def check_pages(store):
    """Each stub describes its blocks, no page is too large or mostly waste, and each page belongs to a value."""
    numbers = set()
    for head in [paged.recorded for _, backing in store.current() for paged in backing.paged.by_key.values()]:
        numbers |= {page.number for page in [*head.first_pages(), *[stub.extent().page for stub in head.stubs]]}
        for extent in [stub.extent() for stub in head.stubs if not isinstance(stub, PendingStub)]:
            blocks = store.cache.blocks_of(extent.page, False)
            counts, own = [block.item_count() for block in blocks], blocks[extent.first : extent.end]
            assert extent.skipped == sum(counts[: extent.first]) and extent.is_whole == (own == blocks)
            assert extent.count == sum(counts[extent.first : extent.end])
            assert extent.size == sum(block.listpack_bytes() for block in own)
            assert 8 * len(own) >= len(blocks) and sum(each.listpack_bytes() for each in blocks[:-1]) <= PAGE_BYTES
    assert (sorted(store.cache.addresses), store.cache.unwritten) == (sorted(numbers), {})


def check_key_list(store, file):
    """A key list equals one that is made from the text of its segment, and has the oldest version that fits."""

    def entries(keys):
        return [each for block in keys.blocks() for each in keys.entries(block)]

    def described(keys):
        stamps = key_list.HAS_TIME | key_list.HAS_COUNTER
        lines = [
            (each.key, each.flags & ~stamps, each.expiry_ms, each.due_ms, each.size, each.checksum, each.pages)
            + (each.size and each.offset, each.kind.line.split()[:5])
            for each in entries(keys)
        ]
        blocks = [(each.end, each.crc, each.after) for each in keys.blocks()]
        return keys.database, keys.value_bytes, keys.has_pages, lines, blocks

    keys = key_list.KeyList(Path(f"{file.path}.keys").read_bytes(), Path(file.path).stat().st_size)
    again = key_list.KeyList(text.list_keys(file.read, file.size, file.number, store.keyspace.values), file.size)
    assert described(keys) == described(again)
    flags = {flag for flag in (key_list.HAS_PAGES, key_list.IS_RETIMING) for each in entries(keys) if each.flags & flag}
    assert keys.data.startswith(b"miniredis key list %d\n" % (3 if key_list.HAS_PAGES in flags else 2 if flags else 1))
    assert all(each.after - each.first <= text.BLOCK_RECORDS for each in keys.blocks())
    assert file.size - entries(keys)[-1].size <= 2.1 * output.MIN_SEGMENT_BYTES


class Folder:
    """Starts one server after the other on the same files.  The clock goes on."""

    def __init__(self, path):
        self.path, self.server, self.options = path, None, {}

    def start(self, **options):
        """An earlier server ends as by a kill.  The options stay for later starts."""
        now_ms = self.server.wall_ms() if self.server else 1_800_000_000_000
        self.kill()
        self.options |= options
        self.server = MeteredServer(self.path, now_ms, **self.options)
        return self.server

    def kill(self):
        if self.server:
            self.server.run_threads()
            self.server.persistence.files.release()
            self.server.persistence.checkpoints.segments.close()

    def filled(self, count, **options):
        server = self.start(**options)
        server.fill(some_keys(count))
        server.checkpoint()
        server.rest()
        return server

    def stop(self):
        self.server.rest()
        assert self.server.persistence.stop(save=False)

    def restart_cold(self, **options):
        """Afterwards all values are on disk, and nothing has read them."""
        self.server.checkpoint()
        self.stop()
        self.start(**options).rest()
        return self.server

    def recover(self, **options):
        """After a kill, the next server has the same data."""
        expected = self.server.digest()
        assert self.start(**options).digest() == expected
        return self.server
