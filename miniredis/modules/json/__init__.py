"""The JSON module: the commands JSON.*."""

from miniredis.formats.registry import TYPE_MODULE_2
from miniredis.modules.api import Module, ModuleServer
from miniredis.modules.builtin import VERSION
from miniredis.modules.json import first_release
from miniredis.modules.json.arrays import arrays
from miniredis.modules.json.commands import documents
from miniredis.modules.json.inspection import inspection
from miniredis.modules.json.reading import reading
from miniredis.modules.json.updates import updates
from miniredis.modules.json.value import FLAT_FORM, JsonValue, load_flat, open_flat

__all__ = ["module"]


def _start(server: ModuleServer) -> None:
    server.engine.keyspace.values.forms.add({FLAT_FORM: open_flat}, {TYPE_MODULE_2: load_flat})


def _stop(server: ModuleServer) -> None:
    """The next document in a file must import this module again."""
    server.engine.keyspace.values.forms.loaders[TYPE_MODULE_2] = None


module = Module(
    "ReJSON",
    VERSION,
    groups=[documents, reading, inspection, updates, arrays],
    types=[JsonValue],
    categories=["json"],
    start=_start,
    stop=_stop,
)
module.first_release = first_release.COMMANDS
