"""Client-side caching: notifies clients when keys change that they have read, or that match their prefixes.

The table of readers maps keys of all databases to client ids.  A key is removed when its invalidation message is sent,
and added again when it is next read.  The number of keys is limited: above it a random key is invalidated and removed.
Clients in broadcast mode need no entries in this table; they are notified once a turn, with all keys of a prefix in one
message.  While no client uses tracking, the table is empty, no events are collected and commands skip this module.

If a client changes a key itself, its notification follows the reply to the command.
"""

from collections.abc import Callable
from typing import Final

from miniredis.commands.declaration import PUBSUB, READONLY, Command
from miniredis.datatypes.table import Table
from miniredis.dispatch.clients.client_memory import REGISTRATION_BYTES
from miniredis.dispatch.clients.clients import ClientTable
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.clients.tracking_options import TrackingOptions
from miniredis.dispatch.delivery import Delivery
from miniredis.dispatch.environment import TimeSource
from miniredis.dispatch.gates import GATE_MULTI, GATE_TRACKING
from miniredis.dispatch.sinks import EventSink
from miniredis.keyspace.effects import Effects
from miniredis.resp.encoder import encode_command, encode_reply
from miniredis.resp.replies import Push

PUSH_HEAD: Final = b">2\r\n$10\r\ninvalidate\r\n"
MESSAGE_HEAD: Final = b"*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"
#: Memory in the table of readers: of a key without its name, and of each client after the first that has read it.
KEY_BYTES: Final = 70
READER_BYTES: Final = 100


class Prefix:
    """The clients of a prefix, and the keys changed since the last message: key -> the client that changed it last."""

    def __init__(self) -> None:
        self.clients: dict[Session, None] = {}
        self.changed: dict[bytes, int] = {}


class Tracking(EventSink):
    """The clients of one server that use tracking, and the keys they have read."""

    def __init__(self, table: ClientTable, delivery: Delivery, time: TimeSource) -> None:
        self._table = table
        self._delivery = delivery
        self._time = time
        #: Maximum number of keys (tracking-table-max-keys); 0 for no limit.
        self.most_keys: int = 1_000_000
        self.clients: dict[int, Session] = {}
        self.readers = Table()  # key -> client id, or the set of several
        self.items: int = 0  # pairs of key and client
        self._name_bytes: int = 0  # length of all keys in `readers`
        self.prefixes: dict[bytes, Prefix] = {}
        self._lengths: list[int] = []  # the different lengths of prefixes: each costs one look-up for a changed key
        #: Whether clients in broadcast mode have to be notified: the hub does that at the end of its turn.
        self.is_due = False
        #: Whether the reactor will call `broadcast`, for connections that the hub does not serve.
        self._is_scheduled = False
        self._reporter: Callable[[], int] = self.memory

    def memory(self) -> int:
        """The approximate size of the table of readers in bytes."""
        keys = self.readers.size()
        return self._name_bytes + keys * KEY_BYTES + (self.items - keys) * READER_BYTES

    def _clear_readers(self) -> None:
        self.readers = Table()
        self.items = 0
        self._name_bytes = 0

    # -- clients

    def start(self, session: Session, options: TrackingOptions) -> None:
        """Turn tracking on with these options, which replace earlier ones."""
        before = session.tracking
        if before is not None:
            self._leave_prefixes(session)
            options.pending = before.pending
            options.caching_given = before.caching_given
        else:
            session.gates |= GATE_TRACKING
            session.on_closed.append(self.stop)
            self.clients[session.id] = session
            if len(self.clients) == 1:
                self._table.keyspace.memory.reporters.append(self._reporter)
                self._delivery.event_sinks.append(self)
                self._delivery.refresh_listening()
        session.tracking = options
        session.redirect = options.redirect
        session.tracking_letters = options.letters()
        for prefix in options.prefixes:
            group = self.prefixes.get(prefix)
            if group is None:
                group = self.prefixes[prefix] = Prefix()
            group.clients[session] = None
            session.count(REGISTRATION_BYTES + len(prefix))
        self._lengths = sorted({len(prefix) for prefix in self.prefixes})

    def stop(self, session: Session) -> None:
        """Turn tracking off, if it is on."""
        if session.tracking is None:
            return
        self._leave_prefixes(session)
        session.tracking = None
        session.redirect = -1
        session.tracking_letters = b""
        session.gates &= ~GATE_TRACKING
        session.on_closed.remove(self.stop)
        del self.clients[session.id]
        if not self.clients:
            # It contains only ids of clients that no longer use tracking.
            self._clear_readers()
            self._table.keyspace.memory.reporters.remove(self._reporter)
            self._delivery.event_sinks.remove(self)
            self._delivery.refresh_listening()

    def _leave_prefixes(self, session: Session) -> None:
        options = session.tracking
        assert options is not None
        for prefix in options.prefixes:
            group = self.prefixes[prefix]
            del group.clients[session]
            session.count(-REGISTRATION_BYTES - len(prefix))
            if not group.clients:
                del self.prefixes[prefix]
        self._lengths = sorted({len(prefix) for prefix in self.prefixes})

    # -- reads

    def remember(self, session: Session, command: Command, argv: list[bytes]) -> None:
        """Record the keys that a client's command has read, if its tracking mode requires that."""
        options = session.tracking
        if options is None or command.flags & (READONLY | PUBSUB) != READONLY or not options.remembers():
            return
        if command.has_one_key:
            self._note_reader(argv[1], session.id)
        elif command.group != "scripting":  # the commands of a script have recorded the keys that it really read
            for position in command.key_positions(argv):
                self._note_reader(argv[position], session.id)
        while self.is_too_large():
            self._forget_one(session.id)

    def is_too_large(self) -> bool:
        """Whether the table has more keys than allowed."""
        return 0 < self.most_keys < self.readers.size()

    def forget(self, count: int) -> None:
        """Remove up to `count` keys while there are too many, as after a lower limit was set."""
        while count > 0 and self.is_too_large():
            self._forget_one(0)
            count -= 1

    def _forget_one(self, client_id: int) -> None:
        victim = self.readers.random_key(self._table.keyspace.random)
        assert victim is not None
        self._invalidate(victim, client_id, by_change=False)

    def _note_reader(self, key: bytes, client_id: int) -> None:
        known = self.readers.get(key)
        if known is None:
            self.readers.set(key, client_id)
            self._name_bytes += len(key)
        elif isinstance(known, set):
            if client_id in known:
                return
            known.add(client_id)
        elif known == client_id:
            return
        else:
            self.readers.set(key, {known, client_id})
        self.items += 1

    # -- changes

    def on_effects(self, effects: Effects, client_id: int) -> None:
        if effects.record.flushed:
            self._invalidate_all(client_id)
        for event in effects.events:
            if event.modified:
                if self.prefixes:
                    self._note_change(event.key, client_id)
                if self.items > 0:
                    self._invalidate(event.key, client_id, by_change=True)

    def unwanted_classes(self) -> int:
        return -1

    def _invalidate(self, key: bytes, client_id: int, by_change: bool) -> None:
        """Notify the clients that have read `key`, and remove it from the table.

        `client_id` is the client whose command is running.  `by_change` is false if the key did not change, but was
        removed because the table is full.
        """
        readers = self.readers.pop(key)
        if readers is None:
            return
        self._name_bytes -= len(key)
        if isinstance(readers, set):
            self.items -= len(readers)
            for reader in readers:
                self._invalidate_reader(reader, key, client_id, by_change)
        else:
            assert isinstance(readers, int)
            self.items -= 1
            self._invalidate_reader(readers, key, client_id, by_change)

    def _invalidate_reader(self, reader: int, key: bytes, client_id: int, by_change: bool) -> None:
        session = self.clients.get(reader)
        if session is None or session.tracking is None or session.tracking.broadcasts:
            return
        if reader != client_id:
            self._send(session, encode_command([key]))
        elif not (session.tracking.no_loop and by_change):
            session.tracking.pending.append(key)

    def _invalidate_all(self, client_id: int) -> None:
        """Notify all clients after a database was emptied: their whole caches are invalid."""
        self._clear_readers()
        for session in self.clients.values():
            if session.id != client_id:
                self._send_null(session)
            elif session.tracking is not None:
                session.tracking.pending.append(None)

    def _note_change(self, key: bytes, client_id: int) -> None:
        for length in self._lengths:
            group = self.prefixes.get(key[:length])
            if group is not None:
                group.changed[key] = client_id
                # All changes in one turn of the event loop are sent together.
                self.is_due = True
                if not self._is_scheduled:
                    self._is_scheduled = True
                    self._time.call_later(0, self._run_scheduled)

    def _run_scheduled(self) -> None:
        self._is_scheduled = False
        if self.is_due:
            self.broadcast()

    def broadcast(self) -> None:
        """Notify the clients in broadcast mode of the changed keys."""
        self.is_due = False
        for prefix in sorted(self.prefixes):
            group = self.prefixes[prefix]
            changed = group.changed
            if not changed:
                continue
            group.changed = {}
            keys: list[object] = []
            keys += sorted(changed)
            to_all = encode_reply(keys, 2)
            for session in group.clients:
                assert session.tracking is not None
                if not session.tracking.no_loop:
                    self._send(session, to_all)
                    continue
                others: list[object] = [key for key in keys if isinstance(key, bytes) and changed[key] != session.id]
                if others:
                    self._send(session, encode_reply(others, 2))

    # -- messages

    def after_reply(self, session: Session, argv: list[bytes]) -> None:
        """Send the messages that waited for the end of the client's command."""
        options = session.tracking
        if options is None:
            return
        if options.pending:
            pending, options.pending = options.pending, []
            for key in pending:
                if key is None:
                    self._send_null(session)
                else:
                    self._send(session, encode_command([key]))
        if options.caching_given and not session.gates & GATE_MULTI and argv[0].lower() != b"client":
            options.caching_given = False

    def _send_null(self, session: Session) -> None:
        receiver = self._receiver(session)
        if receiver is not None:
            self._push(receiver, session, b"_\r\n" if receiver.context.resp > 2 else b"$-1\r\n")

    def _send(self, session: Session, keys: bytes) -> None:
        """Send an encoded array of keys to the client, or to the client that REDIRECT names."""
        receiver = self._receiver(session)
        if receiver is not None:
            self._push(receiver, session, keys)

    def _receiver(self, session: Session) -> Session | None:
        options = session.tracking
        if options is None or options.redirect == 0:
            return session
        receiver = self._table.sessions.get(options.redirect)
        if receiver is None:
            options.redirect_is_broken = True
            session.tracking_letters = options.letters()
            if session.context.resp > 2:
                session.push(encode_reply(Push([b"tracking-redir-broken", options.redirect]), 3))
        return receiver

    def _push(self, receiver: Session, session: Session, body: bytes) -> None:
        if receiver.context.resp > 2:
            receiver.push(PUSH_HEAD + body)
        elif receiver is not session and receiver.subscriptions() > 0:
            # RESP2 has no push messages, but subscribed clients can receive pub/sub messages.
            receiver.push(MESSAGE_HEAD + body)

    def _check(self) -> None:
        items = 0
        for _, known in self.readers.items():
            items += len(known) if isinstance(known, set) else 1
        assert items == self.items
        for prefix, group in self.prefixes.items():
            assert group.clients
            assert all(each.tracking is not None and prefix in each.tracking.prefixes for each in group.clients)
