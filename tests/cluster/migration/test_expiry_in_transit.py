"""A key that expires while MIGRATE is sending it stays with its source until the transfer has ended."""


async def test_a_write_after_the_expiry_is_not_replaced_by_the_old_value(site):
    target, source = await site.start_cluster(0, 0)
    await source.repeat("SET a old PX 300")
    await target.run(f"CLUSTER SETSLOT 15495 IMPORTING {source.node_id()}")
    await source.run(f"CLUSTER SETSLOT 15495 MIGRATING {target.node_id()}")
    mover, writer = await source.connect(), await source.connect()
    target.stall(0.6)
    mover.send(f"MIGRATE {target.host} 6379 a 0 5000 REPLACE AUTH2 operator secret")
    await site.sleep(0.4)
    assert await source.reply("GET a") is None
    [redirection] = await writer.replies("SET a new")
    assert redirection.startswith(b"ASK 15495")
    assert await mover.receive(within_s=0.02) == [b"OK"]
