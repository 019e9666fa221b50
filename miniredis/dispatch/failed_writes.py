"""Keeps the log and the replicas equal to memory after a command has failed halfway.

How much of such a command was done is unknown, and running it elsewhere would fail too.  So what is replayed is
the present state of its keys: RESTORE for each, or DEL.  If the keys do not describe all that it may have changed, the
log is rewritten and the replicas synchronise again.
"""

from __future__ import annotations

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import MODULE, WRITE, Command
from miniredis.commands.keys.serialization import replay_as_restore
from miniredis.datatypes.value import Value
from miniredis.dispatch.clients.clients import ClientTable
from miniredis.dispatch.environment import EngineLog
from miniredis.dispatch.hooks import StorageHooks
from miniredis.dispatch.stats.statistics import ServerStatistics
from miniredis.resp.errors import ReplyError, client_error, internal_error

#: These change keys that their key specifications do not name, or name in another database.
BEYOND_KEYS: Final = (b"move", b"copy")
#: Types whose key is deleted with the last element.
NEVER_EMPTY: Final = (b"list", b"set", b"zset", b"hash")


class FailedWrites:
    """Decides what one server replays for a command that has failed."""

    def __init__(self, clients: ClientTable, storage: StorageHooks, stats: ServerStatistics, log: EngineLog) -> None:
        self._clients = clients
        self._storage = storage
        self._stats = stats
        self._log = log

    def after_refusal(
        self, ctx: Context, command: Command, argv: list[bytes], refusal: Exception, is_dirty: bool
    ) -> None:
        """A command has raised an error reply; usually it has changed nothing, or has said what to replay."""
        if not ctx.effects.replaying:
            return
        if is_dirty:
            if ctx.effects.replay is None and command.may_have_keys():
                self._replay_keys(ctx, command, argv)
        elif command.flags & WRITE and isinstance(refusal.__cause__, ValueError) and command.may_have_keys():
            # A module did not catch this: it may come from an argument, or from the middle of a change.
            self._replay_keys(ctx, command, argv)

    def after_defect(self, ctx: Context, command: Command, argv: list[bytes], is_dirty: bool) -> None:
        """A command has raised an unexpected exception."""
        effects = ctx.effects
        if not command.flags & WRITE and (not is_dirty or effects.replay is not None):
            return
        effects.dirty += 1
        for key in self._replay_keys(ctx, command, argv):
            effects.touch(ctx.db.index, key)

    def after_exception(
        self, ctx: Context, command: Command, argv: list[bytes], problem: Exception, *, is_dirty: bool
    ) -> ReplyError:
        """Return the reply of a command that has raised something else than an error reply."""
        if command.flags & MODULE and isinstance(problem, ValueError):  # in a module it means invalid input
            reply = client_error(problem)
            reply.__cause__ = problem
            self.after_refusal(ctx, command, argv, reply, is_dirty=is_dirty)
        else:
            self.after_defect(ctx, command, argv, is_dirty=is_dirty)
            self._stats.counters.unexpected_errors += 1
            self._log.defect(f"defect in command {command.full_name.decode()}", problem, ctx.client.id)
            reply = internal_error()
        self._stats.count_error(reply.message)
        return reply

    def after_unrepeatable(self, ctx: Context, command: Command, argv: list[bytes]) -> None:
        """A command that cannot run again elsewhere has changed data; it may have said what to replay."""
        if ctx.effects.replaying and ctx.effects.replay is None:
            self._replay_keys(ctx, command, argv, "made changes that its keys do not describe")

    def _replay_keys(
        self, ctx: Context, command: Command, argv: list[bytes], reason: str = "failed halfway"
    ) -> list[bytes]:
        """Replay the state of the keys that the command may have changed, and return them."""
        if ctx.effects.replay is None:
            ctx.replay_nothing()
        keys: list[bytes] = []
        is_complete = False
        try:
            keys = _changed_keys(ctx, command, argv)
            fitting = [self._replay_key(ctx, key) for key in keys]
            is_complete = len(keys) > 0 and all(fitting) and command.name not in BEYOND_KEYS
        except Exception as defect:
            self._log.defect("a value cannot be saved after its command failed", defect)
        if not is_complete and ctx.effects.replaying and not ctx.client.is_replaying:
            name = command.full_name.decode()
            self._log("warning", f"{name} {reason}: the append only file and the replicas get all data again")
            for listener in self._storage.on_unlogged_change:
                listener()
        return keys

    def _replay_key(self, ctx: Context, key: bytes) -> bool:
        """Replay the state of one key; False if it is too large for a request."""
        database = ctx.db
        value = database.table.get(key)
        if isinstance(value, Value):
            value.show_hidden()
            if value.size() == 0 and value.type_name() in NEVER_EMPTY:
                database.remove(key)
                value = None
        if value is None:
            ctx.replay_as([b"DEL", key])
            return True
        database.put(key, value)  # counts its memory again
        if not ctx.effects.replaying:
            return True
        replay_as_restore(ctx, database, key, value)
        replay = ctx.effects.replay
        if replay is not None and len(replay[-1][3]) > self._clients.max_bulk:
            replay.pop()
            return False
        if database.kept.contains(key):
            ctx.replay_as([b"BLESS", b"SET", key, b"NO-EVICT"])
        return True


def _changed_keys(ctx: Context, command: Command, argv: list[bytes]) -> list[bytes]:
    keys = [argv[position] for position, flags in command.keys_with_flags(argv) if "RO" not in flags]
    for key in list(keys):
        value = ctx.db.table.get(key)
        if isinstance(value, Value):
            keys += value.dependent_keys()
    return list(dict.fromkeys(keys))
