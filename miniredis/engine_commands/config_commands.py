"""The CONFIG commands, which read and change the configuration at runtime."""

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.config.config import SetFailed
from miniredis.config.directive import Directive
from miniredis.config.reader import ConfigError
from miniredis.config.values import Choice, Flag, Integer, Text
from miniredis.data_folder.file_claim import remedy_for
from miniredis.dispatch.acl.protected_commands import is_local
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.problems import ProblemKind
from miniredis.resp.errors import error, syntax_error
from miniredis.resp.replies import OK, MapReply

NOT_REWRITTEN = ProblemKind(
    "config_not_saved", "A restart would lose the changes. Make the file writable, and run CONFIG REWRITE again."
)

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
    reply="mapping",
)
def config_get(ctx: Context, argv: list[bytes]) -> object:
    flat: list[object] = []
    for name, value in ctx.server.config.get(argv[2:]):
        flat.append(name)
        flat.append(value)
    return MapReply(flat)


@group.command(
    "CONFIG INFO",
    flags=ADMIN_ALWAYS,
    since="9.2.0",
    complexity="O(N) where N is the number of directives and patterns",
    summary="Returns the type, flags and valid values of the directives that match patterns.",
    syntax="parameter [parameter ...]",
    reply="mappings",
)
def config_info(ctx: Context, argv: list[bytes]) -> object:
    config = ctx.server.config
    described: list[object] = []
    for name in sorted([given.lower() for given, _ in config.get(argv[2:])]):
        directive = config.find(name.decode())
        assert directive is not None
        described.append(_describe(name, directive))
    return described


def _describe(name: bytes, directive: Directive) -> MapReply:
    kind = directive.kind
    is_alias = name != directive.name.encode()
    flags: list[object] = [
        flag
        for flag, is_set in (
            (b"immutable", directive.fixed),
            (b"sensitive", directive.sensitive),
            (b"multi-arg", kind.several),
            (b"hidden", directive.hidden),
            (b"protected", directive.protected),
            (b"alias", is_alias),
            (b"volatile", directive.reread),
        )
        if is_set
    ]
    details: list[object] = []
    if is_alias or directive.aliases:
        details += [b"alias", (directive.name if is_alias else directive.aliases[0]).encode()]
    type_name = b"bool" if isinstance(kind, Flag) else b"string" if isinstance(kind, Text) else b"special"
    if isinstance(kind, Choice):
        type_name = b"enum"
        details += [b"values", [*kind.names, *kind.also]]
    elif isinstance(kind, Integer):
        type_name = b"numeric"
        details += [b"range", [b"%d" % kind.low, b"%d" % kind.high]]
    return MapReply([b"name", name, b"type", type_name, b"flags", flags, *details])


@group.command(
    "CONFIG SET",
    flags=ADMIN_ALWAYS,
    since="2.0.0",
    complexity="O(N) where N is the number of directives",
    summary="Changes directives, all of them or none.",
    syntax="<parameter value> [<parameter value> ...]",
    reply="status",
    tips=ON_ALL_NODES,
)
def config_set(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) % 2:
        raise syntax_error()
    pairs = [(argv[at], argv[at + 1]) for at in range(2, len(argv), 2)]
    engine = engine_of(ctx)
    clients_limit = engine.clients.memory.limit
    try:
        ctx.server.config.set_many(pairs, is_local(session_of(ctx).connection))
    except SetFailed as failed:
        raise error(failed.message) from failed
    # Only now, since a refused value restores all others.
    if engine.clients.memory.limit not in (0, clients_limit):
        engine.client_limits.evict_now(session_of(ctx))
    return OK


@group.command(
    "CONFIG RESETSTAT",
    flags=ADMIN_ALWAYS,
    since="2.0.0",
    complexity="O(1)",
    summary="Sets the counters of INFO back to zero.",
    reply="status",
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
    reply="status",
    tips=ON_ALL_NODES,
)
def config_rewrite(ctx: Context, argv: list[bytes]) -> object:
    return write_configuration(engine_of(ctx))


def write_configuration(engine: Engine, with_defaults: bool = False) -> object:
    """Write the configuration file."""
    rewrite = engine.process.rewrite_config
    if rewrite is None:
        raise error(b"The server is running without a config file")
    try:
        if engine.process.store_users is not None:
            engine.process.store_users()
        else:
            engine.config.assign_lines("role", engine.acl.role_lines())
            engine.config.assign_lines("user", engine.acl.config_lines())
        if with_defaults:
            rewrite(with_defaults)
        else:
            rewrite()
    except OSError as problem:
        reason = problem.strerror or str(problem)
        engine.problems.enter(NOT_REWRITTEN, "", f"CONFIG REWRITE failed: {reason}", remedy_for(problem))
        raise error(b"Rewriting config file: " + reason.encode()) from problem
    except ConfigError as wrong:
        cause = f"CONFIG REWRITE failed: {wrong.where} line {wrong.number}: {wrong}"
        engine.problems.enter(NOT_REWRITTEN, "", cause, "Correct that line, and run CONFIG REWRITE again.")
        raise error(b"Rewriting config file: " + wrong.reason) from wrong
    if engine.acl.write_file is None:
        engine.acl.note_stored()
    engine.problems.remove(NOT_REWRITTEN)
    engine.log("notice", "CONFIG REWRITE executed with success.")
    return OK
