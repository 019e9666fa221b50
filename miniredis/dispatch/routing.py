"""Cluster mode: runs a command only if this node serves the slot of its keys, else redirects the client.

`states` has one byte for each slot, updated whenever the cluster changes.  The engine itself checks the most frequent
case, one key in a slot that this node owns.  The other cases are checked in Redis's order: unassigned slot, keys in
different slots, the cluster's state, migrating slots, reads from a replica, another node.
"""

from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.commands.declaration import ASKING, PUBSUB, WRITE, Command
from miniredis.dispatch.admission import Admission
from miniredis.dispatch.calls import calls_of, calls_of_block, positions
from miniredis.dispatch.clients.clients import ClientTable
from miniredis.dispatch.clients.exec_conditions import condition_keys
from miniredis.dispatch.clients.session import QueuedCommand, Session
from miniredis.dispatch.delivery import Delivery
from miniredis.dispatch.gates import GATE_MULTI, GATE_SLOT_READS, GATE_SYNC
from miniredis.dispatch.postponing.held_keys import HeldKeys
from miniredis.dispatch.rules import Rule
from miniredis.keyspace.database import Database
from miniredis.keyspace.slots import COMING, COPYING, LEAVING, OURS, REPLICATED, SLOTS, UNSERVED, key_slot
from miniredis.resp.bytework import mark_of_key
from miniredis.resp.errors import ReplyError, error

NOT_SERVED: Final = b"CLUSTERDOWN Hash slot not served"
ONLY_READS: Final = b"CLUSTERDOWN The cluster is down and only accepts read commands"


@mypyc_attr(allow_interpreted_subclasses=True)
class Directory:
    """The addresses of the cluster's nodes in the form for clients: b"host:port"."""

    def owner(self, slot: int, session: Session) -> bytes:
        raise AssertionError("only a node of a cluster knows others")

    def destination(self, slot: int, session: Session) -> bytes:
        """The node to which a slot migrates."""
        raise AssertionError("only a node of a cluster knows others")


def cross_slot() -> ReplyError:
    return ReplyError(b"CROSSSLOT Keys in request don't hash to the same slot")


def cluster_down() -> ReplyError:
    return ReplyError(b"CLUSTERDOWN The cluster is down")


class Routing(Rule):
    """The slot check of one node."""

    def __init__(
        self, clients: ClientTable, admission: Admission, delivery: Delivery, held_keys: HeldKeys, directory: Directory
    ) -> None:
        self._clients = clients
        self._admission = admission
        self._delivery = delivery
        self._held_keys = held_keys
        self.directory = directory
        self.states = bytearray([UNSERVED]) * SLOTS
        #: Whether this node considers the cluster able to serve requests.
        self.is_up = False
        self.reads_when_down = False
        self.pubsub_when_down = True
        #: Set while the owner of some slots is undecided; their state is ELSEWHERE.
        self.held_slots: Rule | None = None

    def learn(self, states: bytearray, is_up: bool) -> None:
        """Update the slots and the cluster's state."""
        self.states = states
        self.is_up = is_up
        self._admission.served_slots = states if is_up else bytearray(SLOTS)

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        if self.held_slots is not None:
            waiting = self.held_slots.apply(session, command, argv)
            if waiting is not None:
                return waiting
        if session.gates & GATE_SLOT_READS:
            asking = session.asking
            if asking and not _keeps_asking(session, command):
                session.asking = False
                if not session.reads_replica:
                    session.gates &= ~GATE_SLOT_READS
        else:
            asking = False
            # Commands of scripts, and of clients with other gates set, did not pass the engine's own check.
            if command.has_one_key and mark_of_key(self._admission.served_slots, argv[1]) == OURS:
                return None
        if command.name == b"exec" and not command.container:
            self._admit_transaction(session, command, argv, asking)
        elif (command.key_specs or command.key_search is not None) and not self._is_in_transaction(session):
            self._decide(session, command, argv, positions(command, argv), asking)
        return None

    def _is_in_transaction(self, session: Session) -> bool:
        """Whether EXEC runs the command, and so has checked its keys already; scripts have a session of their own."""
        return not session.context.may_block and self._clients.sessions.get(session.id) is session

    def _admit_transaction(self, session: Session, command: Command, argv: list[bytes], asking: bool) -> None:
        """Check the keys of the conditions and all queued commands together: they must be in one slot."""
        if not session.gates & GATE_MULTI or session.queue_is_bad:
            return
        keys: list[bytes] = condition_keys(argv) if len(argv) > 1 else []
        writes = False
        for queued in session.queued:
            writes = writes or self._admission.flags_of(queued.command, queued.argv) & WRITE != 0
            keys.extend([queued.argv[at] for at in positions(queued.command, queued.argv)])
        try:
            self._decide_keys(session, command, argv, keys, asking, writes)
        except ReplyError:
            session.end_queue()
            self._delivery.watching.unwatch(session)
            self._delivery.refresh_listening()
            raise

    def same_slot(self, slot: int, command: Command, argv: list[bytes]) -> int:
        """The slot of all keys that a script has used so far, including this command's; -1 if there are none."""
        for at in positions(command, argv):
            own = key_slot(argv[at])
            if slot not in (-1, own):
                raise error(b"Script attempted to access keys that do not hash to the same slot")
            slot = own
        return slot

    def _decide(self, session: Session, command: Command, argv: list[bytes], found: list[int], asking: bool) -> None:
        flags = command.flags
        keys = [argv[at] for at in found]
        self._decide_keys(session, command, argv, keys, asking or flags & ASKING != 0, flags & WRITE != 0)

    def _decide_keys(
        self, session: Session, command: Command, argv: list[bytes], keys: list[bytes], asking: bool, writes: bool
    ) -> None:
        """Raise an error or redirection unless this node can serve the keys."""
        if not keys:
            return
        first = keys[0]
        slot = key_slot(first)
        state = self.states[slot]
        if state == UNSERVED:
            raise ReplyError(NOT_SERVED)
        several = False
        for key in keys:
            if key_slot(key) != slot:
                raise cross_slot()
            several = several or key != first
        pubsub = command.flags & PUBSUB != 0
        if not self.is_up:
            if pubsub:
                if not self.pubsub_when_down:
                    raise cluster_down()
            elif not self.reads_when_down:
                raise cluster_down()
            elif writes:
                raise ReplyError(ONLY_READS)
        if state == OURS or (state == COPYING and session.takes_slots):
            return
        moving = state in (LEAVING, COMING) and not pubsub
        if moving:
            if command.footprint.migrates or session.is_in_module_call:
                return
            missing = _count_missing(session, command, argv, keys, self._held_keys)
            if state == LEAVING and missing:
                if missing < len(keys):
                    raise try_again()
                if self._admission.gates & GATE_SYNC:
                    session.connection.has_used_data = True  # a failover could still bring the key back
                raise ReplyError(b"ASK %d %s" % (slot, self.directory.destination(slot, session)))
            if state == COMING and asking:
                if several and missing:
                    raise try_again()
                return
        if state == LEAVING:
            return
        may_read = (session.reads_replica or session.is_in_module_call) and not writes
        if state == REPLICATED and (pubsub or (may_read and not self._admission.flags_of(command, argv) & WRITE)):
            return
        raise ReplyError(b"MOVED %d %s" % (slot, self.directory.owner(slot, session)))


def _count_missing(session: Session, command: Command, argv: list[bytes], keys: list[bytes], held: HeldKeys) -> int:
    """How many keys of a migrating slot are not here, each in the database that is selected when its command runs."""
    if len(session.context.keyspace.databases) == 1:
        return _absent(session.context.db, keys, held)
    if command.full_name == b"exec":
        calls = calls_of(session, command, argv)
    else:
        calls = calls_of_block(session, [*session.queued, QueuedCommand(command, argv)])[-1:]
    for call in calls:
        databases = call.command.footprint.databases
        if databases is not None and databases(call.argv) and call.named_keys():
            raise try_again()  # the destination may be on the other node
    return sum([_absent(call.db, call.named_keys(), held) for call in calls])


def _absent(db: Database, keys: list[bytes], held: HeldKeys) -> int:
    """A key that has expired in transit is still ours: its old value would replace a write at the target."""
    return sum([1 for key in keys if not db.exists(key) and not held.is_in_transit(db.index, key)])


def refusal_in_script(refusal: ReplyError) -> ReplyError:
    """The error for a script, which cannot be redirected while it runs."""
    if refusal.message == ONLY_READS:
        return error(b"Script attempted to execute a write command while the cluster is down and readonly")
    if refusal.code() == b"CLUSTERDOWN" and refusal.message != NOT_SERVED:
        return error(b"Script attempted to execute a command while the cluster is down")
    cause = b": slots are being handed over" if refusal.message.startswith(b"TRYAGAIN Slots") else b""
    return error(b"Script attempted to access a non local key in a cluster node" + cause)


def try_again() -> ReplyError:
    return ReplyError(b"TRYAGAIN Multiple keys request during rehashing of slot")


def read_from_replica(session: Session, allowed: bool) -> None:
    """Allow reads from a replica or not (READONLY, READWRITE)."""
    session.reads_replica = allowed
    session.asking = False
    if allowed:
        session.gates |= GATE_SLOT_READS
    else:
        session.gates &= ~GATE_SLOT_READS


def _keeps_asking(session: Session, command: Command) -> bool:
    """Whether ASKING still holds after this command: if it precedes MULTI, it covers the whole transaction."""
    if session.gates & GATE_MULTI:
        return command.full_name not in (b"exec", b"discard")
    return command.full_name in (b"asking", b"multi")


def ask_once(session: Session) -> None:
    """ASKING: allow the next command to use a slot that is being imported."""
    session.asking = True
    session.gates |= GATE_SLOT_READS
