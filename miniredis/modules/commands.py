"""The MODULE commands, which load and unload modules at run time if enable-module-command allows it."""

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.config.config import SetFailed
from miniredis.dispatch.acl.protected_commands import demand_permission
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.modules.loading import CannotLoad, CannotUnload, LoadedModules, refusal_of
from miniredis.resp.replies import OK

group = CommandGroup("server")
group.container("MODULE", since="4.0.0", summary="Commands about modules.")

CHANGES: Final = "admin noscript no_async_loading protected"


def _modules(ctx: Context) -> LoadedModules:
    return engine_of(ctx).parts.get(LoadedModules)


def _load(ctx: Context, path: bytes, arguments: list[bytes], settings: list[tuple[bytes, bytes]]) -> object:
    try:
        _modules(ctx).load(path, arguments, settings)
    except (CannotLoad, SetFailed) as problem:
        engine_of(ctx).log("warning", f"Module {path.decode('utf-8', 'replace')} failed to load: {problem}")
        raise refusal_of(problem) from problem
    return OK


@group.command(
    "MODULE LOAD",
    flags=CHANGES,
    since="4.0.0",
    summary="Loads a module.",
    syntax="path [arg [arg ...]]",
    reply="status",
)
def module_load(ctx: Context, argv: list[bytes]) -> object:
    demand_permission(session_of(ctx), "module")
    return _load(ctx, argv[2], argv[3:], [])


@group.command(
    "MODULE LOADEX",
    flags=CHANGES,
    since="7.0.0",
    summary="Loads a module with values for its directives.",
    syntax="path [CONFIG name value [CONFIG name value ...]] [ARGS arg [arg ...]]",
    reply="status",
)
def module_loadex(ctx: Context, argv: list[bytes]) -> object:
    demand_permission(session_of(ctx), "module")
    settings: list[tuple[bytes, bytes]] = []
    arguments: list[bytes] = []
    at = 3
    while at < len(argv):
        word = argv[at].upper()
        if word == b"CONFIG" and at + 2 < len(argv):
            settings.append((argv[at + 1], argv[at + 2]))
            at += 3
        elif word == b"ARGS":
            arguments = argv[at + 1 :]
            break
        else:
            raise refusal_of(CannotLoad("CONFIG or ARGS is missing"))
    return _load(ctx, argv[2], arguments, settings)


@group.command(
    "MODULE UNLOAD",
    flags=CHANGES,
    since="4.0.0",
    complexity="O(1), or O(N) in the number of keys where the module has types of value",
    summary="Unloads a module.",
    syntax="name",
    reply="status",
)
def module_unload(ctx: Context, argv: list[bytes]) -> object:
    demand_permission(session_of(ctx), "module")
    try:
        _modules(ctx).unload(argv[2])
    except CannotUnload as problem:
        raise refusal_of(problem) from problem
    return OK


@group.command(
    "MODULE LIST",
    flags="admin noscript",
    since="4.0.0",
    complexity="O(N) where N is the number of loaded modules.",
    summary="Lists the loaded modules.",
    reply="mappings",
    tips="nondeterministic_output_order",
)
def module_list(ctx: Context, argv: list[bytes]) -> object:
    return engine_of(ctx).module_list.entries


group.help("MODULE", since="5.0.0")
