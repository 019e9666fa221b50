"""Greets the server of a folder, and starts one if none answers."""

import socket
from contextlib import suppress
from typing import Final

from miniredis.data_folder.folder import LOG_FILE, Folder
from miniredis.embedded import channel, control
from miniredis.embedded.channel import ROOT, Greeting, Launch, Welcome
from miniredis.embedded.errors import OpenError
from miniredis.embedded.launch import start_server
from miniredis.embedded.sockets import Sockets
from miniredis.embedded.tcp_port import TcpPort

#: The number of servers in a row that may end without a message, as a killed server does, before the start counts as
#: failed.
MAX_SILENT_STARTS: Final = 5
#: The most attempts to greet a server.  The servers that other processes start can cut a greeting off too.
MAX_GREETINGS: Final = 100
#: The cause in the error for `:memory:` when its server has ended.  Such a database gets no second server.
DATA_LOST: Final = "its server has ended, and the data with it"


class Greeter:
    """Greets the server of one folder, and keeps the connection of the latest greeting until `take` or `hang_up`.

    Methods raise `OSError`.
    """

    def __init__(self, folder: Folder) -> None:
        self._folder = folder
        #: The sockets of the folder.  None until the folder exists, and on a system without Unix sockets.
        self.sockets: Sockets | None = None
        self._connection: socket.socket | None = None

    def find_sockets(self) -> None:
        self.sockets = control.sockets_of(self._folder)

    def probe(self) -> Welcome:
        """The answer of a running server to a greeting that changes nothing; an empty one if no server runs.

        A server applies keywords before it answers, so one that is too old must be found out first.  The greeting asks
        for a backup to a path that is no file, which a server declines at once.
        """
        try:
            return self._exchange(Greeting(backup=self._folder.path), None)[0]
        except ConnectionError, FileNotFoundError:
            return Welcome()
        finally:
            self.hang_up()

    def greet(
        self, greeting: Greeting, launch: Launch | None, port: TcpPort | None = None
    ) -> tuple[Welcome, TcpPort | None]:
        """Greet the server, and return its welcome and the TCP port that it sends, if any.

        If no server answers, one is started with `launch`; None forbids that.  Raises `OpenError` if no server can
        start.
        """
        starts = 0
        for _ in range(MAX_GREETINGS):
            self.hang_up()
            with suppress(ConnectionError, FileNotFoundError):
                return self._exchange(greeting, port)
            if launch is None:
                raise OpenError(":memory:", DATA_LOST)
            if starts == MAX_SILENT_STARTS:
                break
            if start_server(self._folder, launch):
                starts, launch = starts + 1, launch._replace(knows_secrets=True)
        raise OpenError(self._folder.path, f"its server ends at the start; see {LOG_FILE}")

    def _exchange(self, greeting: Greeting, port: TcpPort | None) -> tuple[Welcome, TcpPort | None]:
        self._connection, secret = control.connect(self._folder, self.sockets)
        channel.send(self._connection, greeting._replace(secret=secret, install=ROOT), port)
        return channel.receive_with_port(self._connection, Welcome)

    def ask_to_step_down(self) -> Welcome | None:
        """Ask the server to step down after a refusal, as `channel.py` describes, and return its answer.

        Returns None if the server was killed.
        """
        assert self._connection is not None
        with suppress(ConnectionError):
            self._connection.send(channel.STEP_DOWN)
            return channel.receive(self._connection, Welcome)
        return None

    def take(self) -> socket.socket | None:
        connection, self._connection = self._connection, None
        return connection

    def hang_up(self) -> None:
        """End the connection, also for a child that was forked meanwhile.  Does not raise."""
        if (connection := self.take()) is not None:
            channel.end(connection)

    def leave_to_parent(self) -> None:
        """In a forked child, close the copy of the connection without ending it for the parent.  Does not raise."""
        if (connection := self.take()) is not None:
            connection.close()
