import errno

from twisted.internet.error import CannotListenError

from health.mistakes import PRIVATE, ends_healthy, lists, mended
from simulation.disk import os_error
from simulation.wire import Error


@ends_healthy
async def test_too_many_clients_and_one_that_sends_too_much(site):
    server = await site.start(maxclients=2, client_query_buffer_limit="1mb")
    operator, sender = await server.connect("PING"), await server.connect("PING")
    assert b"max number of clients" in (await (await server.connect()).receive())[0]
    await lists(server, "maxclients_reached", "Raise maxclients")
    await site.sleep(0.6)
    await operator.run("CONFIG SET maxclients 9")
    await mended(site, 1)
    sender.send(["SET", PRIVATE, "x" * 2_000_000])
    await lists(server, "clients_closed_at_limit", "Raise that limit")
    await site.sleep(0.6)
    await operator.run("CONFIG SET client-query-buffer-limit 9mb")
    await mended(site, 1)


@ends_healthy
async def test_the_data_has_reached_its_limit(site):
    server = await site.start()
    await server.run("SETRANGE private 3000000 x", "CONFIG SET maxmemory 2mb")
    assert (await server.reply("SET k v")).startswith(b"OOM")
    await lists(server, "data_limit", "limit")
    await server.run("CONFIG SET maxmemory 9mb", "SET k v")


@ends_healthy
async def test_a_large_value_is_in_use(site):
    server = await site.start(appendonly="yes", hot_memory="1mb")
    await server.run(["HSET", PRIVATE, *[word for field in range(40) for word in (field, str(field) * 30_000)]])
    for _ in range(3):
        await server.run("HGET private 1")
        await site.sleep(1)
    await lists(server, "large_values", "Raise hot-memory")
    assert PRIVATE not in server.log()
    await server.run("CONFIG SET hot-memory 64mb")


@ends_healthy
async def test_the_disk_takes_no_snapshot(site):
    server = await site.start(save="3600 1")
    server.disk.failing = {"write": 1}
    await server.run("SET private v", "BGSAVE")
    await lists(server, "snapshot", "free room", "BGSAVE")
    server.disk.heal()
    await server.run("BGSAVE")


@ends_healthy
async def test_the_disk_takes_no_log_and_no_rewrite(site):
    server = await site.start(appendonly="yes", appendfsync="everysec")
    await server.settle()
    server.disk.failing = {"write": 1}
    await server.run("BGREWRITEAOF")
    await lists(server, "log_rewrite", "free room", "BGREWRITEAOF")
    (await server.connect()).send("SET private v")
    await lists(server, "append_only_file", "free room")
    server.disk.heal()
    await site.sleep(1)
    await server.run("BGREWRITEAOF")


@ends_healthy
async def test_the_disk_takes_no_values(site):
    server = await site.start(appendonly="yes", hot_memory="1mb", auto_aof_rewrite_percentage=0)
    await server.settle()
    server.disk.failing = {"open": 1}
    (await server.connect()).send(["MSET", *[word for key in range(40) for word in (f"private{key}", "x" * 30_000)]])
    await lists(server, "segments", "Check the disk")
    server.disk.heal()


@ends_healthy
async def test_a_history_without_a_log_and_old_files_that_cannot_be_moved(site):
    server = await site.start(aof_history_seconds=1000)
    await lists(server, "no_history", "Set appendonly yes")
    await server.run("CONFIG SET appendonly yes")
    await mended(site)
    await server.settle()
    (server.folder / "old").touch()
    await server.run("SET k v", "CONFIG SET aof-history-dir old/files", "BGREWRITEAOF")
    await lists(server, "history", "aof-history-dir writable")
    (server.folder / "old").unlink()


@ends_healthy
async def test_users_and_settings_cannot_be_saved(site):
    server = site.add(aclfile="users.acl")
    (server.folder / "users.acl").touch()
    server.lines = []
    await server.boot()
    server.disk.failing = {"write": 1}
    assert [*map(type, await server.replies("ACL SAVE", "CONFIG REWRITE"))] == [Error, Error]
    await lists(server, "acl_file_not_saved", "ACL SAVE again")
    await lists(server, "config_not_saved", "CONFIG REWRITE again")
    server.disk.heal()
    await server.run("ACL SAVE", "CONFIG REWRITE")


@ends_healthy
async def test_the_key_for_events_holds_a_string(site):
    server = await site.start(stream_keyspace_events="A", stream_keyspace_events_key=PRIVATE)
    await server.run("SET private v", "SET k v")
    await lists(server, "keyspace_events_dropped", "Delete that key")
    await server.run("DEL private", "SET k v")


@ends_healthy
async def test_another_program_has_an_optional_address(site):
    server = await site.start()
    listen = server.process.listenTCP

    def listen_elsewhere(port, factory, backlog=0, interface=""):
        if interface == "10.0.0.7":
            raise CannotListenError(interface, port, os_error(errno.EADDRINUSE))
        return listen(port, factory)

    server.process.listenTCP = listen_elsewhere
    await server.run('CONFIG SET bind "10.0.0.1 -10.0.0.7"')
    await lists(server, "not_listening", "remove the address")
    await server.run("CONFIG SET bind 10.0.0.1")


@ends_healthy
async def test_a_user_line_replaces_requirepass(site):
    server = site.add(requirepass=PRIVATE)
    server.lines = ["user default on >other ~* +@all"]
    await server.boot()
    await lists(server, "requirepass_ignored", "delete that line")
    server.kill()
    server.lines = []
    await server.boot()
    await server.connect("AUTH private")


@ends_healthy
async def test_a_user_line_replaces_the_password_of_a_file(site):
    server = site.add(requirepass_file="word")
    (server.folder / "word").write_text(PRIVATE)
    server.lines = ["user default on >other ~* +@all"]
    await server.boot()
    await lists(server, "password_file_ignored", "password-file=PATH")
    server.kill()
    server.lines = ["user default on password-file=word ~* +@all"]
    await server.boot()
    await server.connect("AUTH private")


@ends_healthy
async def test_a_rewrite_is_repeated_after_its_manifest_was_put_in_place_but_not_synced(site):
    server = await site.start(appendonly="yes")
    await server.run("SET a 1")
    manifest = server.folder / "appendonlydir" / "appendonly.aof.manifest"
    server.disk.failing = {"sync": 1}
    server.disk.fails_while = lambda: not server.disk.failures and ".2.base" in manifest.read_text()
    await server.run("BGREWRITEAOF")
    await lists(server, "log_rewrite", "BGREWRITEAOF")
    await server.run("BGREWRITEAOF")
    await server.settle()
    await server.run("SET a 2")
    assert "another program" not in server.log()
    assert [path.name for path in manifest.parent.glob("*.base.*")] == ["appendonly.aof.3.base.rdb"]


async def test_a_rewrite_that_cannot_write_its_manifest_leaves_no_base(site):
    server = await site.start(appendonly="yes")
    folder = server.folder / "appendonlydir"
    server.disk.failing = {"sync": 1}
    server.disk.fails_while = lambda: any(folder.glob("*.2.base.*"))
    await server.run("SET a 1", "BGREWRITEAOF")
    await lists(server, "log_rewrite", "in place")
    assert [path.name for path in folder.glob("*.base.*")] == ["appendonly.aof.1.base.rdb"]


async def test_a_log_that_is_turned_on_later_names_the_files_that_it_leaves_alone(site):
    server = await site.start(appendonly="yes", save="900 1")
    await server.run("SET a 1")
    await server.stop()
    (server.folder / "dump.rdb").unlink()
    (server.folder / "appendonlydir" / "appendonly.aof.7.base.rdb").write_text("of a failed rewrite")
    await server.boot(appendonly="no")
    await server.run("CONFIG SET appendonly yes")
    assert "kept in" in server.log() and "appendonly.aof.7.base.rdb" in server.log()


async def test_writes_wait_while_a_synced_log_lacks_a_change(site):
    server = await site.start(appendonly="yes", appendfsync="always")
    client = await server.connect("SET a 1")
    server.disk.failing = {"rename": 1}
    with server.process.inspected():
        for listener in server.engine.storage.on_unlogged_change:  # as after a defect in a command without keys
            listener()
    client.send("SET a 2")
    await site.sleep(1)
    assert await server.run("GET a") == b"1"
    server.disk.heal()
    await server.repeat("GET a", "2", within_s=10)
