"""The interface between a sandbox and its host: what a script can call, and how it can end."""

from typing import Final

from mypy_extensions import mypyc_attr

# Kinds of results of the host's functions.
STATUS: Final = 1
TABLE: Final = 2
FAILURE: Final = 3
EXHAUSTED: Final = 4
#: A reply in RESP2, which only the bridge in C can take.
ENCODED: Final = 5


class ScriptFailure(Exception):
    """A script failed at `source` and `line`.  `counted`: the error is in the statistics already."""

    def __init__(self, message: bytes, source: bytes, line: int, counted: bool) -> None:
        super().__init__(message)
        self.message = message
        self.source = source
        self.line = line
        self.counted = counted


class ScriptKilled(Exception):
    """A script was killed at `source` and `line`."""

    def __init__(self, source: bytes, line: int) -> None:
        super().__init__(source)
        self.source = source
        self.line = line


class CompileFailure(Exception):
    """The source code is not valid Lua."""

    def __init__(self, message: bytes) -> None:
        super().__init__(message)
        self.message = message


class EncodedReply:
    """A table returned by a script, encoded as a reply."""

    __slots__ = ("data", "errors")

    def __init__(self, data: bytes, errors: bytes = b"") -> None:
        self.data = data
        #: The errors within the reply that are not counted yet, one on each line.
        self.errors = errors


class ErrorReply:
    """A script returned {err = ...}.  `counted`: the error comes from a command and is in the statistics already."""

    __slots__ = ("counted", "message")

    def __init__(self, message: bytes, counted: bool) -> None:
        self.message = message
        self.counted = counted


@mypyc_attr(allow_interpreted_subclasses=True)
class ScriptHost:
    """Implements the functions of the `redis` table."""

    def call(self, arguments: tuple[object, ...]) -> object:
        """redis.call: return a value, or (value, STATUS, TABLE or FAILURE)."""
        return b"no host", FAILURE

    def call_words(self, argv: list[bytes]) -> object:
        """As `call`, for at least one argument, all of them bytes."""
        return self.call(tuple(argv))

    def acl_check_cmd(self, arguments: tuple[object, ...]) -> object:
        return b"no host", FAILURE

    def log(self, level: int, text: bytes) -> None:
        """redis.log with a level from 0 (debug) to 3 (warning)."""

    def setresp(self, version: int) -> None:
        """Set the RESP version for replies of commands."""

    def set_repl(self, flags: int) -> bool:
        """Select where effects are sent; False if no script is running."""
        return True

    def register(self, function_id: int, name: bytes, description: bytes | None, flags: bytes) -> bytes | None:
        """redis.register_function: return an error message or None."""
        return b"no host"

    def is_over(self) -> bool:
        """Called about every millisecond; True if the script must end now."""
        return False
