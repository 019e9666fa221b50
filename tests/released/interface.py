"""The public interface: documented names with their arguments, directives, commands, console scripts."""

from __future__ import annotations

import importlib
import inspect
import re
from types import ModuleType

from miniredis.public import FORMER_MODULES, PUBLIC_MODULES


def describe(own_only: bool = False) -> dict[str, list[str] | None]:
    """Name -> names of its arguments; None if it is not callable or accepts any arguments.

    `own_only` gives what a new release promises.  It leaves out what the Fake classes inherit from other packages,
    which depends on their versions, and the further names that the lists of releases up to 0.6 have.
    """
    from miniredis import testing
    from miniredis.app.assembly import COMMAND_GROUPS
    from miniredis.app.programs.subcommands import SUBCOMMANDS
    from miniredis.config.directives import all_directives
    from miniredis.modules.builtin import BUILT_IN

    found: dict[str, list[str] | None] = {}
    public = {each.name: each.names() for each in PUBLIC_MODULES}
    for module_name in [*public, *([] if own_only else FORMER_MODULES)]:
        module = importlib.import_module(module_name)
        names = public.get(module_name, []) + ([] if own_only else _own_names(module))
        for name in sorted(set(names)):
            _describe(found, f"{module_name}.{name}", getattr(module, name))
    for name in SUBCOMMANDS:
        found[f"subcommand {name}"] = None
    for name in testing.PLACES:
        if re.search("Fake.*(Redis|Valkey|Connection)", name):
            found[f"miniredis.testing.{name}"] = None  # their interface is that of redis-py and valkey-py
        elif "Fake" in name:
            _describe(found, f"miniredis.testing.{name}", getattr(testing, name), own_only)
    for directive in all_directives() + [each for module in BUILT_IN for each in module.import_directives()]:
        for name in (directive.name, *directive.aliases):
            found[f"directive {name}"] = None
    of_modules = [group for module in BUILT_IN for group in importlib.import_module(module.path).module.groups]
    for group in [*COMMAND_GROUPS, *of_modules]:
        for command in group.commands:
            found[f"command {command.full_name.decode()}"] = None
    return found


def _own_names(module: ModuleType) -> list[str]:
    return getattr(module, "__all__", None) or [
        name
        for name, value in vars(module).items()
        if getattr(value, "__module__", module.__name__) == module.__name__
        and not (inspect.ismodule(value) or name.startswith("_"))
    ]


def _describe(found: dict[str, list[str] | None], name: str, value: object, own_only: bool = False) -> None:
    found[name] = _arguments(value)
    if inspect.isclass(value):
        ours = {own for base in value.__mro__ if base.__module__.startswith("miniredis.") for own in vars(base)}
        for own, member in inspect.getmembers(value):
            if own_only and own not in ours:
                continue
            if not own.startswith("_") and not hasattr(object, own) and not hasattr(Exception, own):
                found[f"{name}.{own}"] = _arguments(member)


def _arguments(value: object) -> list[str] | None:
    if not callable(value):
        return None
    try:
        parameters = inspect.signature(value).parameters
        kinds = {parameter.kind for parameter in parameters.values()}
        takes_any = {inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD} <= kinds
        return None if takes_any else list(parameters)
    except ValueError, TypeError:
        return None


def as_text(described: dict[str, list[str] | None]) -> str:
    """One name per line, followed by a colon and its arguments."""
    lines = [name if arguments is None else f"{name}: {' '.join(arguments)}" for name, arguments in described.items()]
    return "\n".join(sorted(lines)) + "\n"


if __name__ == "__main__":
    print(as_text(describe(own_only=True)), end="")
