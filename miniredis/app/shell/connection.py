"""The shell's connection: it sends one command at a time, and knows the state that its commands have left."""

import socket
from collections.abc import Iterator
from typing import Final

from miniredis.app.shell.places import Place
from miniredis.embedded.channel import is_readable
from miniredis.remote.blocking import BlockingClient
from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import Push, Status

#: The wait for a reply is interrupted this often, because Ctrl-C does not end it on Windows.
WAKE_S: Final = 0.2
#: After these the server sends messages without end.
STREAMING: Final = (b"subscribe", b"psubscribe", b"ssubscribe", b"monitor")
#: These have one reply for each argument.
UNSUBSCRIBING: Final = (b"unsubscribe", b"punsubscribe", b"sunsubscribe")


class _Client(BlockingClient):
    def receive(self) -> bytes:
        while not is_readable([self.socket], WAKE_S):
            pass
        return super().receive()

    def has_ended(self) -> bool:
        try:
            # The method of the base class looks below TLS, which cannot peek.
            return is_readable([self.socket], 0) and not socket.socket.recv(self.socket, 1, socket.MSG_PEEK)
        except OSError:
            return True


class Connection:
    """Connects when it is needed, and then restores user, protocol and database.  Methods raise `OSError`."""

    def __init__(self, place: Place, database: int, protocol: int) -> None:
        self.place = place
        self._client: _Client | None = None
        self.begin_again(database, protocol)

    def begin_again(self, database: int, protocol: int) -> None:
        """Forget what the commands on a closed connection have chosen."""
        self.database = database
        self.is_in_transaction = False
        self._protocol = protocol
        #: The last AUTH that succeeded.
        self._login: list[bytes] = []
        #: The database that a queued SELECT names.
        self._queued_database: int | None = None
        self._is_watching = False

    def close(self) -> None:
        if self._client is not None:
            self._client.socket.close()
        self._client = None
        self.is_in_transaction = self._is_watching = False

    def leave(self) -> None:
        self.close()
        self.place.close()

    def ask(self, *words: bytes) -> object:
        """The reply to a command that has exactly one."""
        return list(Connection.run(self, list(words)))[-1]

    def run(self, words: list[bytes]) -> Iterator[object]:
        """Send a command, and yield its replies and the push messages before them."""
        name = words[0].lower()
        if [word.lower() for word in words[:3]] in ([b"client", b"reply", b"off"], [b"client", b"reply", b"skip"]):
            yield ReplyError(b"ERR the shell needs a reply to each command")
            return
        client = self._connect()
        client.send([words])
        awaited = max(len(words) - 1, 1) if name in UNSUBSCRIBING else 1
        while True:
            reply = client.read()
            yield reply
            if isinstance(reply, ReplyError) or (isinstance(reply, Status) and reply.text == b"QUEUED"):
                break
            if name in UNSUBSCRIBING or not (name in STREAMING or isinstance(reply, Push)):
                awaited -= 1
            if awaited == 0:
                break
        self._note(name, words, reply)

    def _note(self, name: bytes, words: list[bytes], reply: object) -> None:
        if name == b"exec" and isinstance(reply, list) and self._queued_database is not None:
            self.database = self._queued_database
        if name in (b"exec", b"discard", b"reset") and self.is_in_transaction:
            self.is_in_transaction = self._is_watching = False
        if isinstance(reply, ReplyError):
            return
        if name == b"select" and len(words) == 2 and words[1].isdigit():
            self._queued_database = int(words[1])
            if not self.is_in_transaction:
                self.database = int(words[1])
        elif self.is_in_transaction:
            return
        elif name == b"multi":
            self.is_in_transaction, self._queued_database = True, None
        elif name in (b"watch", b"unwatch"):
            self._is_watching = name == b"watch"
        elif name == b"auth":
            self._login = words
        elif name == b"hello" and len(words) > 1:
            self._protocol = int(words[1])
        elif name == b"reset":
            self.database, self._protocol, self._login = 0, 2, []
            self.close()

    def _connect(self) -> _Client:
        """A server that has restarted is no error, unless a transaction has ended with it."""
        if self._client is not None and not (self.is_in_transaction or self._is_watching) and self._client.has_ended():
            self.close()
        if self._client is not None:
            return self._client
        client = self._client = _Client(self.place.connect())
        login = self.place.login()
        steps = [self._login or ([b"AUTH", *login] if login else [])]
        steps.append([b"HELLO", b"3"] if self._protocol == 3 else [])
        steps.append([b"SELECT", b"%d" % self.database] if self.database else [])
        for words in filter(None, steps):
            reply = client.call(words)
            if isinstance(reply, ReplyError):
                self.close()
                raise ConnectionRefusedError(f"{words[0].decode()} failed: {reply.message.decode('utf-8', 'replace')}")
        return client
