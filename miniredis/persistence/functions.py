"""Function libraries in RDB files and logs.

A server without Lua stores their source code unchanged, and writes it to the next file, so that nothing is lost.
"""

from miniredis.dispatch.hooks import ScriptHooks
from miniredis.formats.errors import FormatError
from miniredis.resp.errors import ReplyError


class StoredFunctions:
    """Reads and writes the libraries of one server."""

    def __init__(self, scripting: ScriptHooks) -> None:
        self._scripting = scripting
        self._kept: list[bytes] = []

    def sources(self) -> list[bytes]:
        """The source code of all libraries, for a file."""
        libraries = self._scripting.functions
        return libraries.dump_libraries() if libraries is not None else self._kept

    def load(self, codes: list[bytes]) -> None:
        """Load libraries from a file.  Raises FormatError if one is invalid."""
        libraries = self._scripting.functions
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
        libraries = self._scripting.functions
        if libraries is not None:
            libraries.flush_libraries()
