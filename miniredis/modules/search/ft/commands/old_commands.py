"""Commands of RediSearch 1, which stored documents itself.  They work on hashes now."""

from __future__ import annotations

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.datatypes.hashes import HashValue
from miniredis.modules.api import call_commands, demand_read_access
from miniredis.modules.search.base.errors import Code, search_error
from miniredis.modules.search.expr.document_filter import DocumentFilter
from miniredis.modules.search.ft.coordinator.broadcast import of_all_shards
from miniredis.modules.search.ft.index_access import readable_index
from miniredis.modules.search.index.definition import LANGUAGES, ArgumentReader
from miniredis.resp.errors import ReplyError, wrong_number_of_arguments
from miniredis.resp.replies import OK, Status

old_documents = CommandGroup("module")

#: The key specification: the second argument is the key of a document.
DOCUMENT_KEY = "index:2>range:last0/step1/limit0[RW+access+update]"


def _hash_at(ctx: Context, key: bytes) -> HashValue | None:
    value = ctx.db.lookup(key)
    return value if isinstance(value, HashValue) else None


def _may_replace(ctx: Context, key: bytes, condition: bytes) -> bool:
    """Whether the document is new, or the condition of IF is true for its fields."""
    wanted = DocumentFilter(condition)
    value = _hash_at(ctx, key)
    return value is None or wanted.takes([value.get(name) for name in wanted.names])


def _add(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) < 6:
        raise wrong_number_of_arguments(argv[0].lower())
    readable_index(ctx, argv, b"Unknown index name")
    key = argv[2]
    try:
        score = float(argv[3])
    except ValueError:
        raise search_error(Code.ADD_ARGS, b"Could not parse document score") from None
    if not 0 <= score <= 1:
        raise search_error(Code.ADD_ARGS, b"Score must be between 0 and 1")
    words = ArgumentReader(argv, 4)
    replaces = keeps = False
    extra: list[bytes] = [] if score == 1 else [b"__score", argv[3]]
    while not words.take(b"FIELDS"):
        if words.take(b"REPLACE"):
            replaces = True
        elif words.take(b"PARTIAL"):
            replaces = keeps = True
        elif words.take(b"IF") and words.left():
            if not _may_replace(ctx, key, words.next()):
                return Status(b"NOADD")
        elif words.take(b"LANGUAGE") and words.left():
            language = words.next()
            if language.lower() not in LANGUAGES:
                raise search_error(Code.ADD_ARGS, b"Unsupported language")
            extra += [b"__language", language]
        elif words.take(b"PAYLOAD") and words.left():
            extra += [b"__payload", words.next()]
        elif words.left():
            raise search_error(Code.ARG_UNRECOGNIZED, b"Unknown keyword `" + words.next() + b"` provided")
        else:
            raise search_error(Code.ADD_ARGS, b"No field list found")
    fields = argv[words.at :]
    if len(fields) % 2:
        raise search_error(Code.ADD_ARGS, b"Fields must be specified in FIELD VALUE pairs")
    is_there = ctx.db.lookup(key) is not None
    if is_there and not replaces:
        raise search_error(Code.DOCUMENT_EXISTS, b"Document already exists")
    commands = [[b"DEL", key]] if is_there and not keeps else []
    for reply in call_commands(ctx, [*commands, [b"HSET", key, *fields, *extra]]):
        if isinstance(reply, ReplyError):
            raise reply
    return OK


def _declare_add(name: str) -> None:
    old_documents.command(
        name,
        arity=-1,
        flags="write denyoom",
        keys=DOCUMENT_KEY,
        summary="Sets the fields of a hash; HSET does the same.",
        syntax="index key score [REPLACE [PARTIAL]] [LANGUAGE language] [PAYLOAD payload] [IF expression] "
        "FIELDS field value [field value ...]",
        acl="only search write",
    )(_add)


_declare_add("FT.ADD")
_declare_add("FT.SAFEADD")


@old_documents.command(
    "FT.DEL",
    arity=-1,
    flags="write",
    keys=DOCUMENT_KEY,
    summary="Deletes a document; DEL does the same.",
    syntax="index key [DD]",
    acl="only search write",
)
def ft_del(ctx: Context, argv: list[bytes]) -> object:
    if not 3 <= len(argv) <= 4:
        raise wrong_number_of_arguments(b"ft.del")
    readable_index(ctx, argv, b"Unknown Index name")
    reply = call_commands(ctx, [[b"DEL", argv[2]]])[0]
    if isinstance(reply, ReplyError):
        raise reply
    return reply


def _document(ctx: Context, key: bytes) -> object:
    value = _hash_at(ctx, key)
    if value is None:
        return None
    return list(value.items())


@old_documents.command(
    "FT.GET",
    arity=-1,
    flags="readonly",
    keys=DOCUMENT_KEY,
    summary="Returns the fields of a document; HGETALL does the same.",
    syntax="index key",
    acl="only search read",
)
def ft_get(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) != 3:
        raise wrong_number_of_arguments(b"ft.get")
    readable_index(ctx, argv, b"Unknown Index name")
    return _document(ctx, argv[2])


def _first_found(ctx: Context, argv: list[bytes], own: object, replies: list[object]) -> object:
    """Find each document in the replies: it is on one shard only."""
    lists = [reply for reply in replies if isinstance(reply, list)]
    return [next((each for each in found if each is not None), None) for found in zip(*lists, strict=True)]


@old_documents.command(
    "FT.MGET",
    arity=-1,
    flags="readonly",
    summary="Returns the fields of several documents.",
    syntax="index key [key ...]",
    acl="only search read",
)
@of_all_shards(_first_found)
def ft_mget(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) < 3:
        raise wrong_number_of_arguments(b"ft.mget")
    readable_index(ctx, argv, b"Unknown Index name")
    # The keys are not declared, as they may belong to any shard, and they need not have a prefix of the index.
    demand_read_access(ctx, argv, argv[2:])
    return [_document(ctx, key) for key in argv[2:]]
