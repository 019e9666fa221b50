"""Clients for benchmarks that need the replies."""

import socket
import threading
import time

from servers import Server


class Client:
    """One connection; an error reply ends the benchmark."""

    def __init__(self, server: Server) -> None:
        self._socket = socket.create_connection(("127.0.0.1", server.port), 600)
        self._replies = self._socket.makefile("rb")

    def pipeline(self, commands: list[list[bytes]]) -> list[object]:
        self._socket.sendall(
            b"".join(
                b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words)
                for words in commands
            )
        )
        return [self._reply() for _ in commands]

    def _reply(self) -> object:
        line = self._replies.readline()
        if line[:1] == b"$":
            return self._replies.read(int(line[1:]) + 2)[:-2]
        if line[:1] == b"*":
            return [self._reply() for _ in range(int(line[1:]))]
        if line[:1] == b"-":
            raise SystemExit(line.decode())
        return line[1:-2]


class Watch(threading.Thread):
    """Another client, which sends a PING every few milliseconds and records how long each reply takes."""

    def __init__(self, server: Server) -> None:
        super().__init__(daemon=True)
        self._client = Client(server)
        self.waits: list[float] = []
        self.ended = threading.Event()

    def run(self) -> None:
        while not self.ended.wait(0.005):
            before = time.perf_counter()
            self._client.pipeline([[b"PING"]])
            self.waits.append(time.perf_counter() - before)
