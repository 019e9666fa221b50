"""EVAL, EVALSHA, their read-only variants, and SCRIPT."""

from typing import Final

from miniredis.commands.arguments import parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.engine_commands.debug_commands import add_subcommand, unknown_debug
from miniredis.resp.errors import ReplyError, error
from miniredis.resp.replies import OK, Several, Status
from miniredis.scripting.connect import runner_of

group = CommandGroup("scripting")

KEYS: Final = "index:2>keynum:idx0/first1/step1[RW+access+update]"
READ_KEYS: Final = "index:2>keynum:idx0/first1/step1[RO+access]"
RUNS: Final = "noscript stale skip_monitor no_mandatory_keys movablekeys script_runner may_replicate"
READS: Final = "readonly noscript stale skip_monitor no_mandatory_keys movablekeys script_runner"
COMPLEXITY: Final = "Depends on the script that is executed."


def split_keys(argv: list[bytes], count: int) -> tuple[list[bytes], list[bytes]]:
    """Split the arguments of EVAL or FCALL into `count` keys and the other arguments."""
    if count > len(argv) - 3:
        raise error(b"Number of keys can't be greater than number of args")
    if count < 0:
        raise error(b"Number of keys can't be negative")
    return argv[3 : 3 + count], argv[3 + count :]


def _eval(ctx: Context, argv: list[bytes], read_only: bool) -> object:
    runner = runner_of(ctx)
    runner.show_to_monitors(ctx, argv)
    keys, arguments = split_keys(argv, parse_int(argv[2]))
    if runner.debuggers and ctx.client.id in runner.debuggers:
        return end_debugging(session_of(ctx))
    return runner.evaluate(ctx, runner.script_of(argv[1]), keys, arguments, argv, read_only)


def _eval_sha(ctx: Context, argv: list[bytes], read_only: bool) -> object:
    runner = runner_of(ctx)
    runner.show_to_monitors(ctx, argv)
    if len(argv[1]) != 40:
        raise no_script()
    keys, arguments = split_keys(argv, parse_int(argv[2]))
    script = runner.cache.get(argv[1])
    if script is None:
        raise no_script()
    return runner.evaluate(ctx, script, keys, arguments, argv, read_only)


def no_script() -> ReplyError:
    return ReplyError(b"NOSCRIPT No matching script. Please use EVAL.")


@group.command(
    "EVAL",
    flags=RUNS,
    keys=KEYS,
    since="2.6.0",
    complexity=COMPLEXITY,
    summary="Runs a Lua script.",
    syntax="script numkeys [key [key ...]] [arg [arg ...]]",
    reply="any",
)
def eval_(ctx: Context, argv: list[bytes]) -> object:
    return _eval(ctx, argv, read_only=False)


@group.command(
    "EVAL_RO",
    flags=READS,
    keys=READ_KEYS,
    since="7.0.0",
    complexity=COMPLEXITY,
    summary="Runs a Lua script that writes nothing.",
    syntax="script numkeys [key [key ...]] [arg [arg ...]]",
    reply="any",
)
def eval_ro(ctx: Context, argv: list[bytes]) -> object:
    return _eval(ctx, argv, read_only=True)


@group.command(
    "EVALSHA",
    flags=RUNS,
    keys=KEYS,
    since="2.6.0",
    complexity=COMPLEXITY,
    summary="Runs a Lua script that the server knows, by the SHA1 of its text.",
    syntax="sha1 numkeys [key [key ...]] [arg [arg ...]]",
    reply="any",
)
def eval_sha(ctx: Context, argv: list[bytes]) -> object:
    return _eval_sha(ctx, argv, read_only=False)


@group.command(
    "EVALSHA_RO",
    flags=READS,
    keys=READ_KEYS,
    since="7.0.0",
    complexity=COMPLEXITY,
    summary="Runs a Lua script that the server knows and that writes nothing.",
    syntax="sha1 numkeys [key [key ...]] [arg [arg ...]]",
    reply="any",
)
def eval_sha_ro(ctx: Context, argv: list[bytes]) -> object:
    return _eval_sha(ctx, argv, read_only=True)


group.container("SCRIPT", since="2.6.0", summary="Commands about the scripts that the server knows.")


@group.command(
    "SCRIPT LOAD",
    flags="noscript stale",
    since="2.6.0",
    complexity="O(N) with N being the length in bytes of the script body.",
    summary="Caches a script without running it, and returns its SHA1.",
    syntax="script",
    reply="text",
    tips="request_policy:all_nodes response_policy:all_succeeded",
)
def script_load(ctx: Context, argv: list[bytes]) -> object:
    runner = runner_of(ctx)
    script = runner.script_of(argv[2])
    runner.cache.keep(script)
    return script.sha


@group.command(
    "SCRIPT EXISTS",
    flags="noscript",
    since="2.6.0",
    complexity="O(N) with N being the number of scripts to check.",
    summary="Returns which scripts are cached.",
    syntax="sha1 [sha1 ...]",
    reply="ints",
    tips="request_policy:all_shards response_policy:agg_logical_and",
)
def script_exists(ctx: Context, argv: list[bytes]) -> object:
    scripts = runner_of(ctx).cache.scripts
    return [int(sha.lower() in scripts) for sha in argv[2:]]


@group.command(
    "SCRIPT FLUSH",
    flags="noscript",
    since="2.6.0",
    complexity="O(N) with N being the number of scripts in cache",
    summary="Deletes all cached scripts.",
    syntax="[ASYNC | SYNC]",
    reply="status",
    tips="request_policy:all_nodes response_policy:all_succeeded",
)
def script_flush(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 3 or (len(argv) == 3 and argv[2].lower() not in (b"sync", b"async")):
        raise error(b"SCRIPT FLUSH only support SYNC|ASYNC option")
    runner_of(ctx).flush()
    return OK


@group.command(
    "SCRIPT KILL",
    flags="noscript allow_busy",
    since="2.6.0",
    summary="Ends the running script.",
    reply="status",
    tips="request_policy:all_shards response_policy:one_succeeded",
)
def script_kill(ctx: Context, argv: list[bytes]) -> object:
    runner_of(ctx).kill(is_function=False)
    return OK


@group.command(
    "SCRIPT SHOW",
    flags="noscript stale",
    since="8.0.0",
    summary="Returns the text of a cached script.",
    syntax="sha1",
    reply="text",
)
def script_show(ctx: Context, argv: list[bytes]) -> object:
    script = runner_of(ctx).cache.scripts.get(argv[2].lower())
    if script is None:
        raise ReplyError(b"NOSCRIPT No matching script.")
    return script.source


def debug_script(ctx: Context, argv: list[bytes]) -> object:
    """DEBUG SCRIPT: write all scripts, or the one with this SHA1 digest, into the log."""
    scripts = runner_of(ctx).cache.scripts
    chosen = list(scripts.values())
    if len(argv[2]) == 40:
        script = scripts.get(argv[2].lower())
        if script is None:
            raise no_script()
        chosen = [script]
    elif argv[2].lower() != b"list":
        raise unknown_debug(argv[1])
    for each in chosen:
        text = each.source.decode("utf-8", "backslashreplace")
        engine_of(ctx).log("warning", f"SCRIPT SHA: {each.sha.decode()}\n{text}")
    return OK


add_subcommand("SCRIPT <LIST|<sha>>", "Write the text of scripts into the log.", 3, 3, debug_script)


@group.command(
    "SCRIPT DEBUG",
    arity=-3,
    flags="noscript",
    since="3.2.0",
    summary="Sets the debugger's mode; EVAL then replies that there is no debugger.",
    syntax="<YES | SYNC | NO>",
    reply="status",
)
def script_debug(ctx: Context, argv: list[bytes]) -> object:
    mode = argv[2].lower()
    if not ctx.may_block:
        raise error(b"SCRIPT DEBUG must be called outside a pipeline")
    if len(argv) > 3 or mode not in (b"yes", b"sync", b"no"):
        raise error(b"Use SCRIPT DEBUG YES/SYNC/NO")
    session = session_of(ctx)
    debuggers = runner_of(ctx).debuggers
    if mode == b"no":
        debuggers.discard(session.id)
    elif session.id not in debuggers:
        debuggers.add(session.id)
        session.on_closed.append(lambda closed: debuggers.discard(closed.id))
    return OK


def end_debugging(session: Session) -> object:
    """The replies after which redis-cli shows the error and leaves its debugger; the connection ends, as in Redis."""
    session.close_after_output()
    return Several([[Status(b"<endsession>")], error(b"The Lua debugger is not supported")])


group.help("SCRIPT", since="5.0.0")
