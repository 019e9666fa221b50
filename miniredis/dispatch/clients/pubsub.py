"""Pub/sub: the subscriptions, and the delivery of messages.

A message is encoded once for each protocol version, not for each subscriber.  A subscriber that does not read its
messages delays nobody: it is disconnected at its output limit.
"""

from collections.abc import Callable
from typing import Final

from miniredis.commands.declaration import Command
from miniredis.dispatch.clients.client_memory import REGISTRATION_BYTES
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.gates import GATE_SUBSCRIBED
from miniredis.dispatch.rules import Rule
from miniredis.dispatch.sinks import EventSink
from miniredis.keyspace.effects import (
    NOTIFY_FIELD,
    NOTIFY_FIELDS,
    NOTIFY_FIELDS_OF_BOTH,
    NOTIFY_FIELDS_OF_EVENT,
    NOTIFY_FIELDS_OF_KEY,
    NOTIFY_KEYEVENT,
    NOTIFY_KEYSPACE,
    Effects,
    Event,
)
from miniredis.keyspace.keyspace import Keyspace
from miniredis.resp.encoder import encode_command
from miniredis.resp.errors import ReplyError
from miniredis.resp.glob import Glob
from miniredis.resp.replies import Push, Several

#: Commands that a RESP2 client may use while it is subscribed.
WHILE_SUBSCRIBED: Final = (
    b"ping",
    b"subscribe",
    b"ssubscribe",
    b"psubscribe",
    b"unsubscribe",
    b"sunsubscribe",
    b"punsubscribe",
    b"quit",
    b"reset",
)

CONFIRMED: Final = tuple([name for name in WHILE_SUBSCRIBED if name.endswith(b"subscribe")])

type Subscribers = dict[Session, None]


def subscription_confirmations(reply: object) -> list[object]:
    """The subscription confirmations in `reply`, also in a reply of EXEC; sent even after CLIENT REPLY OFF."""
    if isinstance(reply, (Push, Several)):
        return [reply]
    return [each for each in reply if isinstance(each, (Push, Several))] if isinstance(reply, list) else []


def _channel_bytes(channel: bytes) -> int:
    return REGISTRATION_BYTES + len(channel)


def _pattern_bytes(pattern: bytes) -> int:
    """The memory of a subscription to a pattern, which is also stored in parsed form."""
    return 2 * (REGISTRATION_BYTES + len(pattern))


class PubSub(Rule):
    """All subscriptions of one server."""

    def __init__(self) -> None:
        #: Whether clients may subscribe.
        self.is_open = True
        self.channels: dict[bytes, Subscribers] = {}
        self.patterns: dict[bytes, Subscribers] = {}
        #: The parsed form of each key of `patterns`.
        self._globs: dict[bytes, Glob] = {}
        self.shard_channels: dict[bytes, Subscribers] = {}
        #: Called with (channel, message, sharded) when a client publishes, to forward the message to other nodes.
        self.on_publish: list[Callable[[bytes, bytes, bool], None]] = []

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        """Refuse most commands of RESP2 subscribers, which could not distinguish replies from messages."""
        if session.context.resp == 2 and command.full_name not in WHILE_SUBSCRIBED:
            raise ReplyError(
                b"ERR Can't execute '" + command.full_name + b"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT "
                b"/ RESET are allowed in this context"
            )
        # The confirmations of these commands are pushed themselves.
        session.is_answering = command.full_name not in CONFIRMED
        return None

    # -- subscriptions

    def subscribe(self, session: Session, channel: bytes) -> None:
        self._require_open()
        self.channels.setdefault(channel, {})[session] = None
        if channel not in session.channels:
            session.channels[channel] = None
            session.count(_channel_bytes(channel))
        self._mark(session)

    def unsubscribe(self, session: Session, channel: bytes) -> None:
        if channel in session.channels:
            del session.channels[channel]
            session.count(-_channel_bytes(channel))
            drop(self.channels, channel, session)
            self._mark(session)

    def subscribe_pattern(self, session: Session, pattern: bytes) -> None:
        self._require_open()
        if pattern not in self.patterns:
            self._globs[pattern] = Glob(pattern)
        self.patterns.setdefault(pattern, {})[session] = None
        if pattern not in session.patterns:
            session.patterns[pattern] = None
            session.count(_pattern_bytes(pattern))
        self._mark(session)

    def unsubscribe_pattern(self, session: Session, pattern: bytes) -> None:
        if pattern in session.patterns:
            del session.patterns[pattern]
            session.count(-_pattern_bytes(pattern))
            drop(self.patterns, pattern, session)
            if pattern not in self.patterns:
                del self._globs[pattern]
            self._mark(session)

    def subscribe_shard(self, session: Session, channel: bytes) -> None:
        self._require_open()
        self.shard_channels.setdefault(channel, {})[session] = None
        if channel not in session.shard_channels:
            session.shard_channels[channel] = None
            session.count(_channel_bytes(channel))
        self._mark(session)

    def unsubscribe_shard(self, session: Session, channel: bytes) -> None:
        if channel in session.shard_channels:
            del session.shard_channels[channel]
            session.count(-_channel_bytes(channel))
            drop(self.shard_channels, channel, session)
            self._mark(session)

    def forget(self, session: Session) -> None:
        """Remove all subscriptions of a client, after its connection closed or it sent RESET."""
        for channel in list(session.channels):
            self.unsubscribe(session, channel)
        for pattern in list(session.patterns):
            self.unsubscribe_pattern(session, pattern)
        for channel in list(session.shard_channels):
            self.unsubscribe_shard(session, channel)

    def _require_open(self) -> None:
        if not self.is_open:
            raise ReplyError(b"ERR pub/sub is stopped on this server")

    def _mark(self, session: Session) -> None:
        if session.subscriptions() > 0:
            if not session.gates & GATE_SUBSCRIBED:
                session.gates |= GATE_SUBSCRIBED
                session.on_closed.append(self.forget)
        elif session.gates & GATE_SUBSCRIBED:
            session.gates &= ~GATE_SUBSCRIBED
            session.on_closed.remove(self.forget)
            session.end_answer()

    # -- messages

    def publish(self, channel: bytes, message: bytes) -> int:
        """Send a message to the subscribers of the channel and of matching patterns; return how many received it."""
        subscribers = self.channels.get(channel) if len(self.channels) > 0 else None
        receivers = 0 if subscribers is None else deliver(subscribers, [b"message", channel, message])
        if self.patterns:
            for pattern, glob in self._globs.items():
                if glob.matches(channel):
                    receivers += deliver(self.patterns[pattern], [b"pmessage", pattern, channel, message])
        return receivers

    def publish_shard(self, channel: bytes, message: bytes) -> int:
        return deliver(self.shard_channels.get(channel), [b"smessage", channel, message])

    def subscribers(self) -> Subscribers:
        """The clients with at least one subscription."""
        found: Subscribers = {}
        for table in (self.channels, self.patterns, self.shard_channels):
            for subscribers in table.values():
                found.update(subscribers)
        return found

    def clients(self) -> int:
        return len(self.subscribers())

    def _check(self) -> None:
        assert list(self._globs) == list(self.patterns)
        for channel, subscribers in self.channels.items():
            assert subscribers
            assert all(channel in session.channels for session in subscribers)
        for pattern, subscribers in self.patterns.items():
            assert subscribers
            assert all(pattern in session.patterns for session in subscribers)
        for channel, subscribers in self.shard_channels.items():
            assert subscribers
            assert all(channel in session.shard_channels for session in subscribers)


def drop(table: dict[bytes, Subscribers], name: bytes, session: Session) -> None:
    subscribers = table[name]
    del subscribers[session]
    if not subscribers:
        del table[name]


def deliver(subscribers: Subscribers | None, items: list[bytes]) -> int:
    """Send a message to each subscriber; it is encoded once for each protocol version."""
    if not subscribers:
        return 0
    old = b""
    new = b""
    for session in subscribers:
        if session.context.resp == 2:
            if not old:
                old = encode_command(items)
            session.push(old)
        else:
            if not new:
                new = b">" + (old or encode_command(items))[1:]
            session.push(new)
    return len(subscribers)


class KeyspaceNotifications(EventSink):
    """Publishes keyspace events of the classes in notify-keyspace-events.

    The copies that a slot migration makes or leaves behind have no events: the owner of the slot announces its keys.
    """

    def __init__(self, pubsub: PubSub, keyspace: Keyspace) -> None:
        self._keyspace = keyspace
        self.pubsub = pubsub
        self.classes: int = 0

    def unwanted_classes(self) -> int:
        return ~self.classes

    def on_effects(self, effects: Effects, client_id: int) -> None:
        if len(self.pubsub.channels) == 0 and len(self.pubsub.patterns) == 0:
            return
        classes = self.classes
        for event in effects.events:
            if event.kind & classes and not self._keyspace.databases[event.db_index].is_foreign(event.key):
                if classes & NOTIFY_KEYSPACE:
                    self.pubsub.publish(b"__keyspace@%d__:%b" % (event.db_index, event.key), event.name)
                if classes & NOTIFY_KEYEVENT:
                    self.pubsub.publish(b"__keyevent@%d__:%b" % (event.db_index, event.name), event.key)
                if event.fields and classes & NOTIFY_FIELDS:
                    self._publish_fields(event, event.fields)

    def _publish_fields(self, event: Event, fields: list[bytes]) -> None:
        """Publish the fields that an event changed; skip a channel if the key or the event contains its separator."""
        classes = self.classes
        publish = self.pubsub.publish
        place = b"@%d__:" % event.db_index
        key = event.key
        name = event.name
        listed = b",".join([b"%d:%b" % (len(field), field) for field in fields])
        if classes & NOTIFY_FIELDS_OF_KEY and b"|" not in name:
            publish(b"__subkeyspace" + place + key, name + b"|" + listed)
        if classes & NOTIFY_FIELDS_OF_EVENT:
            publish(b"__subkeyevent" + place + name, b"%d:%b|%b" % (len(key), key, listed))
        if classes & NOTIFY_FIELD and b"\n" not in key:
            for field in fields:
                publish(b"__subkeyspaceitem" + place + key + b"\n" + field, name)
        if classes & NOTIFY_FIELDS_OF_BOTH and b"|" not in name:
            publish(b"__subkeyspaceevent" + place + name + b"|" + key, listed)
