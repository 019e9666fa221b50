"""All directives in one table, and their index by name."""

from typing import Final

from miniredis.config import directives_data, directives_limits, directives_nodes, directives_server
from miniredis.config.directive import Directive, DirectiveGroup

GROUPS: Final[list[DirectiveGroup]] = [
    directives_server.NETWORK,
    directives_server.GENERAL,
    directives_server.LOGS,
    *directives_limits.GROUPS,
    *directives_data.GROUPS,
    *directives_nodes.GROUPS,
    directives_server.DIAGNOSIS,
    directives_server.SCRIPTS,
    directives_server.TESTING,
]


def all_directives() -> list[Directive]:
    """All directives, in the order of their groups."""
    return [directive for group in GROUPS for directive in group.directives]


def by_name(directives: list[Directive]) -> dict[str, Directive]:
    """Index directives by name and alias; a duplicate name is an error in the table."""
    named: dict[str, Directive] = {}
    for directive in directives:
        for name in (directive.name, *directive.aliases):
            if name in named:
                raise ValueError(f"two directives are called {name}")
            named[name] = directive
    return named
