"""The commands that describe the nodes of documents: JSON.TYPE, STRLEN, OBJKEYS, OBJLEN, RESP and DEBUG."""

from collections.abc import Callable
from typing import Final

from miniredis.commands.footprint import NAMED_KEYS
from miniredis.commands.key_specs import READ_KEY
from miniredis.modules.api import CommandGroup, Context
from miniredis.modules.json.documents import OBJECT, STRING, Kind, no_document, no_such_path, read_document, wrong_node
from miniredis.modules.json.operators import size_of
from miniredis.modules.json.path import Path, expression_of, path_of
from miniredis.modules.json.replies import as_resp
from miniredis.modules.json.sizes import tree_bytes
from miniredis.modules.json.text import Json, serialize, type_of
from miniredis.modules.json.value import JsonValue
from miniredis.resp.errors import ReplyError, error, wrong_number_of_arguments

inspection = CommandGroup("module", NAMED_KEYS)

DEBUG_KEYS: Final = "kw:MEMORY@1>range:last0/step1/limit0[RO+access]"


def _answer_each(
    ctx: Context,
    key: bytes,
    path: Path,
    kind: Kind,
    look: Callable[[Json], object],
    missing: Callable[[], ReplyError] = no_document,
) -> object:
    """The reply of a command that reads: `look(node)` for each node of the kind, null for others.

    A legacy path gives the reply for its first node only.  `missing` gives the error for a JSONPath if the key does not
    exist.
    """
    document = read_document(ctx, key)
    if document is None:
        if path.is_legacy:
            return None
        raise missing()
    found = path.values(document)
    if not path.is_legacy:
        return [look(node) if kind.fits(node) else None for node in found]
    if not found:
        raise no_such_path()
    if not kind.fits(found[0]):
        raise wrong_node(kind.name)
    return look(found[0])


@inspection.command(
    "JSON.STRLEN",
    flags="readonly",
    keys=READ_KEY,
    summary="Returns the lengths of the strings at a path, in bytes.",
    syntax="key [path]",
    acl="only json read",
)
def json_strlen(ctx: Context, argv: list[bytes]) -> object:
    path = path_of(argv[2] if len(argv) > 2 else b".")
    return _answer_each(ctx, argv[1], path, STRING, _byte_length)


def _byte_length(node: Json) -> object:
    assert isinstance(node, str)
    return len(node) if node.isascii() else len(node.encode())


def _names(node: Json) -> object:
    assert isinstance(node, dict)
    return [name.encode() for name in node]


@inspection.command(
    "JSON.OBJKEYS",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the number of names",
    summary="Returns the keys of the objects at a path.",
    syntax="key [path]",
    acl="only json read",
)
def json_objkeys(ctx: Context, argv: list[bytes]) -> object:
    path = path_of(argv[2] if len(argv) > 2 else b".")
    if not path.is_legacy:
        return _answer_each(ctx, argv[1], path, OBJECT, _names)
    document = read_document(ctx, argv[1])
    found = path.values(document) if document is not None and path.is_valid() else []
    if not found:
        return None
    if not isinstance(found[0], dict):
        raise no_such_path(OBJECT.complaint)
    return _names(found[0])


@inspection.command(
    "JSON.OBJLEN",
    flags="readonly",
    keys=READ_KEY,
    summary="Returns the number of keys in the objects at a path.",
    syntax="key [path]",
    acl="only json read",
)
def json_objlen(ctx: Context, argv: list[bytes]) -> object:
    path = path_of(argv[2] if len(argv) > 2 else b".")
    if not path.is_legacy:
        return _answer_each(ctx, argv[1], path, OBJECT, size_of, lambda: no_such_path(OBJECT.complaint))
    document = read_document(ctx, argv[1])
    found = path.values(document) if document is not None and path.is_valid() else []
    if not found:
        return None
    if not isinstance(found[0], dict):
        raise wrong_node(OBJECT.name)
    return len(found[0])


@inspection.command(
    "JSON.TYPE",
    flags="readonly",
    keys=READ_KEY,
    summary="Returns the types of the JSON values at a path.",
    syntax="key [path]",
    acl="only json read",
)
def json_type(ctx: Context, argv: list[bytes]) -> object:
    text = argv[2] if len(argv) > 2 else b"."
    document = read_document(ctx, argv[1])
    reply: object = None
    if document is not None:
        path = path_of(text)
        if path.is_legacy and not path.is_valid():
            return [None] if ctx.resp == 3 else None
        types: list[object] = [type_of(node) for node in path.values(document)]
        reply = (types[0] if types else None) if path.is_legacy else types
    return [reply] if ctx.resp == 3 else reply


@inspection.command(
    "JSON.RESP",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the size of the value",
    summary="Returns the JSON values at a path in the types of the Redis protocol.",
    syntax="key [path]",
    acl="only json read",
)
def json_resp(ctx: Context, argv: list[bytes]) -> object:
    document = read_document(ctx, argv[1])
    if document is None:
        return None
    path = expression_of(argv[2] if len(argv) > 2 else b".")
    found = [as_resp(node) for node in path.values(document)]
    if path.is_legacy and not found:
        raise no_such_path()
    return found[0] if path.is_legacy else found


def _size_of(node: Json, document: JsonValue, path: Path) -> int:
    if path.is_root():
        return document.memory()
    return len(serialize(node)) if document.packed else tree_bytes(node)


@inspection.command(
    "JSON.DEBUG",
    arity=-2,
    flags="readonly movablekeys",
    keys=DEBUG_KEYS,
    complexity="O(N) where N is the size of the value",
    summary="Estimates the memory used by the JSON values at a path, in bytes.",
    syntax="<MEMORY | HELP> [key] [path]",
    acl="only json read",
)
def json_debug(ctx: Context, argv: list[bytes]) -> object:
    word = argv[1].upper()
    if word == b"HELP":
        return [b"MEMORY <key> [path] - reports memory usage", b"HELP                - this message"]
    if word != b"MEMORY":
        raise error(b"unknown subcommand - try `JSON.DEBUG HELP`")
    if len(argv) < 3:
        raise wrong_number_of_arguments(b"json.debug")
    path = path_of(argv[3] if len(argv) > 3 else b".")
    document = read_document(ctx, argv[2])
    if document is None:
        return 0 if path.is_legacy else []
    sizes: list[object] = [_size_of(node, document, path) for node in path.values(document)]
    if path.is_legacy and not sizes:
        raise no_such_path()
    return sizes[0] if path.is_legacy else sizes
