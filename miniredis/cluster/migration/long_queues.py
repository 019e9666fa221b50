"""MIGRATE for a list or a stream that is too long for one payload in memory.

Its items go to a *staging* key on the target, which is renamed when it is complete.  So no client sees a part of the
value.  The staging key expires, so a transfer that breaks off leaves nothing behind.
"""

from collections.abc import Awaitable, Callable
from itertools import count
from typing import Final

from twisted.internet.defer import Deferred

from miniredis.datatypes.frozen import HeldBytes
from miniredis.datatypes.paging.queues import Queue
from miniredis.dispatch.executor import Engine
from miniredis.formats.dump import dump_value
from miniredis.formats.large_values import large_value
from miniredis.formats.rdb_versions import rdb_version_of
from miniredis.formats.registry import CommandSink
from miniredis.keyspace.database import Database
from miniredis.keyspace.segments.segment import DiskRead
from miniredis.keyspace.slots import key_slot
from miniredis.resp.errors import ReplyError

#: A queue with more bytes on disk goes in pieces.
LONG_BYTES: Final = 16 << 20
#: The limits of one request, each of which takes a turn of the reactor.
REQUEST_BYTES: Final = 1 << 18
REQUEST_COMMANDS: Final = 256
STAGING_MS: Final = b"60000"
BUSY: Final = b"BUSYKEY Target key name already exists."

type Ask = Callable[[list[list[bytes]]], Awaitable[list[object]]]


def is_long_queue(value: object) -> bool:
    return isinstance(value, Queue) and value.paged_bytes() > LONG_BYTES


def _staging_key(key: bytes, label: int) -> bytes:
    """It is in the same slot, and if possible has the same prefix, for the key patterns of users."""
    slot, suffix = key_slot(key), b":migrating:%x" % label
    for name in (key + suffix, b"%b%b{%b}" % (key, suffix, key)):
        if key_slot(name) == slot:
            return name
    return next(name for number in count() if key_slot(name := b"{%d}%b" % (number, suffix)) == slot)


class QueueTransfer(CommandSink):
    """Sends one key, which must be locked against writes."""

    def __init__(self, engine: Engine, database: Database, key: bytes, ask: Ask) -> None:
        self._engine = engine
        self._database = database
        self._key = key
        self._ask = ask
        self._is_cluster = engine.role.mode == b"cluster"
        self._staging = _staging_key(key, engine.random.getrandbits(48))
        self._commands: list[list[bytes]] = []
        self._size = 0

    def command(self, arguments: list[bytes]) -> None:
        self._commands += [[b"ASKING"], arguments] if self._is_cluster else [arguments]
        self._size += sum(map(len, arguments))

    async def _call(self, *arguments: bytes) -> object:
        """Send the collected commands and this one, and return its reply.  Raises the first error."""
        self.command(list(arguments))
        commands, self._commands, self._size = self._commands, [], 0
        replies = await self._ask(commands)
        for reply in replies:
            if isinstance(reply, ReplyError):
                raise reply
        return replies[-1]

    async def run(self, form: int, replaces: bool) -> bool:
        """False if the key has gone meanwhile.  Raises ReplyError, FormatError, and what `ask` raises."""
        database, key, staging = self._database, self._key, self._staging
        if not replaces and await self._call(b"EXISTS", key):
            raise ReplyError(BUSY)
        value, generation = database.table.peek(key), database.generation
        if not isinstance(value, Queue):
            return False
        await self._fill(value, form)
        if await self._call(b"LLEN" if value.type_name() == b"list" else b"XLEN", staging) != value.size():
            raise ReplyError(b"ERR The key was evicted or has expired during its transfer")
        if database.generation != generation or not database.table.contains(key):
            await self._call(b"DEL", staging)
            return False
        # rare: a long queue moves in pieces
        await self._rename(replaces)
        return True

    async def _fill(self, value: Queue, form: int) -> None:
        registry, storage = self._engine.keyspace.values, self._engine.storage
        version = form or rdb_version_of(registry.codec(value).code_for(value))
        large = large_value(registry, value, version, HeldBytes())
        if large is None:  # too short for pieces
            self.command([b"RESTORE", self._staging, STAGING_MS, dump_value(registry, value, version=form)])
            return
        try:
            for _ in large.send(self._staging, version, self):
                if self._size >= REQUEST_BYTES or len(self._commands) >= REQUEST_COMMANDS:
                    await self._call(b"PEXPIRE", self._staging, STAGING_MS)
                if isinstance(large.wanted, DiskRead) and not large.wanted.is_done and storage.has_readers:
                    read: Deferred[OSError | None] = Deferred()
                    storage.in_reader(large.wanted.run, read.callback)
                    await read
        finally:
            large.close()
        self.command([b"PEXPIRE", self._staging, STAGING_MS])

    async def _rename(self, replaces: bool) -> None:
        key, expiry_ms = self._key, self._database.expiry(self._key)
        if self._is_cluster:  # a slot that is being imported renames only to a key that exists
            if await self._call(b"SET", key, b"", b"NX", b"PX", STAGING_MS) is None and not replaces:
                raise ReplyError(BUSY)
            replaces = True
        if not await self._call(b"RENAME" if replaces else b"RENAMENX", self._staging, key):
            raise ReplyError(BUSY)
        if expiry_ms < 0:
            is_there = await self._call(b"PERSIST", key)
        else:
            is_there = await self._call(b"PEXPIRE", key, b"%d" % max(expiry_ms - self._engine.keyspace.now_ms, 1))
        if not is_there:
            raise ReplyError(b"ERR no such key")
        if self._is_cluster and self._database.kept.contains(key):  # other servers may lack the command
            _, reply = await self._ask([[b"ASKING"], [b"BLESS", b"SET", key, b"NO-EVICT"]])
            if isinstance(reply, ReplyError) and reply.code() == b"OOM":
                raise reply
