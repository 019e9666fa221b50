"""Connects to a server, a cluster, or the database in a folder, and runs pipelines there.

redis-py reads the URL and opens each connection, with its TLS, login and database.  The pipelines bypass it, since it
needs ten times as long for a command as the server does.
"""

import argparse
import os
import re
import socket
import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any, Final

import redis
from redis.crc import key_slot

from miniredis.data_folder.argument import Kind, argument_of
from miniredis.embedded.database import open as open_database
from miniredis.embedded.rival_snapshot import reading_keywords, writing_keywords
from miniredis.private_names import socket_of
from miniredis.remote.blocking import BlockingClient, ServerClosed
from miniredis.remote.redirections import Route, SlotMap, slot_map
from miniredis.resp.errors import ProtocolError
from miniredis.transfer.report import TransferError, shown

DEFAULT_URL: Final = "redis://127.0.0.1:6379"
#: Keys that one SCAN looks at.
SCAN_COUNT: Final = 2000
MAX_REDIRECTS: Final = 20
RETRY_AFTER_S: Final = 0.1
#: For the connections of redis-py.
SETTINGS: Final[dict[str, Any]] = {"socket_timeout": None, "protocol": 2}

type Command = list[bytes]
type Address = tuple[str, int]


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


class ErrorReply(str):
    """The text of an error that the server has replied."""


class Node(BlockingClient):
    """The connection to one server.  Simple strings and bulk strings are both bytes."""

    def __init__(self, connected: socket.socket) -> None:
        super().__init__(connected, bytes, lambda text: ErrorReply(text, "utf-8", "replace"))

    def write(self, data: bytes) -> None:
        try:
            super().write(data)
        except BrokenPipeError:  # not to be taken for a reader of our output that has gone
            raise TransferError("the server has closed the connection") from None

    def read_many(self, count: int) -> list[Any]:
        try:
            return super().read_many(count)
        except ServerClosed:
            raise TransferError("the server has closed the connection") from None
        except ProtocolError:
            raise TransferError("the server does not speak the protocol of Redis") from None


def _outcome(replies: list[Any]) -> Any:
    """The first error, or else the last reply."""
    return next((each for each in replies if isinstance(each, ErrorReply)), replies[-1])


class Database:
    """A server or a cluster.  Errors of commands are returned as `ErrorReply`.

    With `first`, that connection is the only way to its server, and `pool` serves only other nodes of its cluster.
    """

    def __init__(self, pool: Any, stack: ExitStack, first: Node | None = None) -> None:
        self._pool = pool
        self.number = int(pool.connection_kwargs.get("db") or 0)
        self._stack = stack
        self._nodes: dict[Address, Node] = {}
        self._first = first or self._open(pool.make_connection())
        info = self._first.call([b"INFO", b"cluster"])
        if isinstance(info, ErrorReply) and info.startswith("NOAUTH"):
            raise TransferError("the server needs a password; give it in REDISCLI_AUTH or in the URL")
        #: Empty outside of a cluster.
        self._slots: SlotMap[Node] = SlotMap()
        #: A primary, for commands without keys and for slots without an owner.
        self._default = self._first
        # A user may be denied INFO.
        if isinstance(info, ErrorReply) or b"cluster_enabled:1" in info:
            self._find_owners(first and first.call([b"CLUSTER", b"MYID"]))

    def _open(self, connection: Any) -> Node:
        self._stack.callback(connection.disconnect)
        connection.connect()
        return Node(socket_of(connection))

    def _node(self, host: str, port: int) -> Node:
        """A node without a host is on that of the first one."""
        settings = dict(self._pool.connection_kwargs)
        address = host or settings.get("host", "127.0.0.1"), port
        if address not in self._nodes:
            kind = redis.Connection if settings.pop("path", None) else self._pool.connection_class
            self._nodes[address] = self._open(kind(**settings | {"host": address[0], "port": port}))
        return self._nodes[address]

    def _find_owners(self, first_id: object) -> None:
        ranges = self._first.call([b"CLUSTER", b"SLOTS"])
        if ranges and not isinstance(ranges, ErrorReply):
            for host, port, *rest in (each[2] for each in ranges):
                if rest[:1] == [first_id]:
                    self._nodes[(host or b"").decode().strip("?") or "127.0.0.1", port] = self._first
            self._slots = slot_map([each[:3] for each in ranges], self._node)  # without connections to replicas
            self._default = next(filter(None, self._slots.primaries))

    def call(self, *words: str | bytes) -> Any:
        """Run a command without keys, on a primary."""
        return self._default.call([word.encode() if isinstance(word, str) else word for word in words])

    def run(self, commands: Sequence[Command], keys: Sequence[bytes]) -> list[Any]:
        """The replies to commands that have one key each."""
        if not self._slots.shards:
            self._first.send(commands)
            return self._first.read_many(len(commands))
        shares: dict[Node, list[int]] = defaultdict(list)
        for at, key in enumerate(keys):
            shares[self._slots.primaries[key_slot(key)] or self._default].append(at)
        for node, share in shares.items():
            node.send([commands[at] for at in share])
        replies: dict[int, Any] = {}
        for node, share in shares.items():
            replies.update(zip(share, node.read_many(len(share)), strict=True))
        return [self._redirected([command], replies[at]) for at, command in enumerate(commands)]

    def run_transactions(self, groups: Sequence[list[Command]], keys: Sequence[bytes]) -> list[Any]:
        """For each group of commands on one key: their replies, or the error for which none of them ran."""
        self._default.send([[b"MULTI"], [b"EXEC"]])
        if isinstance(refusal := _outcome(self._default.read_many(2)), ErrorReply):
            raise TransferError(f"the server refuses transactions: {refusal}")
        nodes = [self._slots.primaries[key_slot(key)] or self._default for key in keys]
        sent = [(node, [[b"MULTI"], *group, [b"EXEC"]]) for node, group in zip(nodes, groups, strict=True)]
        for node, commands in sent:
            node.send(commands)
        outcomes = [(commands, _outcome(node.read_many(len(commands)))) for node, commands in sent]
        return [self._redirected(*each) for each in outcomes]

    def received_bytes(self) -> int:
        return sum(node.received_bytes for node in (self._first, *self._nodes.values()))

    def run_on_each(self, name: bytes, keys: Sequence[bytes]) -> list[Any]:
        if self._slots.shards:
            return self.run([[name, key] for key in keys], keys)
        form = b"*2\r\n$%d\r\n%b\r\n$%%d\r\n%%b\r\n" % (len(name), name)
        self._first.write(b"".join([form % (len(key), key) for key in keys]))
        return self._first.read_many(len(keys))

    def _redirected(self, commands: list[Command], reply: Any) -> Any:
        """Follow a command or a transaction to the node that has its slot now."""
        if not isinstance(reply, ErrorReply):
            return reply
        route = Route(self._first, lambda to, sender: self._node(to.host, to.port), MAX_REDIRECTS)
        for _ in range(MAX_REDIRECTS):
            error = reply if isinstance(reply, ErrorReply) else ""
            if error.startswith("TRYAGAIN "):
                time.sleep(RETRY_AFTER_S)
                route.node = self._first
            elif not route.follow(error, self._slots):
                break
            elif route.is_asking:
                route.node.call([b"ASKING"])
            route.node.send(commands)
            reply = _outcome(route.node.read_many(len(commands)))
        return reply

    def existing(self, keys: Sequence[bytes]) -> set[bytes]:
        if not keys or (not self._slots.shards and self._first.call([b"EXISTS", *keys]) == 0):
            return set()
        replies = self.run_on_each(b"EXISTS", keys)
        if refusal := next((reply for reply in replies if isinstance(reply, ErrorReply)), None):
            raise TransferError(f"the server refuses EXISTS: {refusal}")
        return {key for key, reply in zip(keys, replies, strict=True) if reply}

    def keys(self, prefix: bytes) -> Iterator[bytes]:
        """The keys with this beginning, some of them perhaps twice."""
        pattern = re.sub(rb"([*?[\]\\])", rb"\\\1", prefix) + b"*"
        for node in dict.fromkeys(filter(None, self._slots.primaries)) or [self._first]:
            cursor = None
            while cursor != b"0":
                reply = node.call([b"SCAN", cursor or b"0", b"MATCH", pattern, b"COUNT", b"%d" % SCAN_COUNT])
                if isinstance(reply, ErrorReply):
                    raise TransferError(f"the keys that begin with {shown(prefix)} cannot be listed: {reply}")
                cursor, keys = reply
                yield from keys


@contextmanager
def connect(database: str, only_reads: bool = False) -> Iterator[Database]:
    """Connect to a server or a folder.  A folder is made or adopted, unless `only_reads`."""
    argument = argument_of(database)
    argument.warn_of_surprises()
    with ExitStack() as stack:
        settings, url = dict(SETTINGS), argument.url
        if url:
            settings["password"] = os.environ.get("REDISCLI_AUTH")
        elif only_reads and argument.kind is not Kind.LIVE:
            # A new server would rewrite the folder's files, and end its history.
            argument.demand_folder("")
            url = stack.enter_context(open_database(database, readonly=True, **reading_keywords(argument, {}))).url
        else:
            argument.demand_unused()
            url = stack.enter_context(open_database(database, **writing_keywords(argument, {}))).url
        try:
            pool = redis.ConnectionPool.from_url(url, **settings)
            pool.connection_kwargs.update({"protocol": 2} if "protocol" in settings else {})
            connected = Database(pool, stack)
        except (ValueError, TypeError) as problem:
            raise TransferError(f"the URL cannot be used: {problem}") from None
        yield connected
