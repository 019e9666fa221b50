"""Loading and unloading a module adds and removes all of it: commands, types, directives, categories, timers."""

import importlib.metadata
import sys
from importlib.metadata import EntryPoint, EntryPoints
from pathlib import Path

import pytest

from config.building import config_of
from miniredis.config.reader import ConfigError
from miniredis.config.values import Integer
from miniredis.keyspace.effects import NOTIFY_MODULE
from miniredis.modules import loading
from miniredis.modules.api import CommandGroup, Directive, Module, ModuleValue
from miniredis.modules.builtin import BUILT_IN
from miniredis.modules.commands import module_load
from miniredis.testing.memory import MemoryServer
from modules import sample
from modules.servers import call, configured, serving

SAMPLE = b"modules.sample"
FAILED = b"-ERR Error loading the extension. Please check the server logs.\r\n"


def names_of_others(server: MemoryServer) -> list[object]:
    """The modules in MODULE LIST that are not built in."""
    built_in = {each.name for each in BUILT_IN}
    return [each.flat[1] for each in server.engine.module_list.entries if each.flat[1] not in built_in]


def test_loadmodule_loads_a_module_with_arguments():
    _, client = serving(SAMPLE + b" one two")
    assert call(client, "TALLY.ADD k 5") == b":5\r\n"
    assert call(client, "MODULE LIST").endswith(
        b"*8\r\n$4\r\nname\r\n$5\r\ntally\r\n$3\r\nver\r\n:7\r\n"
        b"$4\r\npath\r\n$14\r\nmodules.sample\r\n$4\r\nargs\r\n*2\r\n$3\r\none\r\n$3\r\ntwo\r\n"
    )


def test_module_load_and_unload_add_and_remove_commands(server, client):
    assert call(client, "TALLY.GET k").startswith(b"-ERR unknown command")
    assert call(client, "MODULE LOAD modules.sample a") == b"+OK\r\n"
    assert call(client, "TALLY.GET k") == b"$-1\r\n"
    assert server.engine.config.lines("loadmodule") == [[SAMPLE, b"a"]]
    assert call(client, "MODULE LOAD modules.sample") == FAILED
    assert call(client, "MODULE UNLOAD tally") == b"+OK\r\n"
    assert call(client, "TALLY.GET k").startswith(b"-ERR unknown command")
    assert names_of_others(server) == []
    assert server.engine.config.lines("loadmodule") == []
    assert sample.stopped[-1] == b"tally"
    assert call(client, "MODULE UNLOAD tally") == b"-ERR Error unloading module: no such module with that name\r\n"


def test_enable_module_command_no_refuses_to_load_modules():
    server, client = serving(enable_module_command=b"no")
    assert call(client, "MODULE LOAD modules.sample").startswith(b"-ERR MODULE command not allowed.")
    assert call(client, "MODULE LOADEX modules.sample").startswith(b"-ERR MODULE command not allowed.")
    assert call(client, "MODULE UNLOAD tally").startswith(b"-ERR MODULE command not allowed.")
    assert names_of_others(server) == []
    assert call(client, "MODULE HELP").startswith(b"*11\r\n+MODULE <subcommand>")


def test_enable_module_command_local_allows_local_clients_only():
    server, client = serving(enable_module_command=b"local")
    assert call(client, "MODULE LOAD modules.sample") == b"+OK\r\n"
    client.peer = b"10.0.0.1:5"
    assert call(client, "MODULE UNLOAD tally").startswith(b"-ERR MODULE command not allowed.")
    assert module_load.__name__ == "module_load" and names_of_others(server) == [b"tally"]


def test_a_module_is_found_by_the_name_of_its_entry_point(monkeypatch: pytest.MonkeyPatch):
    point = EntryPoint("counting", "modules.sample:module", loading.ENTRY_POINTS)

    def entry_points(group: str, name: str) -> EntryPoints:
        return EntryPoints([point]).select(group=group, name=name)

    monkeypatch.setattr(importlib.metadata, "entry_points", entry_points)
    client = MemoryServer(configured(b"counting")).connect()
    assert call(client, "TALLY.ADD k 1") == b":1\r\n"


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        ("no.such.module", "it cannot be imported"),
        ("modules.servers", "it has no Module"),
        ("modules.sample refuse", "it was told to"),
        ("modules.sample break", "its start failed"),
    ],
)
def test_a_module_that_fails_to_load_leaves_no_commands(words, reason, server, client):
    before = call(client, "COMMAND COUNT")
    assert call(client, f"MODULE LOAD {words}") == FAILED
    assert any(reason in text for _, text in server.logged)
    assert call(client, "COMMAND COUNT") == before
    assert call(client, "CONFIG GET tally.*") == b"*0\r\n"
    assert call(client, "MODULE LOAD modules.sample") == b"+OK\r\n"


def test_a_module_that_fails_to_load_stops_the_start():
    with pytest.raises(ConfigError, match="Can't load module modules.sample: it was told to"):
        MemoryServer(configured(SAMPLE + b" refuse"))


def offered(**parts: object) -> Module:
    return Module("other", 1, **parts)  # type: ignore[arg-type]


class Misnamed(ModuleValue):
    TYPE = "short"


class Unreadable(ModuleValue):
    TYPE = "unreadabl"
    OLDEST_ENCODING = 2


class Numbered(ModuleValue):
    TYPE = "numbered-"
    ENCODING = 5000
    OLDEST_ENCODING = 5000


def group_of(name: str) -> CommandGroup:
    group = CommandGroup("module")
    group.command(name, arity=1)(lambda ctx, argv: None)
    return group


@pytest.mark.parametrize(
    ("module", "reason"),
    [
        (offered(types=[Misnamed]), "a type's name is 9 letters"),
        (offered(types=[Unreadable]), "knows no encoding"),
        (offered(types=[Numbered]), "below 1024"),
        (offered(types=[sample.Tally, sample.Tally]), "there is a type tally-val already"),
        (offered(groups=[group_of("GET")]), "there is a command get already"),
        (offered(groups=[group_of("CONFIG MORE")]), "has no container config"),
        (offered(categories=["Not Good"]), "cannot be a category"),
        (offered(directives=[Directive("wrong.name", Integer(0, 1), "0", "")]), "does not begin with"),
    ],
)
def test_an_invalid_module_definition_is_refused(module, reason, monkeypatch, server, client):
    monkeypatch.setattr(sample, "module", module)
    assert call(client, "MODULE LOAD modules.sample") == FAILED
    assert any(reason in text for _, text in server.logged)
    assert call(client, "GET k") == b"$-1\r\n"
    assert names_of_others(server) == []


def test_module_loadex_sets_directives_of_the_module(client):
    assert call(client, "MODULE LOADEX modules.sample CONFIG tally.most 42 ARGS a b") == b"+OK\r\n"
    assert call(client, "CONFIG GET tally.most") == b"*2\r\n$10\r\ntally.most\r\n$2\r\n42\r\n"
    assert call(client, "MODULE UNLOAD tally") == b"+OK\r\n"
    assert call(client, "CONFIG GET tally.most") == b"*0\r\n"
    assert b"must be between" in call(client, "MODULE LOADEX modules.sample CONFIG tally.most 101")
    assert b"Unknown option" in call(client, "MODULE LOADEX modules.sample CONFIG maxmemory 1")
    assert call(client, "MODULE LOADEX modules.sample WHAT") == FAILED


def test_a_configuration_file_sets_directives_of_a_module():
    server = MemoryServer(config_of(b"tally.most 33\nloadmodule modules.sample\n"))
    assert server.engine.config.int("tally.most") == 33
    with pytest.raises(ConfigError, match="must be between"):
        MemoryServer(config_of(b"tally.most 333\nloadmodule modules.sample\n"))
    with pytest.raises(ConfigError, match="no module that is loaded has it"):
        MemoryServer(config_of(b"tally.most 33\n"))


def test_a_module_cannot_be_unloaded_while_a_key_has_its_type():
    _, client = serving(SAMPLE)
    call(client, "TALLY.ADD k 1")
    assert call(client, "MODULE UNLOAD tally").endswith(b"exports one or more module-side data types, can't unload\r\n")
    call(client, "DEL k")
    assert call(client, "MODULE UNLOAD tally") == b"+OK\r\n"


def test_a_module_cannot_be_unloaded_while_its_command_blocks_a_client():
    server, client = serving(SAMPLE)
    waiting = server.connect()
    call(waiting, "TALLY.WAIT k 1")
    assert b"the module has blocked clients" in call(client, "MODULE UNLOAD tally")
    server.advance(6)
    assert call(client, "MODULE UNLOAD tally") == b"+OK\r\n"


def test_unloading_a_module_aborts_transactions_with_its_commands():
    server, client = serving(SAMPLE)
    other = server.connect()
    call(other, "MULTI")
    call(other, "TALLY.GET k")
    assert call(client, "MODULE UNLOAD tally") == b"+OK\r\n"
    assert call(other, "EXEC").startswith(b"-EXECABORT")


def test_command_info_and_docs_show_the_module_of_a_command():
    _, client = serving(SAMPLE)
    info = call(client, "COMMAND INFO tally.add")
    assert b"+module\r\n" in info and b"+@tally\r\n" in info
    assert b"$6\r\nmodule\r\n$5\r\ntally\r\n" in call(client, "COMMAND DOCS tally.add")
    assert call(client, "COMMAND LIST FILTERBY MODULE tally").startswith(b"*11\r\n")
    assert call(client, "COMMAND GETKEYS tally.add k 1") == b"*1\r\n$1\r\nk\r\n"
    assert b"module:name=tally,ver=7," in call(client, "INFO modules")
    assert b"*8\r\n$4\r\nname\r\n$5\r\ntally\r\n$3\r\nver\r\n:7\r\n" in call(client, "HELLO")
    assert call(client, "TALLY.BOX PUT x") == b"$1\r\nx\r\n"
    assert call(client, "TALLY.BOX GET x").startswith(b"-ERR unknown subcommand")


def test_acl_rules_support_commands_and_categories_of_a_module(server, client):
    call(client, "ACL SETUSER early on nopass ~* +@all")
    call(client, "MODULE LOAD modules.sample")
    call(client, "ACL SETUSER tom on nopass ~* +@tally")
    early, tom = server.connect(), server.connect()
    call(early, "AUTH early x")
    call(tom, "AUTH tom x")
    assert call(early, "TALLY.ADD k 1") == b":1\r\n"
    assert call(tom, "TALLY.ADD k 1") == b":2\r\n"
    assert call(tom, "TALLY.TWICE k x").startswith(b"-NOPERM")
    assert b"tally" in call(client, "ACL CAT")


def test_a_module_receives_keyspace_events_until_it_is_unloaded():
    server, client = serving(SAMPLE)
    sample.events.clear()
    call(client, "TALLY.ADD k 1")
    assert (0, NOTIFY_MODULE, b"tally.add", b"k") in sample.events
    call(client, "DEL k")
    call(client, "MODULE UNLOAD tally")
    sample.events.clear()
    call(client, "SET k v")
    assert sample.events == []
    assert not server.engine.delivery.event_sinks


def test_a_module_timer_survives_exceptions_and_stops_when_unloaded():
    server, client = serving(SAMPLE + b" tick")
    server.advance(1)
    assert call(client, "GET ticks") == b"$-1\r\n"
    assert any("defect in module tally" in text for _, text in server.logged)
    for _ in range(2):
        server.advance(1)
    assert call(client, "GET ticks") == b"$1\r\n3\r\n"
    call(client, "MODULE UNLOAD tally")
    server.advance(5)
    assert call(client, "GET ticks") == b"$1\r\n3\r\n"


STOCK = """
from miniredis.modules.api import CommandGroup, Module
from beside import PRICE

group = CommandGroup("module")


@group.command("STOCK.COST", arity=2, flags="readonly", syntax="number")
def cost(ctx, argv):
    return PRICE * int(argv[1])


@group.command("STOCK.FAIL", arity=2, flags="readonly", syntax="word")
def fail(ctx, argv):
    word = argv[1].decode()
    if word == "late":
        from twisted.internet.defer import Deferred
        waiting = Deferred()
        waiting.addCallback(int)
        waiting.callback("x")
        return waiting
    raise ValueError(f"no such shelf:\\n{word}") if word != "float" else float("x") or None


module = Module("stock", 1, groups=[group])
"""


def test_a_module_file_is_loaded_by_its_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(sys, "path", list(sys.path))
    # The file has the name of a standard module and imports another file of its folder.
    (tmp_path / "json.py").write_text(STOCK)
    (tmp_path / "beside.py").write_text("PRICE = 7\n")
    path = str(tmp_path / "json.py").encode()
    server, client = serving(path)
    assert call(client, "STOCK.COST 3") == b":21\r\n"
    assert server.engine.config.lines("loadmodule") == [[path]]
    with pytest.raises(ConfigError, match="No such file or directory"):
        serving(str(tmp_path / "missing.py").encode())


def test_an_invalid_number_in_a_module_command_is_an_error_reply(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(sys, "path", list(sys.path))
    (tmp_path / "stock.py").write_text(STOCK)
    (tmp_path / "beside.py").write_text("PRICE = 7\n")
    _, client = serving(str(tmp_path / "stock.py").encode())
    assert call(client, "STOCK.COST many") == b"-ERR value is not an integer or out of range\r\n"
    assert call(client, "STOCK.COST " + "9" * 5000) == b"-ERR value is not an integer or out of range\r\n"
    assert call(client, "STOCK.FAIL late") == b"-ERR value is not an integer or out of range\r\n"
    assert call(client, "STOCK.FAIL float") == b"-ERR value is not a valid float\r\n"
    assert call(client, "STOCK.FAIL a") == b"-ERR no such shelf: a\r\n"
    assert client.call(b"STOCK.FAIL", b"\xff") == b"-ERR value is not valid UTF-8\r\n"
