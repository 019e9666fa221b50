"""Seeded calls of cjson, cmsgpack, struct and bit, as scripts with their arguments."""

import struct
from collections.abc import Callable, Iterator
from random import Random

from fuzz.loop import mutate
from miniredis.scripting.host import EncodedReply, ErrorReply, ScriptFailure, ScriptHost
from miniredis.scripting.lua_bridge import Bridge
from miniredis.scripting.sandbox import Sandbox
from modules import json_samples

#: cmsgpack shows all bits of numbers and the order of keys.
DECODE = b"local v = cjson.decode(ARGV[1]) return {cjson.encode(v), cmsgpack.pack(v)}"
REPACK = b"""local v = cjson.decode(ARGV[1]) local p = cmsgpack.pack(v, 1)
return {cmsgpack.pack(cmsgpack.unpack(p)), cmsgpack.pack(cmsgpack.unpack(p:sub(1, -2))), (cmsgpack.unpack_one(p))}"""
#: The order of keys that are tables depends on their addresses.
UNPACK = b"""local function check(t)
  if type(t) == 'table' then for key, value in pairs(t) do assert(type(key) ~= 'table') check(value) end end
end
local ok, v = pcall(function()
  check({cmsgpack.unpack(ARGV[1])})
  return cmsgpack.pack(0, cmsgpack.unpack(ARGV[1]))
end)
return not ok and v:find('index is') and 'a key is nil or NaN' or v"""
NUMBER = b"""local json = cjson.new() json.encode_number_precision(ARGV[2]) local n = struct.unpack('d', ARGV[1])
return {json.encode(n), cjson.encode({[n] = -n, [0.5] = 1}):len(), cmsgpack.pack(n, -n), tostring(n),
  cmsgpack.pack(tonumber(string.format('%.17g', n)))}"""
BITS = b"""local a, b, all = tonumber(ARGV[1]), tonumber(ARGV[2]), {}
for name in ('tobit bnot bswap band bor bxor lshift rshift arshift rol ror'):gmatch('%a+') do
  all[#all + 1] = bit[name](a, b, -3)
end
return all"""
STRUCT = b"""local values = {} for i = 2, #ARGV do values[i - 1] = tonumber(ARGV[i]) or ARGV[i] end
local packed = struct.pack(ARGV[1], unpack(values))
return {packed, cmsgpack.pack(struct.unpack(ARGV[1], 'x' .. packed, 2))}"""
REPLY = b"return cjson.decode(ARGV[1])"
PACKED = bytes.fromhex(
    "8ba161cc80 a162cd0100 a163ce00010000 a164cf0000000100000000 a165d080 a166d18000 a167d280000000"
    "a168d3ff00000000000001 a169ca3fc00000 a16acb3fb999999999999a d9016bdc0005c0c2c3e0de0001da000178dd00000000"
)


class CountingHost(ScriptHost):
    """Runs scripts, and counts how often they ask whether to end."""

    def __init__(self, make_bridge: Callable[..., Bridge] | None, instructions: int = 100_000) -> None:
        self.sandbox = Sandbox(self, b"7.2.4", instructions=instructions, make_bridge=make_bridge)
        self.questions = 0
        self.ends = False
        self._numbers: dict[bytes, int] = {}

    def is_over(self) -> bool:
        self.questions += 1
        return self.ends

    def run(self, script: bytes, argv: list[bytes], resp: int = 2) -> object:
        if script not in self._numbers:
            self._numbers[script] = len(self._numbers) + 1
            self.sandbox.prepare(
                self._numbers[script], self.sandbox.compile(script, is_library=False), is_library=False
            )
        try:
            value = self.sandbox.run(self._numbers[script], resp, [], argv)
        except ScriptFailure as problem:
            return problem.message, problem.line
        if isinstance(value, ErrorReply):
            return value.message, value.counted
        return (value.data, value.errors) if isinstance(value, EncodedReply) else repr(value)


def _struct_call(random: Random) -> list[bytes]:
    form, values = b"", []
    for option in random.choices(b"b B h H i I l L T i3 I5 f d Bc0 c2 s > <".split(), k=random.randrange(1, 6)):
        form += option
        if option in (b"Bc0", b"c2", b"s"):
            values += [b"3", b"abc"] if option == b"Bc0" else [b"text"]
        elif option not in b"><":
            values.append(b"%r" % random.choice([0, 1, -1, 0.1, -2.5, random.randrange(-(2**53), 2**53)]))
    return [form, *values]


def calls(random: Random, rounds: int) -> Iterator[tuple[bytes, list[bytes]]]:
    for _ in range(rounds):
        text = json_samples.written(random, json_samples.document(random))
        yield from ((script, [text]) for script in (DECODE, REPACK, REPLY))
        yield DECODE, [mutate(random, text, [text], [b"\\u", b"\\ud83d", b"e", b"-", b".", b",", b"]"])]
        yield (
            UNPACK,
            [mutate(random, PACKED, [PACKED], [b"\xc0", b"\x91", b"\x81"]) if random.random() < 0.9 else PACKED],
        )
        edge = 2.0 ** random.choice([5, 7, 8, 15, 16, 31, 32, 63]) + random.randrange(-1, 2)
        for number in (json_samples.double(random), edge, random.randrange(2000) / 8, 10.0 ** random.randrange(-6, 16)):
            yield NUMBER, [struct.pack("<d", number), b"%d" % random.choice([14, random.randrange(1, 15)])]
        yield BITS, [b"%r" % (random.randrange(-(2**35), 2**35) / 2), b"%d" % random.randrange(-40, 40)]
        yield STRUCT, _struct_call(random)
