"""Where the shell connects to: the server of a folder, or a server with a URL."""

import os
import socket
from abc import ABC, abstractmethod
from contextlib import suppress
from typing import Any

from miniredis.data_folder.folder import Directives
from miniredis.embedded import places
from miniredis.embedded.handles import Handle
from miniredis.private_names import new_socket_of


class Place(ABC):
    """Methods raise `OSError`."""

    #: For the prompt.
    name = ""
    #: The file with the lines that were typed; empty to keep none.
    history = ""
    #: The database that the shell begins with.
    database = 0

    @abstractmethod
    def connect(self) -> socket.socket:
        """A new connection, on which nothing has been sent."""

    @abstractmethod
    def login(self) -> list[bytes]:
        """The arguments of AUTH; empty if it is not needed."""

    def close(self) -> None:
        return


class FolderPlace(Place):
    """Raises `OpenError`."""

    def __init__(self, path: str, directives: Directives, readonly: bool) -> None:
        self._handle = Handle()
        places.join(self._handle, places.name_of(path), directives, readonly)
        self.name = os.path.basename(path)
        self.history = "" if readonly else self._handle.membership.folder.file("history")

    def connect(self) -> socket.socket:
        return self._handle.connect_client()

    def login(self) -> list[bytes]:
        password = self._handle.membership.welcome.password
        return [password.encode("utf-8", "surrogateescape")] if password else []

    def close(self) -> None:
        with suppress(KeyboardInterrupt):  # the server saves the data without us
            self._handle.close()


class ServerPlace(Place):
    """redis-py reads the URL and opens the socket, with its TLS, as for `miniredis import`.  Raises ValueError."""

    def __init__(self, url: str) -> None:
        import redis  # a folder does not need it

        try:
            self._pool: Any = redis.ConnectionPool.from_url(url, password=os.environ.get("REDISCLI_AUTH"))
            self._pool.make_connection()
        except (ValueError, TypeError, redis.RedisError) as problem:
            # A slash or a # in a password makes the rest of it look like a port, which the error would quote.
            cause = "its port is no number" if "port" in str(problem).lower() else problem
            raise ValueError(f"the URL cannot be used: {cause}") from None
        self._settings = settings = self._pool.connection_kwargs
        self.name = settings.get("path") or f"{settings.get('host', 'localhost')}:{settings.get('port', 6379)}"
        self.database = int(settings.get("db", 0))

    def connect(self) -> socket.socket:
        try:
            connected: socket.socket = new_socket_of(self._pool.connection_class(**self._settings))
        except OSError as problem:
            raise ConnectionRefusedError(f"cannot connect to {self.name}: {problem.strerror or problem}") from problem
        connected.settimeout(None)
        return connected

    def login(self) -> list[bytes]:
        user, password = self._settings.get("username"), self._settings.get("password")
        words = [user, password or ""] if user else [password] if password else []
        return [word.encode("utf-8", "surrogateescape") for word in words]
