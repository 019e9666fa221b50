"""The CONFIG commands, which read and change the configuration at runtime."""

from __future__ import annotations

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.config.config import SetFailed
from miniredis.config.reader import ConfigError
from miniredis.dispatch.acl.protected_commands import is_local
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.dispatch.executor import Engine
from miniredis.resp.errors import error, syntax_error
from miniredis.resp.replies import OK, MapReply

group = CommandGroup("server")
group.container("CONFIG", since="2.0.0", summary="Commands about the configuration.")

ADMIN_ALWAYS: Final = "admin noscript loading stale"
ON_ALL_NODES: Final = "request_policy:all_nodes response_policy:all_succeeded"


group.help("CONFIG", since="5.0.0")


@group.command(
    "CONFIG GET",
    flags=ADMIN_ALWAYS,
    since="2.0.0",
    complexity="O(N) where N is the number of directives and patterns",
    summary="Returns the directives that match patterns, with their values.",
    syntax="parameter [parameter ...]",
)
def config_get(ctx: Context, argv: list[bytes]) -> object:
    flat: list[object] = []
    for name, value in ctx.server.config.get(argv[2:]):
        flat.append(name)
        flat.append(value)
    return MapReply(flat)


@group.command(
    "CONFIG SET",
    flags=ADMIN_ALWAYS,
    since="2.0.0",
    complexity="O(N) where N is the number of directives",
    summary="Changes directives, all of them or none.",
    syntax="<parameter value> [<parameter value> ...]",
    tips=ON_ALL_NODES,
)
def config_set(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) % 2:
        raise syntax_error()
    pairs = [(argv[at], argv[at + 1]) for at in range(2, len(argv), 2)]
    try:
        ctx.server.config.set_many(pairs, is_local(session_of(ctx).connection))
    except SetFailed as failed:
        raise error(failed.message) from failed
    return OK


@group.command(
    "CONFIG RESETSTAT",
    flags=ADMIN_ALWAYS,
    since="2.0.0",
    complexity="O(1)",
    summary="Sets the counters of INFO back to zero.",
    tips=ON_ALL_NODES,
)
def config_resetstat(ctx: Context, argv: list[bytes]) -> object:
    engine_of(ctx).stats.reset()
    engine_of(ctx).stats.command_log.reset_statistics()
    ctx.keyspace.statistics.freed_before = ctx.keyspace.discarded.freed
    return OK


@group.command(
    "CONFIG REWRITE",
    flags=ADMIN_ALWAYS,
    since="2.8.0",
    complexity="O(1)",
    summary="Writes the current configuration to the configuration file.",
    tips=ON_ALL_NODES,
)
def config_rewrite(ctx: Context, argv: list[bytes]) -> object:
    return write_configuration(engine_of(ctx))


def write_configuration(engine: Engine, with_defaults: bool = False) -> object:
    """Write the configuration file."""
    rewrite = engine.process.rewrite_config
    if rewrite is None:
        raise error(b"The server is running without a config file")
    engine.config.assign_lines("role", engine.acl.role_lines())
    engine.config.assign_lines("user", engine.acl.config_lines())
    try:
        if with_defaults:
            rewrite(with_defaults)
        else:
            rewrite()
    except OSError as problem:
        reason = problem.strerror or str(problem)
        engine.log("warning", f"CONFIG REWRITE failed: {reason}")
        raise error(b"Rewriting config file: " + reason.encode()) from problem
    except ConfigError as wrong:
        engine.log("warning", f"CONFIG REWRITE failed: {wrong.where} line {wrong.number}: {wrong}")
        raise error(b"Rewriting config file: " + wrong.reason) from wrong
    engine.log("notice", "CONFIG REWRITE executed with success.")
    return OK
