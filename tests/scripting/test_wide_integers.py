"""Integers above 32 bits in Lua, whose own functions cut them on Windows."""

import random

import pytest
from lupa import lua51

from miniredis.lua import WIDE_INTEGERS
from miniredis.scripting.sandbox import HAS_SHORT_LONG

from commands.conftest import CommandClient


@pytest.mark.parametrize(
    ("code", "reply"),
    [
        ("{1735689600123, -4294967297}", b"*2\r\n:1735689600123\r\n:-4294967297\r\n"),
        ("1735689600123", b":1735689600123\r\n"),
        ("{ok = string.format('%d%%%s', 1735689600123, 5)}", b"+1735689600123%5\r\n"),
        ("{ok = ('%016x %5d'):format(2^40 + 10, -3)}", b"+000001000000000a    -3\r\n"),
        ("tonumber('ffffffffff', 16)", b":1099511627775\r\n"),
        ("redis.call('INCRBY', 'n', 1e16) / 1e6", b":10000000000\r\n"),
        ("{ok = cjson.encode(cmsgpack.unpack(cmsgpack.pack(2^40)))}", b"+1099511627776\r\n"),
        ("struct.unpack('>i8', struct.pack('>i8', 2^40 + 1))", b":1099511627777\r\n"),
        ("bit.band(2^40 + 5, 7)", b":5\r\n"),
    ],
)
def test_a_script_keeps_large_integers(client: CommandClient, code: str, reply: bytes) -> None:
    assert client(b"EVAL", b"return " + code.encode(), b"0") == reply


def test_an_error_of_format_names_the_line_of_the_script(client: CommandClient) -> None:
    reply = client(b"EVAL", b"\nlocal text = string.format('%d', 'x')", b"0")
    assert b"user_script:2: bad argument #2 to 'format' (number expected, got string)" in reply


if not HAS_SHORT_LONG:

    def test_the_replacements_give_the_results_of_a_64_bit_lua() -> None:
        own, replaced = lua51.LuaRuntime(), lua51.LuaRuntime()
        replaced.execute(WIDE_INTEGERS)
        chance = random.Random(64)
        for _ in range(3000):
            number = chance.choice([1, -1]) * chance.getrandbits(chance.randrange(1, 64)) + chance.choice([0, 0.5])
            flags = "".join(chance.sample("-+ #0", chance.randrange(3)))
            form = f"%{flags}{chance.choice(['', 3, 25])}{chance.choice(['', '.', '.14'])}{chance.choice('diouxXg')}"
            sign, base = chance.choice(["", "", "-", " ", "0x"]), chance.choice([2, 10, 16, 36])
            digits = "".join(chance.choices("0123456789abcdefz"[: base + 1], k=chance.randrange(1, 20)))
            for code in (f"string.format('%%d%s {form}', 1, {number!r})", f"tonumber('{sign}{digits}', {base})"):
                assert replaced.eval(code) == own.eval(code), code
