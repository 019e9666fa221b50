"""The state of one client: its requests, its output, its transaction and subscriptions.

The engine runs its commands, and the connection transfers its bytes.  `out` collects the output until the
connection sends it.
"""

from collections.abc import Callable
from typing import Any, Final

from mypy_extensions import mypyc_attr
from twisted.internet.defer import Deferred

from miniredis.commands.context import Client, Context, Server
from miniredis.commands.declaration import Command
from miniredis.dispatch.acl.acl_users import User
from miniredis.dispatch.clients.client_memory import SESSION_BYTES, ClientMemory, words_bytes
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.clients.tracking_options import TrackingOptions
from miniredis.dispatch.gates import (
    AFTER_REPLY,
    GATE_ACL,
    GATE_MULTI,
    GATE_NO_TOUCH,
    GATE_PRIMARY_LINK,
    GATE_REPLY,
    GATE_TRACKING,
)
from miniredis.dispatch.postponing.queues import PostponedRequest
from miniredis.resp.bytework import take_joined
from miniredis.resp.decoder import RequestDecoder
from miniredis.resp.drawn import DrawnReply

REPLY_ON: Final = 0
REPLY_OFF: Final = 1
REPLY_SKIP_NEXT: Final = 2
REPLY_SKIP: Final = 3

#: Chunks of at least this size are sent without copying; smaller ones are joined, which is cheaper than sending each.
LARGE_CHUNK: Final = 32 * 1024
#: The same as an object, which compiled code would otherwise create for each call of a function in C.
_LARGE_CHUNK: Final[Any] = LARGE_CHUNK
#: Maximum number of small chunks joined at once, so that a reply of a million elements is never copied as a whole.
CHUNKS_JOINED: Final = 8192
#: If the output has more chunks than this, only every seventh is checked for its size.
ALL_CHECKED_UP_TO: Final = 64
CHECKED_STEP: Final = 7  # not a multiple of 3: the chunks of a reply often repeat in threes
#: Unsent bytes up to which a long reply is created ahead of its reader, so that the requests behind it can run.
DRAWN_AHEAD_BYTES: Final = 16 * 1024 * 1024
#: Gates of a client that also apply to the commands of its scripts.
BORROWED_GATES: Final = GATE_TRACKING | GATE_NO_TOUCH | GATE_PRIMARY_LINK | GATE_ACL


@mypyc_attr(acyclic=True, free_list_len=1)
class QueuedCommand:
    """A command that waits in a transaction."""

    __slots__ = ("argv", "command")

    def __init__(self, command: Command, argv: list[bytes]) -> None:
        self.command = command
        self.argv = argv


class WatchedKey:
    """A key that clients watch; see watching.py."""

    __slots__ = ("db_index", "key", "may_expire", "states")

    def __init__(self, db_index: int, key: bytes) -> None:
        self.db_index = db_index
        self.key = key
        #: Each client -> the state of the key at its WATCH.
        self.states: dict[Session, int] = {}
        #: Whether it had an expiry at a WATCH.  Setting one later is a change.
        self.may_expire = False


class Session(Client):
    """A connected client."""

    def __init__(self, client_id: int, server: Server, connection: ClientConnection, max_bulk: int) -> None:
        super().__init__(client_id)
        self.connection = connection
        self.context = Context(server.keyspace, self, server)
        self.decoder = RequestDecoder(max_bulk)
        self.out: list[bytes] = []
        #: The ACL user; None for the server itself, which has all permissions.
        self.user: User | None = None
        #: Whether it has logged in with the password of `db.worker_url`.
        self.has_worker_url = False
        #: Whether the client has authenticated, or did not need to when it connected.
        self.is_authenticated = True
        #: Where the current command comes from, for the ACL log: b"multi" in EXEC, b"lua" in a script, empty for the
        #: client.
        self.access_context = b""
        #: GATE_ bits of this client; 0 for nearly all clients.
        self.gates: int = 0
        #: The reply that is being created while the client reads it.
        self.drawn: DrawnReply | None = None
        #: Set while the command of a subscriber or monitor runs: what it pushes to the client itself follows the reply.
        self.is_answering = False
        self._pushed_meanwhile: list[bytes] = []
        #: The reply of a command that has begun, or a request that has not; later requests do not run meanwhile.
        self.waiting: Deferred[object] | PostponedRequest | None = None
        #: Set while a postponed request is checked again and runs.
        self.retried: PostponedRequest | None = None
        #: Whether that wait, though not for keys, may never end, as during a pause; see departure.py.
        self.is_blocked = False
        #: No more requests are read; the connection closes after the output is sent.
        self.closing = False
        self.closed = False
        self.reply_mode: int = REPLY_ON
        #: Called with the replies that the client suppresses.
        self.on_unsent: Callable[[object], None] | None = None
        #: When its unsent output exceeded the soft limit; -1 if it does not.
        self.over_soft_since_ms: int = -1
        #: Called after the connection has closed, for features that store something about the client.
        self.on_closed: list[Callable[[Session], None]] = []
        # Fields of CLIENT LIST.
        self.connected_ms: int = server.keyspace.clock.steady_ms
        self.active_ms: int = self.connected_ms
        self.library_name = b""
        self.library_version = b""
        self.last_command: Command | None = None
        self.commands_run: int = 0
        self.reads: int = 0
        self.bytes_in: int = 0
        self.bytes_out: int = 0
        self.no_evict = False
        self.no_touch = False
        self.capabilities = b""
        # Cluster mode; used while GATE_SLOT_READS is set.
        self.reads_replica = False  # READONLY
        self.asking = False
        self.is_in_module_call = False  # a module's command has been admitted, and calls others
        #: The count of changes when its last request for a command of a user's module began.
        self.dirty_before_module: int = -1
        self.is_replica = False  # the client is a replica of this server
        self.is_primary = False  # the connection to our primary
        self.is_monitor = False
        self.is_console = False  # the web console's own requests, which are not logged as slow
        self.redirect: int = -1  # the client that receives its invalidation messages; 0: itself; -1: tracking is off
        self.tracking_letters = b""
        self.tracking: TrackingOptions | None = None
        # Subscriptions, in the order in which they were made.
        self.channels: dict[bytes, None] = {}
        self.patterns: dict[bytes, None] = {}
        self.shard_channels: dict[bytes, None] = {}
        # Transactions.
        self.queued: list[QueuedCommand] = []
        self.queue_is_bad = False
        self.watched: list[WatchedKey] = []
        self.watch_is_broken = False
        # Memory.
        #: The total of all clients, while this one is among them.
        self.all_memory: ClientMemory | None = None
        #: All that this client is counted with, and the parts of it for its buffers and for its transaction.
        self.counted_bytes: int = SESSION_BYTES
        self.buffer_bytes: int = 0
        self.queued_bytes: int = 0
        self._queued_counted: int = 0  # number of commands in `queued_bytes`

    def count(self, size: int) -> None:
        """Count `size` bytes more of this client's memory, or fewer if it is negative."""
        self.counted_bytes += size
        if self.all_memory is not None:
            self.all_memory.add(size)

    def count_buffers(self, size: int) -> None:
        """Count `size` bytes for the buffers, instead of their earlier size."""
        change = size - self.buffer_bytes
        self.buffer_bytes = size
        self.count(change)

    def count_queued(self) -> None:
        """Count the commands that were queued since the last call."""
        size = 0
        while self._queued_counted < len(self.queued):
            size += words_bytes(self.queued[self._queued_counted].argv)
            self._queued_counted += 1
        self.queued_bytes += size
        self.count(size)

    def join_memory(self, all_memory: ClientMemory | None) -> None:
        """Count toward this total from now on, or toward none."""
        if self.all_memory is not None:
            self.all_memory.add(-self.counted_bytes)
        self.all_memory = all_memory
        if all_memory is not None:
            all_memory.add(self.counted_bytes)

    def act_for(self, caller: Session) -> None:
        """Run commands on behalf of a client, as a script does: with its identity and permissions."""
        self.id = caller.id
        self.user_name = caller.user_name
        self.user = caller.user
        self.tracking = caller.tracking
        self.gates = caller.gates & BORROWED_GATES

    def uses_reserve(self) -> bool:
        """Whether the operator has named it as a worker."""
        return self.has_worker_url or (self.user is not None and self.user.uses_reserve)

    def may_wait(self) -> bool:
        """Whether a rule may postpone the present request: it is a client's, and no part of another command."""
        return self.context.may_block and self.id != 0

    def give_up_postponed(self) -> None:
        """Leave a postponed request unanswered for good."""
        waiting = self.waiting
        if isinstance(waiting, PostponedRequest):
            waiting.leave()

    def break_cycles(self) -> None:
        """Let reference counting free a closed session with its buffers: old objects are hardly ever collected.

        None of its commands may be running.  A command that finishes later has the old context, which stays valid.
        """
        connection, context = self.connection, self.context
        self.connection = ClientConnection()
        self.connection.peer, self.connection.local = connection.peer, connection.local
        self.context = Context(context.keyspace, Client(self.id), context.server)
        self.on_closed = []
        self.waiting = None

    def set_reply_mode(self, mode: int) -> None:
        self.reply_mode = mode
        if mode == REPLY_ON:
            self.gates &= ~GATE_REPLY
        else:
            self.gates |= GATE_REPLY

    def set_no_touch(self, on: bool) -> None:
        self.no_touch = on
        if on:
            self.gates |= GATE_NO_TOUCH
        else:
            self.gates &= ~GATE_NO_TOUCH

    def subscriptions(self) -> int:
        return len(self.channels) + len(self.patterns) + len(self.shard_channels)

    def push(self, data: bytes) -> None:
        """Send encoded data that is not the reply to a request, at the end of the turn."""
        if self.drawn is not None or self.is_answering:
            self._pushed_meanwhile.append(data)  # must not interrupt the reply
        elif not self.closed:
            self.out.append(data)
            self.connection.wake()

    def append_drawn(self, drawn: DrawnReply) -> bool:
        """Append the next part of a reply that is created while it is sent; return whether there is more."""
        if drawn.append_piece(self.out):
            self.drawn = drawn
            return True
        self.drawn = None
        self.end_answer()
        return False

    def waits_for_reader(self, unsent: int) -> bool:
        """Whether the reply that is created while it is sent goes on only after the client has read `unsent` bytes."""
        return self.drawn is not None and unsent > 0 and (unsent >= DRAWN_AHEAD_BYTES or self.decoder.is_idle())

    def is_done(self) -> bool:
        """Whether all that the client has sent has run, and every reply is complete."""
        return self.waiting is None and self.drawn is None and self.decoder.is_idle()

    def drop_output(self) -> None:
        """Discard the output, and the rest of a long reply: the client can no longer receive it."""
        self.drawn = None
        self.end_answer()
        self.out.clear()

    def only_tracks(self) -> bool:
        """Whether tracking is the client's only gate of AFTER_REPLY, and nothing has to follow this reply."""
        options = self.tracking
        if options is None or self.gates & AFTER_REPLY != GATE_TRACKING:
            return False
        return not (options.pending or options.caching_given or self.is_answering or self._pushed_meanwhile)

    def end_answer(self) -> None:
        """Send what was pushed during a command or its reply, unless more of the reply follows."""
        self.is_answering = False
        if self._pushed_meanwhile and self.drawn is None:
            self.out += self._pushed_meanwhile
            self._pushed_meanwhile = []

    def take_output(self) -> bytes:
        """Remove and return all unsent output as one bytes object."""
        out = self.out
        data = out[0] if len(out) == 1 else b"".join(out)
        out.clear()
        self.bytes_out += len(data)
        return data

    def take_small(self) -> bytes | None:
        """As `take_output`; None if the output is too large to be joined quickly."""
        data = take_joined(self.out, _LARGE_CHUNK) if len(self.out) <= CHUNKS_JOINED else None
        if data is not None:
            self.bytes_out += len(data)
        return data

    def take_pieces(self) -> list[bytes]:
        """Remove and return all unsent output: small chunks are joined, large ones stay as they are."""
        out = self.out
        count = len(out)
        if (joined := self.take_small()) is not None:
            return [joined]
        if count == 1:
            pieces = [out[0]]
        elif not self._has_large_chunk(1 if count <= ALL_CHECKED_UP_TO else CHECKED_STEP):
            if count <= CHUNKS_JOINED:
                pieces = [b"".join(out)]
            else:
                pieces = [b"".join(out[at : at + CHUNKS_JOINED]) for at in range(0, count, CHUNKS_JOINED)]
        else:
            pieces = []
            small: list[bytes] = []
            for chunk in out:
                if len(chunk) >= LARGE_CHUNK:
                    if small:
                        pieces.append(b"".join(small))
                        small = []
                    pieces.append(chunk)
                else:
                    small.append(chunk)
            if small:
                pieces.append(b"".join(small))
        out.clear()
        for piece in pieces:
            self.bytes_out += len(piece)
        return pieces

    def _has_large_chunk(self, step: int) -> bool:
        out = self.out
        at = 0
        count = len(out)
        while at < count:
            if len(out[at]) >= LARGE_CHUNK:
                return True
            at += step
        return False

    def close_after_output(self) -> None:
        self.closing = True
        self.connection.close(abort=False)

    def end_queue(self) -> None:
        """Leave MULTI and drop the queued commands."""
        self.gates &= ~GATE_MULTI
        self.queued = []
        self.queue_is_bad = False
        if self._queued_counted > 0:
            self.count(-self.queued_bytes)
            self.queued_bytes = 0
            self._queued_counted = 0
