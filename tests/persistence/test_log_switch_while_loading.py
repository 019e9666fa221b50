"""A client turns the append-only file off while a start loads it, or on after a start without it."""

import pytest


@pytest.mark.parametrize("checkpoints", ["no", "yes"])
async def test_the_loaded_log_is_not_set_aside_as_unread(site, checkpoints):
    server = await site.start(
        appendonly="yes", aof_checkpoints=checkpoints, hot_memory=int(checkpoints == "yes") * 9999
    )
    await server.run(*[f"SET k{number} v" for number in range(50)], "BGREWRITEAOF")
    await server.settle()
    await server.run("SAVE", *[f"SET later{number} v" for number in range(50)])
    await server.stop()
    server.settings["key-load-delay"] = "20000"
    server.start()
    await site.sleep(0.5)
    assert server.figure("loading") == "1"
    reply = await server.reply("CONFIG SET hot-memory 0", "CONFIG SET appendonly no")
    assert ("try again afterwards" in str(reply)) == (checkpoints == "yes")
    await server.repeat("DBSIZE", "100")
    await server.run("CONFIG SET appendonly no", "CONFIG SET appendonly yes")
    await server.settle()
    assert not list(server.folder.glob("*.unread*"))


async def test_the_segment_of_an_interrupted_checkpoint_goes_when_the_log_is_turned_on(site):
    server = await site.start(appendonly="yes", hot_memory=9999)
    await server.run("SET k v", "BGREWRITEAOF")
    await server.settle()
    server.kill()
    (stray := server.folder / "appendonlydir" / "appendonly.aof.999-0123abcd.seg.aof").write_bytes(b"*2\r\n")
    await server.boot(appendonly="no", hot_memory=0, save="3600 1")
    await server.run("CONFIG SET appendonly yes")
    await server.settle()
    assert (stray.exists(), await server.run("GET k")) == (False, b"v")
