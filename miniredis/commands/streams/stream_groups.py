"""Commands for consumer groups: XGROUP, and reading, acknowledging, claiming and releasing of pending entries."""

from enum import Enum, auto
from typing import Final

from miniredis.commands.arguments import INT32_MAX, INT64_MAX, parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import Footprint
from miniredis.commands.key_specs import DELETE_KEY, READ_KEY, UPDATE_KEY
from miniredis.commands.streams.stream_arguments import (
    active_consumer,
    as_stream,
    entry_reply,
    existing_group,
    parse_any_id,
    parse_end,
    parse_start,
    parse_strict_id,
    read_stream,
    replay_claim,
    replay_group_position,
    write_stream,
)
from miniredis.datatypes.streams.stream_groups import MAX_DELIVERIES, UNKNOWN_READ, Consumer, ConsumerGroup, Pending
from miniredis.datatypes.streams.stream_ids import MAX_ID, format_id, parse_id
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.keyspace.effects import NOTIFY_STREAM
from miniredis.resp.errors import ReplyError, error, printed, subcommand_syntax_error, syntax_error
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import NULL_ARRAY, OK

group = CommandGroup("stream")

INSERT_GROUP: Final = "index:2>range:last0/step1/limit0[RW+insert]"
UPDATE_GROUP: Final = "index:2>range:last0/step1/limit0[RW+update]"
DELETE_GROUP: Final = "index:2>range:last0/step1/limit0[RW+delete]"
ATTEMPTS_FACTOR: Final = 10  # entries that XAUTOCLAIM examines at most for each one that it may return
MAX_CLAIMED: Final = INT64_MAX // 16

group.container(
    "XGROUP", arity=-2, since="5.0.0", complexity="", summary="A container for commands about consumer groups."
)


#: XGROUP CREATE and XGROUP SETID accept no more arguments than this, even repeated options.
MAX_CREATE_WORDS: Final = 8
MAX_SETID_WORDS: Final = 7


def parse_group_options(argv: list[bytes], may_create: bool) -> tuple[bool, int]:
    """Parse `[MKSTREAM] [ENTRIESREAD entries-read]`; returns whether to create the stream, and the entries read."""
    create = False
    entries_read = UNKNOWN_READ
    index = 5
    while index < len(argv):
        option = argv[index].lower()
        if may_create and option == b"mkstream":
            create = True
            index += 1
        elif option == b"entriesread" and index + 1 < len(argv):
            entries_read = parse_int(argv[index + 1])
            if entries_read < 0 and entries_read != UNKNOWN_READ:
                raise error(b"value for ENTRIESREAD must be positive or -1")
            index += 2
        else:
            raise subcommand_syntax_error(argv[1], b"XGROUP")
    if len(argv) > (MAX_CREATE_WORDS if may_create else MAX_SETID_WORDS):
        raise subcommand_syntax_error(argv[1], b"XGROUP")
    return create, entries_read


def stream_of_group(ctx: Context, key: bytes) -> StreamValue:
    stream = write_stream(ctx, key)
    if stream is None:
        raise error(
            b"The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM"
            b" option to create an empty stream automatically."
        )
    return stream


def named_group(stream: StreamValue, argv: list[bytes]) -> ConsumerGroup:
    found = stream.groups.get(argv[3])
    if found is None:
        raise ReplyError(
            b"NOGROUP No such consumer group '" + printed(argv[3]) + b"' for key name '" + printed(argv[2]) + b"'"
        )
    return found


@group.command(
    "XGROUP CREATE",
    flags="write denyoom",
    keys=INSERT_GROUP,
    since="5.0.0",
    summary="Creates a consumer group that reads the entries after an ID.",
    syntax="key group <id | $> [MKSTREAM] [ENTRIESREAD entries-read]",
    reply="status",
)
def xgroup_create(ctx: Context, argv: list[bytes]) -> object:
    create, entries_read = parse_group_options(argv, may_create=True)
    key = argv[2]
    stream = write_stream(ctx, key) if create else stream_of_group(ctx, key)
    newest = 0 if stream is None else stream.last_id
    last_id = newest if argv[4] == b"$" else parse_strict_id(argv[4])
    if stream is None:
        stream = StreamValue(ctx.keyspace.limits)
        ctx.db.put(key, stream)
        ctx.touch(key)
    if argv[3] in stream.groups:
        raise ReplyError(b"BUSYGROUP Consumer Group name already exists")
    stream.add_group(argv[3], ConsumerGroup(last_id, min(entries_read, stream.entries_added)))
    ctx.changed_quietly(key, 1)
    ctx.notify(NOTIFY_STREAM, b"xgroup-create", key)
    return OK


@group.command(
    "XGROUP SETID",
    flags="write",
    keys=UPDATE_GROUP,
    since="5.0.0",
    summary="Sets the ID after which a consumer group continues to read.",
    syntax="key group <id | $> [ENTRIESREAD entries-read]",
    reply="status",
)
def xgroup_setid(ctx: Context, argv: list[bytes]) -> object:
    _, entries_read = parse_group_options(argv, may_create=False)
    key = argv[2]
    stream = stream_of_group(ctx, key)
    found = named_group(stream, argv)
    found.last_id = stream.last_id if argv[4] == b"$" else parse_any_id(argv[4])
    found.entries_read = min(entries_read, stream.entries_added)
    ctx.changed_quietly(key, 1)
    ctx.notify(NOTIFY_STREAM, b"xgroup-setid", key)
    return OK


@group.command(
    "XGROUP DESTROY",
    flags="write",
    keys=DELETE_GROUP,
    since="5.0.0",
    complexity="O(N)",
    summary="Removes a consumer group.",
    syntax="key group",
    reply="int",
)
def xgroup_destroy(ctx: Context, argv: list[bytes]) -> object:
    key = argv[2]
    stream = stream_of_group(ctx, key)
    if not stream.remove_group(argv[3]):
        return 0
    ctx.changed_quietly(key, 1)
    ctx.notify(NOTIFY_STREAM, b"xgroup-destroy", key)
    ctx.effects.wake_blocked()
    return 1


@group.command(
    "XGROUP CREATECONSUMER",
    flags="write denyoom",
    keys=INSERT_GROUP,
    since="6.2.0",
    summary="Creates a consumer in a group.",
    syntax="key group consumer",
    reply="int",
)
def xgroup_createconsumer(ctx: Context, argv: list[bytes]) -> object:
    key = argv[2]
    found = named_group(stream_of_group(ctx, key), argv)
    if argv[4] in found.consumers:
        return 0
    found.consumer(argv[4], ctx.now_ms)
    ctx.changed_quietly(key, 1)
    ctx.notify(NOTIFY_STREAM, b"xgroup-createconsumer", key)
    return 1


@group.command(
    "XGROUP DELCONSUMER",
    flags="write",
    keys=DELETE_GROUP,
    since="5.0.0",
    summary="Deletes a consumer of a group and its pending entries.",
    syntax="key group consumer",
    reply="int",
)
def xgroup_delconsumer(ctx: Context, argv: list[bytes]) -> object:
    key = argv[2]
    pending = named_group(stream_of_group(ctx, key), argv).remove_consumer(argv[4])
    if pending < 0:
        return 0
    ctx.changed_quietly(key, 1)
    ctx.notify(NOTIFY_STREAM, b"xgroup-delconsumer", key)
    return pending


group.help("XGROUP", since="5.0.0")


# -- pending entries


@group.command(
    "XACK",
    flags="write fast",
    keys=UPDATE_KEY,
    since="5.0.0",
    summary="Acknowledges pending entries of a group and returns their number.",
    syntax="key group id [id ...]",
    reply="int",
    footprint=Footprint(first_pending=lambda argv: (argv[2], parse_strict_id(argv[3]))),
)
def xack(ctx: Context, argv: list[bytes]) -> object:
    stream = read_stream(ctx, argv[1])
    found = None if stream is None else stream.groups.get(argv[2])
    if found is None:
        return 0
    ids = [parse_strict_id(argv[index]) for index in range(3, len(argv))]
    found.prepare(ids)
    acknowledged = 0
    for entry_id in ids:
        if found.acknowledge(entry_id):
            acknowledged += 1
    if acknowledged > 0:
        ctx.changed_quietly(argv[1], acknowledged)
    return acknowledged


@group.command(
    "XPENDING",
    flags="readonly",
    keys=READ_KEY,
    since="5.0.0",
    complexity="O(N)",
    summary="Returns a summary of the pending entries of a group, or a list of them.",
    syntax="key group [[IDLE min-idle-time] start:string end:string count [consumer]]",
    reply="pending; start: pending-rows",
    tips="nondeterministic_output",
)
def xpending(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) == 3:
        return survey(existing_group(read_stream(ctx, argv[1]), argv[1], argv[2]))
    if len(argv) < 6 or len(argv) > 9:
        raise syntax_error()
    first = 3
    min_idle_ms = 0
    if argv[3].lower() == b"idle":
        min_idle_ms = parse_int(argv[4])
        if len(argv) < 8:
            raise syntax_error()
        first = 5
    count = max(parse_int(argv[first + 2]), 0)
    start = parse_start(argv[first])
    end = parse_end(argv[first + 1])
    found = existing_group(read_stream(ctx, argv[1]), argv[1], argv[2])
    entries = found.pending
    if first + 3 < len(argv):
        consumer = found.consumers.get(argv[first + 3])
        if consumer is None:
            return []
        entries = consumer.pending
    now_ms = ctx.now_ms
    replies: list[object] = []
    for pending in (
        entries.idle_range(start, end, count, now_ms - min_idle_ms)
        if min_idle_ms > 0
        else entries.range(start, end, count)
    ):
        owner = pending.consumer
        if owner is None:
            replies.append([format_id(pending.id), b"", -1, pending.deliveries])
        else:
            replies.append(
                [format_id(pending.id), owner.name, max(now_ms - pending.delivered_ms, 0), pending.deliveries]
            )
    return replies


def survey(found: ConsumerGroup) -> list[object]:
    total = found.pending.size()
    if total == 0:
        return [0, None, None, NULL_ARRAY]
    consumers: list[object] = []
    for name in found.consumer_names():
        size = found.consumers[name].pending.size()
        if size > 0:
            consumers.append([name, b"%d" % size])
    return [total, format_id(found.pending.first_id()), format_id(found.pending.last_id()), consumers]


# -- claiming


class Claim:
    """The options of XCLAIM after the IDs."""

    def __init__(self, ctx: Context, argv: list[bytes], first: int) -> None:
        self.force: bool = False
        self.just_id: bool = False
        self.deliveries: int = -1
        self.last_id: int = 0
        now_ms = ctx.now_ms
        delivered_ms = -1
        index = first
        while index < len(argv):
            option = argv[index].lower()
            more = len(argv) - 1 - index
            if option == b"force":
                self.force = True
                index += 1
            elif option == b"justid":
                self.just_id = True
                index += 1
            elif option == b"idle" and more > 0:
                delivered_ms = now_ms - parse_option(argv[index + 1], b"IDLE")
                index += 2
            elif option == b"time" and more > 0:
                delivered_ms = parse_option(argv[index + 1], b"TIME")
                index += 2
            elif option == b"retrycount" and more > 0:
                self.deliveries = parse_option(argv[index + 1], b"RETRYCOUNT")
                index += 2
            elif option == b"lastid" and more > 0:
                self.last_id = parse_strict_id(argv[index + 1])
                index += 2
            else:
                raise error(b"Unrecognized XCLAIM option '" + printed(argv[index]) + b"'")
        # A time in the future or a negative one is replaced by the present time.  A primary's clock may be ahead.
        is_possible = delivered_ms >= 0 and (delivered_ms <= now_ms or ctx.client.is_replaying)
        self.delivered_ms: int = delivered_ms if is_possible else now_ms


def parse_option(argument: bytes, option: bytes) -> int:
    number = parse_int64(argument)
    if number is None:
        raise error(b"Invalid " + option + b" option argument for XCLAIM")
    return number


def parse_min_idle(argument: bytes, command: bytes) -> int:
    min_idle_ms = parse_int64(argument)
    if min_idle_ms is None:
        raise error(b"Invalid min-idle-time argument for " + command)
    return max(min_idle_ms, 0)


def is_idle(pending: Pending, min_idle_ms: int, now_ms: int) -> bool:
    """Whether the entry is idle long enough to be claimed; always true if it has no consumer."""
    return min_idle_ms <= 0 or pending.consumer is None or now_ms - pending.delivered_ms >= min_idle_ms


def deliveries_after(pending: Pending, just_id: bool) -> int:
    """The delivery count after a claim, which adds 1 unless JUSTID was given."""
    return pending.deliveries if just_id else min(pending.deliveries + 1, MAX_DELIVERIES)


def drop_pending(ctx: Context, argv: list[bytes], found: ConsumerGroup, pending: Pending) -> None:
    """Remove an entry that was deleted from the stream from the pending lists."""
    found.acknowledge(pending.id)
    ctx.changed_quietly(argv[1], 1)
    ctx.replay_as([b"XACK", argv[1], argv[2], format_id(pending.id)])


def take_over(
    ctx: Context,
    argv: list[bytes],
    found: ConsumerGroup,
    pending: Pending,
    consumer: Consumer,
    delivered_ms: int,
    times: int,
) -> None:
    found.give(pending.id, consumer, delivered_ms, times)
    consumer.active_ms = ctx.now_ms
    ctx.changed_quietly(argv[1], 1)
    replay_claim(ctx, argv[1], argv[2], found, consumer.name, pending.id, delivered_ms, times)


@group.command(
    "XCLAIM",
    flags="write fast",
    keys=UPDATE_KEY,
    since="5.0.0",
    complexity="O(log N)",
    summary="Assigns pending entries to another consumer, if they are idle long enough, and returns them.",
    syntax="key group consumer min-idle-time:string id [id ...] [IDLE ms] [TIME unix-time-milliseconds] "
    "[RETRYCOUNT count] [FORCE] [JUSTID] [LASTID lastid]",
    reply="entries; justid: texts",
    tips="nondeterministic_output",
    footprint=Footprint(
        first_item=lambda argv, key, value: parse_strict_id(argv[5]),
        first_pending=lambda argv: (argv[2], parse_strict_id(argv[5])),
    ),
)
def xclaim(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    stream = read_stream(ctx, key)
    found = existing_group(stream, key, argv[2])
    assert stream is not None
    min_idle_ms = parse_min_idle(argv[4], b"XCLAIM")
    ids: list[int] = []
    first_option = 5
    while first_option < len(argv):
        entry_id = parse_id(argv[first_option], 0)
        if entry_id < 0:
            break
        ids.append(entry_id)
        first_option += 1
    claim = Claim(ctx, argv, first_option)
    entries = [stream.get(entry_id) for entry_id in ids]  # all reads precede the first change
    found.prepare(ids)
    ctx.replay_nothing()
    moved = claim.last_id > found.last_id
    if moved:
        found.last_id = claim.last_id
    consumer = active_consumer(ctx, key, argv[2], found, argv[3])
    replies: list[object] = []
    now_ms = ctx.now_ms
    for at, entry_id in enumerate(ids):
        pending, entry = found.pending.get(entry_id), entries[at]
        if entry is None:
            if pending is not None:
                drop_pending(ctx, argv, found, pending)
            elif ctx.client.is_replaying and len(ids) == 1 and argv[-1] == b"FORCE":
                # Only a snapshot in commands ends with FORCE.  It lists pending entries whose messages are deleted too.
                found.give(entry_id, consumer, claim.delivered_ms, max(claim.deliveries, 0))
                ctx.changed_quietly(key, 1)
                ctx.replay_as(argv)
            continue
        if pending is None:
            if not claim.force:
                continue
        elif not is_idle(pending, min_idle_ms, now_ms):
            continue
        if pending is None:
            pending = Pending(entry_id, consumer, now_ms, 1, 0)
        deliveries = claim.deliveries
        if deliveries < 0:
            deliveries = deliveries_after(pending, claim.just_id)
        take_over(ctx, argv, found, pending, consumer, claim.delivered_ms, deliveries)
        moved = False  # the replayed XCLAIM contains the last ID of the group
        replies.append(format_id(entry_id) if claim.just_id else entry_reply(entry))
    if moved:
        ctx.changed_quietly(argv[1], 1)
        replay_group_position(ctx, key, argv[2], found)
    return replies


@group.command(
    "XAUTOCLAIM",
    flags="write fast",
    keys=DELETE_KEY,
    since="6.2.0",
    summary="Scans for pending entries that are idle long enough and assigns them to another consumer.",
    syntax="key group consumer min-idle-time:string start:string [COUNT count] [JUSTID]",
    reply="claimed; justid: claimed-ids",
    tips="nondeterministic_output",
    footprint=Footprint(first_pending=lambda argv: (argv[2], parse_start(argv[5]))),
)
def xautoclaim(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    value = ctx.db.lookup(key)  # before any error in the arguments is reported, as in Redis
    min_idle_ms = parse_min_idle(argv[4], b"XAUTOCLAIM")
    start = parse_start(argv[5])
    count = 100
    just_id = False
    index = 6
    while index < len(argv):
        option = argv[index].lower()
        if option == b"count" and index + 1 < len(argv):
            parsed = parse_int64(argv[index + 1])
            if parsed is None or parsed < 1 or parsed > MAX_CLAIMED:
                raise error(b"COUNT must be > 0")
            count = parsed
            index += 2
        elif option == b"justid":
            just_id = True
            index += 1
        else:
            raise syntax_error()
    stream = as_stream(ctx, key, value)
    found = existing_group(stream, key, argv[2])
    assert stream is not None
    # One more than may be examined: its ID is the cursor for the next call.
    candidates = found.pending.range(start, MAX_ID, count * ATTEMPTS_FACTOR + 1)
    ctx.replay_nothing()
    consumer = active_consumer(ctx, key, argv[2], found, argv[3])
    now_ms = ctx.now_ms
    claimed: list[object] = []
    deleted: list[object] = []
    left = count
    cursor = 0
    for place in range(len(candidates)):
        pending = candidates[place]
        if left == 0 or place == count * ATTEMPTS_FACTOR:
            cursor = pending.id
            break
        entry = stream.get(pending.id)
        if entry is None:
            drop_pending(ctx, argv, found, pending)
            deleted.append(format_id(pending.id))
            left -= 1
            continue
        if not is_idle(pending, min_idle_ms, now_ms):
            continue
        take_over(ctx, argv, found, pending, consumer, now_ms, deliveries_after(pending, just_id))
        claimed.append(format_id(pending.id) if just_id else entry_reply(entry))
        left -= 1
    return [format_id(cursor), claimed, deleted]


class ReleaseMode(Enum):
    """What XNACK does with an entry's number of deliveries."""

    SILENT = auto()  # it does not count as a delivery
    FAIL = auto()  # it counts
    FATAL = auto()  # no consumer can process the entry: the count becomes the maximum


class Release:
    """The arguments of XNACK after its group."""

    def __init__(self, argv: list[bytes]) -> None:
        word = argv[3].lower()
        if word == b"silent":
            self.mode = ReleaseMode.SILENT
        elif word == b"fail":
            self.mode = ReleaseMode.FAIL
        elif word == b"fatal":
            self.mode = ReleaseMode.FATAL
        else:
            raise error(b"mode must be SILENT, FAIL, or FATAL")
        self.force: bool = False
        self.deliveries: int = -1  # -1: the mode decides
        arguments: list[bytes] = []
        index = 4
        while index < len(argv):
            option = argv[index].lower()
            more = len(argv) - 1 - index
            if option == b"ids" and more > 0:
                count = parse_int64(argv[index + 1])
                if count is None or not 1 <= count <= INT32_MAX:
                    raise error(b"numids must be a positive integer")
                if count > more - 1:
                    raise error(b"number of IDs doesn't match numids")
                arguments = argv[index + 2 : index + 2 + count]
                index += 2 + count
            elif option == b"force":
                self.force = True
                index += 1
            elif option == b"retrycount" and more > 0:
                self.deliveries = parse_int(argv[index + 1])
                if self.deliveries < 0:
                    raise error(b"Invalid RETRYCOUNT value, must be >= 0")
                index += 2
            else:
                raise error(b"Unrecognized XNACK option '" + printed(argv[index]) + b"'")
        if not arguments:
            raise error(b"syntax error, expected IDS keyword")
        self.ids: list[int] = [parse_strict_id(argument) for argument in arguments]

    def count_after(self, deliveries: int) -> int:
        """The delivery count after the release; `deliveries` is the count before it."""
        if self.deliveries >= 0:
            return self.deliveries
        if self.mode == ReleaseMode.FATAL:
            return MAX_DELIVERIES
        return max(deliveries - 1, 0) if self.mode == ReleaseMode.SILENT else deliveries


@group.command(
    "XNACK",
    flags="write fast",
    keys=UPDATE_KEY,
    since="8.8.0",
    summary="Returns pending entries to their group, so that another consumer can claim them; counts them.",
    syntax="key group <SILENT | FAIL | FATAL> <IDS numids:integer id [id ...]> [RETRYCOUNT count] [FORCE]",
    reply="int",
)
def xnack(ctx: Context, argv: list[bytes]) -> object:
    stream = write_stream(ctx, argv[1])
    found = existing_group(stream, argv[1], argv[2])
    assert stream is not None
    release = Release(argv)
    forced = {each for each in release.ids if stream.get(each) is not None} if release.force else set[int]()
    found.prepare(release.ids)
    released = 0
    for entry_id in release.ids:
        pending = found.pending.get(entry_id)
        if pending is None and entry_id not in forced:
            continue
        found.release(entry_id, release.count_after(0 if pending is None else pending.deliveries))
        released += 1
    if released > 0:
        ctx.dirty(released)
        ctx.touch(argv[1])  # consumers that are blocked with CLAIM try again
    return released
