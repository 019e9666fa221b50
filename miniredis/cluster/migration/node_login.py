"""How a node logs in at another one.

The user of replication may have no more rights than PSYNC, REPLCONF and PING, but queries read keys and migrations
write them.  So the caller also names itself with a token.  The other node asks the node of that name, at the address
that the bus has for it, whether the token is its own, and then gives the connection the rights of a node.
"""

import hmac
from collections.abc import Callable
from typing import Final

from twisted.internet.defer import Deferred
from twisted.python.failure import Failure

from miniredis.cluster.migration.moving import NotConnected, NotSent, TargetLinks
from miniredis.cluster.protocol.node import ClusterNode
from miniredis.cluster.protocol.view import ClusterView
from miniredis.config.config import Config
from miniredis.dispatch.acl.acl import NODE
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_ACL
from miniredis.resp.errors import ReplyError, error
from miniredis.resp.replies import OK

#: The timeout for a reply of the other node.
ANSWER_S: Final = 10.0
LOGIN_OPTION: Final = b"node-login"
TOKEN_OPTION: Final = b"node-token"
NO_NODE: Final = b"The connection is not that of a known node"
NO_PASSWORD: Final = b"ERR Another node requires a password: set masterauth on this node"


def authentication(config: Config) -> list[list[bytes]]:
    """The AUTH command with the credentials of replication, if there are any; sent first to another node."""
    password = config.text("masterauth")
    if not password:
        return []
    user = config.text("masteruser")
    return [[b"AUTH", user, password] if user else [b"AUTH", password]]


def check_login(commands: list[list[bytes]], replies: list[object]) -> ReplyError | None:
    """The error for clients if the password is missing or wrong.  Raises `NotSent` if the token is not accepted.

    After any other refusal the connection has the rights of its user: that of another server, or one without REPLCONF.
    """
    for argv, reply in zip(commands, replies, strict=True):
        if not isinstance(reply, ReplyError):
            continue
        if argv[0] == b"AUTH" and argv[1] != NODE:
            return reply
        if reply.code() == b"NOAUTH":
            return ReplyError(NO_PASSWORD)
        if NO_NODE in reply.message:
            raise NotSent(reply.message.decode(errors="replace"))
    return None


def ask_once(engine: Engine, node: ClusterNode, argv: list[bytes], done: Callable[[object], None]) -> None:
    """Send a command as the user of replication; `done` gets the reply, or None if there is none."""

    async def ask() -> object:
        links = engine.parts.find(TargetLinks)
        if links is None or not node.ip:
            return None
        port = node.port_by(engine.config.flag("tls-cluster"))
        try:
            link = await links.connect(node.ip, port, ANSWER_S)
            replies = await link.ask([*authentication(engine.config), argv], ANSWER_S)
        except NotConnected, NotSent:  # the periodic check lists the cause
            return None
        link.close()
        engine.begin_turn()
        return replies[-1]

    def failed(failure: Failure) -> None:
        engine.log("warning", f"A request to another node failed: {failure.getTraceback()}")

    Deferred.fromCoroutine(ask()).addErrback(failed).addCallback(done).addErrback(failed)


class NodeLogin:
    def __init__(self, engine: Engine, view: ClusterView) -> None:
        self.engine = engine
        self.view = view
        self._key = b""
        engine.role.node_options |= {LOGIN_OPTION: self._log_in, TOKEN_OPTION: self._check_token}

    def commands(self, node: ClusterNode) -> list[list[bytes]]:
        """The commands that open a connection to this node."""
        commands = authentication(self.engine.config)
        if node.server_kind() and not self.engine.config.text("masteruser"):
            return commands
        if node.server_kind() == b"redis":
            return [*commands, [b"AUTH", NODE, self.view.internal_secret]]
        return [*commands, [b"REPLCONF", LOGIN_OPTION, b"%s %s" % (self.view.myself.id, self._token(node.id))]]

    def _token(self, receiver_id: bytes) -> bytes:
        self._key = self._key or self.view.world.random.randbytes(32)
        return hmac.digest(self._key, receiver_id, "sha256").hex().encode()

    def _check_token(self, session: Session, value: bytes) -> object:
        receiver_id, _, token = value.partition(b" ")
        return int(hmac.compare_digest(token, self._token(receiver_id)))

    def _log_in(self, session: Session, value: bytes) -> object:
        if not session.gates & GATE_ACL:
            unproven = self.engine.acl.unproven_nodes
            if session.id not in unproven:
                unproven.add(session.id)
                session.on_closed.append(lambda closed: unproven.discard(closed.id))
            return OK
        node_id, _, token = value.partition(b" ")
        node = self.view.find(node_id)
        if node is None or not session.context.may_block:
            raise error(NO_NODE)
        reply: Deferred[object] = Deferred()

        def checked(answer: object) -> None:
            if answer == 1:
                self.engine.acl.authenticate(session, NODE, self.view.internal_secret)
            # The error for an unknown command repeats its arguments, and so the token.
            cause = b": " + answer.message.partition(b", with args")[0] if isinstance(answer, ReplyError) else b""
            reply.callback(OK if answer == 1 else error(NO_NODE + cause))

        ask_once(self.engine, node, [b"REPLCONF", TOKEN_OPTION, b"%s %s" % (self.view.myself.id, token)], checked)
        return reply
