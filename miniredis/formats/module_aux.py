"""Data that a module stores in an RDB file outside the keys: definitions of search indexes, global settings.

A file with such data is rejected if no module is registered for it: loading only the keys would lose the data at the
next save.  A module registers one `ModuleAux` with the registry of values:

    class Indexes(ModuleAux):
        def name(self) -> str:
            return "scdtype00"          # nine characters, as for a value type; stored in the file

        def load(self, encoding: int, items: list[tuple[int, object]]) -> object:
            return [parse(text) for kind, text in items if kind == MODULE_STRING]   # FormatError: reject the file

        def replace(self, loaded: list[object]) -> None:
            self.indexes = loaded[0] if loaded else []      # the new keys are in place: index them

        def save(self) -> list[tuple[int, object]]:
            return [(MODULE_STRING, index.definition()) for index in self.indexes]  # empty: no entry in the file

    engine.keyspace.values.register_aux(Indexes())

`load` must not change the data in use: a full sync, DEBUG RELOAD and the start read everything first, and call
`replace` only after the new keys have replaced the old ones.  `replace([])` means that the new data set has no such
data.  formats/module_items.py defines the kinds of items.
"""

from mypy_extensions import mypyc_attr


@mypyc_attr(allow_interpreted_subclasses=True)
class ModuleAux:
    """The data that one module stores outside the keys."""

    def name(self) -> str:
        """The name in the file: nine letters, digits, - or _."""
        raise AssertionError("a subclass must define ModuleAux.name")

    def encoding(self) -> int:
        """The version of the format that `save` returns, 0 to 1023."""
        return 1

    def is_before_keys(self) -> bool:
        """Whether the data is stored before the keys of the file, or after them."""
        return True

    def load(self, encoding: int, items: list[tuple[int, object]]) -> object:
        """Parse the data of a file without changing anything.  Raises FormatError if that is not possible."""
        raise AssertionError("a subclass must define ModuleAux.load")

    def load_from(self, server_version: bytes, encoding: int, items: list[tuple[int, object]]) -> object:
        """As `load`, with the file's redis-ver, for data whose meaning depends on the server that wrote it."""
        return self.load(encoding, items)

    def replace(self, loaded: list[object]) -> None:
        """Use these results of `load`, in the order of the file; the keys of the file are already in place."""
        raise AssertionError("a subclass must define ModuleAux.replace")

    def prepare(self) -> bool:
        """Do a few milliseconds of work after files were loaded; return whether there may be more.

        A server that starts replies LOADING until this returns False.  A replica does not wait after a full sync.
        """
        return False

    def save(self) -> list[tuple[int, object]]:
        """The items to write, each with its kind; an empty list writes nothing."""
        return []

    def commands(self) -> list[list[bytes]]:
        """Commands that recreate the data in database 0, for a log without RDB data; they run after the keys exist."""
        return []
