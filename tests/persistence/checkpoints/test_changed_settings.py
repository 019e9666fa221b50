"""CONFIG SET while threads and snapshots are at work."""

from random import Random

from persistence.harness import FaultyDisk


def test_snapshots_end_when_the_log_is_turned_off(begin):
    server, random = begin(), Random(0)
    server.client().run("SET a 1")
    server.checkpoint()
    snapshots, client = server.stepwise().persistence.snapshots, server.client()
    other = snapshots.writers.start("Backup", snapshots.content(is_log_base=False), snapshots.temporary_path)
    client.run("BGSAVE")
    client.run("CONFIG SET forkless-policy prefer-forkless appendonly no")
    for _ in range(40):
        server.step(random)
    server.poll()
    assert (other.poll(), snapshots.child, snapshots.saves) == (False, None, 1)


def test_the_log_is_not_closed_before_its_queued_sync(begin):
    server = begin(appendfsync="always")
    server.keeps_threads = True
    server.client().run("SET a 1")
    assert server.persistence.log.is_syncing()
    server.client().run("CONFIG SET appendonly no")
    server.run_threads()
    assert not server.fatal


def test_a_failed_snapshot_refuses_writes_only_while_save_points_apply(begin):
    server = begin(disk=(disk := FaultyDisk()), save="60 1", forkless_policy="prefer-forkless")
    disk.fails = lambda number, name: name == "rename"
    server.finish("BGSAVE")
    assert server.client().run("SET a 1").startswith(b"-MISCONF")
    server.client().run("CONFIG SET hot-memory 1mb")
    server.poll()
    assert server.client().run("SET a 1") == b"+OK\r\n"


async def test_the_first_write_without_eviction_is_refused_if_changes_have_passed_maxdisk(site):
    server, random = await site.start(appendonly="yes", maxdisk=80_000, maxmemory_policy="allkeys-random"), Random(0)
    await server.run(["SET", "a", random.randbytes(78_000)], "BGREWRITEAOF")
    await server.settle()
    client = await server.connect(["SET", "b", random.randbytes(4000)], "PING")
    assert b"OOM" in (await client.replies("CONFIG SET maxmemory-policy noeviction", "SET c 1"))[1]


async def test_a_rewrite_ends_if_it_has_left_no_segments_and_checkpoints_are_off(site):
    server = await site.start(appendonly="yes", hot_memory="1mb", auto_aof_rewrite_percentage=0)
    await server.run(["RPUSH", "queue", *[b"x" * 1000] * 2000], "BGREWRITEAOF")
    await server.settle()
    await server.run("FLUSHALL")
    await server.stop()
    await server.boot()
    await server.run("CONFIG SET hot-memory 0 aof-checkpoints no", "BGREWRITEAOF")
    await site.sleep(1)
    await server.run("BGREWRITEAOF")
