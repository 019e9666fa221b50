"""Connects to a server, a cluster, or the database in a folder, and runs pipelines there.

redis-py reads the URL and opens each connection, with its TLS, login and database.  The pipelines bypass it, since it
needs ten times as long for a command as the server does.
"""

from __future__ import annotations

import argparse
import os
import re
import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final

import redis
from redis.crc import REDIS_CLUSTER_HASH_SLOTS, key_slot

from miniredis.embedded.database import open as open_database
from miniredis.private_names import socket_of
from miniredis.transfer.replies import BULK_HEADERS, CRLF, Refusal, ReplyReader
from miniredis.transfer.report import TransferError, shown

DEFAULT_URL: Final = "redis://127.0.0.1:6379"
#: Keys that one SCAN looks at.
SCAN_COUNT: Final = 2000
MAX_REDIRECTS: Final = 20
RETRY_AFTER_S: Final = 0.1
#: A host, with or without a login, a port and a database.  Without a port it must be one that is no folder's name.
_SERVER: Final = re.compile(
    r"([^/\\]*@)?(([\w.-]+|\[[\da-f:.]+\]):\d+|localhost|\d+(\.\d+){3}|\[[\da-f:.]+\])(/\d*)?", re.IGNORECASE
)
_HOST_NAME: Final = re.compile(r"([a-z\d-]+\.)+(com|net|org|io|cloud|internal|local|lan|svc)", re.IGNORECASE)

Command = list[bytes]
Address = tuple[str, int]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "database",
        nargs="?",
        default=DEFAULT_URL,
        # Not %(default)s: `parse_intermixed_args` hides the defaults of positional arguments while it prints help.
        help=f"a server as URL, HOST:PORT[/DB] or PORT, or the folder of miniredis.open (default: {DEFAULT_URL});"
        " a password may be in REDISCLI_AUTH",
    )
    parser.add_argument("--prefix", help="the beginning of the keys (default: the name of the file and a colon)")


def url_of(database: str) -> str | None:
    """None if `database` names a folder."""
    if "://" in database:
        return database
    if os.path.isdir(database):
        return None
    if Path(database).is_socket():
        return f"unix://{os.path.abspath(database)}"
    address = re.sub(r"\A:?(?=\d+(/\d+)?\Z)", "127.0.0.1:", database)
    if _SERVER.fullmatch(address):
        return f"redis://{address}"
    if _HOST_NAME.fullmatch(database):
        raise TransferError(f"write {database}:6379 for a server, or ./{database} for a new folder")
    return None


def _encoded(command: Command) -> bytes:
    lines: list[Any] = [b""] * (2 * len(command) + 2)
    lines[0] = b"*%d" % len(command)
    lines[1:-1:2] = map(BULK_HEADERS.get, map(len, command))
    lines[2::2] = command
    try:
        return CRLF.join(lines)
    except TypeError:  # a long word has no header in the table
        lines[1:-1:2] = [b"$%d" % len(word) for word in command]
        return CRLF.join(lines)


class _Node:
    """The connection to one server."""

    def __init__(self, connection: Any) -> None:
        connection.connect()
        self._socket = socket_of(connection)
        self.replies = ReplyReader(self._socket.recv)
        self.read = self.replies.read

    def send(self, commands: Sequence[Command]) -> None:
        self.send_bytes(b"".join(map(_encoded, commands)))

    def send_bytes(self, data: bytes) -> None:
        try:
            self._socket.sendall(data)
        except BrokenPipeError:  # not to be taken for a reader of our output that has gone
            raise TransferError("the server has closed the connection") from None

    def call(self, command: Command) -> Any:
        self.send([command])
        return self.read()


class Database:
    """A server or a cluster.  Errors of commands are returned as `Refusal`."""

    def __init__(self, pool: Any, stack: ExitStack) -> None:
        self._pool = pool
        self._stack = stack
        self._nodes: dict[Address, _Node] = {}
        self._first = self._open(pool.make_connection())
        info = self._first.call([b"INFO", b"cluster"])
        if isinstance(info, Refusal) and info.startswith("NOAUTH"):
            raise TransferError("the server needs a password; give it in REDISCLI_AUTH or in the URL")
        #: The primary of each slot; empty outside of a cluster.
        self._owners: list[_Node] = []
        # A user may be denied INFO.
        if isinstance(info, Refusal) or b"cluster_enabled:1" in info:
            self._find_owners()

    def _open(self, connection: Any) -> _Node:
        self._stack.callback(connection.disconnect)
        return _Node(connection)

    def _node(self, host: str, port: int) -> _Node:
        """A node without a host is on that of the first one."""
        settings = dict(self._pool.connection_kwargs)
        address = (settings.get("host", "127.0.0.1") if host in ("", "?") else host), port
        if address not in self._nodes:
            kind = redis.Connection if settings.pop("path", None) else self._pool.connection_class
            self._nodes[address] = self._open(kind(**settings | {"host": address[0], "port": port}))
        return self._nodes[address]

    def _find_owners(self) -> None:
        ranges = self._first.call([b"CLUSTER", b"SLOTS"])
        if isinstance(ranges, Refusal) or not ranges:
            return
        nodes = [
            (first, last, self._node((host or b"").decode(), port)) for first, last, (host, port, *_), *_ in ranges
        ]
        self._owners = [nodes[0][2]] * REDIS_CLUSTER_HASH_SLOTS
        for first, last, node in nodes:
            self._owners[first : last + 1] = [node] * (last + 1 - first)

    def call(self, *words: str | bytes) -> Any:
        """Run a command without keys, on a primary."""
        node = self._owners[0] if self._owners else self._first
        return node.call([word.encode() if isinstance(word, str) else word for word in words])

    def run(self, commands: Sequence[Command], keys: Sequence[bytes]) -> list[Any]:
        """The replies to commands that have one key each."""
        if not self._owners:
            self._first.send(commands)
            return [self._first.read() for _ in commands]
        shares: dict[_Node, list[int]] = defaultdict(list)
        for at, key in enumerate(keys):
            shares[self._owners[key_slot(key)]].append(at)
        for node, share in shares.items():
            node.send([commands[at] for at in share])
        replies = {at: node.read() for node, share in shares.items() for at in share}
        return [self._redirected(command, replies[at]) for at, command in enumerate(commands)]

    def received_bytes(self) -> int:
        return sum(node.replies.received_bytes for node in (self._first, *self._nodes.values()))

    def run_on_each(self, name: bytes, keys: Sequence[bytes]) -> list[Any]:
        if self._owners:
            return self.run([[name, key] for key in keys], keys)
        form = b"*2\r\n$%d\r\n%b\r\n$%%d\r\n%%b\r\n" % (len(name), name)
        self._first.send_bytes(b"".join([form % (len(key), key) for key in keys]))
        return [self._first.read() for _ in keys]

    def _redirected(self, command: Command, reply: Any) -> Any:
        """Follow a command to the node that has its slot now."""
        for _ in range(MAX_REDIRECTS):
            if not isinstance(reply, Refusal) or not reply.startswith(("MOVED ", "ASK ", "TRYAGAIN ")):
                break
            if reply.startswith("TRYAGAIN "):
                time.sleep(RETRY_AFTER_S)
                reply = self._first.call(command)
                continue
            code, slot, address = reply.split(" ")
            host, _, port = address.rpartition(":")
            node = self._node(host, int(port))
            if code == "ASK":
                node.call([b"ASKING"])
            else:
                self._owners[int(slot)] = node
            reply = node.call(command)
        return reply

    def existing(self, keys: Sequence[bytes]) -> set[bytes]:
        if not keys or (not self._owners and self._first.call([b"EXISTS", *keys]) == 0):
            return set()
        replies = self.run_on_each(b"EXISTS", keys)
        if refusal := next((reply for reply in replies if isinstance(reply, Refusal)), None):
            raise TransferError(f"the server refuses EXISTS: {refusal}")
        return {key for key, reply in zip(keys, replies, strict=True) if reply}

    def keys(self, prefix: bytes) -> Iterator[bytes]:
        """The keys with this beginning, some of them perhaps twice."""
        pattern = re.sub(rb"([*?[\]\\])", rb"\\\1", prefix) + b"*"
        for node in dict.fromkeys(self._owners or [self._first]):
            cursor = None
            while cursor != b"0":
                reply = node.call([b"SCAN", cursor or b"0", b"MATCH", pattern, b"COUNT", b"%d" % SCAN_COUNT])
                if isinstance(reply, Refusal):
                    raise TransferError(f"the keys that begin with {shown(prefix)} cannot be listed: {reply}")
                cursor, keys = reply
                yield from keys


@contextmanager
def connect(database: str) -> Iterator[Database]:
    """A folder is made if it is missing."""
    with ExitStack() as stack:
        settings: dict[str, Any] = {"socket_timeout": None}
        if int(redis.__version__.partition(".")[0]) >= 5:
            settings["protocol"] = 2
        url = url_of(database)
        if url is None:
            url = stack.enter_context(open_database(database)).url
        else:
            settings["password"] = os.environ.get("REDISCLI_AUTH")
        try:
            pool = redis.ConnectionPool.from_url(url, **settings)
            pool.connection_kwargs.update({"protocol": 2} if "protocol" in settings else {})
            connected = Database(pool, stack)
        except (ValueError, TypeError) as problem:
            raise TransferError(f"the URL cannot be used: {problem}") from None
        yield connected


def is_missing_folder(database: str) -> bool:
    return url_of(database) is None and not os.path.isdir(database)
