"""FT.CONFIG: the older names of the search directives; CONFIG has them too."""

from __future__ import annotations

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.config.config import SetFailed
from miniredis.config.directive import Directive
from miniredis.modules.search_directives import DIRECTIVES, LEAST_PREFIX, MOST_EXPANSIONS, MOST_RESULTS
from miniredis.resp.errors import ReplyError, wrong_number_of_arguments
from miniredis.resp.replies import OK, MapReply, Status

settings = CommandGroup("module")

#: Options whose name is not that of the directive without `search-`.
OLD_NAMES: Final = {
    LEAST_PREFIX.name: b"MINPREFIX",
    MOST_EXPANSIONS.name: b"MAXPREFIXEXPANSIONS",
    MOST_RESULTS.name: b"MAXSEARCHRESULTS",
}


def _name_of(directive: Directive) -> bytes:
    plain = directive.name.removeprefix("search-").replace("-", "_").upper().encode()
    return OLD_NAMES.get(directive.name, plain)


def _chosen(name: bytes) -> list[Directive]:
    return [each for each in DIRECTIVES if name == b"*" or _name_of(each) == name.upper()]


def ft_config_get(ctx: Context, argv: list[bytes]) -> object:
    found = [(Status(_name_of(each)), ctx.server.config.render(each.name)) for each in _chosen(argv[2])]
    if ctx.resp == 3:
        return MapReply([part for pair in found for part in pair])
    return [list(pair) for pair in found]


def ft_config_help(ctx: Context, argv: list[bytes]) -> object:
    flat: list[object] = []
    for each in _chosen(argv[2]):
        about = [Status(b"Description"), Status(each.summary.encode()), Status(b"Value")]
        flat += [Status(_name_of(each)), [*about, ctx.server.config.render(each.name)]]
    if ctx.resp == 3:
        return MapReply([MapReply(part) if isinstance(part, list) else part for part in flat])
    return [[flat[at], *flat[at + 1]] for at in range(0, len(flat), 2)]  # type: ignore[misc]  # a list


def ft_config_set(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) < 4:
        raise wrong_number_of_arguments(argv[0].lower() + b"|set")
    found = _chosen(argv[2])
    if len(found) != 1:
        raise ReplyError(b"Invalid option")
    try:
        ctx.server.config.set_many([(found[0].name.encode(), argv[3])])
    except SetFailed as failed:
        raise ReplyError(b"Could not convert argument to expected type") from failed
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
