"""Removes the layers of a stored value, such as Base64 around zlib around a pickle, until it has something to show.

    {"decode": {"value": ..., "is_cut": false, "most": 2000, "format": "", "is_preview": false}}
        ->  {"layers": ["zlib", "pickle"], "text": "...", "is_whole": true}, or null if the value has no known layer

The page sends a value that it has read already, so this needs no rights.  `most` limits the characters of the text.
`format` is that of the innermost layer, if the user has chosen one; the reply is an error if the value does not have
it.  For a preview, as a page has one in each row, less is read.  The last two keys are optional.
"""

import base64
import codecs
import json
import re
from contextlib import suppress
from typing import Any, Final, NamedTuple

from miniredis.web.readable.compression import compression_of, decompressed
from miniredis.web.readable.message_pack import read_message_pack
from miniredis.web.readable.pickles import has_mark_of_pickle, read_pickle
from miniredis.web.readable.tree import Groups, Steps, text_of
from miniredis.web.replies import argument

MAX_LAYERS: Final = 4
#: The most bytes that are read of each layer.
MAX_BYTES: Final = 16 << 20
MAX_PREVIEW_BYTES: Final = 256 << 10
MAX_CHARACTERS: Final = 16 << 20
FORMATS: Final = ("pickle", "MessagePack")
#: The content types of Celery's messages.
CELERY_FORMATS: Final = {"application/x-python-serialize": "pickle", "application/x-msgpack": "MessagePack"}
#: Base64 of a pickle or of zlib, as RQ stores results and tracebacks.
_BASE64: Final = re.compile(rb"g[A-F]|e[AFJN]|H4sI")
_PICKLE: Final = re.compile(rb"\x80[\x02-\x05]")
_CONTROL_CHARACTERS: Final = {code: rf"\x{code:02x}" for code in (*range(32), 127)}


class Stored(NamedTuple):
    data: bytes
    #: Whether the data is only the beginning of the value.
    is_cut: bool
    most_characters: int
    most_bytes: int
    #: One of FORMATS, or empty.
    format: str


class Readable(NamedTuple):
    layers: list[str]
    text: str
    is_whole: bool


def parse_stored(request: Any) -> Stored:
    """Raises ValueError, KeyError and TypeError."""
    data, most = argument(request["value"]), min(max(int(request["most"]), 1), MAX_CHARACTERS)
    most_bytes = MAX_PREVIEW_BYTES if request.get("is_preview") else MAX_BYTES
    if (chosen := request.get("format", "")) not in ("", *FORMATS):
        raise ValueError("no such format")
    return Stored(data[:most_bytes], bool(request["is_cut"]) or len(data) > most_bytes, most, most_bytes, chosen)


def readable(stored: Stored) -> Steps[dict[str, object] | None]:
    try:
        found = yield from _unwrapped(stored, MAX_LAYERS)
    except ValueError as problem:
        return {"error": f"The value cannot be read as {stored.format}: {problem}."}
    return None if found is None else found._asdict()


def _unwrapped(stored: Stored, layers_left: int) -> Steps[Readable | None]:
    """Raises ValueError if the value does not have the chosen format."""
    data, is_cut = stored.data, stored.is_cut
    if layers_left and (name := compression_of(data)):
        with suppress(ValueError):
            content, is_whole = yield from decompressed(name, data, is_cut, stored.most_bytes)
            inner = stored._replace(data=content, is_cut=not is_whole)
            return _within(name, (yield from _shown(inner, layers_left - 1)))
    if layers_left and _BASE64.match(data):
        with suppress(ValueError):
            content = base64.b64decode(data[: len(data) // 4 * 4] if is_cut else data, validate=True)
            found = yield from _unwrapped(stored._replace(data=content), layers_left - 1)
            if found is not None and (stored.format or found.layers != ["MessagePack"]):
                return _within("Base64", found)
    if layers_left and data.startswith((b"{", b"[")) and b'"body_encoding"' in data:
        with suppress(ValueError, TypeError, LookupError, RecursionError):
            return (yield from _message_of_celery(stored, layers_left - 1))
    if stored.format:
        return (yield from _in_format(stored.format, stored))
    for name in FORMATS if has_mark_of_pickle(data) else ["MessagePack"]:
        with suppress(ValueError):
            return (yield from _in_format(name, stored))
    return None


def _in_format(name: str, stored: Stored) -> Steps[Readable]:
    """Raises ValueError."""
    groups, is_whole = Groups(), True
    try:
        if name == "MessagePack":
            value, is_whole, is_sure = yield from read_message_pack(stored.data, stored.is_cut, groups)
            if not (is_sure or stored.format):
                raise ValueError("it may be something else")
        elif stored.is_cut:
            raise ValueError(f"it has more than {stored.most_bytes:,} bytes")
        else:
            value = yield from read_pickle(stored.data, groups)
        text, is_all = yield from text_of(value, stored.most_characters)
    except ValueError:
        yield from groups.free()
        raise
    yield from groups.free()
    return Readable([name], text, is_whole and is_all)


def _within(name: str, inner: Readable) -> Readable:
    return inner._replace(layers=[name, *inner.layers])


def _shown(stored: Stored, layers_left: int) -> Steps[Readable]:
    r"""Without a further layer, the content is text.  Unless it is UTF-8, odd bytes and backslashes are \xNN."""
    if found := (yield from _unwrapped(stored, layers_left)):
        return found
    if stored.is_cut and _PICKLE.match(stored.data):  # only a whole one can be read
        return Readable(["pickle"], f"More than {len(stored.data):,} bytes", is_whole=False)
    most = stored.most_characters
    data = stored.data[: 4 * most + 4]
    is_whole = not stored.is_cut and len(data) == len(stored.data)
    try:
        text = codecs.getincrementaldecoder("utf-8")().decode(data, final=is_whole)
    except UnicodeDecodeError:
        text = data.replace(b"\\", rb"\x5c").decode("utf-8", "backslashreplace").translate(_CONTROL_CHARACTERS)
    return Readable([], text[:most], is_whole and len(text) <= most)


def _message_of_celery(stored: Stored, layers_left: int) -> Steps[Readable]:
    """A message in a queue is JSON with its body in Base64.  One that a worker has taken is a list with its route."""
    message = json.loads(stored.data)
    if isinstance(message, list) and [type(each) for each in message] == [dict, str, str]:
        message = message[0]
    if message["properties"]["body_encoding"] != "base64":
        raise ValueError("the body is not encoded")
    chosen = stored.format or CELERY_FORMATS.get(message.get("content-type"), "")
    inner = stored._replace(data=base64.b64decode(message["body"], validate=True), is_cut=False, format=chosen)
    body = yield from _shown(inner, layers_left)
    headers, most = dict(message["headers"]), stored.most_characters
    lines = [f"{name}: {headers[name]}" for name in ("task", "id", "eta", "expires", "retries") if headers.get(name)]
    text = "\n".join([*lines, f"body: {body.text}"])
    return Readable(["Celery", *body.layers], text[:most], body.is_whole and len(text) <= most)
