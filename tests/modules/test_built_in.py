"""Built-in modules serve commands without being loaded; each is imported on first use."""

import subprocess
import sys

import pytest

from config.building import config_of
from miniredis.config.config import Config
from miniredis.modules import loading
from miniredis.modules.builtin import BUILT_IN, BuiltIn
from miniredis.testing.memory import MemoryClient, MemoryServer
from modules.servers import call, serving

JSON = b"miniredis.modules.json"
REFUSED = b"-ERR Error loading the extension. Please check the server logs.\r\n"


def unused(server: MemoryServer) -> set[bytes]:
    return set(server.engine.parts.get(loading.LoadedModules).unused)


def test_a_server_imports_no_built_in_module_at_startup():
    program = (
        "import sys; from miniredis.testing.memory import MemoryServer; MemoryServer();"
        "print([name for name in sys.modules if name.startswith('miniredis.modules.') and name.count('.') > 2])"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert done.stdout == "[]\n"


@pytest.mark.parametrize(
    ("command", "reply", "name"),
    [
        ("JSON.SET k $ 1", b"+OK\r\n", b"ReJSON"),
        ("bf.add k a", b":1\r\n", b"bf"),
        ("Ts.Add k 1 2", b":1\r\n", b"timeseries"),
        ("COMMAND GETKEYS json.get k", b"*1\r\n$1\r\nk\r\n", b"ReJSON"),
        ("ACL SETUSER u +json.get", b"+OK\r\n", b"ReJSON"),
    ],
)
def test_using_a_command_imports_only_its_module(command, reply, name, server, client):
    before = unused(server)
    assert name in before
    assert call(client, command) == reply
    assert unused(server) == before - {name}


def test_an_unknown_command_imports_nothing(server, client):
    before = unused(server)
    assert call(client, "TSX k").startswith(b"-ERR unknown command")
    assert unused(server) == before


@pytest.mark.parametrize("command", ["COMMAND", "COMMAND DOCS", "COMMAND LIST", "ACL CAT read"])
def test_listing_all_commands_includes_those_of_unused_modules(command, client):
    """test_stored_commands.py checks whether this imports the modules."""
    assert b"json.get" in call(client, command)


def test_restoring_a_payload_imports_the_module_of_its_type(client):
    call(client, "JSON.SET k $ [1,2]")
    dump = client.call(b"DUMP", b"k").split(b"\r\n", 1)[1][:-2]
    server, other = serving()
    assert other.call(b"RESTORE", b"k", b"0", dump) == b"+OK\r\n"
    assert b"ReJSON" not in unused(server)
    assert call(other, "JSON.GET k") == b"$5\r\n[1,2]\r\n"


def test_module_list_shows_built_in_modules_as_redis_8_does(client):
    count = sum(each.is_installed() for each in BUILT_IN)
    listed = call(client, "MODULE LIST")
    assert listed.startswith(b"*%d\r\n*8\r\n$4\r\nname\r\n$2\r\nbf\r\n$3\r\nver\r\n:81000\r\n$4\r\npath\r\n" % count)
    assert b"module:name=ReJSON,ver=81000,api=1," in call(client, "INFO modules")
    assert b"$7\r\nmodules\r\n" + listed in call(client, "HELLO 2")
    call(client, "COMMAND COUNT")
    assert call(client, "MODULE LIST") == listed
    call(client, "HELLO 3")
    assert call(client, "MODULE LIST").startswith(b"*%d\r\n%%4\r\n$4\r\nname\r\n$2\r\nbf\r\n" % count)


def test_a_built_in_module_can_be_loaded_by_name_once(server, client):
    assert call(client, "JSON.SET k $ 1") == b"+OK\r\n"
    assert call(client, "MODULE LOAD miniredis.modules.json") == b"+OK\r\n"
    assert call(client, "MODULE LOAD miniredis.modules.json") == REFUSED
    assert server.engine.config.lines("loadmodule") == [[JSON]]
    assert call(client, "MODULE UNLOAD ReJSON").startswith(b"-ERR Error unloading module: the module exports")
    call(client, "DEL k")
    assert call(client, "MODULE UNLOAD ReJSON") == b"+OK\r\n"
    assert server.engine.config.lines("loadmodule") == []
    assert call(client, "JSON.SET k $ 2") == b"+OK\r\n"
    assert (
        call(client, "MODULE UNLOAD ReJSON") == b"-ERR Error unloading module: the module is built into the server\r\n"
    )


def test_loadmodule_lines_for_built_in_modules_are_accepted():
    _, client = serving(JSON, b"miniredis.modules.bloom", b"miniredis.modules.timeseries")
    assert call(client, "JSON.SET k $ 1") == b"+OK\r\n"


@pytest.mark.parametrize("name", [b"bf-error-rate", b"bf.error-rate"])
def test_directives_of_built_in_modules_work_in_files_and_config_set(name: bytes):
    client: MemoryClient = MemoryServer(config_of(name + b" 0.25\nts-retention-policy 5\n")).connect()
    assert call(client, "CONFIG GET ts-retention-policy") == b"*2\r\n$19\r\nts-retention-policy\r\n$1\r\n5\r\n"
    assert call(client, "CONFIG SET bf-error-rate 0.5 ts-retention-policy 6") == b"+OK\r\n"
    assert b"$13\r\nbf.error-rate\r\n$3\r\n0.5\r\n" in call(client, "CONFIG GET bf*")
    assert call(client, "CONFIG SET bf-error-rate 1").startswith(b"-ERR CONFIG SET failed")


def test_a_built_in_module_that_is_not_installed_is_ignored(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(loading, "BUILT_IN", (BuiltIn("miniredis.modules.none", "none", 1, prefixes="no."),))
    server, client = serving()
    assert call(client, "MODULE LIST") == b"*0\r\n"
    assert call(client, "NO.SUCH k").startswith(b"-ERR unknown command")
    assert server.logged == [] or all("none" not in text for _, text in server.logged)


def test_a_built_in_module_that_fails_to_import_is_logged_once(monkeypatch: pytest.MonkeyPatch):
    broken = BuiltIn("modules.servers", "broken", 1, prefixes="no.")
    monkeypatch.setattr(loading, "BUILT_IN", (broken,))
    server, client = serving()
    for _ in range(2):
        assert call(client, "NO.SUCH k").startswith(b"-ERR unknown command")
    assert sum("modules.servers cannot be used" in text for _, text in server.logged) == 1


def test_acl_rules_apply_to_commands_of_built_in_modules(server, client):
    call(client, "ACL SETUSER u on nopass ~* +@read")
    other = server.connect()
    call(other, "AUTH u x")
    assert call(other, "JSON.GET k") == b"$-1\r\n"
    assert call(other, "JSON.SET k $ 1").startswith(b"-NOPERM")


def test_acl_rules_for_a_command_survive_unloading_its_module():
    server, client = serving(JSON)
    call(client, "ACL SETUSER u on nopass ~* +json.get -json.type")
    call(client, "MODULE UNLOAD ReJSON")
    assert b"ReJSON" in unused(server)
    assert call(client, "ACL DRYRUN u json.get k") == b"+OK\r\n"
    assert b"no permissions" in call(client, "ACL DRYRUN u json.type k")
    assert b"ReJSON" not in unused(server)


def test_a_sentinel_has_no_built_in_modules():
    client = MemoryServer(Config(sentinel=True)).connect()
    assert call(client, "JSON.GET k").startswith(b"-ERR unknown command")
