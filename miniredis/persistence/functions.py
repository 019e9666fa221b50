"""Function libraries in RDB files and logs.

The engine's `functions` holds them.  A server without Lua stores their source code unchanged, and writes it to the next
file, so that nothing is lost.
"""

from __future__ import annotations

from typing import Protocol

from miniredis.dispatch.executor import Engine
from miniredis.formats.errors import FormatError
from miniredis.resp.errors import ReplyError


class Libraries(Protocol):
    """The methods of the engine's `functions`."""

    def dump_libraries(self) -> list[bytes]: ...

    def load_library(self, code: bytes, replace: bool) -> None: ...

    def flush_libraries(self) -> None: ...


class StoredFunctions:
    """Reads and writes the libraries of one server."""

    def __init__(self, engine: Engine) -> None:
        self.engine: Engine = engine
        self._kept: list[bytes] = []

    def _libraries(self) -> Libraries | None:
        found: Libraries | None = getattr(self.engine, "functions", None)
        return found

    def sources(self) -> list[bytes]:
        """The source code of all libraries, for a file."""
        libraries = self._libraries()
        return libraries.dump_libraries() if libraries is not None else self._kept

    def load(self, codes: list[bytes]) -> None:
        """Load libraries from a file.  Raises FormatError if one is invalid."""
        libraries = self._libraries()
        if libraries is None:
            self._kept = self._kept + codes
            return
        for code in codes:
            try:
                libraries.load_library(code, replace=False)
            except ReplyError as problem:
                raise FormatError(f"a function library: {problem.message.decode('utf-8', 'replace')}") from None

    def forget(self) -> None:
        """Delete all libraries before a file is loaded."""
        self._kept = []
        libraries = self._libraries()
        if libraries is not None:
            libraries.flush_libraries()
