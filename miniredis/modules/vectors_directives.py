"""Directives of vector sets, separate from their code because CONFIG needs them before that is imported."""

from typing import Final

from miniredis.config.directive import Directive
from miniredis.config.values import Flag

DIRECTIVES: Final = [
    Directive(
        "vset-force-single-threaded-execution",
        Flag(),
        "no",
        "Accepted for existing Redis configurations; vector sets use no threads.",
        "accepted",
    ),
]
