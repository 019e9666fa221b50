"""The console in a cluster: it reaches all nodes that the cluster knows, and no others, as the logged-in user."""

from functools import partial
from typing import Any

import pytest
from twisted.internet.protocol import Factory, Protocol

from miniredis.cluster.migration.link import ReactorLinks
from miniredis.server.protocol import SessionFactory
from miniredis.web import local_client
from miniredis.web.node_client import ANSWER_S
from web.consoles import ConsoleUnderTest, WebSocket

from cluster.harness import formed, nodes_of
from cluster.wires import Wires

OK = {"ok": "OK"}
QUEUED = {"ok": "QUEUED"}
#: The keys b, c and a belong to the first, second and third node.
SLOT_OF_C = 7365


class ClusterConsole(ConsoleUnderTest):
    """The console of the first of three primaries."""

    def __init__(self) -> None:
        self.wires = Wires()
        self.nodes = nodes_of(formed(3))
        for node in self.nodes:
            self.wires.listenTCP(node.port, SessionFactory(node.engine, partial(self.wires.callLater, 0)))
        self.serve(self.nodes[0].server, self.wires)

    def advance(self, seconds: float) -> None:
        self.wires.advance(seconds)
        while self.wires.queue:
            self.wires.flow()
            self.wires.advance(0)

    def begin_migration_of_c(self, to: int) -> None:
        source, target = self.nodes[1], self.nodes[to]
        assert target.call("CLUSTER", "SETSLOT", SLOT_OF_C, "IMPORTING", source.id) == b"+OK\r\n"
        assert source.call("CLUSTER", "SETSLOT", SLOT_OF_C, "MIGRATING", target.id) == b"+OK\r\n"


@pytest.fixture
def cluster() -> ClusterConsole:
    return ClusterConsole()


@pytest.fixture
def page(cluster: ClusterConsole) -> WebSocket:
    return cluster.open(cluster.cookie())


def typed(page: WebSocket, *lines: str, lane: str = "line", **more: object) -> Any:
    """The reply of the last line."""
    return [page.request(lane=lane, argv=line.split(), **more) for line in lines][-1]["reply"]


def edit_of_c(old: str | None) -> object:
    return {"key": "c", "checks": [{"argv": ["GET", "c"], "reply": old}], "commands": [["SET", "c", "new"]]}


def test_a_command_runs_on_the_node_of_its_key(cluster: ClusterConsole, page: WebSocket) -> None:
    assert page.request(lane="page", argv=["SET", "a", "1"]) == {"reply": OK, "node": "127.0.0.1:7003"}
    assert page.request(lane="line", argv=["SET", "b", "2"]) == {"reply": OK}
    assert cluster.nodes[2].call("GET", "a") == b"$1\r\n1\r\n"
    assert b"MOVED" not in cluster.nodes[0].call("INFO", "errorstats")
    assert typed(page, "MGET a b")["error"].startswith("CROSSSLOT")
    assert "wrong number" in typed(page, "GET")["error"]
    page.lose()
    cluster.advance(0)
    assert [len(node.engine.clients.sessions) for node in cluster.nodes] == [1, 1, 1]


def test_a_command_without_keys_runs_on_the_chosen_node(cluster: ClusterConsole, page: WebSocket) -> None:
    for node in cluster.nodes:
        assert typed(page, "CLUSTER MYID", node=node.id.decode()) == node.id.decode()
    assert "no such node" in typed(page, "PING", node="127.0.0.1:7002")["error"]
    assert "refused the database" in typed(page, "SET a 1", db=1)["error"]
    assert cluster.nodes[2].call("DBSIZE") == b":0\r\n"


def test_keys_of_all_primaries_are_surveyed_edited_and_deleted(cluster: ClusterConsole, page: WebSocket) -> None:
    typed(page, *[f"SET user:{number} v" for number in range(20)], "SET c old")
    assert [(each["label"], each.get("keys")) for each in page.scan()["entries"]] == [("c", None), ("user:", 20)]
    assert page.request(edit=edit_of_c("other"))["reply"]["stale"]
    assert page.request(edit=edit_of_c("old"))["reply"] == OK
    assert page.scan("remove", pattern="user:*")["deleted"] == 20
    assert [node.call("DBSIZE") for node in cluster.nodes] == [b":0\r\n", b":1\r\n", b":0\r\n"]


@pytest.mark.parametrize("target", [0, 2])
def test_a_migrating_slot_is_followed(cluster: ClusterConsole, page: WebSocket, target: int) -> None:
    cluster.begin_migration_of_c(target)
    assert typed(page, "SET c old") == OK
    assert page.request(edit=edit_of_c("old"))["reply"] == OK
    assert typed(page, "GET c", lane="page") == "new"
    assert cluster.nodes[target].call("DBSIZE") == b":1\r\n"


@pytest.mark.parametrize("endpoint", ["ip", "hostname", "unknown-endpoint"])
def test_a_slot_that_has_moved_is_followed(cluster: ClusterConsole, page: WebSocket, endpoint: str) -> None:
    for node in cluster.nodes[1:]:
        node.call("CONFIG", "SET", "cluster-preferred-endpoint-type", endpoint)
        node.call("CLUSTER", "SETSLOT", SLOT_OF_C, "NODE", cluster.nodes[2].id)
    assert page.request(lane="line", argv=["SET", "c", "old"]) == {"reply": OK, "node": "127.0.0.1:7003"}
    assert page.request(edit=edit_of_c("old"))["reply"] == OK


@pytest.mark.parametrize("text", ["MOVED 1 127.0.0.1:7999", "ASK 1 elsewhere:7002", "MOVED 99999 127.0.0.1:7002"])
def test_a_redirection_to_an_unknown_place_is_not_followed(cluster: ClusterConsole, page: WebSocket, text: str) -> None:
    cluster.wires.listenTCP(7999, Factory.forProtocol(Protocol))
    script = ["EVAL", "return redis.error_reply(ARGV[1])", "0", text]
    assert page.request(lane="line", argv=script) == {"reply": {"error": text}}
    assert cluster.wires.ends == []


def test_other_nodes_apply_the_rights_of_the_user_and_not_of_the_node(cluster: ClusterConsole) -> None:
    first, second, third = cluster.nodes
    first.call("CONFIG", "SET", "masterauth", "secret")
    first.call("ACL", "SETUSER", "ann", "on", ">pw", "~*", "+@all")
    second.call("ACL", "SETUSER", "ann", "on", ">pw", "~*", "+@read")
    page = cluster.open(cluster.cookie("pw", "ann"))
    assert typed(page, "SET c 1")["error"].startswith("NOPERM")
    assert typed(page, "AUTH default any", "ACL WHOAMI", node=second.id.decode())["error"].startswith("NOPERM User ann")
    # The third node has no such user, and a default user without a password.
    assert "127.0.0.1:7003 refused the login: WRONGPASS" in typed(page, "SET a 1")["error"]
    assert third.call("DBSIZE") == b":0\r\n"
    assert len(page.scan("remove", pattern="*")["problems"]) == 2


def test_connections_use_the_tls_of_the_cluster(cluster: ClusterConsole, page: WebSocket) -> None:
    first = cluster.nodes[0]
    hosts: list[str] = []
    links = ReactorLinks(cluster.wires)
    links.wrap = lambda factory, host: hosts.append(host) or factory
    first.engine.parts.add(links)
    first.engine.config.assign("tls-cluster", b"yes")
    first.view.nodes[cluster.nodes[2].id].tls_port = 7443
    cluster.wires.listeners[7443] = cluster.wires.listeners.pop(7003)
    assert page.request(lane="page", argv=["GET", "a"]) == {"reply": None, "node": "127.0.0.1:7443"}
    assert hosts == ["127.0.0.1"]


def test_a_node_that_is_down_is_named_and_the_others_are_surveyed(cluster: ClusterConsole, page: WebSocket) -> None:
    cluster.nodes[1].call("SET", "c", "1")
    listener = cluster.wires.listeners.pop(7003)
    state = page.scan()
    assert (state["keys"], state["problems"]) == (1, ["ERR the node 127.0.0.1:7003 cannot be reached"])
    cluster.wires.listeners[7003] = listener
    assert page.scan()["problems"] == []


def test_only_the_command_line_waits_for_a_silent_node(cluster: ClusterConsole, page: WebSocket) -> None:
    for number, lane in enumerate(("page", "line")):
        page.send({"id": number, "lane": lane, "argv": ["BLPOP", "a", "0"]})
    cluster.advance(0)
    cluster.advance(ANSWER_S)
    assert [each["reply"] for each in page.received()] == [{"error": "ERR the node 127.0.0.1:7003 does not answer"}]
    cluster.nodes[2].call("RPUSH", "a", "v")
    cluster.advance(0)
    assert [each["reply"] for each in page.received()] == [["a", "v"]]


def test_replies_may_arrive_in_pieces_but_not_be_too_large_or_invalid(
    cluster: ClusterConsole, page: WebSocket, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(local_client, "MAX_REPLY_BYTES", 1000)
    assert "larger than" in typed(page, "SETRANGE a 2000 x", "GET a")["error"]
    assert typed(page, "STRLEN a") == 2001
    near = cluster.wires.ends[-2]
    near.is_stuck = True
    for number, reply in enumerate((b"*2\r\n$2\r\nab\r\n,1.50\r\n", b"HTTP/1.1\r\n")):
        page.send({"id": number, "lane": "line", "argv": ["GET", "a"]})
        for byte in reply:
            near.receive(bytes([byte]))
        cluster.advance(0)
    invalid = {"error": "ERR the node 127.0.0.1:7003 sent an invalid reply"}
    assert [each["reply"] for each in page.received()] == [["ab", {"double": "1.50"}], invalid]


def test_a_transaction_moves_to_the_node_of_its_first_key(cluster: ClusterConsole, page: WebSocket) -> None:
    assert typed(page, "MULTI", "ECHO first", "INCR a") == QUEUED
    assert typed(page, "ECHO last", "EXEC") == ["first", 1, "last"]
    assert typed(page, "SET b 1") == OK
    assert typed(page, "MULTI", "INCR a", "INCR c")["error"].startswith("CROSSSLOT")
    assert typed(page, "EXEC")["error"].startswith("EXECABORT")
    assert typed(page, "MULTI", "INCR a", "RESET", "GET a") == "1"


def test_a_transaction_fails_if_its_node_is_down(cluster: ClusterConsole, page: WebSocket) -> None:
    del cluster.wires.listeners[7003]
    assert "cannot be reached" in typed(page, "MULTI", "INCR a")["error"]
    assert typed(page, "INCR b", "EXEC")["error"].startswith("EXECABORT")


def test_a_transaction_runs_where_its_keys_are_watched(cluster: ClusterConsole, page: WebSocket) -> None:
    assert typed(page, "WATCH a", "SET c elsewhere", "MULTI", "INCR a", "EXEC") == [1]
    typed(page, "WATCH a")
    cluster.nodes[2].call("INCR", "a")
    assert typed(page, "MULTI", "INCR a", "EXEC") is None
    assert typed(page, "WATCH a", "UNWATCH", "MULTI", "GET c", "EXEC") == ["elsewhere"]


def test_messages_of_a_shard_channel_come_from_its_node(cluster: ClusterConsole, page: WebSocket) -> None:
    typed(page, "SSUBSCRIBE a")
    cluster.nodes[2].call("SPUBLISH", "a", "hello")
    cluster.advance(0)
    cluster.advance(0.1)
    assert page.received()[0]["events"][-1] == {"push": ["smessage", "a", "hello"]}
