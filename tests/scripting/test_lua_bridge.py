"""Arguments and results of the C module for Lua; test_conversion.py and test_sandbox.py use it, too."""

import gc
import weakref
from collections.abc import Callable
from math import inf
from types import ModuleType

import pytest

from miniredis.scripting.host import TABLE, EncodedReply, ErrorReply, ScriptFailure, ScriptHost
from miniredis.scripting.sandbox import Sandbox


class EchoingHost(ScriptHost):
    """A host whose commands reply with their arguments."""

    def __init__(self) -> None:
        self.calls: list[object] = []

    def call(self, arguments: tuple[object, ...]) -> object:
        self.calls.append(arguments)
        return list(arguments)

    def call_words(self, argv: list[bytes]) -> object:
        self.calls.append(argv)
        return argv


@pytest.fixture
def host() -> EchoingHost:
    return EchoingHost()


@pytest.fixture
def sandbox(host: EchoingHost, lua_bridge: ModuleType) -> Sandbox:
    return Sandbox(host, b"7.2.4", make_bridge=lua_bridge.Bridge)


@pytest.fixture
def run(sandbox: Sandbox) -> Callable[..., object]:
    def run(script: bytes, *words: bytes, keys: int = 0) -> object:
        sandbox.prepare(1, sandbox.compile(script, False), False)
        value = sandbox.run(1, 2, list(words[:keys]), list(words[keys:]))
        return value.data if isinstance(value, EncodedReply) else value

    return run


def test_the_bridge_converts_command_arguments(host: EchoingHost, run: Callable[..., object]) -> None:
    run(b"redis.call('a', 1, -5, 2^53) redis.call('b', 1.5, 1e300)")
    run(b"redis.call('b', 1/0) redis.call('c', true, {}) redis.call()")
    assert host.calls == [
        [b"a", b"1", b"-5", b"9007199254740992"],
        [b"b", b"1.5", b"1e+300"],
        (b"b", inf),
        (b"c", None, None),
        (),
    ]


def test_the_bridge_passes_keys_and_arguments(run: Callable[..., object]) -> None:
    script = b"return {#KEYS, #ARGV, KEYS[1] or '-', ARGV[#ARGV] or '-'}"
    assert run(script) == b"*4\r\n:0\r\n:0\r\n$1\r\n-\r\n$1\r\n-\r\n"
    assert run(script, b"k", b"a", b"b", keys=1) == b"*4\r\n:1\r\n:2\r\n$1\r\nk\r\n$1\r\nb\r\n"
    many = [b"%d" % number for number in range(20_000)]
    assert run(script, *many, keys=10_000) == b"*4\r\n:10000\r\n:10000\r\n$1\r\n0\r\n$5\r\n19999\r\n"


@pytest.mark.parametrize(
    ("script", "value"),
    [
        (b"return 'text'", b"text"),
        (b"return 5", 5),
        (b"return 1.5", 1.5),
        (b"return 2^70", 2.0**70),
        (b"return true", True),
        (b"return nil", None),
        (b"return type", None),
        (b"return cjson.null", None),
        (b"return {1, 'a', {}}", b"*3\r\n:1\r\n$1\r\na\r\n*0\r\n"),
    ],
)
def test_the_bridge_converts_each_type_of_result(run: Callable[..., object], script: bytes, value: object) -> None:
    found = run(script)
    assert found == value and type(found) is type(value)


def test_error_replies_and_failures_are_distinguished(run: Callable[..., object]) -> None:
    found = run(b"return {err = 'X y'}")
    assert isinstance(found, ErrorReply) and found.message == b"X y"
    with pytest.raises(ScriptFailure, match="nope") as caught:
        run(b"local a = 1\nerror('nope')")
    assert (caught.value.source, caught.value.line) == (b"@user_script", 2)


def test_settings_end_with_the_script(run: Callable[..., object]) -> None:
    assert run(b"cjson.encode_number_precision(3) return cjson.encode(1.23456)") == b"1.23"
    assert run(b"return cjson.encode(1.23456)") == b"1.23456"
    assert run(b"redis.setresp(3) return {true}") == b"*1\r\n:1\r\n"
    assert run(b"return {true, false}") == b"*2\r\n:1\r\n$-1\r\n"


def test_a_coroutine_can_call_commands(run: Callable[..., object]) -> None:
    script = b"local f = coroutine.wrap(function() coroutine.yield(redis.call('x')[1]) end) return f()"
    assert run(script) == b"x"


def test_registered_functions_can_be_called(sandbox: Sandbox, host: EchoingHost) -> None:
    registered: list[int] = []
    library = b"redis.register_function('f', function(keys, argv) return redis.call(keys[1], argv[1])[2] end)"

    class RegisteringHost(EchoingHost):
        def register(self, function_id: int, name: bytes, description: bytes | None, flags: bytes) -> bytes | None:
            registered.append(function_id)
            return None

    sandbox.host = RegisteringHost()
    sandbox.prepare(1, sandbox.compile(library, True), True)
    sandbox.load_library(1)
    assert sandbox.call_function(registered[0], 2, [b"k"], [b"a"]) == b"a"


def test_the_bridge_is_freed_with_its_sandbox(lua_bridge: ModuleType) -> None:
    host = EchoingHost()
    sandbox = Sandbox(host, b"7.2.4", make_bridge=lua_bridge.Bridge)
    gone = weakref.ref(host)
    del sandbox, host
    gc.collect()
    assert gone() is None


def test_the_bridge_refuses_invalid_arguments(lua_bridge: ModuleType, sandbox: Sandbox) -> None:
    with pytest.raises(ImportError, match="not loaded"):
        lua_bridge.Bridge("/nowhere/lua51.so", *[print] * 4, ValueError, ValueError, 1)
    with pytest.raises(ImportError, match="lua_gettop"):
        lua_bridge.Bridge(lua_bridge.__file__, *[print] * 4, ValueError, ValueError, 1)
    bridge = sandbox._bridge
    assert bridge is not None
    with pytest.raises(TypeError):
        bridge.run(1, 2, (), [], False)  # type: ignore[arg-type]


def test_lupa_is_used_alone_if_the_bridge_cannot_load() -> None:
    def refuse(*_: object) -> None:
        raise ImportError

    sandbox = Sandbox(ScriptHost(), b"7.2.4", make_bridge=refuse)  # type: ignore[arg-type]
    sandbox.prepare(1, sandbox.compile(b"return 1", False), False)
    assert sandbox.run(1, 2, [], []) == 1


def test_freed_memory_of_lua_is_reused_and_little_of_it_is_kept(sandbox: Sandbox, run: Callable[..., object]) -> None:
    """Lua hashes only some bytes of a long string, so all parts of these strings differ."""
    script = b"""local all, size = {}, 0
    for i = 1, 100000 do all[i] = {string.rep(string.format("%011d", i), 1 + i % 27)} end
    for i = 1, 100000 do size = size + #all[i][1] end
    all = nil collectgarbage() return size"""
    before = sandbox.memory_used()
    for _ in range(2):
        assert run(script) == sum(11 * (1 + number % 27) for number in range(1, 100_001))
        assert sandbox.memory_used() < before + (2 << 20)


def test_the_garbage_of_short_arguments_is_collected_before_memory_runs_out(lua_bridge: ModuleType) -> None:
    """More than half of the memory stays in use, so that Lua would start its next collection too late."""
    sandbox = Sandbox(EchoingHost(), b"7.2.4", max_memory=8 << 20, make_bridge=lua_bridge.Bridge)
    for number in range(2, 62):
        sandbox.prepare(number, sandbox.compile(b"return '%b'" % (b"%05d" % number * 16_000), False), False)
    sandbox.prepare(1, sandbox.compile(b"return #ARGV[1]", False), False)
    assert not sandbox.has_room(4 << 20)
    assert {sandbox.run(1, 2, [], [b"%05d" % number * 600]) for number in range(5000)} == {3000}


@pytest.mark.parametrize(("shape", "length"), [(b"a..a", 1), (b".a", 0), (b"a.a", 1), (b"aa............a", 2)])
def test_a_reply_with_nulls_has_the_length_that_it_has_in_redis(
    lua_bridge: ModuleType, shape: bytes, length: int
) -> None:
    class Host(EchoingHost):
        def call_words(self, argv: list[bytes]) -> object:
            return sandbox.table([b"x" if letter == ord("a") else None for letter in shape]), TABLE

    sandbox = Sandbox(Host(), b"7.2.4", make_bridge=lua_bridge.Bridge)
    sandbox.prepare(1, sandbox.compile(b"return #redis.call('hmget')", is_library=False), is_library=False)
    assert sandbox.run(1, 3, [], []) == length
