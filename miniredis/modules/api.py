"""The API for authors of modules.

A module is a Python module that contains a `Module` named `module`.  Its commands are declared in a `CommandGroup`,
like the server's own commands; its value types are subclasses of `ModuleValue`.  All servers of a process share the
`Module` object, so the state of one server belongs in its `ModuleServer`: `start` receives it as its argument, commands
get it with `server_of`.

An exception in a module's code becomes an error reply and a traceback in the log; the server continues.  A ValueError
counts as invalid input: its text becomes the error reply.
"""

from collections.abc import Callable, Mapping, Sequence
from types import CoroutineType

from twisted.internet.defer import Deferred

from miniredis.commands.context import NOT_READY, Context
from miniredis.commands.declaration import DENYOOM, NOSCRIPT, CommandGroup
from miniredis.commands.key_specs import (
    CHANGE_KEY,
    DELETE_KEY,
    INSERT_KEY,
    OVERWRITE_KEY,
    READ,
    READ_KEY,
    READ_KEYS,
    REMOVE_KEY,
    REMOVE_KEYS,
    TAKE_KEY,
    TEST_KEY,
    TEST_KEYS,
    UPDATE_KEY,
)
from miniredis.config.directive import Directive
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.clients.session import QueuedCommand, Session
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.dispatch.environment import DelayedCall
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.own_commands import find_for
from miniredis.dispatch.sinks import EventSink
from miniredis.keyspace.effects import NOTIFY_MODULE, Effects
from miniredis.modules.items import ItemReader, ItemWriter
from miniredis.modules.values import ModuleValue, read_value, write_value
from miniredis.resp.errors import ReplyError, error, syntax_error, wrong_number_of_arguments, wrong_type
from miniredis.resp.replies import NULL_ARRAY, OK, Status, Verbatim

__all__ = [
    "CHANGE_KEY",
    "DELETE_KEY",
    "INSERT_KEY",
    "OVERWRITE_KEY",
    "READ_KEY",
    "READ_KEYS",
    "REMOVE_KEY",
    "REMOVE_KEYS",
    "TAKE_KEY",
    "TEST_KEY",
    "TEST_KEYS",
    "UPDATE_KEY",
    "ReplyError",
    "error",
    "syntax_error",
    "wrong_number_of_arguments",
    "wrong_type",
    "NULL_ARRAY",
    "OK",
    "Status",
    "Verbatim",
    "NOTIFY_MODULE",
    "NOT_READY",
    "CommandGroup",
    "Context",
    "Directive",
    "ItemReader",
    "ItemWriter",
    "LoadRefused",
    "Module",
    "ModuleServer",
    "ModuleValue",
    "call_commands",
    "demand_read_access",
    "read_value",
    "server_of",
    "sleep",
    "write_value",
]

#: Arguments: database index, NOTIFY_ class, event name, key.
type EventListener = Callable[[int, int, bytes, bytes], None]


class LoadRefused(Exception):
    """Raised by a module's `start` to refuse loading; the text is logged as the reason."""


class Module:
    """The declaration of a module.

    `groups` has its commands, `types` its value types, `categories` its own ACL categories and `directives` its
    configuration directives, whose names begin with the module's name and a dot.  `start` runs when the module is
    loaded and may raise `LoadRefused`; `stop` runs before it is unloaded.
    """

    def __init__(
        self,
        name: str,
        version: int,
        *,
        groups: Sequence[CommandGroup] = (),
        types: Sequence[type[ModuleValue]] = (),
        categories: Sequence[str] = (),
        directives: Sequence[Directive] = (),
        start: Callable[[ModuleServer], None] | None = None,
        stop: Callable[[ModuleServer], None] | None = None,
    ) -> None:
        self.name = name
        self.version = version
        self.groups = list(groups)
        self.types = list(types)
        self.categories = list(categories)
        self.directives = list(directives)
        self.start = start
        self.stop = stop


class ModuleEvents(EventSink):
    """Passes keyspace events to the listeners of one module."""

    def __init__(self, server: ModuleServer) -> None:
        self._server = server
        self.listeners: list[EventListener] = []

    def on_effects(self, effects: Effects, client_id: int) -> None:
        for event in effects.events:
            if event.kind and not self._server.engine.keyspace.databases[event.db_index].is_foreign(event.key):
                for listener in self.listeners:
                    self._server.guarded(lambda: listener(event.db_index, event.kind, event.name, event.key))  # noqa: B023


class ModuleTimer:
    """A delayed call; with `every_s` it repeats, even if the call raises an exception."""

    def __init__(self, server: ModuleServer, delay_s: float, every_s: float, call: Callable[[Context], None]) -> None:
        self._server = server
        self._every_s = every_s
        self._call = call
        self._pending: DelayedCall = server.engine.time.call_later(delay_s, self._due)

    def _due(self) -> None:
        self._server.engine.held_keys.when_free(self._run)  # the call may write a key that MIGRATE is sending

    def _run(self) -> None:
        server = self._server
        if self not in server.timers:  # cancelled while it waited
            return
        if not self._every_s:
            server.timers.discard(self)
        else:
            self._pending = server.engine.time.call_later(self._every_s, self._due)
        server.run_unasked(self._call)

    def cancel(self) -> None:
        """Cancel this call and all repetitions."""
        self._server.timers.discard(self)
        if self._pending.active():
            self._pending.cancel()


class ModuleServer:
    """A loaded module in one server.  `state` is free for the module's own data."""

    def __init__(self, module: Module, engine: Engine, arguments: list[bytes]) -> None:
        self.module = module
        self.engine = engine
        self.arguments = arguments
        self.state: object = None
        self.timers: set[ModuleTimer] = set()
        self._events = ModuleEvents(self)
        self._measure: Callable[[], int] | None = None
        self._session = engine.own_session(ClientConnection())
        self._session.context.may_block = False

    def log(self, level: str, text: str) -> None:
        """Write a line to the server's log; `level` is debug, verbose, notice or warning."""
        self.engine.log(level, f"<{self.module.name}> {text}")

    def call_later(self, delay_s: float, call: Callable[[Context], None]) -> ModuleTimer:
        """Run `call` once after `delay_s` with a context of the server; replicate changes with `ctx.replay_as`."""
        timer = ModuleTimer(self, delay_s, 0.0, call)
        self.timers.add(timer)
        return timer

    def call_every(self, interval_s: float, call: Callable[[Context], None]) -> ModuleTimer:
        """Run `call` every `interval_s` seconds until it is cancelled or the module is unloaded."""
        if interval_s <= 0:
            raise ValueError("an interval is longer than nothing")
        timer = ModuleTimer(self, interval_s, interval_s, call)
        self.timers.add(timer)
        return timer

    def on_event(self, listener: EventListener) -> None:
        """Call `listener` for every keyspace event.  It must not run commands; use `call_later(0, ...)` for that."""
        if self._events not in self.engine.delivery.event_sinks:
            self.engine.delivery.event_sinks.append(self._events)
        self._events.listeners.append(listener)
        self.engine.delivery.refresh_listening()

    def report_memory(self, measure: Callable[[], int]) -> None:
        """Count the bytes that `measure` returns toward used_memory and maxmemory: what the module holds outside keys.

        While maxmemory is set it runs before every command, so it should return a running total.  It replaces an
        earlier function.  If it raises an exception, that is logged and it is not called again.
        """
        self._stop_reporting()
        self._measure = measure
        self.engine.keyspace.memory.reporters.append(self._measured)

    def _measured(self) -> int:
        try:
            return 0 if self._measure is None else max(int(self._measure()), 0)
        except (Exception, SystemExit) as defect:
            self._measure = None
            self.engine.log.defect(f"defect in module {self.module.name}", defect)
            return 0

    def _stop_reporting(self) -> None:
        reporters = self.engine.keyspace.memory.reporters
        if self._measured in reporters:
            reporters.remove(self._measured)

    def run_unasked(self, call: Callable[[Context], object]) -> None:
        """Run code that no client requested, then replicate its changes and send its events."""
        engine = self.engine
        engine.begin_turn()
        context = self._session.context
        context.db = engine.keyspace.databases[0]
        effects, dirty = engine.effects, engine.effects.dirty
        try:
            refuse_coroutine(call(context))
        except (Exception, SystemExit) as defect:
            engine.log.defect(f"defect in module {self.module.name}", defect)
            if effects.replaying and effects.dirty != dirty and not effects.record.replaces_request:
                engine.failed_writes.resynchronise(f"a timer of {self.module.name} failed halfway")
        engine.delivery.deliver_background(self._session)

    def guarded(self, call: Callable[[], object]) -> None:
        """Run `call`; log any exception instead of raising it."""
        try:
            refuse_coroutine(call())
        except (Exception, SystemExit) as defect:
            self.engine.log.defect(f"defect in module {self.module.name}", defect)

    def end(self) -> None:
        """Cancel all timers, and remove the event listeners and the report of memory."""
        self._stop_reporting()
        for timer in list(self.timers):
            timer.cancel()
        if self._events in self.engine.delivery.event_sinks:
            self.engine.delivery.event_sinks.remove(self._events)
            self.engine.delivery.refresh_listening()


class ModuleServers:
    """The loaded modules of a server, by name."""

    servers: Mapping[bytes, ModuleServer]


# -- functions for commands


def server_of(ctx: Context, name: str) -> ModuleServer:
    """The `ModuleServer` of the module `name`, in the server that runs this command."""
    return engine_of(ctx).parts.get(ModuleServers).servers[name.encode()]


def demand_read_access(ctx: Context, argv: list[bytes], keys: list[bytes]) -> None:
    """Raise NOPERM unless the user may read `keys`.  The server checks only the keys that a command declares."""
    if not engine_of(ctx).acl.admit_keys(session_of(ctx), argv, keys, READ):
        raise ReplyError(b"NOPERM No permissions to access a key")


def sleep(ctx: Context, seconds: float) -> Deferred[None]:
    """A Deferred that fires after `seconds` on the server's clock, for `await` in an `async def` command."""
    done: Deferred[None] = Deferred(lambda _: timer.cancel())
    timer = engine_of(ctx).time.call_later(max(seconds, 0), lambda: done.callback(None))
    return done


def call_commands(ctx: Context, commands: list[list[bytes]]) -> list[object]:
    """Run commands for the client and return their replies; errors are returned, not raised.

    The commands are replicated as one transaction, in place of the command that called them.  Commands with the flag
    `noscript`, commands that block, and commands that the user may not run are refused.  At a limit of memory or disk,
    so is a command that adds data, unless the caller has changed something already.
    """
    engine = engine_of(ctx)
    session = session_of(ctx)
    own = session.last_command
    was_in_call, session.is_in_module_call = session.is_in_module_call, own is not None and bool(own.key_specs)
    may_block, wants_objects = ctx.may_block, ctx.wants_objects
    ctx.may_block, ctx.wants_objects = False, True
    may_sample, engine.timer.may_sample = engine.timer.may_sample, False
    has_room = session.is_replaying or own is None or own.flags & DENYOOM != 0
    replies: list[object] = []
    engine.delivery.begin_block()
    try:
        # What the caller has recorded so far, also by an earlier call, would be replayed instead of the first command.
        engine.delivery.deliver_background(session)
        for argv in commands:
            needs_room = not has_room and session.dirty_before_module == engine.effects.dirty
            replies.append(_call_command(engine, session, argv, needs_room))
    finally:
        engine.timer.may_sample = may_sample
        engine.delivery.end_block()
        ctx.may_block, ctx.wants_objects = may_block, wants_objects
        session.last_command, session.is_in_module_call = own, was_in_call
    return replies


def _call_command(engine: Engine, session: Session, argv: list[bytes], needs_room: bool) -> object:
    try:
        command = find_for(session, engine.commands, argv)
        if not command.min_arguments <= len(argv) <= command.max_arguments:
            raise wrong_number_of_arguments(command.name_in_errors)
        if command.flags & NOSCRIPT or command.code is None:
            raise error(b"This command is not allowed from a module")
        if needs_room:
            engine.memory_limit.demand_room(command, engine.memory_limit.denial(allows_oom=False))
    except ReplyError as refusal:
        return refusal
    reply = engine.call_queued(session, QueuedCommand(command, argv))
    if isinstance(reply, Deferred):
        reply.addErrback(lambda failure: None)
        return error(b"This command is not allowed from a module")
    return reply


# -- guards around a module's code


def refuse_coroutine(result: object) -> None:
    """Raise TypeError for the result of an `async def` callback, which would otherwise silently never run."""
    if isinstance(result, CoroutineType):
        result.close()
        raise TypeError(f"{result.__qualname__} was not run: only commands can be `async def`")
