"""The JSON module: the commands JSON.*."""

from miniredis.modules.api import Module
from miniredis.modules.builtin import VERSION
from miniredis.modules.json import first_release
from miniredis.modules.json.arrays import arrays
from miniredis.modules.json.commands import documents
from miniredis.modules.json.inspection import inspection
from miniredis.modules.json.reading import reading
from miniredis.modules.json.updates import updates
from miniredis.modules.json.value import JsonValue

__all__ = ["module"]

module = Module(
    "ReJSON", VERSION, groups=[documents, reading, inspection, updates, arrays], types=[JsonValue], categories=["json"]
)
module.first_release = first_release.COMMANDS
