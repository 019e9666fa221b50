"""redis-py's handshake with a server in memory needs only the commands that such a server starts with."""

from miniredis.app.assembly import declared_commands
from miniredis.testing.in_memory.plain_engine import build_plain_engine, data_commands
from miniredis.testing.memory import MemoryServer


def test_client_setinfo_loads_no_further_commands_and_keeps_its_own_permission():
    server = MemoryServer(build=build_plain_engine)
    client, commands = server.connect(), server.engine.commands
    assert client.call(b"CLIENT", b"SETINFO", b"LIB-NAME", b"redis-py") == b"+OK\r\n"
    assert b"acl" not in commands.commands
    early = set(commands.commands[b"client"].subcommands)
    client.call(b"ACL", b"WHOAMI")
    assert early == set(MemoryServer().engine.commands.commands[b"client"].subcommands)
    ids = [command.id for command in commands]
    assert len(ids) == len(set(ids))


def test_the_first_plain_engine_leaves_the_permissions_of_other_servers_alone():
    before = [command.id for command in declared_commands()]
    data_commands.cache_clear()
    data_commands()
    assert [command.id for command in declared_commands()] == before
