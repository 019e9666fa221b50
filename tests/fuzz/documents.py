"""The fuzz target for JSON: a path, a line feed and a document.  If C was built, it must agree with Python."""

from __future__ import annotations

import contextlib

from fuzz.loop import Target
from miniredis.modules.json.path import Path
from miniredis.modules.json.text import DEEPEST, parse
from miniredis.native import native_module
from miniredis.resp.errors import ReplyError
from modules.json_samples import compare_paths, compare_texts


def run_json(data: bytes) -> None:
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
