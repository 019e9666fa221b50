"""FT.CONFIG: the older names of the search directives; CONFIG has them too."""

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.config.config import SetFailed
from miniredis.config.directive import Directive
from miniredis.config.module_libraries import SEARCH_NAMES, directive_of
from miniredis.config.values import Choice
from miniredis.modules.search.base.errors import Code, search_error
from miniredis.modules.search.ft.request import DIALECTS
from miniredis.modules.search_directives import (
    DIALECT,
    DIRECTIVES,
    MAX_AGGREGATE_RESULTS,
    MAX_EXPANSIONS,
    MAX_RESULTS,
    MAX_TANH_FACTOR,
    MIN_STEMMED,
    SCORER,
    TANH_FACTOR,
    UNLIMITED,
)
from miniredis.modules.search_tuning import SWITCH
from miniredis.resp.errors import ReplyError, wrong_number_of_arguments
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import OK, MapReply, Status

settings = CommandGroup("module")

OLD_NAMES: Final = {directive: name for name, directive in SEARCH_NAMES.items()}
#: Options for which Redis 8 has no directive, with their values; none of them can be set while the server runs.
FIXED: Final = {b"GC_POLICY": b"fork", b"UPGRADE_INDEX": b"Upgrade config for upgrading"}
#: Their value can be `unlimited`.
LIMITS: Final = (MAX_RESULTS, MAX_AGGREGATE_RESULTS)
#: Further names of directives.
ALIASES: Final = {
    b"MAXEXPANSIONS": MAX_EXPANSIONS.name,
    b"_FORK_GC_CLEAN_NUMERIC_EMPTY_NODES": "search-fork-gc-clean-numeric-empty-nodes",
}


def _name_of(directive: Directive) -> bytes:
    plain = directive.name.removeprefix("search-").replace("-", "_").upper().encode()
    return OLD_NAMES.get(directive.name, plain)


BY_DIRECTIVE: Final = {each.name: each for each in DIRECTIVES}
OPTIONS: Final = {_name_of(each): each for each in DIRECTIVES} | {
    name: BY_DIRECTIVE[directive] for name, directive in ALIASES.items()
}


def _find(name: bytes) -> Directive | None:
    return OPTIONS.get(name.upper()) or BY_DIRECTIVE.get(directive_of(name, "search-"))


def _value_of(ctx: Context, directive: Directive) -> bytes | None:
    value = ctx.server.config.render(directive.name)
    if directive.kind is SWITCH:
        return b"true" if value == b"yes" else b"false"
    if directive in LIMITS and not 0 <= int(value) < UNLIMITED:
        return b"unlimited"
    return value.upper() if directive is SCORER else value or None


def _chosen(ctx: Context, wanted: bytes) -> list[tuple[Status, Status, bytes | None]]:
    """The name, description and value of one option, or of all for `*`."""
    found: list[tuple[Status, Status, bytes | None]] = []
    for name in [*OPTIONS, *FIXED] if wanted == b"*" else [wanted.upper()]:
        directive = _find(name)
        if directive is not None:
            shown = name if name in OPTIONS else _name_of(directive)
            found.append((Status(shown), Status(directive.summary.encode()), _value_of(ctx, directive)))
        elif name in FIXED:
            found.append((Status(name), Status(b"Without effect."), FIXED[name]))
    return found


def ft_config_get(ctx: Context, argv: list[bytes]) -> object:
    found = [(name, value) for name, _, value in _chosen(ctx, argv[2])]
    if ctx.resp == 3:
        return MapReply([part for pair in found for part in pair])
    return [list(pair) for pair in found]


def ft_config_help(ctx: Context, argv: list[bytes]) -> object:
    flat: list[object] = []
    for name, description, value in _chosen(ctx, argv[2]):
        flat += [name, [Status(b"Description"), description, Status(b"Value"), value]]
    if ctx.resp == 3:
        return MapReply([MapReply(part) if isinstance(part, list) else part for part in flat])
    return [[flat[at], *flat[at + 1]] for at in range(0, len(flat), 2)]  # type: ignore[misc]  # a list


def ft_config_set(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) < 4:
        raise wrong_number_of_arguments(argv[0].lower() + b"|set")
    if argv[2].upper() in FIXED:
        raise search_error(Code.OPTION_BAD, b"Not modifiable at runtime")
    found = _find(argv[2])
    if found is None:
        raise search_error(Code.OPTION_INVALID, b"Invalid option")
    number = parse_int64(argv[3])
    is_unlimited = argv[3].lower() == b"unlimited" or (number is not None and number < 0)
    value = b"-1" if found in LIMITS and is_unlimited else argv[3]
    try:
        ctx.server.config.set_many([(found.name.encode(), value)])
    except SetFailed as failed:
        raise _refusal(found, number) from failed
    return OK if len(argv) == 4 else Status(b"EXCESSARGS")


def _refusal(directive: Directive, number: int | None) -> ReplyError:
    """The error for an invalid value; `number` is None if it is no whole number."""
    if isinstance(directive.kind, Choice) and directive.kind is not SWITCH:
        return search_error(Code.VALUE_BAD, b"Invalid %s value" % _name_of(directive))
    if number is None:
        return search_error(Code.PARSE_ARGS, b"Could not convert argument to expected type")
    if directive is MIN_STEMMED and number == 1:
        return search_error(Code.SYNTAX, b"Minimum stem length cannot be lower than 2")
    if directive is TANH_FACTOR and number > MAX_TANH_FACTOR:
        return search_error(
            Code.LIMIT_OVER, b"BM25STD_TANH_FACTOR must be between 1 and %d inclusive" % MAX_TANH_FACTOR
        )
    if directive is DIALECT and number > DIALECTS[-1]:
        return search_error(Code.VALUE_BAD, b"Default dialect version cannot be higher than %d" % DIALECTS[-1])
    return search_error(Code.PARSE_ARGS, b"Value is outside acceptable bounds")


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
