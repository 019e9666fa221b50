"""MIGRATE: send keys to another server, then delete them here.

Other clients are served meanwhile; the keys can be read but not written (dispatch/postponing/held_keys.py), so that no
write is lost.  The local copies are deleted only after the other server has confirmed that it stored them.  Some values
have a different format for some servers: then the other server is first asked for its version.
"""

from abc import ABC, abstractmethod

from twisted.internet.defer import Deferred
from twisted.python.failure import Failure

from miniredis.cluster.held_messages import when_confirmed
from miniredis.cluster.migration.long_queues import QueueTransfer, is_long_queue
from miniredis.cluster.migration.target_format import QUESTIONS, format_of
from miniredis.commands.arguments import parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import Footprint
from miniredis.commands.key_specs import READ, WRITE
from miniredis.datatypes.table import UnreadableValue
from miniredis.datatypes.value import Value
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.clients.waiting import Waiter
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.routing import Routing
from miniredis.formats.dump import dump_value
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_file import shown_key
from miniredis.formats.rdb_versions import RDB_VERSION, rdb_version_of
from miniredis.keyspace.slots import LEAVING, key_slot
from miniredis.resp.encoder import encode_command
from miniredis.resp.errors import ReplyError, error, internal_error, syntax_error
from miniredis.resp.replies import OK, Status

type Replies = list[object]

group = CommandGroup("generic")

DEFAULT_TIMEOUT_MS = 1000
REFUSED = b"ERR Target instance replied with error: "
NOT_ANSWERED = b"IOERR error or timeout reading to target instance"


class NotConnected(Exception):
    """The connection to the other server failed; the argument says why."""


class NotSent(Exception):
    """The connection was lost, or the reply timed out."""


def with_cause(message: bytes, failure: Failure) -> bytes:
    """Add why a connection has failed, if that is known.  Raises any other failure."""
    failure.trap(NotConnected, NotSent)
    cause = str(failure.value)
    return message + b": " + cause.encode() if cause else message


class Listener(ABC):
    """Receives the data of a connection on which both sides send without being asked."""

    @abstractmethod
    def receive(self, word: object) -> None:
        """Handle a request (as a list) or a reply."""

    @abstractmethod
    def lost(self) -> None:
        """Handle the loss of the connection."""


class Target(ABC):
    """A connection to another server."""

    #: How many requests may wait for their replies at once.
    max_requests = 1

    def __init__(self) -> None:
        #: The selected database of the connection; -1: unknown.
        self.db_index = -1
        #: It was used before: the other server may have closed it in the meantime.
        self.is_reused = False
        #: It was closed because no reply came in time; the other server may have run the request.
        self.has_timed_out = False
        #: It is closed, and takes no further request.
        self.has_ended = False
        self.credentials: list[bytes] = []
        #: The RDB version for its payloads (0: the lowest that can store a value); -1: not yet requested.
        self.form = -1
        #: The size of the last request.
        self.asked_bytes = 0
        self.heard_bytes = 0
        #: The other side reads slowly: its send buffer is full.
        self.is_full = False

    @abstractmethod
    def ask(self, commands: list[list[bytes]], timeout_s: float) -> Deferred[Replies]:
        """Send commands; the Deferred returns one reply for each, or fails with `NotSent`."""

    def ask_encoded(self, data: bytes, count: int, timeout_s: float) -> Deferred[Replies]:
        """As `ask`, for `count` encoded commands.  Only slot migrations use this."""
        raise NotImplementedError

    def listen(self, listener: Listener) -> None:
        """From now on requests are sent with `send`, and `listener` gets everything that is received.

        Only slot migrations use this.
        """
        raise NotImplementedError

    def send(self, commands: list[list[bytes]]) -> int:
        """Send requests without waiting for replies; return their size in bytes."""
        data = b"".join(map(encode_command, commands))
        self.send_encoded(data)
        return len(data)

    def set_reading(self, is_reading: bool) -> None:
        """Stop or resume reading; the listener still gets what was read before."""
        raise NotImplementedError

    def send_encoded(self, data: bytes) -> None:
        raise NotImplementedError

    @abstractmethod
    def close(self) -> None:
        """Close the connection."""


class TargetLinks:
    """Opens and reuses connections to other servers."""

    def connect(self, host: bytes, port: int, timeout_s: float) -> Deferred[Target]:
        """Open or reuse a connection.  Fails with `NotConnected`."""
        raise NotImplementedError

    def connect_as(self, host: bytes, port: int, timeout_s: float, credentials: list[bytes]) -> Deferred[Target]:
        """Open or reuse a connection for these credentials only.

        `target.credentials` are those with which it has logged in: empty for a new connection.
        """
        return self.connect(host, port, timeout_s)

    def connect_shared(self, host: bytes, port: int, timeout_s: float) -> Deferred[Target]:
        """Open a new connection that stays open while it is not used."""
        return self.connect(host, port, timeout_s)

    def give_back(self, target: Target) -> None:
        """Keep the connection for another request."""
        raise NotImplementedError


class Request:
    """The arguments of MIGRATE."""

    def __init__(self, argv: list[bytes]) -> None:
        self.copies = False
        self.replaces = False
        self.credentials: list[bytes] = []
        self.keys = [argv[3]]
        at = 6
        while at < len(argv):
            word = argv[at].upper()
            left = len(argv) - at - 1
            if word == b"COPY":
                self.copies = True
            elif word == b"REPLACE":
                self.replaces = True
            elif word == b"AUTH" and left:
                self.credentials = argv[at + 1 : at + 2]
                at += 1
            elif word == b"AUTH2" and left >= 2:
                self.credentials = argv[at + 1 : at + 3]
                at += 2
            elif word == b"KEYS":
                if argv[3]:
                    raise error(b"When using MIGRATE KEYS option, the key argument must be set to the empty string")
                self.keys = argv[at + 1 :]
                break
            else:
                raise syntax_error()
            at += 1
        self.host = argv[1]
        timeout_ms = parse_int(argv[5])
        self.db_index = parse_int(argv[4])
        self.timeout_s = (timeout_ms if timeout_ms > 0 else DEFAULT_TIMEOUT_MS) / 1000
        port = parse_int(argv[2])
        self.port = port if 0 < port < 65536 else 0


def keys_of_migrate(argv: list[bytes]) -> list[int]:
    """The key before the options, or those after KEYS; none if there are both."""
    at = 6
    while at + 1 < len(argv):
        word = argv[at].upper()
        if word == b"KEYS":
            return [] if argv[3] else list(range(at + 1, len(argv)))
        at += {b"AUTH": 2, b"AUTH2": 3}.get(word, 1)
    return [3] if len(argv) > 3 else []


@group.command(
    "MIGRATE",
    arity=-6,
    flags="write movablekeys",
    keys="index:3>range:last0/step1/limit0[RW+access+delete]; "
    "kw:KEYS@-2>range:last-1/step1/limit0[RW+access+delete+incomplete]",
    since="2.6.0",
    complexity="DUMP and DEL here, RESTORE at the other server, and the transfer of O(N) bytes.",
    summary="Moves keys to another server.",
    syntax='host port <key | ""> destination-db timeout [COPY] [REPLACE] [AUTH password | AUTH2 username password] '
    "[KEYS key [key ...]]",
    reply="status",
    acl="dangerous",
    tips="nondeterministic_output",
    key_search=keys_of_migrate,
    footprint=Footprint(migrates=True),
)
def migrate(ctx: Context, argv: list[bytes]) -> object:
    request = Request(argv)
    engine = engine_of(ctx)
    links = engine.parts.find(TargetLinks)
    found: list[bytes] = []
    for key in dict.fromkeys(request.keys):
        if ctx.db.lookup(key) is not None:
            found.append(key)
    ctx.replay_nothing()
    if not found:
        return Status(b"NOKEY")
    if links is None:
        raise error(b"this server cannot connect to others")
    if not ctx.may_block:
        raise error(b"MIGRATE waits for another server: it cannot be part of a transaction or a script")
    if not request.copies and not engine.admission.owns_slot_of(found[0]):
        _add_linked_keys(ctx, argv, found)
    return Move(engine, links, request, ctx.db.index, found).begin()


def _add_linked_keys(ctx: Context, argv: list[bytes], keys: list[bytes]) -> None:
    """While a slot moves, keys that refer to each other stay on one node, such as the series of a compaction rule."""
    known = set(keys)
    for key in keys:  # the list grows
        for other in _referring_keys(ctx, key):
            is_linked = other not in known and key_slot(other) == key_slot(key) and key in _referring_keys(ctx, other)
            if is_linked and engine_of(ctx).acl.allows_keys(session_of(ctx), argv, [other], READ | WRITE):
                known.add(other)
                keys.append(other)


def _referring_keys(ctx: Context, key: bytes) -> list[bytes]:
    value = ctx.db.peek(key)
    return value.referring_keys() if isinstance(value, Value) else []


def _route_on_waking(routing: Routing, waiter: Waiter) -> None:
    """Redirect a client that the deletion of a moved key wakes: XREADGROUP would report that its group is gone."""
    serve, command = waiter.serve, waiter.session.last_command

    def serve_or_redirect(ctx: Context, key: bytes) -> object:
        if command is not None and routing.states[key_slot(key)] == LEAVING:
            routing.apply(waiter.session, command, waiter.argv)
        return serve(ctx, key)

    waiter.serve = serve_or_redirect


def _unsendable(problem: FormatError | UnreadableValue) -> ReplyError:
    if isinstance(problem, UnreadableValue):
        return problem
    return ReplyError(b"ERR Target instance cannot take a key: " + str(problem).encode())


class Move:
    """One MIGRATE in progress."""

    def __init__(self, engine: Engine, links: TargetLinks, request: Request, db_index: int, keys: list[bytes]) -> None:
        self.engine = engine
        self.links = links
        self.request = request
        self.db_index = db_index
        self.keys = keys
        self.reply: Deferred[object] = Deferred()
        self._prefix = 0  # the number of commands before the first RESTORE
        self._sent: list[bytes] = []
        self._marked: list[bytes] = []
        #: The keys that go in pieces after the others; None once the target has refused the commands for that.
        self._long: list[bytes] | None = []
        self._moved: list[bytes] = []
        self._refusal: ReplyError | None = None
        self._asks = False
        self._has_new_role = False
        self._first_term = self._term()

    def begin(self) -> Deferred[object]:
        self.engine.held_keys.hold(self.db_index, self.keys)
        if self.engine.role.replication is not None:
            self.engine.role.replication.on_role_changed.append(self._role_changed)
        when_confirmed(self.engine, self._confirmed)
        return self.reply

    def _role_changed(self) -> None:
        self._has_new_role = True

    def _term(self) -> bytes:
        """With min-sync-replicas: the term in which this server is the primary; else empty."""
        replication = self.engine.role.replication
        if replication is None or self.engine.replying.reply_barrier is None or not replication.is_leading():
            return b""
        return replication.replication_id()

    def _confirmed(self, is_confirmed: bool) -> None:
        """A primary that was replaced must not send its stale values."""
        if is_confirmed:
            self._connect()
        else:
            self._end(error(b"The replicas have not confirmed this primary (min-sync-replicas)"))

    def _connect(self) -> None:
        request = self.request
        self.links.connect(request.host, request.port, request.timeout_s).addCallbacks(self._send, self._not_connected)

    def _not_connected(self, failure: Failure) -> None:
        self._log_failure(failure)
        self._end(ReplyError(b"IOERR error or timeout connecting to the client"))

    def _log_failure(self, failure: Failure) -> None:
        """The error reply is Redis's, which has no cause."""
        message = with_cause(b"MIGRATE to %s:%d has failed" % (self.request.host, self.request.port), failure)
        self.engine.log("notice", message.decode(errors="replace"))

    def _send(self, target: Target) -> None:
        request = self.request
        if target.credentials and not request.credentials:
            target.close()
            self._connect()
            return
        commands: list[list[bytes]] = []
        if request.credentials != target.credentials:
            commands.append([b"AUTH", *request.credentials])
        if request.db_index != target.db_index:
            commands.append([b"SELECT", b"%d" % request.db_index])
        self._prefix = len(commands)
        try:
            self._asks = target.form < 0 and self._has_several_formats()
            commands += list(QUESTIONS) if self._asks else self._restores(max(target.form, 0))
        except (FormatError, UnreadableValue) as problem:
            self.links.give_back(target)
            self._finish(_unsendable(problem))
            return
        if not commands:
            self._answered([], target)
            return
        target.ask(commands, request.timeout_s).addCallbacks(
            self._answered, self._broken, callbackArgs=(target,), errbackArgs=(target,)
        )

    def _has_several_formats(self) -> bool:
        """Whether a value has a different format for some servers."""
        values = self.engine.keyspace.values
        db = self.engine.keyspace.databases[self.db_index]
        found = [value for key in self.keys if (value := db.peek(key)) is not None]
        return any(rdb_version_of(values.codec(value).code_for(value)) > RDB_VERSION for value in found)

    def _restores(self, form: int) -> list[list[bytes]]:
        """RESTORE for the current value of each key that still exists.

        Raises FormatError if the other server cannot load a value.
        """
        engine = self.engine
        db = engine.keyspace.databases[self.db_index]
        verb = b"RESTORE-ASKING" if engine.role.mode == b"cluster" else b"RESTORE"
        compressed = engine.config.flag("rdbcompression")
        now_ms = engine.keyspace.clock.now_ms
        commands: list[list[bytes]] = []
        sent: list[bytes] = []
        for key in self.keys:
            value = db.peek(key)
            if value is None or key in self._moved:
                continue
            if self._long is not None and is_long_queue(value):
                self._long += [] if key in self._long else [key]
                continue
            expires_ms = db.expiry(key)
            ttl_ms = max(expires_ms - now_ms, 1) if expires_ms >= 0 else 0
            try:
                payload = dump_value(engine.keyspace.values, value, compressed, form)
            except FormatError as problem:
                raise FormatError(f"{problem}: {shown_key(key)}") from None
            words = [verb, key, b"%d" % ttl_ms, payload]
            commands.append([*words, b"REPLACE"] if self.request.replaces else words)
            sent.append(key)
        self._sent = sent
        if engine.role.mode == b"cluster":
            # A payload lacks the mark of BLESS.  Other servers may lack the command, so only a lack of room counts.
            self._marked = [key for key in sent if db.kept.contains(key)]
            for key in self._marked:
                commands += [[b"ASKING"], [b"BLESS", b"SET", key, b"NO-EVICT"]]
        return commands

    def _broken(self, failure: Failure, target: Target) -> None:
        failure.trap(NotSent)
        if target.is_reused and not target.has_timed_out:
            # The reused connection may have been lost before the request: retry once with a new one.
            self._connect()
            return
        self._log_failure(failure)
        self._finish(ReplyError(NOT_ANSWERED))

    def _answered(self, replies: Replies, target: Target) -> None:
        for reply in replies[: self._prefix]:
            if isinstance(reply, ReplyError):
                # The keys stay even if RESTORE has succeeded: it ran in another database, or as another user.
                target.close()
                self._end(ReplyError(REFUSED + reply.message))
                return
        target.credentials = self.request.credentials
        target.db_index = self.request.db_index
        if self._asks:
            target.form = format_of(replies[self._prefix :])
            self._send(target)
            return
        problem: ReplyError | None = None
        moved: list[bytes] = []
        for key, reply in zip(self._sent, replies[self._prefix :], strict=False):
            if isinstance(reply, ReplyError):
                problem = problem or reply
            else:
                moved.append(key)
        for key, reply in zip(self._marked, replies[self._prefix + len(self._sent) + 1 :: 2], strict=True):
            if isinstance(reply, ReplyError) and key in moved and self._has_lost_mark(key, reply):
                moved.remove(key)
                problem = problem or reply
        self._moved += moved
        self._refusal = problem
        Deferred.fromCoroutine(self._send_long(target)).addErrback(self._failed, target)

    def _has_lost_mark(self, key: bytes, error: ReplyError) -> bool:
        """Whether the target had no room for a protected key.  It also lacks a key that has expired on its way."""
        self.engine.begin_turn()
        db = self.engine.keyspace.databases[self.db_index]
        is_alive = db.table.contains(key) and not db.is_expired(key)
        return is_alive and error.message.startswith((b"OOM", b"ERR no such key"))

    async def _send_long(self, target: Target) -> None:
        engine, request = self.engine, self.request
        database = engine.keyspace.databases[self.db_index]
        failure: ReplyError | None = None
        for key in self._long or []:
            transfer = QueueTransfer(engine, database, key, lambda commands: target.ask(commands, request.timeout_s))
            try:
                self._moved += [key] if await transfer.run(max(target.form, 0), request.replaces) else []
            except NotSent as lost:
                self._log_failure(Failure(lost))
                self._finish(ReplyError(NOT_ANSWERED))
                return
            except (FormatError, UnreadableValue) as problem:
                failure = _unsendable(problem)
            except ReplyError as refusal:
                if refusal.message.startswith((b"NOPERM", b"ERR unknown command")):
                    self._long = None
                    self._send(target)
                    return
                self._refusal = self._refusal or refusal
        self.links.give_back(target)
        self._finish(failure)

    def _failed(self, failure: Failure, target: Target) -> None:
        assert failure.value is not None
        self.engine.log.defect("MIGRATE failed", failure.value)
        target.close()
        if not self.reply.called:
            self._end(internal_error())

    def _finish(self, failure: ReplyError | None) -> None:
        """Delete the keys that have arrived, and reply."""
        if self._moved and not self.request.copies:
            if self._has_new_role or self._term() != self._first_term:
                self._end(error(b"The primary has changed during MIGRATE: the keys are on both servers"))
                return
            self._remove(self._moved)
        self._end(failure or (OK if self._refusal is None else ReplyError(REFUSED + self._refusal.message)))

    def _remove(self, keys: list[bytes]) -> None:
        """Delete the keys like a client's DEL, with effects for the log and the replicas."""
        engine = self.engine
        engine.begin_turn()
        engine.held_keys.note_arrival(self.db_index, keys)
        routing = engine.admission.slot_rule
        if isinstance(routing, Routing):
            waiters = {each for key in keys for each in engine.clients.waiting.at(self.db_index, key) or ()}
            for waiter in waiters:
                if waiter.on_removal:
                    _route_on_waking(routing, waiter)
        session = engine.own_session(ClientConnection())
        session.context.db = engine.keyspace.databases[self.db_index]
        engine.call(session, engine.commands.declared(b"del"), [b"DEL", *keys])

    def _end(self, reply: object) -> None:
        self.engine.begin_turn()
        if self.engine.role.replication is not None:
            self.engine.role.replication.on_role_changed.remove(self._role_changed)
        self.reply.callback(reply)
        self.engine.held_keys.release(self.db_index, self.keys)
