"""Finds the shards of a cluster for `miniredis backup`.  The nodes may be Redis or Valkey.

The given node only says where the primaries are.  Each primary is asked for its own slots, since gossip may be late.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass
from secrets import token_hex
from typing import Any, Final
from urllib.parse import urlsplit

from miniredis.app.shell.places import ServerPlace
from miniredis.cluster.ownership.record import ranges_in
from miniredis.cluster.protocol.ranges import format_range, mask_of, parse_range
from miniredis.keyspace.slots import SLOTS, key_slot
from miniredis.remote.blocking import BlockingClient
from miniredis.resp.errors import ReplyError

type Connect = Callable[[ServerPlace], AbstractContextManager[BlockingClient]]

REPEAT: Final = "Repeat the backup when redis-cli --cluster check finds no fault"


class ClusterUnfit(ValueError):
    """A backup of the cluster might lack keys."""


@dataclass(frozen=True)
class Shard:
    """A primary as it describes itself."""

    url: str
    node_id: bytes
    #: It grows when the primary gets a slot, so it also shows a slot that has left and come back.
    epoch: int
    #: A bit for each slot.
    slots: int

    def new_nodes_file(self, epoch: int) -> bytes:
        """nodes.conf for a node with these slots, a new ID and no address."""
        slots = b" ".join(format_range(*each) for each in ranges_in(self.slots))
        line = b"%b :0@0 myself,master - 0 0 %d connected %b" % (token_hex(20).encode(), epoch, slots)
        return b"%b\nvars currentEpoch %d lastVoteEpoch 0\n" % (line, epoch)

    def demand_own(self, key: bytes) -> None:
        """Raises `ClusterUnfit` for a key of another shard, whose slot a restored node would claim."""
        if not self.slots >> (slot := key_slot(key)) & 1:
            raise ClusterUnfit(
                f"{ServerPlace(self.url).name} has keys of slot {slot}, which it does not own. Repeat the backup when "
                "no slots move. If these keys stay, move them to their owner with MIGRATE, or delete them"
            )


def is_cluster_node(client: BlockingClient) -> bool:
    """Every user may send HELLO; old servers have only INFO."""
    if isinstance(hello := client.call([b"HELLO", b"2"]), list):
        return dict(zip(hello[::2], hello[1::2], strict=False)).get(b"mode") == b"cluster"
    info = client.call([b"INFO", b"cluster"])
    return isinstance(info, bytes) and b"cluster_enabled:1" in info


def find_shards(url: str, connect: Connect) -> list[Shard]:
    """All shards of the cluster of this node, in the order of their slots.  Raises `ClusterUnfit` and `OSError`."""
    with connect(place := ServerPlace(url)) as client:
        own_id, table = _own_line(client, place)[0], _ask(client, place, b"SLOTS")
    primaries = {node[2]: node for _, _, node, *_ in sorted(table, key=lambda row: row[0])}
    urls = [url if node_id == own_id else _url_of(url, *node[:2]) for node_id, node in primaries.items()]
    try:
        shards = [_shard_at(each, connect) for each in urls]
    except OSError as problem:
        raise ClusterUnfit(f"a shard is out of reach: {problem}") from problem
    covered = 0
    for shard in shards:
        if covered & shard.slots:
            raise ClusterUnfit(f"the primaries do not agree on their slots. {REPEAT}")
        covered |= shard.slots
    if missing := SLOTS - covered.bit_count():
        raise ClusterUnfit(f"{missing} of the {SLOTS} slots have no primary. {REPEAT}")
    for shard in shards:
        with connect(place := ServerPlace(shard.url)) as client:
            if b"cluster_state:ok" not in _ask(client, place, b"INFO"):  # the others may have replaced it
                raise ClusterUnfit(f"{place.name} says that the cluster is down. {REPEAT}")
    return shards


def _shard_at(url: str, connect: Connect) -> Shard:
    with connect(place := ServerPlace(url)) as client:
        node_id, _, _, _, _, _, epoch, _, *slots = _own_line(client, place)
    if any(word.startswith(b"[") for word in slots):
        raise ClusterUnfit(f"a slot is moving to or from {place.name}. {REPEAT}")
    return Shard(url, node_id, int(epoch), mask_of(tuple(map(parse_range, slots))))


def _own_line(client: BlockingClient, place: ServerPlace) -> list[bytes]:
    lines = [line.split() for line in _ask(client, place, b"NODES").splitlines()]
    return next(words for words in lines if b"myself" in words[2].split(b","))


def _ask(client: BlockingClient, place: ServerPlace, subcommand: bytes) -> Any:
    if isinstance(reply := client.call([b"CLUSTER", subcommand]), ReplyError):
        cause = reply.message.decode("utf-8", "replace")
        raise ClusterUnfit(f"{place.name} is a node of a cluster, and CLUSTER {subcommand.decode()} failed: {cause}")
    return reply


def _url_of(url: str, endpoint: bytes | None, port: int) -> str:
    """The URL of another node, with the login and the TLS of `url`.  Without an endpoint it is on the same host."""
    parts = urlsplit(url)
    host = endpoint.decode() if endpoint and endpoint != b"?" else parts.hostname or "127.0.0.1"
    login, at, _ = parts.netloc.rpartition("@")
    address = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
    return f"{'rediss' if parts.scheme == 'rediss' else 'redis'}://{login}{at}{address}?{parts.query}"
