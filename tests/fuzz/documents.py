"""Fuzz targets for JSON documents and for the libraries of scripts.  If C was built, it must agree with its twins."""

import contextlib
from functools import cache

from fuzz.loop import Target
from miniredis.modules.json.path import Path
from miniredis.modules.json.text import DEEPEST, parse
from miniredis.native import native_module
from miniredis.resp.errors import ReplyError
from miniredis.scripting.lua_bridge import BRIDGE
from modules.json_samples import compare_paths, compare_texts
from scripting import library_samples as samples


def run_json(data: bytes) -> None:
    """The input is a path, a line feed and a document."""
    path, _, text = data.partition(b"\n")
    json_text, json_paths = native_module("json_text"), native_module("json_paths")
    if json_text is not None and json_paths is not None:
        json_text.locate(text, ["a", -1, "b"])  # whatever it finds, it must stay inside the text
        if compare_texts(json_text, text):
            compare_paths(json_paths, json_text, path, json_text.decode(text, DEEPEST))
    with contextlib.suppress(ReplyError):
        Path(path).find(parse(text))


DOCUMENT = b'\n{"a": [1, -2.5e-7, [0.1, 3], {"b": "x\\u00e9\\ud83d\\ude00\\n", "c": null}], "\xc3\xa9": true, "d": {}}'
JSON = Target(
    "json",
    run_json,
    [
        b"$.a[-1].b" + DOCUMENT,
        b"$['\xc3\xa9','d']" + DOCUMENT,
        b"$..[0,1]" + DOCUMENT,
        b"$.a[1:-1:2].*" + DOCUMENT,
        b'$.a[?(@.b != "x" && (@[0] <= 0.5 || !@.c))]' + DOCUMENT,
        b"$[1]\n[18446744073709551615, 1.7976931348623157e308, 5e-324, 0.30000000000000004]",
    ],
    [b"[", b"]", b"{", b"}", b'"', b",", b":", b"\\", b"\\u", b"\\ud800", b"..", b"@", b"?", b"==", b"e-", b".", b" "],
)


SCRIPTS = (
    samples.DECODE,
    samples.REPLY,
    samples.UNPACK,
    b"return cmsgpack.pack(struct.unpack(ARGV[1], ARGV[2]))",
    b"return struct.pack(ARGV[1], 3, ARGV[2], -0.5, 2^40)",
)


@cache
def hosts() -> tuple[samples.CountingHost, samples.CountingHost]:
    return samples.CountingHost(BRIDGE), samples.CountingHost(None)


def run_libraries(data: bytes) -> None:
    """The first byte chooses a script; its arguments are separated by |."""
    script = SCRIPTS[sum(data[:1]) % len(SCRIPTS)]
    first, _, second = data[1:].partition(b"|")
    native, twin = hosts()
    assert native.run(script, [first, second]) == twin.run(script, [first, second])


LIBRARIES = Target(
    "libraries",
    run_libraries,
    [
        b"\0" + DOCUMENT,
        b'\1[1.5,"a",[{"ok":"x"},null],true]',
        b"\2" + samples.PACKED,
        b"\3>Bc0<i3sd|\2abcdef\0gggggggg",
        b"\4Bc0dl|abc",
    ],
    [*JSON.words, b"c0", b"i8", b"s", b"\x91", b"\x81", b"\xc0", b"\xdd", b"\xdb"],
)
