"""The libraries and the conversion of replies in C give the results of their twins; tests/oracle asks Redis too."""

from random import Random
from types import ModuleType

import pytest

from budget import examples
from miniredis.scripting.host import ScriptKilled
from scripting import library_samples as samples
from scripting.library_samples import CountingHost


@pytest.fixture(scope="module")
def hosts(lua_bridge: ModuleType) -> tuple[CountingHost, CountingHost]:
    return CountingHost(lua_bridge.Bridge), CountingHost(None)


def test_random_calls_give_the_same_results(hosts: tuple[CountingHost, CountingHost]) -> None:
    native, twin = hosts
    for script, argv in samples.calls(Random(1), examples(600)):
        assert native.run(script, argv) == twin.run(script, argv), (script, argv)


VALUES = [
    "{1, nil, 3}", "{[1] = 1, [2] = 2, [4] = 4}", "{[3] = 3, [2] = 2, [1] = 1}", "{[20] = 1}", "{[0] = 1, 2}",
    "{1, a = 2}", "{[true] = 1}", "{[{}] = 1}", "{type}", "{0/0, 1/0}", "{-0.0, 1.9, -1.9, 2^63, -2^63, 5e-324}",
    "{true, false, cjson.null}", "{{ok = 'x'}, {{}}}", "{{err = 'E x'}}", "{ok = 'a\\nb'}", "{{double = 1.5}}",
    "{map = {a = 1}}", "setmetatable({1}, {__index = function() return 2 end})", "cjson", "nested(17)", "nested(150)",
    "nested(1001)", "{('x'):rep(300), ('\\0'):rep(70000)}", "{('x'):rep(70):byte(1, -1)}", "nil", "{[1/0] = 1}",
]  # fmt: skip


@pytest.mark.parametrize("value", VALUES)
def test_unusual_values_give_the_same_results(hosts: tuple[CountingHost, CountingHost], value: str) -> None:
    native, twin = hosts
    for use in ("v", "cjson.encode(v)", "cmsgpack.unpack(cmsgpack.pack(v))", "cjson.decode(v)", "cmsgpack.unpack(v)"):
        script = f"local function nested(n) return n > 0 and {{nested(n - 1)}} end\nlocal v = {value}\nreturn {use}"
        assert native.run(script.encode(), [], 3) == twin.run(script.encode(), [], 3), use


@pytest.mark.parametrize(
    "script",
    [
        b"cjson.encode_max_depth(1) return cjson.encode({{}})",
        b"cjson.decode_max_depth(1) return cjson.decode('[[]]')",
        b"cjson.encode_sparse_array(false, 1, 1) return cjson.encode({1, nil, 3})",
        b"cjson.encode_sparse_array(true, 0, 1) return cjson.encode({[30] = 1})",
        b"cjson.new().encode_max_depth(1) return cjson.encode({{}})",
        b"return {cjson.encode(1, 2)}",
        b"return struct.unpack('c0', 'abc')",
        b"return {struct.unpack('!4bi', 'abcdefgh')}",
        b"return struct.unpack('s', 'abc')",
        b"return struct.pack('c5', 'abc')",
        b"return struct.pack('bb', 1)",
        b"return bit.band(1, '3')",
        b"local t = {} table.insert(t, 1) table.insert(t, 1, 2) return {unpack(t), unpack(t, 2), unpack(t, -1, 1)}",
        b"local n = 0 for _ in pairs(cjson) do n = n + 1 end for _, v in pairs({5, a = 6}) do n = n + v end return n",
        b"return {next({}) == nil, next(cjson) ~= nil, next({1, 2}, 1)}",
        b"return {('a1'):find('%d'), ('a1'):match('%d'), ('a1'):gmatch('%d')(), string.gsub(11, 1, 2)}",
        b"return string.gsub('a', '.', string.find)",
        b"return string.gsub('a', '.', table.insert)",
        b"local add = table.insert\nadd(nil, 1)",
        b"local t = setmetatable({}, {__newindex = error}) table.insert(t, 1) return t",
        b"table.insert(cjson, 1)",
        b"table.insert({}, -2^30, 1)",
        b"local all = {unpack({}, 1, 2^31 - 1)}",
        b"local found = ('a'):find({})",
        b"local found = ('a'):match(('a'):rep(2001))",
        b"return {select(2, pcall(pairs)), select(2, pcall(unpack, {}, 'x')), select(2, pcall(tonumber))}",
        b"return {tostring(tonumber(' 0x10 ')), tostring(tonumber('z', 36)), tostring(tonumber('1x')), tostring(0/0)}",
        b"local text = ('x'):rep(3000):rep(3000) return {#cmsgpack.pack(text), text}",
    ],
)
def test_settings_and_errors_have_the_same_effect(hosts: tuple[CountingHost, CountingHost], script: bytes) -> None:
    assert hosts[0].run(script, []) == hosts[1].run(script, [])


def test_usual_values_are_converted_without_code_in_lua(lua_bridge: ModuleType) -> None:
    host = CountingHost(lua_bridge.Bridge, instructions=500)
    script = b"return cjson.decode(cjson.encode(cmsgpack.unpack(cmsgpack.pack(cjson.decode(ARGV[1])))))"
    host.run(script, [b"1"])
    host.questions = 0
    assert host.run(script, [b"[" + b'["a\\n", 1.5],' * 500 + b"[]]"])[0].startswith(b"*501\r\n")
    assert host.questions <= 1


@pytest.mark.parametrize("call", [b"cjson.decode(ARGV[1])", b"cjson.encode(ARGV[1])", b"cmsgpack.pack(ARGV[1])"])
def test_a_script_can_be_killed_between_calls_for_large_values(lua_bridge: ModuleType, call: bytes) -> None:
    host = CountingHost(lua_bridge.Bridge)
    host.ends = True
    with pytest.raises(ScriptKilled):
        host.run(b"for i = 1, 10 do " + call + b" end", [b'"' + b"x" * 100_000 + b'"'])
