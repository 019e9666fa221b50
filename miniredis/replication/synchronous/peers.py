"""A candidate's connection to another member: asks for its state, and fences it.

    REPLCONF fence GROUP:TERM ids yes [trial yes]
    +PROMISED POSITION END LEADS ROSTER ID HELD INTACT ATTACHED MISSED DROPPED

Term 0 only asks.  A trial (health.py) also checks the rights that the later steps of a takeover need.
A server that does not know this option (Redis, Valkey, or miniredis without min-sync-replicas) is asked with INFO, and
fenced by making it our replica: we do not let it synchronise before we are the primary.  A trial avoids errors
there, since the server counts them: it asks a member without an ID for INFO first, and only queues REPLICAOF.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Final

from miniredis.dispatch.executor import Engine
from miniredis.dispatch.older_peers import REFUSAL
from miniredis.remote.protocol import ClientProtocol, Request
from miniredis.replication.interfaces import ConnectionUser, Network
from miniredis.replication.synchronous.members import (
    Roster,
    encode_members,
    is_id,
    own_address,
    parse_members,
    parse_roster,
    split_address,
)
from miniredis.replication.synchronous.terms import Position, parse_position, position_of
from miniredis.resp.encoder import encode_command
from miniredis.resp.errors import ProtocolError, ReplyError
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import Status

#: The start of the error with which a server rejects an option of REPLCONF.
UNKNOWN_OPTION: Final = b"ERR Unrecognized REPLCONF option"
WRONG_PORT: Final = (b"ERR Invalid master", b"ERR Invalid primary", b"ERR value")
#: A cluster node queues REPLICAOF, but does not run it.
IN_CLUSTER: Final = b"\ncluster_enabled:1"
TESTIMONY_WORDS: Final = 11
LONGEST_REPLY: Final = 1 << 20
CONNECT_TIMEOUT_S: Final = 2.0
OTHER_GROUP: Final = b"This server belongs to another group."
LOGIN_ERRORS: Final = (b"NOAUTH", b"WRONGPASS", b"NOPERM", b"DENIED")


class Standing(Enum):
    """What one server knows about a member: the word in INFO, and the reason in errors."""

    OK = "ok", ""
    UNKNOWN = "unknown", ""
    UNREACHABLE = "unreachable", "no answer"
    LOGIN_REFUSED = "login-refused", "refuses our masteruser and masterauth"
    TLS_FAILED = "tls-failed", "TLS fails: its certificate must name this host, which its replica-announce-ip sets"
    UNFENCEABLE = "not-fenceable", "has no min-sync-replicas, and refuses REPLICAOF"
    TOO_OLD = "too-old", REFUSAL.removesuffix(".")
    DETACHED = "no-primary", "runs, but neither serves nor follows a primary: see its INFO replication"
    BUSY = "busy", "loading, busy, or unable to save its state"
    REPLACED = "replaced", "a server without this member's state answers there"
    UNPROVEN = "unproven", "has restarted, and may have lost writes"
    ELSEWHERE = "not-following", "runs, but does not follow this server: see its INFO replication"
    SYNCHRONISING = "synchronising", "is synchronising"
    NO_LOG = "no-log", "has no append-only file, which appendfsync always requires"

    def __init__(self, word: str, reason: str) -> None:
        self.word = word
        self.reason = reason


@dataclass(frozen=True)
class Testimony:
    """What a member says about itself."""

    promised: int
    #: None if it may lack something that it has acknowledged.
    position: Position | None
    #: The offset of its stream; a server that has synchronised with it up to there has its position.
    end: int
    is_leading: bool
    roster: Roster | None

    member_id: bytes = b""
    #: The position of its data, and whether that is from an intact log; see ledger.py.
    held: Position | None = None
    is_intact: bool = False

    #: Whether it serves as a primary, or receives the data of one; None if it does not say.
    is_attached: bool | None = None
    #: The members that its last trial has missed; None if it has made none with this roster.
    missed: frozenset[bytes] | None = None
    dropped: Mapping[bytes, bytes] = field(default_factory=dict)

    def encode(self) -> bytes:
        head = b"%d %s %d %d" % (self.promised, _word(self.position), self.end, self.is_leading)
        roster = self.roster.encode() if self.roster else b"-"
        missed = b"?" if self.missed is None else b",".join(sorted(self.missed)) or b"-"
        health = b"%d %s %s" % (bool(self.is_attached), missed, encode_members(self.dropped) or b"-")
        return b"%s %s %s %s %d %s" % (head, roster, self.member_id, _word(self.held), self.is_intact, health)


def _word(position: Position | None) -> bytes:
    return position.encode() if position else b"-"


def parse_testimony(text: bytes) -> Testimony | None:
    words = text.split(b" ")
    if len(words) < TESTIMONY_WORDS or not is_id(words[5]):
        return None
    promised, position, end = parse_int64(words[0]), parse_position(words[1]), parse_int64(words[2])
    if promised is None or end is None:
        return None
    return Testimony(
        promised,
        position,
        end,
        is_leading=words[3] == b"1",
        roster=parse_roster(words[4]),
        member_id=words[5],
        held=parse_position(words[6]),
        is_intact=words[7] == b"1",
        is_attached=words[8] == b"1",
        missed=None if words[9] == b"?" else frozenset(words[9].split(b",")) - {b"-"},
        dropped=parse_members(words[10]),
    )


class Peer(ClientProtocol[Request], ConnectionUser):
    """After a request, `on_change` is called when `is_waiting` ends; `testimony` is then None if it is of no use."""

    is_listening = False

    def __init__(
        self,
        engine: Engine,
        network: Network,
        address: bytes,
        group: int,
        on_change: Callable[[], None],
        *,
        is_trial: bool = False,
        has_id: bool = True,
    ) -> None:
        super().__init__()
        self.engine = engine
        self.address = address
        self.group = group
        self.on_change = on_change
        self.testimony: Testimony | None = None
        #: Why there is no testimony.
        self.standing = Standing.UNREACHABLE
        self.is_waiting = True
        #: Whether it does not take part in the protocol.
        self.is_foreign = False
        #: Our own address, as this member sees us.
        self.our_address = b""
        self._is_trial = is_trial
        self._has_id = has_id
        self._received_bytes = 0  # since the last request
        self._link = network.connect(*split_address(address), self, CONNECT_TIMEOUT_S)

    def is_busy(self) -> bool:
        """Whether a process has accepted the connection, but cannot testify now."""
        return bool(self.our_address) and (self.is_waiting or self.standing == Standing.BUSY)

    # -- requests

    def fence(self, term: int) -> None:
        """Make it stop acknowledging to earlier primaries, and get its testimony of after that."""
        self.testimony, self.is_waiting = None, True
        if self.is_foreign:
            host, port = split_address(self.our_address)
            self._send([b"REPLICAOF", host.encode(), b"%d" % port], self._take_repointed)
        else:
            argv = [b"REPLCONF", b"fence", b"%06x:%d" % (self.group, term), b"ids", b"yes"]
            self._send([*argv, b"trial", b"yes"] if self._is_trial else argv, self._take_testimony)

    def close(self) -> None:
        self.on_change = lambda: None
        if not self.has_ended:
            self.end()
            self._link.close()

    def _send(self, argv: list[bytes], handler: Callable[[object], None]) -> None:
        self._received_bytes = 0
        self.request(Request(encode_command(argv), 1, lambda replies: handler(replies[0])))

    def write(self, data: bytes) -> None:
        self._link.send(data)

    # -- replies

    def _finish(self, testimony: Testimony | None) -> None:
        self.testimony, self.is_waiting = testimony, False
        self.on_change()

    def _take_testimony(self, reply: object) -> None:
        if isinstance(reply, ReplyError) and reply.message.startswith(UNKNOWN_OPTION):
            self.is_foreign = True
            self._send([b"INFO"], self._try_repointing if self._is_trial else self._take_information)
        elif isinstance(reply, Status):
            if reply.text[:1].isdigit() and len(reply.text.split()) < TESTIMONY_WORDS:
                self.standing = Standing.TOO_OLD
            self._finish(parse_testimony(reply.text))
        else:
            self._refused(reply)

    def _refused(self, reply: object) -> None:
        text = reply.message if isinstance(reply, ReplyError) else b""
        if text.startswith(LOGIN_ERRORS):
            self.standing = Standing.LOGIN_REFUSED
        else:
            self.standing = Standing.REPLACED if b"another group" in text else Standing.BUSY
        self._finish(None)

    def _take_kind(self, information: object) -> None:
        if isinstance(information, bytes) and b"\nsync_state:" not in information:
            self.is_foreign = True
            self._try_repointing(information)
        else:
            self.fence(0)

    def _try_repointing(self, information: object) -> None:
        """Without the right to MULTI, a server that would obey REPLICAOF gets as far as to reject the port."""
        if not isinstance(information, bytes):
            self._refused(information)
            return

        def take(reply: object) -> None:
            is_queued = isinstance(reply, Status) and IN_CLUSTER not in information
            if is_queued or (isinstance(reply, ReplyError) and reply.message.startswith(WRONG_PORT)):
                self._take_information(information)
            else:
                self.standing = Standing.UNFENCEABLE
                self._finish(None)

        self._send([b"MULTI"], lambda reply: None)
        self._send([b"REPLICAOF", b"trial", b"no-port"], take)

    def _take_repointed(self, reply: object) -> None:
        if _is_ok(reply):
            self._send([b"INFO", b"replication"], self._take_information)
        else:
            self._refused(reply)

    def _take_information(self, reply: object) -> None:
        if not isinstance(reply, bytes):
            self._refused(reply)
            return
        fields = {name: value for name, _, value in (line.partition(b":") for line in reply.splitlines())}
        offset = parse_int64(fields.get(b"slave_repl_offset", b"")) or 0
        # -1: it has not been connected since its start, so its data is that of some file.
        is_witness = fields.get(b"role") == b"slave" and fields.get(b"master_link_down_since_seconds") != b"-1"
        ids = fields.get(b"master_replid", b""), fields.get(b"master_replid2", b"")
        position = position_of(self.group, *ids, offset) if is_witness else None
        if fields.get(b"role") == b"master":
            self._finish(Testimony(0, None, 0, is_leading=True, roster=None))
        elif position is None:
            self.standing = Standing.UNPROVEN
            self._finish(None)
        else:
            found = Testimony(position.term, position, offset, is_leading=False, roster=None, held=position)
            self._finish(replace(found, is_attached=fields.get(b"master_link_status") == b"up"))

    # -- the connection

    def link_made(self) -> None:
        self.connected = 1
        config = self.engine.config
        self.our_address = own_address(config, self._link.local)
        user, password = config.text("masteruser"), config.text("masterauth")
        if password:
            self._send([b"AUTH", user, password] if user else [b"AUTH", password], lambda reply: None)
        if self._is_trial and not self._has_id:
            self._send([b"INFO"], self._take_kind)
        else:
            self.fence(0)

    def link_received(self, data: bytes) -> None:
        self.engine.begin_turn()
        self._received_bytes += len(data)
        self.dataReceived(data)
        if not self.has_ended and self._received_bytes > LONGEST_REPLY:
            self._link.close()
            self.link_lost("a reply is too long")

    def invalid_reply(self, problem: ProtocolError, data: bytes) -> None:
        self.end()
        self._link.close()
        self._refused(problem)

    def link_lost(self, reason: str) -> None:
        if "TLS" in reason or "SSL" in reason or "certificate" in reason:
            self.standing = Standing.TLS_FAILED
        self.end()
        self.engine.begin_turn()
        self._finish(None)


def _is_ok(reply: object) -> bool:
    return isinstance(reply, Status) and reply.text.startswith(b"OK")
