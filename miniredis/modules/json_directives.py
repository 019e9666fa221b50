"""Directives of JSON, separate from its code because CONFIG needs them before that is imported."""

from typing import Final

from miniredis.config.directive import Directive
from miniredis.config.values import Flag

CREATES_PATHS: Final = Directive(
    "json-auto-create-deep-paths",
    Flag(),
    "no",
    "Create the objects that are missing on the path of a JSON command that writes.",
    "fixed recent",
)

DIRECTIVES: Final = [
    CREATES_PATHS,
    Directive(
        "json-legacy-rdb-depth-limit",
        Flag(),
        "no",
        "Refuse to load documents that nest deeper than 128 levels: always so here.",
        "fixed accepted recent",
    ),
]
