"""Interfaces of replication to the outside: connections to a primary, snapshots, storage for received snapshots.

service.py and link.py implement them with the reactor, a forked child and files; tests and the simulation with lists
and a Clock.  No command waits for them.
"""

from collections.abc import Callable
from enum import Enum, auto


class SnapshotState(Enum):
    RUNNING = auto()
    READY = auto()
    FAILED = auto()


class ConnectionUser:
    """The user of a connection, which is notified of its events."""

    def link_made(self) -> None:
        raise NotImplementedError

    def link_received(self, data: bytes) -> None:
        raise NotImplementedError

    def link_lost(self, reason: str) -> None:
        """The connection was closed, or could not be established.  Called once, and not after `close`."""
        raise NotImplementedError


class OutgoingConnection:
    """A connection that we have opened."""

    #: Addresses in the form of CLIENT LIST.
    peer: bytes = b""
    local: bytes = b""

    def send(self, data: bytes) -> None:
        raise NotImplementedError

    def close(self) -> None:
        """Close the connection at once, without another call to its user."""
        raise NotImplementedError

    def pause(self) -> None:
        """Stop receiving data until `resume`."""
        raise NotImplementedError

    def resume(self) -> None:
        raise NotImplementedError

    def read_pending(self) -> None:
        """Pass to the user now what the operating system has received, also while the connection is paused."""


class EndedConnection(OutgoingConnection):
    """Stands in for a lost connection, until its user has processed what it has received."""

    def __init__(self, lost: OutgoingConnection, reason: str) -> None:
        self.peer, self.local = lost.peer, lost.local
        self.reason = reason

    def send(self, data: bytes) -> None:
        pass

    def close(self) -> None:
        pass

    def pause(self) -> None:
        pass

    def resume(self) -> None:
        pass


class Network:
    def connect(self, host: str, port: int, user: ConnectionUser, timeout_s: float) -> OutgoingConnection:
        """Start a connection; its user is notified later, never within this call."""
        raise NotImplementedError

    def remedy_for(self, cause: str) -> str:
        """What mends a connection that has failed with this text; empty if the text does not tell."""
        return ""


class Snapshot:
    """A snapshot of our data for a full synchronisation.

    `size` is -1 until it is known; for a streamed snapshot it stays -1.
    """

    size: int = -1
    message: str = ""

    def poll(self) -> SnapshotState:
        """RUNNING; READY if all data is written or, for a stream, read; FAILED, and `message` says why."""
        raise NotImplementedError

    def read(self, offset: int, most: int) -> bytes:
        """Up to `most` bytes from `offset` on; a stream returns its next bytes, or b"" if there are none yet."""
        raise NotImplementedError

    def close(self) -> None:
        """Free the snapshot, or abort it if it is not complete."""
        raise NotImplementedError


class SnapshotRequest:
    """The content of a snapshot, and how it is created."""

    __slots__ = ("aux", "has_functions", "has_keys", "is_streamed", "version")

    def __init__(
        self, aux: list[tuple[bytes, bytes]], version: int, is_streamed: bool, has_keys: bool, has_functions: bool
    ) -> None:
        self.aux = aux
        #: The RDB version that the readers understand; 0 means the lowest version that can store the data.
        self.version = version
        self.is_streamed = is_streamed
        self.has_keys = has_keys
        self.has_functions = has_functions


class SnapshotSource:
    def begin(self, request: SnapshotRequest) -> Snapshot:
        """Start a snapshot of the current data; raise OSError if that fails."""
        raise NotImplementedError


class Store:
    """Stores a received snapshot until it is complete."""

    def write(self, data: bytes) -> None:
        """Append data; raise OSError if there is no space."""
        raise NotImplementedError

    def read(self, most: int) -> bytes:
        """Read the next bytes, starting at the beginning; b"" at the end."""
        raise NotImplementedError

    def rewind(self) -> None:
        """Continue reading from the beginning."""
        raise NotImplementedError

    def close(self) -> None:
        raise NotImplementedError


class Storage:
    def open(self) -> Store:
        """Create an empty store; may raise OSError."""
        raise NotImplementedError

    def load_state(self) -> bytes:
        """The saved state of min-sync-replicas; empty if there is none.  May raise OSError."""
        return b""

    def adopt_state(self, is_ours: Callable[[bytes], bool]) -> bytes:
        """Take over the only state that was saved under another port, if `is_ours` accepts it.  May raise OSError."""
        return b""

    def boot_id(self) -> bytes:
        """A word that stays the same as long as written data cannot be lost without a sync; empty if there is none."""
        return b""

    def save_state(self, text: bytes) -> None:
        """Replace that state, so that it survives a crash of the machine; empty deletes it.  May raise OSError."""

    def is_memory_short(self) -> bool:
        """Whether there is too little free memory to load new data beside the old."""
        return False
