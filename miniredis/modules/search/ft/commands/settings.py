"""FT.CONFIG: the older names of the search directives; CONFIG has them too."""

from __future__ import annotations

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.config.config import SetFailed
from miniredis.config.directive import Directive
from miniredis.config.module_libraries import SEARCH_NAMES, directive_of
from miniredis.modules.search.base.errors import Code, search_error
from miniredis.modules.search_directives import DIRECTIVES
from miniredis.modules.search_tuning import SWITCH
from miniredis.resp.errors import wrong_number_of_arguments
from miniredis.resp.replies import OK, MapReply, Status

settings = CommandGroup("module")

OLD_NAMES: Final = {directive: name for name, directive in SEARCH_NAMES.items()}


def _name_of(directive: Directive) -> bytes:
    plain = directive.name.removeprefix("search-").replace("-", "_").upper().encode()
    return OLD_NAMES.get(directive.name, plain)


def _chosen(name: bytes) -> list[Directive]:
    wanted = directive_of(name, "search-")
    return [each for each in DIRECTIVES if name == b"*" or wanted in (each.name, *each.aliases)]


def _value_of(ctx: Context, directive: Directive) -> bytes:
    value = ctx.server.config.render(directive.name)
    if directive.kind is SWITCH:
        return b"true" if value == b"yes" else b"false"
    return value


def ft_config_get(ctx: Context, argv: list[bytes]) -> object:
    found = [(Status(_name_of(each)), _value_of(ctx, each)) for each in _chosen(argv[2])]
    if ctx.resp == 3:
        return MapReply([part for pair in found for part in pair])
    return [list(pair) for pair in found]


def ft_config_help(ctx: Context, argv: list[bytes]) -> object:
    flat: list[object] = []
    for each in _chosen(argv[2]):
        about = [Status(b"Description"), Status(each.summary.encode()), Status(b"Value")]
        flat += [Status(_name_of(each)), [*about, _value_of(ctx, each)]]
    if ctx.resp == 3:
        return MapReply([MapReply(part) if isinstance(part, list) else part for part in flat])
    return [[flat[at], *flat[at + 1]] for at in range(0, len(flat), 2)]  # type: ignore[misc]  # a list


def ft_config_set(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) < 4:
        raise wrong_number_of_arguments(argv[0].lower() + b"|set")
    found = _chosen(argv[2])
    if len(found) != 1:
        raise search_error(Code.OPTION_INVALID, b"Invalid option")
    try:
        ctx.server.config.set_many([(found[0].name.encode(), argv[3])])
    except SetFailed as failed:
        raise search_error(Code.PARSE_ARGS, b"Could not convert argument to expected type") from failed
    return OK


def _declare(name: str) -> None:
    settings.container(name, flags="readonly", summary="Settings of search.", acl="only search admin")
    settings.command(
        f"{name} GET",
        arity=-3,
        flags="readonly",
        summary="Retrieves runtime configuration options.",
        syntax="option",
        acl="only search admin",
    )(ft_config_get)
    settings.command(
        f"{name} HELP",
        arity=-3,
        flags="readonly",
        summary="Help description of runtime configuration options.",
        syntax="option",
        acl="only search admin",
    )(ft_config_help)
    settings.command(
        f"{name} SET",
        arity=-3,
        flags="admin",
        summary="Sets runtime configuration options.",
        syntax="option value",
        acl="only search admin dangerous",
    )(ft_config_set)


_declare("FT.CONFIG")
_declare("_FT.CONFIG")  # the name that the nodes of a Redis cluster give it
