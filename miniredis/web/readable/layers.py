"""Removes the layers of a stored value, such as Base64 around zlib around a pickle, until it has something to show.

    {"decode": {"value": ..., "is_cut": false, "most": 2000}}
        ->  {"layers": ["zlib", "pickle"], "text": "...", "is_whole": true}, or null if the value has no known layer

The page sends a value that it has read already, so this needs no rights.  `most` limits the characters of the text.
"""

from __future__ import annotations

import base64
import json
import re
from contextlib import suppress
from typing import Any, Final, NamedTuple

from miniredis.web.readable.compression import MAX_BYTES, compression_of, decompressed
from miniredis.web.readable.message_pack import read_message_pack
from miniredis.web.readable.pickles import read_pickle
from miniredis.web.readable.tree import text_of
from miniredis.web.replies import argument

MAX_LAYERS: Final = 4
MAX_CHARACTERS: Final = 50_000
#: From protocol 2 on a pickle names it.  The others are told by their first instruction, and must then be valid.
_PICKLE: Final = re.compile(rb"\x80[\x02-\x05]|\([dl]p\d|c[\w.]+\n|[]}]q")
#: Base64 of a pickle or of zlib, as RQ stores results and tracebacks.
_BASE64: Final = re.compile(rb"g[A-F]|e[AFJN]|H4sI")


class Stored(NamedTuple):
    data: bytes
    #: Whether the data is only the beginning of the value.
    is_cut: bool
    most: int


class Readable(NamedTuple):
    layers: list[str]
    text: str
    is_whole: bool


def parse_stored(request: Any) -> Stored:
    """Raises ValueError, KeyError and TypeError."""
    data, most = argument(request["value"]), min(max(int(request["most"]), 1), MAX_CHARACTERS)
    return Stored(data[:MAX_BYTES], bool(request["is_cut"]) or len(data) > MAX_BYTES, most)


def readable(stored: Stored) -> dict[str, object] | None:
    found = _unwrapped(stored, MAX_LAYERS)
    return None if found is None else found._asdict()


def _unwrapped(stored: Stored, layers_left: int) -> Readable | None:
    data, is_cut, most = stored
    if layers_left == 0:
        return None
    with suppress(ValueError):
        if name := compression_of(data):
            content, is_whole = decompressed(name, data, is_cut)
            return _within(name, _shown(Stored(content, not is_whole, most), layers_left - 1))
    with suppress(ValueError):
        if _BASE64.match(data):
            content = base64.b64decode(data[: len(data) // 4 * 4] if is_cut else data, validate=True)
            inner = _unwrapped(Stored(content, is_cut, most), layers_left - 1)
            if inner is not None and inner.layers != ["MessagePack"]:
                return _within("Base64", inner)
    with suppress(ValueError, TypeError, LookupError, RecursionError):
        if data[:1] in b"{[" and b'"body_encoding"' in data:
            return _message_of_celery(stored, layers_left)
    for name, read in (("pickle", read_pickle), ("MessagePack", read_message_pack)):
        with suppress(ValueError):
            if name != "pickle" or _PICKLE.match(data):
                value, is_whole = read(data, is_cut)
                text, is_all = text_of(value, most)
                return Readable([name], text, is_whole and is_all)
    return None


def _within(name: str, inner: Readable) -> Readable:
    return inner._replace(layers=[name, *inner.layers])


def _shown(stored: Stored, layers_left: int) -> Readable:
    """Without a further layer, the content is text; bytes that are not UTF-8 get escapes."""
    if found := _unwrapped(stored, layers_left):
        return found
    text = stored.data[: 4 * stored.most + 4].decode("utf-8", "backslashreplace")
    return Readable([], text[: stored.most], not stored.is_cut and len(text) <= stored.most)


def _message_of_celery(stored: Stored, layers_left: int) -> Readable:
    """A message in a queue is JSON with its body in Base64.  One that a worker has taken is the first of a list."""
    message = json.loads(stored.data)
    message = message[0] if isinstance(message, list) else message
    if message["properties"]["body_encoding"] != "base64":
        raise ValueError("the body is not encoded")
    body = _shown(Stored(base64.b64decode(message["body"]), is_cut=False, most=stored.most), layers_left - 1)
    headers = dict(message["headers"])
    lines = [f"{name}: {headers[name]}" for name in ("task", "id", "eta", "expires", "retries") if headers.get(name)]
    text = "\n".join([*lines, f"body: {body.text}"])
    return Readable(["Celery", *body.layers], text[: stored.most], body.is_whole and len(text) <= stored.most)
