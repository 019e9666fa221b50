"""The exceptions of the client, by what a caller can do about them.

After `ConnectionFailed` the command was not sent and can be repeated.  After `ConnectionLost` it was sent, and it is
unknown whether it was run.  A `CommandError` is an error reply, with subclasses for those that programs handle.  All
are subclasses of txredisapi's exceptions, so that `except` clauses written for it keep working.
"""

from typing import Final

import txredisapi  # without annotations: its classes are Any for a type checker

from miniredis.remote.redirections import parse_redirect
from miniredis.resp.errors import ReplyError


class RedisError(txredisapi.RedisError):  # type: ignore[misc]
    """Base class of all exceptions of this client."""


class UsageError(RedisError):
    """The arguments are invalid; nothing was sent."""


class AddressError(UsageError):
    """The address is invalid."""


class ConnectionFailed(RedisError, txredisapi.ConnectionError):  # type: ignore[misc]
    """There is no connection; the command was not sent."""


class TooManyWaiting(ConnectionFailed):
    """The limit of commands that wait for a connection is reached."""


class ClientClosed(ConnectionFailed):
    """The client was closed."""


class ConnectionLost(RedisError, txredisapi.ConnectionError):  # type: ignore[misc]
    """The connection broke after the command was sent: it may have been run or not."""


class ReplyTimeout(ConnectionLost, txredisapi.TimeoutError):  # type: ignore[misc]
    """No reply in time.  The connection was closed, because later replies could not be matched to requests."""


class WatchError(RedisError, txredisapi.WatchError):  # type: ignore[misc]
    """A watched key was changed; the transaction was not run."""


class CommandError(RedisError, txredisapi.ResponseError):  # type: ignore[misc]
    """An error reply."""

    def __init__(self, message: str) -> None:
        super().__init__(message)
        self.message = message
        #: The first word, for instance WRONGTYPE.
        self.code = message.split(" ", 1)[0]


class AuthenticationError(CommandError):
    """Wrong user name or password, or authentication is required."""


class PermissionDenied(CommandError):
    """The user lacks the permission."""


class WrongType(CommandError):
    """The key holds another type of value."""


class NoScript(CommandError, txredisapi.ScriptDoesNotExist):  # type: ignore[misc]
    """The server has no script with this SHA1 digest."""


class NoScriptRunning(CommandError, txredisapi.NoScriptRunning):  # type: ignore[misc]
    """No script is running."""


class Busy(CommandError):
    """A running script blocks the server."""


class Loading(CommandError):
    """The server is loading its data; the command was not run."""


class ReadOnly(CommandError):
    """A write was sent to a replica."""


class PrimaryDown(CommandError):
    """The replica has no connection to its primary."""


class OutOfMemory(CommandError):
    """The memory limit is reached."""


class ExecAborted(CommandError):
    """A queued command was invalid; the transaction was not run."""


class ProtocolRefused(CommandError):
    """The server does not support this protocol version."""


class GroupExists(CommandError):
    """The stream already has a group with this name."""


class NoSuchGroup(CommandError):
    """The stream or the group does not exist."""


class CrossSlot(CommandError):
    """The keys of one command are in different slots."""


class TryAgain(CommandError):
    """The keys of one command are being moved to another node."""


class ClusterDown(CommandError):
    """The cluster cannot serve the slot now."""


class Redirection(CommandError):
    """Another node serves `slot`: its `host` and `port`."""

    def __init__(self, message: str) -> None:
        super().__init__(message)
        found = parse_redirect(message)
        if found is None:
            raise ValueError(f"no slot and address in {message!r}")
        _, self.slot, self.host, self.port = found


class Moved(Redirection):
    """The slot belongs to another node."""


class Ask(Redirection):
    """The slot is being moved: send this command, and only this one, to another node."""


BY_CODE: Final[dict[str, type[CommandError]]] = {
    "ASK": Ask,
    "BUSY": Busy,
    "BUSYGROUP": GroupExists,
    "CLUSTERDOWN": ClusterDown,
    "CROSSSLOT": CrossSlot,
    "EXECABORT": ExecAborted,
    "LOADING": Loading,
    "MASTERDOWN": PrimaryDown,
    "MOVED": Moved,
    "NOAUTH": AuthenticationError,
    "NOGROUP": NoSuchGroup,
    "NOPERM": PermissionDenied,
    "NOPROTO": ProtocolRefused,
    "NOSCRIPT": NoScript,
    "NOTBUSY": NoScriptRunning,
    "OOM": OutOfMemory,
    "READONLY": ReadOnly,
    "TRYAGAIN": TryAgain,
    "WRONGPASS": AuthenticationError,
    "WRONGTYPE": WrongType,
}


def exception_of(reply: ReplyError) -> CommandError:
    """The exception for an error reply."""
    text = reply.message.decode(errors="surrogateescape")
    try:
        return BY_CODE.get(text.split(" ", 1)[0], CommandError)(text)
    except ValueError:  # a redirection without a valid address
        return CommandError(text)
