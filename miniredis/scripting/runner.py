"""Runs scripts and functions: connects the Lua sandbox to the engine.

The effects of a script form one block.  Its commands run in a separate session that represents the client, with the
same checks as in Redis.  After `busy-reply-threshold`, the runner sets GATE_BUSY, and `engine.process.while_busy`
serves other clients while the script continues.
"""

from collections.abc import Callable
from typing import Final

from twisted.internet.defer import Deferred

from miniredis import REDIS_VERSION
from miniredis.commands.context import Context
from miniredis.commands.declaration import Command
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.contexts import session_of
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_ACL, GATE_BUSY, GATE_PRIMARY_LINK
from miniredis.dispatch.rules import Rule
from miniredis.keyspace.write_record import FOR_ALL
from miniredis.resp.errors import ReplyError, error, no_lua
from miniredis.resp.numbers import INT64_MAX, INT64_MIN
from miniredis.resp.replies import EncodedItems, MapReply, Preencoded, SetReply, Status
from miniredis.scripting.conversion import to_lua, words_of
from miniredis.scripting.host import (
    FAILURE,
    CompileFailure,
    EncodedReply,
    ErrorReply,
    ScriptFailure,
    ScriptHost,
    ScriptKilled,
)
from miniredis.scripting.run import Run, find_command
from miniredis.scripting.sandbox import Sandbox, sha1_hex
from miniredis.scripting.scripts import Script, ScriptCache
from miniredis.scripting.shebang import NO_WRITES, script_flags

LOG_LEVELS: Final = ("debug", "verbose", "notice", "warning")
#: The time limit for loading a library.
LOAD_LIMIT_NS: Final = 500_000_000

BAD_ARGUMENTS: Final = b"ERR Lua redis lib command arguments must be strings or integers"
NO_ARGUMENTS: Final = b"ERR Please specify at least one argument for this redis lib call"
UNKILLABLE: Final = (
    b"UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the script "
    b"termination or kill the server in a hard way using the SHUTDOWN NOSAVE command."
)


class BusyRule(Rule):
    """Rejects commands while a script runs; only a few are allowed."""

    def __init__(self, runner: ScriptRunner) -> None:
        self.runner = runner

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        raise self.runner.busy_error()


class ScriptRunner(ScriptHost):
    """Runs Lua for one engine; the runtime starts with the first script."""

    def __init__(self, engine: Engine) -> None:
        self.engine = engine
        self.cache = ScriptCache(engine.keyspace.memory)
        self.session = engine.own_session(ClientConnection())
        self.session.context.may_block = False
        self.threshold_ns = 5_000_000_000
        self.run: Run | None = None
        #: Registers a function: (number in the sandbox, name, description, flags) -> an error message or None.
        self.register_function: Callable[[int, bytes, bytes | None, bytes], bytes | None] | None = None
        #: Gets the lines of redis.log too, each with its level from 0 to 3.
        self.on_log: Callable[[int, str], None] | None = None
        #: Clients that asked for the debugger by SCRIPT DEBUG.
        self.debuggers: set[int] = set()
        self.is_killed = False
        self._sandbox: Sandbox | None = None
        self._next_id = 1
        self._load_deadline_ns = 0
        #: The last command that a script called.
        self._found_name = b""
        self._found: Command | None = None
        engine.commands.on_removal.append(self._forget_found)
        engine.admission.rules[GATE_BUSY] = BusyRule(self)
        engine.scripting.end_script = self.abandon

    @property
    def sandbox(self) -> Sandbox:
        sandbox = self._sandbox
        if sandbox is None:
            try:
                sandbox = self._sandbox = Sandbox(self, REDIS_VERSION.encode())
            except ImportError:
                raise no_lua() from None
        return sandbox

    def memory_used(self) -> int:
        """Bytes that Lua uses now."""
        return self._sandbox.memory_used() if self._sandbox is not None else 0

    def next_id(self) -> int:
        script_id = self._next_id
        self._next_id += 1
        return script_id

    # -- scripts

    def script_of(self, source: bytes) -> Script:
        """The script with this source code; it is compiled if it is not cached."""
        script = self.cache.find(source)
        if script is not None:
            return script
        flags, body = script_flags(source)
        try:
            bytecode = self.sandbox.compile(body, is_library=False)
        except CompileFailure as problem:
            raise error(b"Error compiling script (new function): " + problem.message) from None
        except ScriptFailure as failure:
            raise ReplyError(failure.message) from None
        script = Script(sha1_hex(source), source, flags, self.next_id(), bytecode)
        self._forget(self.cache.add(script))
        return script

    def flush(self) -> None:
        """Remove all scripts."""
        self._forget(self.cache.clear())

    def _forget(self, scripts: list[Script]) -> None:
        for script in scripts:
            if script.is_prepared and self._sandbox is not None:
                self._sandbox.forget(script.id)

    def evaluate(
        self,
        ctx: Context,
        script: Script,
        keys: list[bytes],
        arguments: list[bytes],
        argv: list[bytes],
        read_only: bool,
    ) -> object:
        """Run a script for a client."""
        run = Run(session_of(ctx), argv, script.sha, script.flags, read_only or script.flags & NO_WRITES != 0)
        self._begin(ctx, run, read_only)
        sandbox = self.sandbox
        try:
            if not script.is_prepared:
                sandbox.prepare(script.id, script.bytecode, is_library=False)
                script.is_prepared = True
            return self._reply(sandbox.run(script.id, ctx.resp, keys, arguments))
        except ScriptFailure as problem:
            return self._failed(problem)
        except ScriptKilled as end:
            return self._killed(end)
        finally:
            self._end()

    def call_function(
        self, ctx: Context, function_id: int, run: Run, keys: list[bytes], arguments: list[bytes], read_only: bool
    ) -> object:
        """Run a function of a library for a client."""
        run.is_function = True
        self._begin(ctx, run, read_only)
        try:
            return self._reply(self.sandbox.call_function(function_id, ctx.resp, keys, arguments))
        except ScriptFailure as problem:
            return self._failed(problem)
        except ScriptKilled as end:
            return self._killed(end)
        finally:
            self._end()

    def load_library(self, bytecode: bytes) -> None:
        """Run the code of a library, which calls `register` for its functions.  Raises `ScriptFailure`."""
        script_id = self.next_id()
        self.sandbox.prepare(script_id, bytecode, is_library=True)
        self._load_deadline_ns = self.engine.time.monotonic_ns() + LOAD_LIMIT_NS
        try:
            self.sandbox.load_library(script_id)
        except ScriptKilled:
            raise ScriptFailure(b"ERR FUNCTION LOAD timeout", b"", 0, counted=False) from None
        finally:
            self._load_deadline_ns = 0

    def _begin(self, ctx: Context, run: Run, read_only: bool) -> None:
        if self.run is not None:  # callers that pass GATE_BUSY, like the link to the primary, get here
            raise self.busy_error()
        run.check_start(self.engine, read_only)
        session = self.session
        caller = run.caller
        session.act_for(caller)
        session.is_own, session.is_primary = caller.is_own, caller.is_primary
        run.outer_context = caller.access_context
        caller.access_context = b"lua"
        context = session.context
        context.db = ctx.db
        context.resp = 2
        self.run = run
        self.is_killed = False
        self.engine.delivery.begin_block()
        run.started_ns = self.engine.delivery.block_started_ns()

    def show_to_monitors(self, ctx: Context, argv: list[bytes]) -> None:
        """Show a call of a script or function before its commands, and even if it does not start."""
        caller = session_of(ctx)
        if caller.connection.peer and caller.last_command is not None:
            self.engine.monitors.show_script(caller, caller.last_command, argv)

    def _end(self) -> None:
        engine = self.engine
        run = self.run
        assert run is not None
        run.caller.access_context = run.outer_context
        self.run = None
        self.is_killed = False
        engine.admission.gates &= ~GATE_BUSY
        engine.delivery.end_block()

    # -- results of scripts

    def _reply(self, value: object) -> object:
        """Convert the result of a script to a reply."""
        if isinstance(value, bytes) or value is None:
            return value
        run = self.run
        assert run is not None
        if isinstance(value, bool):
            if run.resp == 3:
                return value
            return 1 if value else None
        if isinstance(value, int):
            return value
        if isinstance(value, float):
            return int(value) if INT64_MIN <= value <= INT64_MAX - 1023 else INT64_MIN
        if isinstance(value, EncodedReply):
            if value.errors:
                for message in value.errors.split(b"\n"):
                    self.engine.stats.count_error(message)
            return Preencoded(value.data)
        assert isinstance(value, ErrorReply)
        return self._error(value.message, value.counted)

    def _failed(self, problem: ScriptFailure) -> ReplyError:
        message = problem.message
        run = self.run
        assert run is not None
        message += b" script: " + run.name
        if problem.source:
            message += b", on %b:%d" % (problem.source, problem.line)
        return self._error(message + b".", problem.counted)

    def _killed(self, end: ScriptKilled) -> ReplyError:
        return self._failed(
            ScriptFailure(b"ERR Script killed by user with SCRIPT KILL...", end.source, end.line, counted=False)
        )

    def _error(self, message: bytes, counted: bool) -> ReplyError:
        """Return or raise an error; errors of commands are returned, because they were counted already."""
        if not counted:
            raise ReplyError(message)
        run = self.run
        assert run is not None
        if run.caller.last_command is not None:
            run.caller.last_command.failed += 1
        return ReplyError(message)

    # -- long-running scripts

    def is_over(self) -> bool:
        """Called by Lua's count hook: serve other clients if the script has run for long; True if it was killed."""
        if self.is_killed:
            return True
        engine = self.engine
        run = self.run
        if run is None:
            return self._load_deadline_ns > 0 and engine.time.monotonic_ns() > self._load_deadline_ns
        spent_ns = engine.time.monotonic_ns() - run.started_ns
        if spent_ns < self.threshold_ns:
            return False
        if not engine.admission.gates & GATE_BUSY:
            engine.admission.gates |= GATE_BUSY
            engine.log(
                "warning",
                f"Slow script detected: still in execution after {spent_ns // 1_000_000} milliseconds. You can try "
                f"killing the script using the {self._kill_command().decode()} command. "
                f"Script name is: {run.name.decode('latin-1')}.",
            )
        engine.delivery.advance_block_time()
        if engine.process.while_busy is not None:
            engine.process.while_busy()
        return self.is_killed

    def busy_error(self) -> ReplyError:
        return ReplyError(
            b"BUSY Redis is busy running a script. You can only call " + self._kill_command() + b" or SHUTDOWN NOSAVE."
        )

    def _kill_command(self) -> bytes:
        return b"FUNCTION KILL" if self.run is not None and self.run.is_function else b"SCRIPT KILL"

    def kill(self, is_function: bool) -> None:
        """Kill the running script if it has not written anything yet."""
        run = self.run
        if run is None:
            raise ReplyError(b"NOTBUSY No scripts in execution right now.")
        if run.caller.gates & GATE_PRIMARY_LINK:
            raise ReplyError(
                b"UNKILLABLE The busy script was sent by a master instance in the context of replication and cannot "
                b"be killed."
            )
        if run.has_written:
            raise ReplyError(UNKILLABLE)
        if run.is_function != is_function:
            raise self.busy_error()
        self.is_killed = True

    def abandon(self) -> None:
        """Kill the script for SHUTDOWN NOSAVE, whatever it has written, and do not log its effects."""
        if self.run is not None:
            self.is_killed = True
            self.engine.delivery.forget_block()

    # -- redis.call and other functions of the redis table

    def call(self, arguments: tuple[object, ...]) -> object:
        argv = words_of(arguments)
        if argv is None:
            return BAD_ARGUMENTS, FAILURE
        if not argv:
            return NO_ARGUMENTS, FAILURE
        return self.call_words(argv)

    def call_words(self, argv: list[bytes]) -> object:
        run = self.run
        if run is None:
            return b"ERR redis.call can only be called inside a script invocation", FAILURE
        engine = self.engine
        session = self.session
        found = self._find_command(argv)
        try:
            command = run.admit(engine, session, found, argv)
        except ReplyError as refusal:
            if found is not None:
                found.rejected += 1
            engine.stats.count_error(refusal.message)
            return refusal.message, FAILURE
        if run.repl_flags == FOR_ALL:
            reply = engine.call(session, command, argv)
        else:
            reply = self._call_for(run.repl_flags, command, argv)
        # Frequent types first: isinstance() on Deferred takes longer than most commands.
        if (
            reply is None  # noqa: SIM101 (compiled code would build the tuple each time)
            or isinstance(reply, bytes)
            or isinstance(reply, int)
            or isinstance(reply, Preencoded)
            or isinstance(reply, list)
            or isinstance(reply, float)
            or isinstance(reply, (EncodedItems, MapReply, SetReply, Status))
            or not isinstance(reply, Deferred)
        ):
            return to_lua(self.sandbox, reply, session.context.resp)
        return b"ERR This Redis command is not allowed from script", FAILURE

    def _find_command(self, argv: list[bytes]) -> Command | None:
        name = argv[0]
        if name is self._found_name:  # the bridge passes the same object for the same name
            return self._found
        command = find_command(self.engine, self.session, argv)
        # The next script may be a client's, which must not find a disabled command here.
        if command is not None and command.subcommands is None and not command.container and not self.session.is_own:
            self._found_name, self._found = name, command
        return command

    def _forget_found(self) -> None:
        self._found_name, self._found = b"", None

    def _call_for(self, audience: int, command: Command, argv: list[bytes]) -> object:
        self.engine.delivery.audience = audience
        try:
            return self.engine.call(self.session, command, argv)
        finally:
            self.engine.delivery.audience = FOR_ALL

    def acl_check_cmd(self, arguments: tuple[object, ...]) -> object:
        run = self.run
        argv = words_of(arguments)
        if not argv:
            return BAD_ARGUMENTS if argv is None else NO_ARGUMENTS, FAILURE
        if run is None:
            return b"ERR redis.acl_check_cmd can only be called inside a script invocation", FAILURE
        command = find_command(self.engine, self.session, argv)
        if command is None:
            return b"ERR Invalid command passed to redis.acl_check_cmd()", FAILURE
        if not command.min_arguments <= len(argv) <= command.max_arguments:
            return b"ERR Wrong number of args for redis.acl_check_cmd()", FAILURE
        caller, database = run.caller, self.session.context.db.index
        return not caller.gates & GATE_ACL or self.engine.acl.allows(caller, command, argv, database)

    def log(self, level: int, text: bytes) -> None:
        line = text.decode("utf-8", "backslashreplace")
        self.engine.log(LOG_LEVELS[level], line)
        if self.on_log is not None:
            self.on_log(level, line)

    def setresp(self, version: int) -> None:
        self.session.context.resp = version
        if self.run is not None:
            self.run.resp = version

    def register(self, function_id: int, name: bytes, description: bytes | None, flags: bytes) -> bytes | None:
        assert self.register_function is not None
        return self.register_function(function_id, name, description, flags)

    def set_repl(self, flags: int) -> bool:
        if self.run is None:
            return False
        self.run.repl_flags = flags
        return True
