"""Keeps the old data while new data is loaded, and restores it if the new data is damaged."""

from miniredis.dispatch.executor import Engine
from miniredis.formats.module_aux import ModuleAux
from miniredis.keyspace.replacement import ReplacementData
from miniredis.persistence.functions import StoredFunctions

type ModuleData = list[tuple[ModuleAux, list[tuple[int, object]]]]


def saved_module_data(engine: Engine) -> ModuleData:
    """A copy of the data that modules store outside the keys."""
    return [(aux, aux.save()) for aux in engine.keyspace.values.module_aux.values()]


def restore_module_data(saved: ModuleData) -> None:
    """Give modules that copy, as after loading it with the present keys."""
    for aux, items in saved:
        aux.replace([aux.load(aux.encoding(), items)] if items else [])


class SetAside:
    """Removes all data from the server.  Call `give_back` or `drop` before any client command runs."""

    def __init__(self, engine: Engine, functions: StoredFunctions) -> None:
        self._functions: StoredFunctions = functions
        self._sources: list[bytes] = list(functions.sources())
        self._module_data = saved_module_data(engine)
        self._beside: ReplacementData = ReplacementData(engine.keyspace)
        self._beside.exchange()
        functions.forget()
        for aux, _ in self._module_data:
            aux.replace([])  # a log without RDB data creates it anew by commands

    def give_back(self) -> None:
        """Restore the old data."""
        self._beside.exchange()
        self._beside.drop()
        self._functions.forget()
        self._functions.load(self._sources)
        restore_module_data(self._module_data)

    def drop(self) -> None:
        """Delete the old data, because the new data is valid."""
        self._beside.drop()
