"""XREAD and XREADGROUP, which can block until there are entries.

XREAD waits for entries after the given IDs.  XREADGROUP waits for entries that its group has not received, and with
CLAIM also for those that other consumers have not acknowledged in time.  A blocked client tries its whole command again
when one of its keys changes.  Deliveries to a consumer are replayed as XCLAIM, one for each entry, followed by the
position of the group.
"""

from functools import partial
from typing import Final, cast

from mypy_extensions import mypyc_attr

from miniredis.commands.arguments import parse_int, parse_milliseconds
from miniredis.commands.context import NOT_READY, Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import Footprint
from miniredis.commands.streams.stream_arguments import (
    active_consumer,
    parse_strict_id,
    read_stream,
    replay_claim,
    replay_group_position,
)
from miniredis.datatypes.streams.stream_blocks import StreamEntry
from miniredis.datatypes.streams.stream_groups import Consumer, ConsumerGroup, Pending
from miniredis.datatypes.streams.stream_ids import MAX_ID, format_id
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.datatypes.table import UnreadableValue
from miniredis.resp.errors import (
    ReplyError,
    error,
    printed,
    syntax_error,
)
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import NULL_ARRAY, MapReply

group = CommandGroup("stream")

STREAM_KEYS_1: Final = "kw:STREAMS@1>range:last-1/step1/limit2[RO+access]"
STREAM_KEYS_4: Final = "kw:STREAMS@4>range:last-1/step1/limit2[RO+access]"
NEW: Final = MAX_ID  # the ID `>`
#: The shortest time after which a blocked client looks for idle entries again.
SHORTEST_WAIT_MS: Final = 10


#: No entry takes less of a reply, so a limit on bytes also limits the entries that are read.
MIN_ENTRY_BYTES: Final = 18
#: More entries than any stream has, and small enough for compiled code to compute without objects.
UNLIMITED: Final = 1 << 60


@mypyc_attr(acyclic=True, free_list_len=1)
class ReadReply:
    """Collects entries: up to `count` for each key, and up to `most` (0: no limit) and about `most_bytes` in total.

    Call `begin` for a key, add its entries, then call `end`.  The first entry is always included, however large it is.
    """

    def __init__(self, resp: int, count: int, most: int, most_bytes: int) -> None:
        self._resp: int = resp
        self._count: int = count if count > 0 else UNLIMITED
        self._left: int = most if most > 0 else UNLIMITED
        if most_bytes > 0:
            self._left = min(self._left, most_bytes // MIN_ENTRY_BYTES + 1)
        self._most_bytes: int = most_bytes
        self._bytes: int = 0
        self._is_begun: bool = False  # the reply has an entry
        self._flat: list[object] = []  # keys, each followed by its entries
        self._key: bytes = b""
        self._entries: list[object] = []

    def is_full(self) -> bool:
        """Whether no more entries may be added, for any key."""
        return self._left == 0 or (0 < self._most_bytes <= self._bytes and self._is_begun)

    def is_empty(self) -> bool:
        return not self._is_begun

    def room(self) -> int:
        """The number of entries that this key may still get, as far as it is known before their sizes are."""
        return 0 if self.is_full() else min(self._count - len(self._entries), self._left)

    def begin(self, key: bytes) -> None:
        """Begin the entries of a key."""
        self._key = key
        self._entries = []
        if self._most_bytes > 0:
            self._bytes += bulk_bytes(len(key)) + (4 if self._resp == 2 else 0)

    def add(self, entries: list[StreamEntry], with_deliveries: bool) -> list[StreamEntry]:
        """Add new entries until a limit is reached; returns those that were added.

        `with_deliveries`: add an idle time and a delivery count of 0, because claimed entries in the same reply have
        both.
        """
        if self._most_bytes == 0:
            for entry in entries:
                self._entries.append(entry_reply(entry, with_deliveries))
            self._left -= len(entries)
            self._is_begun = self._is_begun or len(entries) > 0
            return entries
        added: list[StreamEntry] = []
        for entry in entries:
            if self.is_full():
                break
            self._append(entry_reply(entry, with_deliveries), entry_bytes(entry) + (8 if with_deliveries else 0))
            added.append(entry)
        return added

    def add_claimed(self, entry: StreamEntry, idle_ms: int, deliveries: int) -> None:
        """Add a claimed entry with its idle time and delivery count."""
        size = entry_bytes(entry) + len(b":%d\r\n:%d\r\n" % (idle_ms, deliveries)) if self._most_bytes > 0 else 0
        self._append([format_id(entry.id), entry.items, idle_ms, deliveries], size)

    def add_missing(self, entry_id: int) -> None:
        """Add a pending entry that was deleted from the stream."""
        self._append([format_id(entry_id), NULL_ARRAY], 4 + bulk_bytes(len(format_id(entry_id))) + 5)

    def _append(self, entry: list[object], size: int) -> None:
        self._entries.append(entry)
        self._left -= 1
        self._bytes += size
        self._is_begun = True

    def end(self, shows_nothing: bool) -> None:
        """End the entries of a key; `shows_nothing`: include the key even without entries."""
        if self._entries or shows_nothing:
            self._flat.append(self._key)
            self._flat.append(self._entries)
            self._bytes += array_bytes(len(self._entries)) if self._most_bytes > 0 else 0
        elif self._most_bytes > 0:
            self._bytes -= bulk_bytes(len(self._key)) + (4 if self._resp == 2 else 0)

    def finish(self) -> object:
        """The whole reply: a map, in RESP2 an array of pairs; None if it contains no key."""
        flat = self._flat
        if not flat:
            return None
        if self._resp == 3:
            return MapReply(flat)
        pairs: list[object] = []
        for index in range(0, len(flat), 2):
            pairs.append([flat[index], flat[index + 1]])
        return pairs


def entry_reply(entry: StreamEntry, with_deliveries: bool) -> list[object]:
    if with_deliveries:
        return [format_id(entry.id), entry.items, 0, 0]
    return [format_id(entry.id), entry.items]


def array_bytes(count: int) -> int:
    """The encoded size of an array header."""
    return len(str(count)) + 3


def bulk_bytes(length: int) -> int:
    """The encoded size of a bulk string of this length."""
    return len(str(length)) + length + 5


def entry_bytes(entry: StreamEntry) -> int:
    """The encoded size of an entry: an array of its ID and its fields and values."""
    size = 4 + bulk_bytes(len(format_id(entry.id))) + array_bytes(len(entry.items))
    for item in entry.items:
        size += bulk_bytes(len(item))
    return size


@mypyc_attr(acyclic=True, free_list_len=1)
class Reading:
    """The arguments of XREAD or XREADGROUP, and the code that reads their keys."""

    def __init__(self, argv: list[bytes], of_group: bool, now_ms: int) -> None:
        self.count: int = 0
        self.most: int = 0  # limit of entries for all keys together; 0: no limit
        self.most_bytes: int = 0
        self.timeout_ms: int = -1  # -1: do not block
        self.no_ack: bool = False
        self.min_idle_ms: int = -1  # -1: do not claim entries
        self.group_name: bytes = b""
        self.consumer_name: bytes = b""
        self.keys: list[bytes] = []
        self.id_arguments: list[bytes] = []
        self.ids: list[int] = []
        self.of_group: bool = of_group
        self._parse(argv, now_ms)

    def _parse(self, argv: list[bytes], now_ms: int) -> None:
        has_group = False
        index = 1
        last = len(argv) - 1
        while index <= last:
            option = argv[index].lower()
            more = last - index
            if option == b"block" and more > 0:
                self.timeout_ms = parse_milliseconds(argv[index + 1], now_ms)
                index += 2
            elif option == b"count" and more > 0:
                self.count = max(parse_int(argv[index + 1]), 0)
                index += 2
            elif option == b"streams" and more > 0:
                if more % 2 == 1:
                    raise self._unbalanced()
                self.keys = argv[index + 1 : index + 1 + more // 2]
                self.id_arguments = argv[index + 1 + more // 2 :]
                break
            elif option == b"group" and more >= 2:
                self._only_for_groups(b"GROUP")
                has_group = True
                self.group_name = argv[index + 1]
                self.consumer_name = argv[index + 2]
                index += 3
            elif option == b"noack":
                self._only_for_groups(b"NOACK")
                self.no_ack = True
                index += 1
            elif option == b"claim" and more > 0:
                self._only_for_groups(b"CLAIM")
                self.min_idle_ms = parse_claim(argv[index + 1])
                index += 2
            elif option == b"maxcount" and more > 0:
                self.most = parse_most(argv[index + 1], b"MAXCOUNT")
                index += 2
            elif option == b"maxsize" and more > 0:
                self.most_bytes = parse_most(argv[index + 1], b"MAXSIZE")
                index += 2
            else:
                raise syntax_error()
        if not self.keys:
            raise syntax_error()
        if self.of_group and not has_group:
            raise error(b"Missing GROUP option for XREADGROUP")
        if 0 < self.most < self.count:
            raise error(b"MAXCOUNT must be greater than or equal to COUNT")

    def _only_for_groups(self, option: bytes) -> None:
        if not self.of_group:
            raise error(b"The " + option + b" option is only supported by XREADGROUP. You called XREAD instead.")

    def _unbalanced(self) -> ReplyError:
        name, ids = (b"xreadgroup", b"ID or '>'") if self.of_group else (b"xread", b"ID, '+', or '$'")
        return error(
            b"Unbalanced '" + name + b"' list of streams: for each stream key an " + ids + b" must be specified."
        )

    def resolve(self, ctx: Context) -> None:
        """Check that the groups exist, and convert `$`, `+`, `>` and IDs to numbers."""
        self.ids = []
        for index in range(len(self.keys)):
            key = self.keys[index]
            argument = self.id_arguments[index]
            stream = read_stream(ctx, key)
            if self.of_group and (stream is None or self.group_name not in stream.groups):
                raise ReplyError(
                    b"NOGROUP No such key '" + printed(key) + b"' or consumer group '" + printed(self.group_name)
                    + b"' in XREADGROUP with GROUP option"
                )  # fmt: skip
            if argument == b"$":
                if self.of_group:
                    raise self._meaningless(b"$")
                self.ids.append(0 if stream is None else stream.last_id)
            elif argument == b"+":
                if self.of_group:
                    raise self._meaningless(b"+")
                self.ids.append(0 if stream is None else max(stream.last_living_id() - 1, 0))
            elif argument == b">":
                if not self.of_group:
                    raise error(
                        b"The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer>"
                        b" option."
                    )
                self.ids.append(NEW)
            else:
                self.ids.append(parse_strict_id(argument))

    def _meaningless(self, argument: bytes) -> ReplyError:
        return error(
            b"The " + argument + b" ID is meaningless in the context of XREADGROUP: you want to read the history of"
            b" this consumer by specifying a proper ID, or use the > ID to get new messages. The " + argument +
            b" ID would just return an empty result set."
        )  # fmt: skip

    def first_id(self, key: bytes, stream: StreamValue) -> int | None:
        """The lowest ID that it may read in one of its streams; None for a consumer's pending entries."""
        argument = self.id_arguments[self.keys.index(key)] if key in self.keys else b""
        if not self.of_group:
            return stream.last_id if argument == b"+" else parse_strict_id(argument) + 1
        found = stream.groups.get(self.group_name)
        return found.last_id + 1 if found is not None and argument == b">" else None

    def remember_positions(self) -> None:
        """Replace `$` by the present last ID before the client blocks: later tries must not use a newer one."""
        for index in range(len(self.keys)):
            if self.id_arguments[index] == b"$":
                self.id_arguments[index] = b"%d-%d" % divmod(self.ids[index], 1 << 64)

    def read_all(self, ctx: Context) -> object:
        """Read the entries that are available; None if there are none."""
        reply = ReadReply(ctx.resp, self.count, self.most, self.most_bytes)
        for index in range(len(self.keys)):
            if reply.is_full():
                break
            key = self.keys[index]
            after = self.ids[index]
            stream = read_stream(ctx, key)
            if stream is None:
                continue
            reply.begin(key)
            if self.of_group:
                try:
                    self._read_for_group(ctx, key, stream, after, reply)
                except ReplyError:
                    if reply.is_empty():  # otherwise the consumer must get what counts as delivered
                        raise
                    reply.end(shows_nothing=False)
                    break
            elif after < stream.last_id:
                reply.add(stream.range(after + 1, MAX_ID, reply.room()), with_deliveries=False)
            reply.end(self.of_group and after != NEW)
        return reply.finish()

    def _read_for_group(self, ctx: Context, key: bytes, stream: StreamValue, after: int, reply: ReadReply) -> None:
        found = stream.groups[self.group_name]
        # All reads precede the first change, which for a new consumer is its creation.
        is_first = after == NEW and self.consumer_name not in found.consumers
        unread = _unread(stream, found, reply.room()) if is_first else None
        consumer = active_consumer(ctx, key, self.group_name, found, self.consumer_name)
        if after != NEW:
            self.min_idle_ms = -1  # as in Redis, CLAIM applies only to the streams before this one
            self._history(ctx, key, stream, found, consumer, after, reply)
            return
        if self.min_idle_ms >= 0:
            self._claim(ctx, key, stream, found, consumer, reply)
        unread = _unread(stream, found, reply.room()) if unread is None else unread[: reply.room()]
        if unread:
            if found.cold is not None:  # after XGROUP SETID, these entries may be pending already
                found.prepare([entry.id for entry in unread])
            self._give(ctx, key, stream, found, consumer, reply.add(unread, self.min_idle_ms >= 0))

    def _history(
        self, ctx: Context, key: bytes, stream: StreamValue, found: ConsumerGroup, consumer: Consumer, after: int,
        reply: ReadReply,
    ) -> None:  # fmt: skip
        """Reply the consumer's pending entries after an ID; deleted ones have no fields."""
        for pending in consumer.pending.range(after + 1, MAX_ID, reply.room()):
            if reply.room() == 0:
                break
            entry = stream.get(pending.id)
            if entry is None:
                reply.add_missing(pending.id)
            else:
                found.give_again(pending, ctx.now_ms)
                reply.add([entry], with_deliveries=False)
                ctx.changed_quietly(key, 0)  # as in Redis, this delivery is not replayed

    # Claiming entries that other consumers have not acknowledged in time.

    def _claim(
        self, ctx: Context, key: bytes, stream: StreamValue, found: ConsumerGroup, consumer: Consumer, reply: ReadReply
    ) -> None:
        """Claim the entries that are idle long enough: released ones first, then in order of their idle time."""
        now_ms = ctx.now_ms
        # Claimed entries get a position after this limit, so that they are not found again, even for an idle time of 0.
        limit = found.age_limit(now_ms - self.min_idle_ms)
        released: list[Pending] = []
        for entry_id in found.released:
            if len(released) == reply.room():
                break
            if stream.get(entry_id) is not None:
                released.append(found.released[entry_id])
        for pending in released:
            self._take_over(ctx, key, stream, found, pending, consumer, reply)
        if reply.room() > 0:
            for pending in found.idle_entries(limit):
                self._take_over(ctx, key, stream, found, pending, consumer, reply)
                if reply.room() == 0:
                    break

    def _take_over(
        self, ctx: Context, key: bytes, stream: StreamValue, found: ConsumerGroup, pending: Pending, consumer: Consumer,
        reply: ReadReply,
    ) -> None:  # fmt: skip
        if reply.room() == 0:
            return
        entry = stream.get(pending.id)
        if entry is None:
            return
        now_ms = ctx.now_ms
        deliveries = pending.deliveries
        pending.count_delivery()
        found.give(pending.id, consumer, now_ms, pending.deliveries)
        reply.add_claimed(entry, now_ms - pending.delivered_ms, deliveries)
        ctx.changed_quietly(key, 1)
        consumer.active_ms = now_ms
        replay_claim(ctx, key, self.group_name, found, self.consumer_name, pending.id, now_ms, pending.deliveries)

    def _give(
        self, ctx: Context, key: bytes, stream: StreamValue, found: ConsumerGroup, consumer: Consumer,
        entries: list[StreamEntry],
    ) -> None:  # fmt: skip
        """Deliver entries that the group has not received yet."""
        now_ms = ctx.now_ms
        if not entries:
            return
        ctx.changed_quietly(key, 1)
        for entry in entries:
            stream.advance(found, entry.id)
            if not self.no_ack:
                found.give(entry.id, consumer, now_ms, 1)
                consumer.active_ms = now_ms
                replay_claim(ctx, key, self.group_name, found, self.consumer_name, entry.id, now_ms, 1)
        # An XCLAIM does not contain the number of entries read, from which the lag of the group is computed.
        replay_group_position(ctx, key, self.group_name, found)

    # Blocking.

    def serve(self, ctx: Context, key: bytes) -> object:
        """Try again for a blocked client, after one of its keys changed."""
        if not self.of_group and not isinstance(ctx.db.peek(key), StreamValue):
            return NOT_READY
        ctx.replay_nothing()
        self.resolve(ctx)
        reply = self.read_all(ctx)
        return NOT_READY if reply is None else reply

    def retry_after_ms(self, ctx: Context) -> int:
        """Milliseconds until an entry may be idle long enough to be claimed; -1 without CLAIM."""
        if self.min_idle_ms < 0:
            return -1
        # Entries that are delivered later cannot be idle long enough before this.
        wait_ms = self.min_idle_ms
        for key in self.keys:
            stream = ctx.db.peek(key)
            found = stream.groups.get(self.group_name) if isinstance(stream, StreamValue) else None
            if isinstance(stream, StreamValue) and found is not None:
                oldest = first_living(stream, found, found.age_limit(ctx.now_ms))
                if oldest is not None:
                    wait_ms = min(wait_ms, oldest.delivered_ms + self.min_idle_ms - ctx.now_ms)
        return max(wait_ms, SHORTEST_WAIT_MS)


def _unread(stream: StreamValue, found: ConsumerGroup, count: int) -> list[StreamEntry]:
    return stream.range(found.last_id + 1, MAX_ID, count) if found.last_id < stream.last_id and count > 0 else []


def first_living(stream: StreamValue, found: ConsumerGroup, limit: int) -> Pending | None:
    """The pending entry with the longest idle time that still exists in the stream."""
    try:
        for pending in found.idle_entries(limit):
            if stream.may_have(pending.id):
                return pending
    except UnreadableValue:
        pass  # the client gets the error when it tries to claim these entries
    return None


def parse_claim(argument: bytes) -> int:
    min_idle_ms = parse_int64(argument)
    if min_idle_ms is None:
        raise error(b"min-idle-time is not an integer or out of range")
    if min_idle_ms < 0:
        raise error(b"min-idle-time must be a positive integer")
    return min_idle_ms


def parse_most(argument: bytes, option: bytes) -> int:
    most = parse_int(argument)
    if most <= 0:
        raise error(option + b" must be a positive integer")
    return most


def read_or_wait(ctx: Context, argv: list[bytes], of_group: bool) -> object:
    reading = Reading(argv, of_group, ctx.now_ms)
    ctx.replay_nothing()
    reading.resolve(ctx)
    reply = reading.read_all(ctx)
    if reply is not None:
        return reply
    if reading.timeout_ms < 0:
        return NULL_ARRAY
    reading.remember_positions()
    retry_after = reading.retry_after_ms if reading.min_idle_ms >= 0 else None
    return ctx.wait_for_keys(reading.keys, reading.timeout_ms, reading.serve, NULL_ARRAY, of_group, retry_after)


def _first_id(argv: list[bytes], key: bytes, value: object, of_group: bool) -> int | None:
    return Reading(argv, of_group, now_ms=0).first_id(key, cast(StreamValue, value))


@group.command(
    "XREAD",
    flags="readonly blocking movablekeys",
    keys=STREAM_KEYS_1,
    since="5.0.0",
    complexity="",
    summary="Returns the entries after given IDs of several streams; can block until there are some.",
    syntax="[COUNT count] [MAXCOUNT maxcount:integer] [MAXSIZE maxsize:integer] [BLOCK milliseconds] "
    "<STREAMS key [key ...] id [id ...]>",
    reply="streams?",
    footprint=Footprint(first_item=partial(_first_id, of_group=False)),
)
def xread(ctx: Context, argv: list[bytes]) -> object:
    return read_or_wait(ctx, argv, of_group=False)


@group.command(
    "XREADGROUP",
    flags="write blocking movablekeys",
    keys=STREAM_KEYS_4,
    since="5.0.0",
    complexity="",
    summary="Returns new or pending entries to a consumer of a group; can block until there are new ones.",
    syntax="<GROUP group consumer> [COUNT count] [MAXCOUNT maxcount:integer] [MAXSIZE maxsize:integer] "
    "[BLOCK milliseconds] [CLAIM min-idle-time] [NOACK] <STREAMS key [key ...] id [id ...]>",
    reply="streams?; claim: any",
    footprint=Footprint(first_item=partial(_first_id, of_group=True)),
)
def xreadgroup(ctx: Context, argv: list[bytes]) -> object:
    return read_or_wait(ctx, argv, of_group=True)
