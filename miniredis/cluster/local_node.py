"""The state of this server's cluster node that migrations, figures and commands share."""

from collections.abc import Callable

from miniredis.cluster.host import EngineEnvironment, settings_of
from miniredis.cluster.migration.node_login import NodeLogin
from miniredis.cluster.ownership.former_shard import FormerShard
from miniredis.cluster.ownership.ownership import Ownership
from miniredis.cluster.protocol.nodes_file import load, own_id
from miniredis.cluster.protocol.participant import Participant
from miniredis.cluster.protocol.view import ClusterView
from miniredis.cluster.queries.shared_links import SharedLinks
from miniredis.cluster.queries.shares import HAS_KEYS_OPTION, Mailboxes, has_keys
from miniredis.dispatch.executor import Engine


class LocalNode:
    """`text`: the content of nodes.conf, empty for a new node.  Raises `BadNodesFile`."""

    def __init__(self, engine: Engine, world: EngineEnvironment, text: bytes, port: int, tls_port: int) -> None:
        self.engine = engine
        self.world = world
        world.settings = settings_of(engine, port, tls_port)
        name = own_id(text) if text else b"%040x" % world.random.getrandbits(160)
        self.view = ClusterView(world, name)
        if text:
            load(self.view, text)
            engine.log("notice", f"Node configuration loaded, I'm {name.decode()}")
        else:
            self.view.myself.shard_id = b"%040x" % world.random.getrandbits(160)
            engine.log("notice", f"No cluster configuration found, I'm {name.decode()}")
        world.view = self.view
        self.participant = Participant(world, self.view)
        self.ownership = Ownership(world, self.participant)
        self.former_shard = FormerShard(self.ownership)
        self.login = NodeLogin(engine, self.view)
        self.query_links = SharedLinks(world, self.login)
        self.mailboxes = Mailboxes(engine)
        engine.role.node_options[HAS_KEYS_OPTION] = lambda _, slots: has_keys(world, slots)
        #: Fields of CLUSTER INFO that the bus counts: name and current value.
        self.bus_figures: list[tuple[str, Callable[[], int]]] = []
