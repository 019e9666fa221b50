"""File descriptors for the clients that `maxclients` allows: raises the limit of the process, or lowers maxclients.

At the limit the server can neither accept connections nor open files, so snapshots and the append-only file would fail,
too.  The log lines and the error are Redis's.
"""

from collections.abc import Callable
from typing import Final

from miniredis import operating_system
from miniredis.config.config import Config
from miniredis.config.values import Refused

#: Descriptors for files, listening sockets and links to other servers.
RESERVED: Final = 32
#: Assumed if the system does not report its limit.
USUAL_LIMIT: Final = 1024


class TooFewFiles(Exception):
    """The limit does not allow a single client."""


class FileLimit:
    """RLIMIT_NOFILE of this process; `read` and `write` are the system calls, which tests replace."""

    def __init__(
        self,
        read: Callable[[], tuple[int, int]] = operating_system.file_limits,
        write: Callable[[tuple[int, int]], None] = operating_system.set_file_limits,
    ) -> None:
        self._read = read
        self._write = write

    def current(self) -> int:
        """The current limit of open descriptors."""
        try:
            soft, _ = self._read()
        except OSError, ValueError:
            return USUAL_LIMIT
        return soft

    def raise_to(self, wanted: int) -> str:
        """Raise the limit to `wanted`, or as far as allowed.

        Returns the system's error if `wanted` is refused, otherwise an empty string.
        """
        try:
            soft, hard = self._read()
        except (OSError, ValueError) as problem:
            return _reason(problem)
        if _holds(soft, wanted):
            return ""
        # Only a privileged process can raise the hard limit.
        refusal = self._set(wanted, hard if _holds(hard, wanted) else wanted)
        if refusal:
            self._raise_below(wanted, soft, hard)
        return refusal

    def _raise_below(self, refused: int, allowed: int, hard: int) -> None:
        """Set the highest limit that the system allows, by bisection.

        That need not be the hard limit: macOS reports an infinite one, but refuses more than kern.maxfilesperproc.
        """
        while refused - allowed > 1:
            middle = (allowed + refused) // 2
            if self._set(middle, hard):
                refused = middle
            else:
                allowed = middle

    def _set(self, soft: int, hard: int) -> str:
        try:
            self._write((soft, hard))
        except (OSError, ValueError) as problem:
            return _reason(problem)
        return ""


def _holds(limit: int, wanted: int) -> bool:
    return limit == operating_system.UNLIMITED or limit >= wanted


def _reason(problem: BaseException) -> str:
    # Python raises a ValueError of its own if the system refuses to raise the hard limit.
    return getattr(problem, "strerror", None) or "Operation not permitted"


class ClientCapacity:
    """Keeps `maxclients` within the limit of open files, at the start and after CONFIG SET."""

    def __init__(self, config: Config, log: Callable[[str, str], object], limit: FileLimit | None = None) -> None:
        self.config = config
        self.log = log
        self.limit = limit or FileLimit()
        self._reserved = RESERVED

    def begin(self) -> None:
        """Raise the limit for maxclients, or lower maxclients.  Raises `TooFewFiles`."""
        most = self._make_room(self.config.int("maxclients"))
        if most < 1:
            needed = self.config.int("maxclients") + RESERVED
            raise TooFewFiles(
                f"Your current 'ulimit -n' of {self.limit.current()} is not enough for the server to start. Please "
                f"increase your open file limit to at least {needed}. Exiting."
            )
        self.config.assign("maxclients", b"%d" % most)
        self.config.on_change("maxclients", self._changed)

    def reserve(self, count: int, connected: int) -> bool:
        """Set further descriptors aside, if need be by lowering maxclients; False if clients have them."""
        clients = self.config.int("maxclients")
        self.limit.raise_to(clients + self._reserved + count)
        if not _holds(self.limit.current(), min(connected + count, clients) + self._reserved + count):
            return False
        self._reserved += count
        if not _holds(self.limit.current(), clients + self._reserved):
            most = self.limit.current() - self._reserved
            self.config.assign("maxclients", b"%d" % most)
            self.log(
                "notice",
                f"maxclients has been reduced to {most}: files and links need the rest of 'ulimit -n'.",
            )
        return True

    def _changed(self) -> None:
        """Handle CONFIG SET maxclients.  Raises `Refused`."""
        wanted = self.config.int("maxclients")
        most = self._make_room(wanted)
        if most < wanted:
            raise Refused(
                b"The operating system is not able to handle the specified number of clients, try with %d" % most
            )

    def _make_room(self, clients: int) -> int:
        """Raise the limit for `clients`, and return how many clients it allows, at most `clients`."""
        before = self.limit.current()
        wanted = clients + self._reserved
        if _holds(before, wanted):
            return clients
        refusal = self.limit.raise_to(wanted)
        now = self.limit.current()
        if _holds(now, wanted):
            self.log("notice", f"Increased maximum number of open files to {now} (it was originally set to {before}).")
            return clients
        most = now - self._reserved
        if most >= 1:
            self.log(
                "warning", f"You requested maxclients of {clients} requiring at least {wanted} max file descriptors."
            )
            self.log("warning", f"Server can't set maximum open files to {wanted} because of OS error: {refusal}.")
            self.log(
                "warning",
                f"Current maximum open files is {now}. maxclients has been reduced to {most} to compensate for low "
                "ulimit. If you need higher maxclients increase 'ulimit -n'.",
            )
        return most
