"""XCFGSET and XIDMPRECORD, for messages that producers may send more than once (XADD with IDMP)."""

from miniredis.commands.arguments import parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.key_specs import UPDATE_KEY
from miniredis.commands.streams.stream_arguments import parse_strict_id, record_message, replay_limits, write_stream
from miniredis.datatypes.streams.stream_producers import MAX_MESSAGES, MAX_SECONDS
from miniredis.resp.errors import error, no_such_key, syntax_error
from miniredis.resp.replies import OK

group = CommandGroup("stream")


@group.command(
    "XCFGSET",
    flags="write fast",
    keys=UPDATE_KEY,
    since="8.6.0",
    summary="Sets how long and how many message IDs of producers a stream stores; a change deletes the stored ones.",
    syntax="key [IDMP-DURATION idmp-duration:integer] [IDMP-MAXSIZE idmp-maxsize:integer]",
    reply="status",
)
def xcfgset(ctx: Context, argv: list[bytes]) -> object:
    stream = write_stream(ctx, argv[1])
    if stream is None:
        raise no_such_key()
    seconds = -1
    most = -1
    for index in range(2, len(argv), 2):
        option = argv[index].lower()
        if index + 1 == len(argv):
            raise syntax_error()
        if option == b"idmp-duration":
            if seconds >= 0:
                raise error(b"IDMP-DURATION specified multiple times")
            seconds = parse_int(argv[index + 1])
            if not 1 <= seconds <= MAX_SECONDS:
                raise error(b"IDMP-DURATION must be between 1 and %d seconds" % MAX_SECONDS)
        elif option == b"idmp-maxsize":
            if most >= 0:
                raise error(b"IDMP-MAXSIZE specified multiple times")
            most = parse_int(argv[index + 1])
            if not 1 <= most <= MAX_MESSAGES:
                raise error(b"IDMP-MAXSIZE must be between 1 and %d entries" % MAX_MESSAGES)
        else:
            raise syntax_error()
    if seconds < 0 and most < 0:
        raise error(b"At least one parameter must be specified")
    if stream.set_remembered(seconds, most):
        ctx.changed_quietly(argv[1], 1)
        replay_limits(ctx, argv[1], stream.needed_producers())
    return OK


@group.command(
    "XIDMPRECORD",
    flags="write denyoom fast",
    keys=UPDATE_KEY,
    since="8.6.2",
    summary="Records the message ID that a producer gave an entry; for replication and the append-only file.",
    syntax="key pid iid stream-id",
    reply="status",
)
def xidmprecord(ctx: Context, argv: list[bytes]) -> object:
    entry_id = parse_strict_id(argv[4])
    producer = argv[2]
    message = argv[3]
    if not producer:
        raise error(b"producer ID must be non-empty")
    if not message:
        raise error(b"idempotent ID must be non-empty")
    stream = write_stream(ctx, argv[1])
    if stream is None:
        raise no_such_key()
    if not ctx.client.is_replaying:
        if stream.get(entry_id) is None:
            raise error(b"No such message in stream")
        known = 0 if stream.producers is None else stream.producers.find(producer, message, ctx.now_ms)
        if known == entry_id:
            return OK
        if known > 0:
            raise error(b"IID already exists for this producer with a different stream ID")
    record_message(ctx, argv[1], stream, producer, message, entry_id)
    ctx.changed_quietly(argv[1], 1)
    return OK
