"""The modules that the server includes, described so that their code need not be imported yet.

Every server lists these modules and offers their commands, as Redis 8 does.  A module's package is imported when a
request names one of its commands or RDB data contains one of its types.  Until then COMMAND shows the declarations that
the build stored in `commands.json`; without that file it imports the package.  A package that is not installed is left
out.
"""

import importlib
from importlib.util import find_spec
from typing import Final

from miniredis.config.directive import Directive

#: The version that the modules of Redis 8.10 report; clients use it to detect features.
VERSION: Final = 81000
VECTOR_COMMANDS: Final = "vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim"


class BuiltIn:
    """The description of one built-in module.

    `path` is the Python module that contains the `Module`; `directives` is a small one that contains only its
    `DIRECTIVES`.  `prefixes` are the prefixes of its command names and `commands` full names, in lower case.
    """

    def __init__(
        self,
        path: str,
        name: str,
        version: int,
        *,
        types: str = "",
        categories: str = "",
        prefixes: str = "",
        commands: str = "",
        directives: str = "",
    ) -> None:
        self.path = path
        self.name = name.encode()
        self.version = version
        self.types = types.split()
        self.categories = categories.split()
        self.directives = directives
        self._prefixes = tuple(prefixes.encode().split())
        self._commands = frozenset(commands.encode().split())

    def has_command(self, name: bytes) -> bool:
        """Whether `name`, in lower case, belongs to this module."""
        return name.startswith(self._prefixes) or name in self._commands

    def is_installed(self) -> bool:
        return find_spec(self.path) is not None

    def import_directives(self) -> list[Directive]:
        """Import the module's directives without its code."""
        return list(importlib.import_module(self.directives).DIRECTIVES) if self.directives else []


#: In the order of MODULE LIST.
BUILT_IN: Final = (
    BuiltIn(
        "miniredis.modules.bloom",
        "bf",
        VERSION,
        types="MBbloom-- MBbloomCF CMSk-TYPE TopK-TYPE TDIS-TYPE",
        categories="bloom cuckoo cms topk tdigest",
        prefixes="bf. cf. cms. topk. tdigest.",
        directives="miniredis.modules.bloom_directives",
    ),
    BuiltIn(
        "miniredis.modules.timeseries",
        "timeseries",
        VERSION,
        types="TSDB-TYPE",
        categories="timeseries",
        prefixes="ts. _ts.",
        directives="miniredis.modules.timeseries_directives",
    ),
    BuiltIn(
        "miniredis.modules.json",
        "ReJSON",
        VERSION,
        types="ReJSON-RL",
        categories="json",
        prefixes="json.",
        directives="miniredis.modules.json_directives",
    ),
    BuiltIn(
        "miniredis.modules.search",
        "search",
        VERSION,
        types="ft_index0 ft_invidx numericdx trietype0 geometry0 scdtype00",
        categories="search",
        prefixes="ft. _ft. search.",
        directives="miniredis.modules.search_directives",
    ),
    BuiltIn(
        "miniredis.modules.vectors",
        "vectorset",
        1,
        types="vectorset",
        commands=VECTOR_COMMANDS,
        directives="miniredis.modules.vectors_directives",
    ),
)
