"""A spare server that begins with an empty folder, for the rehearsals of segments and pages."""

import shutil
from collections import Counter
from contextlib import contextmanager
from itertools import chain
from pathlib import Path

from miniredis.datatypes.streams.pending_pages import PendingStub
from miniredis.keyspace.segments import key_list, output, text
from miniredis.keyspace.segments.segment import LOCATION, slot_of
from simulation.books import leftover, wrong_total

#: The bounds of these rehearsals rely on such settings.
SETTINGS = {
    "appendonly": "yes",
    "hot_memory": "1mb",
    "aof_history_seconds": 0,
    "aof_use_rdb_preamble": "yes",
    "hz": 10,
    "auto_aof_rewrite_percentage": 100,
    "auto_aof_rewrite_min_size": "64mb",
    "rdbcompression": "no",
    "maxmemory_policy": "noeviction",
    "rdb_key_save_delay": 0,
    "aof_checksum": "yes",
    "appendfsync": "everysec",
    "list_max_listpack_size": 3,
    "stream_node_max_entries": 3,
    "forkless_policy": "prefer-forkless",
}
IN_MEMORY = {"hot_memory": 0, "aof_checkpoints": "no"}
UNLIMITED = {"hot_memory": 0, "aof_checkpoints": "yes"}
#: The size of a full page in the aims of these rehearsals.
PAGE_BYTES = 4000
VALUE_BYTES = 1000
STAMPS = key_list.HAS_TIME | key_list.HAS_COUNTER


async def start_empty(spare, **settings) -> None:
    machine, plan = spare.machine, spare.site.plan
    spare.disk.replace_with(None)
    machine.plan_lines = [line for line in plan.lines() if line.startswith("user ")] + ["databases 2"]
    machine.step_s = min(machine.step_s, 1e-4)
    spare.disk.delay_s = spare.disk.usual_delay_s = min(spare.disk.delay_s, 0.002)
    await spare.start(**SETTINGS | settings)


def some_keys(count: int) -> list[bytes]:
    return [b"k%d" % number for number in range(count)]


def writes(spare, keys, size: int = VALUE_BYTES) -> list:
    return ["MSET", *chain(*[(key, spare.chance.randbytes(size)) for key in keys])]


async def start_filled(spare, count: int = 100, **settings) -> list[bytes]:
    await start_empty(spare, **settings)
    await spare.order(writes(spare, some_keys(count)))
    await spare.checkpoint()
    await rest(spare)
    return some_keys(count)


async def crash(spare, **settings) -> None:
    spare.remember()
    spare.kill()
    await spare.start(**settings)
    spare.compare()


async def start_cold(spare, **settings) -> None:
    """Afterwards all values are on disk, and nothing has read them."""
    await spare.checkpoint()
    await rest(spare)
    await spare.stop()
    lists = sum(path.stat().st_size for path in spare.path("appenddirname").glob("*.keys"))
    before = spare.disk.read_bytes
    await spare.start(**settings)
    spare.bound("bytes that a start reads beside key lists", spare.disk.read_bytes - before - lists, 0, 0)
    await rest(spare)


async def start_from_snapshot(spare, **settings) -> None:
    await spare.save()
    spare.kill()
    shutil.rmtree(spare.path("appenddirname"))
    await spare.start(**settings)


async def rest(spare, skipped_s: float = 0) -> None:
    """Wait for a periodic check that finds nothing to do.  Both clocks jump by `skipped_s` before."""
    spare.machine.clock_error_s += skipped_s
    spare.machine.skipped_s += skipped_s
    written = -1
    while written != spare.disk.written and not spare.world.failure:
        written = spare.disk.written
        await spare.world.sleep(0.13)
        await spare.settle()


def number(spare, name: str) -> int:
    return (
        int(spare.machine.info("persistence", "memory", "stats")[name])
        if "_memory" in name
        else int(spare.figure(name))
    )


@contextmanager
def measured(spare):
    """By how much the counters of the disk and of INFO have grown within the block."""

    def counters() -> Counter:
        figures = {name: int(each) for name, each in spare.machine.info("persistence").items() if each.isdigit()}
        return Counter(
            figures, **{name: getattr(spare.disk, name) for name in ("read_bytes", "blocking_reads", "written")}
        )

    before, growth = counters(), Counter()
    yield growth
    growth.update(counters())
    growth.subtract(before)


def segment_files(spare) -> list[Path]:
    return sorted(spare.path("appenddirname").glob("*.seg.aof"))


def segment_bytes(spare) -> int:
    return sum(path.stat().st_size for path in spare.path("appenddirname").glob("*.seg.aof*"))


def table_of(spare):
    return spare.machine.engine.keyspace.databases[0].table


def cold_among(spare, keys) -> list:
    return [key for key in keys if table_of(spare).address(key) is not None]


def resident_bytes(spare) -> int:
    """The values and pages in memory, without the server's running totals."""
    table, cache = table_of(spare), spare.store().cache
    with spare.machine.process.inspected():
        values = sum(table.memory_of(key) for key in table.keys() if table.address(key) is None)  # noqa: SIM118
    return values + sum(block.listpack_bytes() for blocks in cache._cached.values() for block in blocks)


def damage(spare, address: bytes) -> None:
    offset = key_list.offset_at(address, LOCATION) + spare.chance.randrange(key_list.size_at(address, LOCATION))
    spare.flip(Path(spare.store().segments[slot_of(address)].file.path), offset)


async def inspect(spare) -> None:
    """After a checkpoint, the server's memory and its folder have what the data needs, and nothing else."""
    await spare.checkpoint()
    await rest(spare)
    with spare.machine.process.inspected():
        wrong = wrong_total(spare.machine) or leftover(spare.machine)
        spare.require(not wrong, wrong)
        for name, found, due in [*_of_store(spare), *_of_pages(spare.store()), *_of_files(spare.store())]:
            spare.require(found == due, f"it has {found!r:.300} for {name}, not {due!r:.300}")


def _of_store(spare):
    store, names = spare.store(), [path.name for path in segment_files(spare)]
    yield "segments", sorted(Path(each.file.path).name for _, held in store.sets() for each in held.segments), names
    yield "open segments", sum(each.file.descriptor >= 0 for each in store.segments.values()), len(names)
    yield "other open files", len(spare.machine.process.open_files()) - len(names) <= 3, True
    yield "tables", len(store.backings), len(store.current())
    yield "changed bytes", (number(spare, "hot_changed_bytes"), store.freed_page_bytes(), store.pressure()), (0, 0, 0)
    yield "reads in progress", spare.machine.engine.storage.fetching, 0
    yield "reads of threads", any(spare.machine.service.persistence._readers.values()), False
    for _, backing in store.current():
        yield (
            "unsaved keys",
            (backing.changed.size(), backing.expiries.unsaved.size(), backing._found_heads),
            (0, 0, {}),
        )
        yield "keys without pages", [key for key, each in backing.paged.by_key.items() if each.recorded is None], []


def _of_pages(store):
    numbers = set()
    for _, backing in store.current():
        for key, paged in backing.paged.by_key.items():
            head = paged.recorded
            extents = [stub.extent() for stub in head.stubs]
            numbers |= {page.number for page in [*head.first_pages(), *[each.page for each in extents]]}
            for each in [stub.extent() for stub in head.stubs if not isinstance(stub, PendingStub)]:
                blocks = store.cache.blocks_of(each.page, False)
                counts, own = [block.item_count() for block in blocks], blocks[each.first : each.end]
                due = sum(counts[: each.first]), sum(counts[each.first : each.end]), own == blocks
                yield f"a stub of {key}", (each.skipped, each.count, each.is_whole), due
                yield f"the bytes of a stub of {key}", each.size, sum(block.listpack_bytes() for block in own)
                yield f"a page of {key} that is mostly waste", 8 * len(own) < len(blocks), False
                yield (
                    f"too large a page of {key}",
                    sum(each.listpack_bytes() for each in blocks[:-1]) > PAGE_BYTES,
                    False,
                )
    yield "pages", (sorted(store.cache.addresses), store.cache.unwritten), (sorted(numbers), {})


def _described(keys) -> list:
    """What a key list must share with one that is made from the text of its segment."""
    blocks = [(each.end, each.crc, each.after) for each in keys.blocks()]
    entries = [
        (each.key, each.flags & ~STAMPS, each.expiry_ms, each.due_ms, each.size, each.checksum, each.pages)
        + (each.size and each.offset, each.kind.line.split()[:5])
        for block in keys.blocks()
        for each in keys.entries(block)
    ]
    return [(keys.database, keys.value_bytes, keys.has_pages), *entries, *blocks]


def _of_files(store):
    for file in [each.file for each in store.segments.values()]:
        keys = key_list.KeyList(Path(f"{file.path}.keys").read_bytes(), Path(file.path).stat().st_size)
        again = key_list.KeyList(text.list_keys(file.read, file.size, file.number, store.keyspace.values), file.size)
        for pair in zip(_described(keys), _described(again), strict=True):
            yield "a line of a key list", *pair
        entries = [each for block in keys.blocks() for each in keys.entries(block)]
        flags = {flag for flag in (key_list.HAS_PAGES, key_list.IS_RETIMING) for each in entries if each.flags & flag}
        version = 3 if key_list.HAS_PAGES in flags else 2 if flags else 1
        yield "the version of a key list", keys.data.split(b"\n")[0], b"miniredis key list %d" % version
        yield "too long a block", any(each.after - each.first > text.BLOCK_RECORDS for each in keys.blocks()), False
        yield "too large a segment", file.size - entries[-1].size > 2.1 * output.MIN_SEGMENT_BYTES, False
