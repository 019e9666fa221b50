"""Commands of RediSearch 1, which stored documents itself.  They work on hashes now."""

from dataclasses import dataclass

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.datatypes.hashes import HashValue
from miniredis.modules.api import call_commands, demand_read_access
from miniredis.modules.search.base.errors import Code, search_error
from miniredis.modules.search.base.schema import Definition
from miniredis.modules.search.expr.document_filter import DocumentFilter
from miniredis.modules.search.ft.coordinator.broadcast import of_all_shards
from miniredis.modules.search.ft.index_access import readable_index
from miniredis.modules.search.ft.indexing.indexer import Entry, would_index
from miniredis.modules.search.ft.sources import without_fields
from miniredis.modules.search.index.definition import LANGUAGES, ArgumentReader
from miniredis.resp.errors import ReplyError, wrong_number_of_arguments
from miniredis.resp.replies import OK, Status

old_documents = CommandGroup("module")

#: The key specification: the second argument is the key of a document.
DOCUMENT_KEY = "index:2>range:last0/step1/limit0[RW+access+update]"


def _hash_at(ctx: Context, key: bytes) -> HashValue | None:
    value = ctx.db.lookup(key)
    return value if isinstance(value, HashValue) else None


def _may_replace(definition: Definition, value: HashValue | None, condition: bytes, written: list[bytes]) -> bool:
    """Whether the document is new, or the condition of IF is true for its fields.

    Raises an error reply for a name that is not in the schema, the document or the `written` fields.
    """
    wanted = DocumentFilter(condition)
    if value is None:
        return True
    known = {*written, *definition.special_fields(), *[field.path for field in definition.fields]}
    values: list[object] = []
    for name in wanted.names:
        field = definition.field(name)
        path = name if field is None else field.path
        text = value.get(path)
        if text is None and path not in known:
            raise search_error(Code.PROP_NOT_FOUND, b"Property `" + name + b"` not loaded nor in pipeline")
        values.append(text)
    return wanted.holds(values)


@dataclass
class AddOptions:
    """The options of FT.ADD; None: not given, or the default score."""

    score: bytes | None = None
    language: bytes | None = None
    payload: bytes | None = None
    condition: bytes | None = None
    replaces: bool = False
    keeps_fields: bool = False
    creates: bool = True


def _parse_options(words: ArgumentReader) -> AddOptions:
    """Parse the score and the options up to FIELDS."""
    text = words.next()
    try:
        score = float(text)
    except ValueError:
        raise search_error(Code.ADD_ARGS, b"Could not parse document score") from None
    if not 0 <= score <= 1:
        raise search_error(Code.ADD_ARGS, b"Score must be between 0 and 1")
    options = AddOptions(None if score == 1 else text)
    while not words.take(b"FIELDS"):
        if words.take(b"REPLACE"):
            options.replaces = True
        elif words.take(b"PARTIAL"):
            options.replaces = options.keeps_fields = True
        elif words.take(b"NOCREATE"):
            options.creates = False
        elif words.take(b"IF") and words.left():
            options.condition = words.next()
        elif words.take(b"LANGUAGE") and words.left():
            options.language = words.next()
            if options.language.lower() not in LANGUAGES:
                raise search_error(Code.ADD_ARGS, b"Unsupported language")
        elif words.take(b"PAYLOAD") and words.left():
            options.payload = words.next()
        elif words.left():
            raise search_error(Code.ADD_ARGS, b"Unknown keyword `" + words.next() + b"` provided")
        else:
            raise search_error(Code.ADD_ARGS, b"No field list found")
    return options


def _special_fields(definition: Definition, options: AddOptions) -> list[bytes]:
    """The fields for the score, language and payload; the index is given those that it does not name yet."""
    found: list[bytes] = []
    if options.score is not None:
        definition.score_field = definition.score_field or b"__score"
        found += [definition.score_field, options.score]
    if options.language is not None:
        definition.language_field = definition.language_field or b"__language"
        found += [definition.language_field, options.language]
    if options.payload is not None:
        definition.payload_field = definition.payload_field or b"__payload"
        found += [definition.payload_field, options.payload]
    return found


def _add(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) < 6:
        raise wrong_number_of_arguments(argv[0].lower())
    definition = readable_index(ctx, argv, b"Unknown index name").definition
    key = argv[2]
    words = ArgumentReader(argv, 3)
    options = _parse_options(words)
    fields = argv[words.at :]
    if len(fields) % 2:
        raise search_error(Code.ADD_ARGS, b"Fields must be specified in FIELD VALUE pairs")
    is_there = ctx.db.lookup(key) is not None
    if is_there and _hash_at(ctx, key) is None:
        raise search_error(Code.REDIS_KEY_TYPE_BAD, b"Invalid Redis key")
    if is_there and not options.replaces:
        raise search_error(Code.DOCUMENT_EXISTS, b"Document already exists")
    if not is_there and not options.creates:
        raise search_error(Code.DOC_NOT_FOUND, b"Document does not exist")
    if options.condition is not None and not _may_replace(
        definition, _hash_at(ctx, key), options.condition, fields[::2]
    ):
        return Status(b"NOADD")
    old = _hash_at(ctx, key) if options.keeps_fields and definition.score_field else None
    if old is not None and old.get(definition.score_field) is not None and definition.score_field not in fields[::2]:
        options.score = argv[3]  # the default score, too, replaces the stored one
    names = (definition.score_field, definition.language_field, definition.payload_field)
    special = _special_fields(definition, options)
    commands = [[b"DEL", key]] if is_there and not options.keeps_fields else []
    if options.keeps_fields and not (fields or special):
        return OK
    try:
        for reply in call_commands(ctx, [*commands, [b"HSET", key, *fields, *special]]):
            if isinstance(reply, ReplyError):
                raise reply
    except ReplyError:
        definition.score_field, definition.language_field, definition.payload_field = names
        raise
    if names != (definition.score_field, definition.language_field, definition.payload_field):
        # HSET does not tell replicas of the new names; this command does, and leaves the same document.
        language = [] if options.language is None else [b"LANGUAGE", options.language]
        payload = [] if options.payload is None else [b"PAYLOAD", options.payload]
        ctx.dirty(1)
        ctx.replay_as([*argv[:4], b"REPLACE", b"PARTIAL", *language, *payload, b"FIELDS", *fields])
    return OK


def _declare_add(name: str) -> None:
    old_documents.command(
        name,
        arity=-1,
        flags="write denyoom",
        keys=DOCUMENT_KEY,
        summary="Sets the fields of a hash; HSET does the same.",
        syntax="index key score [REPLACE [PARTIAL] [NOCREATE]] [LANGUAGE language] [PAYLOAD payload] [IF expression] "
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


def _document(ctx: Context, entry: Entry, key: bytes) -> object:
    """The fields of a hash that the index has, or will have when it is complete."""
    value = _hash_at(ctx, key)
    if value is None or ctx.db.index or not entry.definition.covers(key) or ctx.db.is_foreign(key):
        return None
    if entry.is_behind() or entry.is_scanning() or entry.deadlines.read_error:
        is_document = would_index(ctx.db, entry, key)
    else:
        is_document = entry.current_index.documents.find(key) is not None
    return without_fields(value.items(), entry.definition.special_fields()) if is_document else None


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
    return _document(ctx, readable_index(ctx, argv, b"Unknown Index name"), argv[2])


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
    entry = readable_index(ctx, argv, b"Unknown Index name")
    # The keys are not declared, as they may belong to any shard, and they need not have a prefix of the index.
    demand_read_access(ctx, argv, argv[2:])
    return [_document(ctx, entry, key) for key in argv[2:]]
