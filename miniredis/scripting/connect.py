"""Connects scripting to an engine and to the context of commands."""

from contextlib import suppress

from miniredis.commands.context import Context
from miniredis.commands.declaration import DENYOOM, WRITE, Command
from miniredis.dispatch.contexts import engine_of
from miniredis.dispatch.executor import Engine
from miniredis.engine_commands.info import human
from miniredis.resp.errors import ReplyError
from miniredis.scripting.functions import Libraries
from miniredis.scripting.runner import ScriptRunner
from miniredis.scripting.shebang import ALLOW_OOM, NO_WRITES, UNDECLARED, script_flags


def runner_of(ctx: Context) -> ScriptRunner:
    return engine_of(ctx).parts.get(ScriptRunner)


def libraries_of(ctx: Context) -> Libraries:
    return engine_of(ctx).parts.get(Libraries)


def _command_flags(flags: int) -> int:
    """The flags of a command that may do what a script with these flags may."""
    if flags & (UNDECLARED | NO_WRITES):
        return 0
    return WRITE if flags & ALLOW_OOM else WRITE | DENYOOM


def provide_scripting(engine: Engine) -> None:
    """Add scripts and functions to an engine; the Lua runtime starts with the first script or function."""
    runner = ScriptRunner(engine)
    engine.parts.add(runner)
    libraries = Libraries(runner)
    engine.parts.add(libraries)
    engine.scripting.functions = libraries

    def apply_threshold() -> None:
        threshold_ms = engine.config.int("busy-reply-threshold")
        runner.threshold_ns = threshold_ms * 1_000_000 if threshold_ms > 0 else 1 << 62

    def flags_of(command: Command, argv: list[bytes]) -> int:
        if command.name == b"fcall":
            function = libraries.functions.get(argv[1].lower())
            return UNDECLARED if function is None else function.flags
        if command.name == b"evalsha":
            script = runner.cache.get(argv[1])
            return UNDECLARED if script is None else script.flags
        try:
            return script_flags(argv[1])[0] if command.name == b"eval" else UNDECLARED
        except ReplyError:
            return UNDECLARED

    def keep_script(source: bytes) -> None:
        with suppress(ReplyError):  # the client learns of that when there is room to run the script
            runner.script_of(source)

    engine.scripting.keep_script = keep_script
    engine.scripting.only_reads = lambda command, argv: flags_of(command, argv) & NO_WRITES != 0
    engine.admission.flags_of_script = lambda command, argv: _command_flags(flags_of(command, argv))
    engine.config.follow(["busy-reply-threshold"], apply_threshold)

    def memory_fields() -> list[tuple[str, object]]:
        lua = runner.memory_used()
        scripts = engine.keyspace.memory.scripts
        functions = engine.keyspace.memory.functions
        return [
            ("used_memory_lua", lua),
            ("used_memory_vm_eval", lua),
            ("used_memory_lua_human", human(lua)),
            ("used_memory_scripts_eval", scripts),
            ("number_of_cached_scripts", len(runner.cache.scripts)),
            ("number_of_functions", len(libraries.functions)),
            ("number_of_libraries", len(libraries.libraries)),
            # Scripts and functions share one runtime, whose memory is counted above.
            ("used_memory_vm_functions", 0),
            ("used_memory_vm_total", lua),
            ("used_memory_vm_total_human", human(lua)),
            ("used_memory_functions", functions),
            ("used_memory_scripts", scripts + functions),
            ("used_memory_scripts_human", human(scripts + functions)),
        ]

    def engine_fields() -> list[tuple[str, object]]:
        used = runner.memory_used()
        return [
            ("engines_count", 1),
            ("engines_total_used_memory", used),
            ("engine_0", f"name=LUA,used_memory={used}"),
        ]

    engine.stats.info_sources.setdefault(b"memory", []).append(memory_fields)
    engine.stats.info_sources.setdefault(b"scriptingengines", []).append(engine_fields)
    engine.stats.info_sources.setdefault(b"stats", []).append(lambda: [("evicted_scripts", runner.cache.evicted)])
