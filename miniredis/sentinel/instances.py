"""Records about monitored servers: primaries, replicas, other sentinels and the connections to them.

watch.py, quorum.py and failover.py change them.  All times are those of `SentinelService.now_ms`; 0 means never.  Names
in replies, events and the configuration are Redis's.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Final, Protocol

from miniredis.resp.errors import ReplyError

#: No replication offset is higher.
MAX_OFFSET: Final = 2**63 - 1
#: The words of an error for a command that the user may not run, or that has another name.
_REFUSALS: Final = ("NOPERM", "ERR unknown command")
#: Commands whose first argument belongs to their name.
_CONTAINERS: Final = (b"CONFIG", b"CLIENT", b"SENTINEL")
#: The commands of a promotion.
_OF_PROMOTION: Final = frozenset(["INFO", "MULTI", "SLAVEOF", "CONFIG REWRITE", "CLIENT KILL", "EXEC"])
#: The commands that are sent or rehearsed regularly, so that the end of a refusal shows.
_REPEATED: Final = _OF_PROMOTION | {"PUBLISH", "SUBSCRIBE", "SENTINEL IS-MASTER-DOWN-BY-ADDR"}


class Role(StrEnum):
    PRIMARY = "master"
    REPLICA = "slave"
    SENTINEL = "sentinel"


class FailoverStep(StrEnum):
    """The state of a primary's failover."""

    NONE = "none"
    WAIT_START = "wait_start"
    SELECT_REPLICA = "select_slave"
    FENCE = "fence_slaves"
    SEND_PROMOTION = "send_slaveof_noone"
    WAIT_PROMOTION = "wait_promotion"
    RECONFIGURE = "reconf_slaves"
    UPDATE_CONFIG = "update_config"


class Reconfiguration(StrEnum):
    """How far a replica follows the new primary during a failover; INFO and SENTINEL REPLICAS show these flags."""

    NONE = ""
    SENT = "reconf_sent"
    IN_PROGRESS = "reconf_inprog"
    DONE = "reconf_done"


#: Gets the value of a reply: bytes, int, None, a list or `ReplyError`.  Not called if the connection ends first.
type OnReply = Callable[[object], None]


class Channel(Protocol):
    """A connection that is open or being opened; until it is open, commands are queued."""

    def send(self, argv: list[bytes], on_reply: OnReply) -> None: ...

    def local_host(self) -> str:
        """The local address of the connection; empty until it is open."""
        ...

    def close(self) -> None: ...


def error_text(reply: ReplyError) -> str:
    """The text of an error without the arguments that it repeats, which may be a password."""
    return reply.message.partition(b", with args")[0][:200].decode("utf-8", "replace")


class Address:
    """The address of a server: the host as configured, and its IP address."""

    __slots__ = ("host", "ip", "port")

    def __init__(self, host: str, port: int, ip: str = "") -> None:
        self.host = host
        self.port = port
        self.ip = ip or host

    def is_same(self, other: Address) -> bool:
        return self.port == other.port and (self.ip == other.ip or self.host == other.host)

    def is_at(self, host: str, port: int) -> bool:
        return self.port == port and host in (self.host, self.ip)


class InstanceLink:
    """The connections to a server, one for commands and one for subscriptions, with times of the last contact.

    If another sentinel monitors several of our primaries, they share one link: `owners`.
    """

    def __init__(self, now_ms: int) -> None:
        self.owners: list[Instance] = []
        self.commands: Channel | None = None
        self.subscription: Channel | None = None
        self.is_open = False  # the command connection is open, AUTH and CLIENT SETNAME included
        self.pending: int = 0  # commands without a reply
        self.commands_since_ms: int = 0
        self.subscription_since_ms: int = 0
        self.heard_subscription_ms: int = 0
        self.tried_ms: int = 0
        #: Time of the last good reply to PING.
        self.available_ms: int = now_ms
        #: Time of the oldest PING without a reply; 0: none.
        self.unanswered_since_ms: int = now_ms
        self.pinged_ms: int = 0
        self.answered_ms: int = now_ms  # time of the last reply to PING, even an error
        #: Whether the command connection has had a good reply to PING.
        self.has_answered = False
        #: When the server has last closed such a connection.
        self.closed_ms: int = 0
        #: Why there has been no good reply to PING since the last one; empty until an attempt has failed.
        self.failure = ""
        #: Why the connection of the last rehearsal has failed; empty if it has logged in.
        self.login_failure = ""
        #: No rehearsal opens a connection before this time.
        self.next_login_ms: int = 0
        #: The errors for commands that the server refuses, by their names.
        self.refusals: dict[str, str] = {}
        #: Why the certificate of the server would be refused at its announced address; empty if it would not.
        self.address_refusal = ""
        #: Of a sentinel: it reports that it cannot take part in a failover.
        self.is_disabled = False
        #: Of a sentinel: the connection on which it has refused INFO.
        self.without_info: Channel | None = None
        #: The connection of a running rehearsal (rehearsal.py), and when the last one began.
        self.rehearsal: Channel | None = None
        self.rehearsed_ms: int = 0

    def note_reply(self, argv: list[bytes], reply: object) -> None:
        """Note whether the server refuses this command."""
        name = b" ".join(argv[: 2 if argv[0] in _CONTAINERS else 1]).decode().upper()
        text = error_text(reply) if isinstance(reply, ReplyError) else ""
        if name in _REPEATED and any(words in text for words in _REFUSALS):
            self.refusals[name] = text
        elif not text:
            self.refusals.pop(name, None)

    def refuses_promotion(self) -> bool:
        """Whether the server has refused a command that a promotion needs.

        One refused command aborts the transaction.  Without MULTI there is none, and SLAVEOF runs alone.
        """
        needed = {"INFO", "SLAVEOF"} if "MULTI" in self.refusals else _OF_PROMOTION
        return not needed.isdisjoint(self.refusals)

    def is_broken(self, kind: Role) -> bool:
        """Whether a needed connection is missing."""
        return self.commands is None or (kind != Role.SENTINEL and self.subscription is None)


class MonitorSettings:
    """The settings of each primary."""

    def __init__(self, quorum: int, down_after_ms: int, failover_timeout_ms: int) -> None:
        self.quorum = quorum
        self.down_after_ms = down_after_ms
        self.failover_timeout_ms = failover_timeout_ms
        self.parallel_syncs: int = 1
        self.user = b""
        self.password = b""
        self.notification_script = b""
        self.reconfiguration_script = b""
        self.renamed: dict[bytes, bytes] = {}
        #: How long a restarted primary may load its data before it counts as down; 0: no limit.
        self.reboot_down_after_ms: int = 0


@dataclass
class SyncFacts:
    """What the last INFO of a server says about min-sync-replicas."""

    #: 0 if the directive is off or unknown.
    needed: int = 0
    #: Whether it belongs to a group, and whether it is the confirmed primary there.
    is_member: bool = False
    is_leading: bool = False
    is_witness: bool = True
    #: The name of its group; empty if it has none.
    group: bytes = b""
    members: frozenset[str] = frozenset()
    replication_id: bytes = b""

    def takes_part(self) -> bool:
        return self.needed > 0 and self.is_member

    def is_witness_of(self, primary: SyncFacts) -> bool:
        return self.is_witness and (self.group == primary.group or b"" in (self.group, primary.group))


@dataclass
class Fence:
    """The replicas that were fenced in one failover; the offset of each that has answered, -1 if it is no witness."""

    replicas: list[Instance]
    offsets: dict[Instance, int] = field(default_factory=dict)


class Instance:
    """A monitored server.  `primary` is None for a primary."""

    def __init__(
        self,
        kind: Role,
        name: str,
        address: Address,
        primary: Instance | None,
        settings: MonitorSettings,
        link: InstanceLink,
    ) -> None:
        now_ms = link.available_ms
        self.kind = kind
        self.name = name
        self.address = address
        self.primary = primary
        self.settings = settings
        self.link = link
        link.owners.append(self)
        self.run_id = b""
        self.config_epoch: int = 0
        #: For a sentinel: the config epoch and the address of the primary in its last hello.
        self.announced = (0, "", 0)
        self.published_ms: int = now_ms
        self.hello_ms: int = now_ms
        #: Start of the subjectively and, for a primary, objectively down states; 0: not down.
        self.down_since_ms: int = 0
        self.agreed_down_since_ms: int = 0
        #: The last time at which it was subjectively down.
        self.was_down_ms: int = 0
        self.script_kill_sent = False
        # Results of INFO.
        self.info = b""
        self.info_ms: int = 0
        self.asked_info_ms: int = 0
        self.reported_role = kind
        self.reported_role_ms: int = now_ms
        self.rebooted_ms: int = 0
        self.sync = SyncFacts()
        #: Of a primary: it has a replica that has not told its port.
        self.has_nameless_replica = False
        # Of a sentinel: its opinion about the primary, and its vote.
        self.thinks_down = False
        self.asked_reply_ms: int = 0
        # Of a primary: our vote; of a sentinel: its vote.
        self.leader = b""
        self.leader_epoch: int = 0
        self.replicas: dict[str, Instance] = {}
        self.sentinels: dict[str, Instance] = {}
        self.failover_state = FailoverStep.NONE
        self.failover_epoch: int = 0
        self.failover_started_ms: int = 0
        self.failover_changed_ms: int = 0
        self.failover_delay_logged: int = 0
        #: The event with which the last failover was aborted, since the primary has been down.
        self.last_abort = ""
        self.is_forced = False
        #: The primary itself hands over to the replica, see coordinated.py.
        self.is_coordinated = False
        self.promoted: Instance | None = None
        self.fence: Fence | None = None
        #: When the promoted replica was last asked to take over.
        self.promotion_asked_ms: int = 0
        # Of a replica.
        self.primary_host = ""
        self.primary_port: int = 0
        self.primary_link_up = False
        self.primary_link_down_ms: int = 0
        self.priority: int = 100
        self.offset: int = 0
        self.is_announced = True
        self.reports_no_data = False
        #: As `Information.origin`.
        self.origin: bytes | None = None
        #: As in `Information`.
        self.synced_id = b""
        self.loaded_offset: int = 0
        self.has_led = self.is_copy = False
        #: Whether it has been a primary or linked to another server since it was last linked to its present primary.
        self.has_strayed = False
        #: As `Information.histories`.  Of a primary: all that it has had, also before restarts and failovers.
        self.histories: set[bytes] = set()
        #: It was found during a full sync, which it has not finished: its data may be that of another primary.
        self.is_new = False
        #: Of a primary: the origins of the data that it has served, also before restarts and failovers.  Its replicas
        #: tell them too, so they are known even if the primary has ended before it was asked.
        self.origins: set[bytes] = set()
        #: The later ones of these that no replica has copied, such as that of a wrong volume.
        self.unshared_origins: set[bytes] = set()
        #: Of a primary: the addresses at which this sentinel has seen its data.  They outlast failovers.
        self.holders: set[str] = set()
        #: The number of its keys; None before the first INFO.
        self.keys: int | None = None
        self.is_loading = False
        #: Whether CLIENT PAUSE holds its writes.
        self.is_paused = False
        #: Whether it has restarted since it was last in step.
        self.has_restarted = False
        #: Whether it has restarted from a log, after it was in step until the primary ended.
        self.has_outlived_primary = False
        #: It has given up its offset, as when a Redis deletes its keys for a full sync.
        self.has_lost_stream = False
        #: Whether its link to the primary has been up since its start, so that its data has come from there.
        self.was_in_step = False
        #: Whether the primary had keys at its last INFO, but did not list this replica as online.
        self.has_missed_keys = False
        #: Likewise whether the primary had none, with the data of this replica: any keys here have been deleted there.
        self.has_missed_flush = False
        #: Whether this primary has ever listed it as online, with an acknowledged offset, or its record says so.
        self.was_online = False
        #: Whether it was known before the last failover, and whether it lacked stored writes then already.
        self.is_inherited = self.lacks_earlier_writes = False
        #: Whether it has shown an origin, and has not been in step without one since, as with the files of a Redis.
        self.had_origin = False
        #: As `Information.offsets`: at its last INFO, and at the last one at which it was in step.
        self.offsets: dict[bytes, int] = {}
        self.reached: dict[bytes, int] = {}
        #: Of a primary: its count of writes.  For its replication IDs: an offset after which its log has got one.
        self.changes: int = 0
        self.logged_after: dict[bytes, int] = {}
        #: Of a primary: whether it was seen to get a write, and to keep files besides.
        self.has_written = self.has_stored = False
        #: Of a primary: whether it has reported a write since its promotion, and keeps files.
        self.has_told_write = False
        #: Of a primary: the replication IDs that it has shown since the last failover.
        self.own_ids: set[bytes] = set()
        #: Of a primary: its files have a write that its predecessor would delete.  The sentinel saves this.
        self.keeps_writes = False
        #: Of a primary: it has such a write at least in memory, and would save it when it stops.
        self.would_keep_writes = False
        self.is_over_limit = self.differs = False
        self.primary_changed_ms: int = now_ms
        #: The server outside of the group from which this sentinel has last ordered it back, and when.
        self.recalled_from = ("", 0)
        self.recalled_ms: int = 0
        self.reconf = Reconfiguration.NONE
        self.reconf_sent_ms: int = 0
        #: It was the primary before the last failover and has not reported another role since.
        self.was_primary = False

    @property
    def is_down(self) -> bool:
        return self.down_since_ms > 0

    @property
    def is_agreed_down(self) -> bool:
        return self.agreed_down_since_ms > 0

    @property
    def in_failover(self) -> bool:
        return self.failover_state != FailoverStep.NONE

    @property
    def is_promoted(self) -> bool:
        return self.primary is not None and self.primary.promoted is self

    @property
    def is_connected(self) -> bool:
        return not self.link.is_broken(self.kind)

    def follows_primary(self) -> bool:
        """Whether this server reports that it is a replica of the watched primary."""
        is_replica, primary = self.reported_role == Role.REPLICA, self.primary
        return is_replica and primary is not None and primary.address.is_at(self.primary_host, self.primary_port)

    def has_other_origin(self, *, is_sure: bool) -> bool:
        """Whether its data has none of the primary's origins.  That is not sure if an origin is empty, as of Redis."""
        origins = self.primary.origins if self.primary is not None else set()
        if self.origin is None or not origins or self.origin in origins:
            return False
        return not is_sure or (self.origin != b"" and b"" not in origins)

    def lacks_data(self) -> bool:
        """Whether this replica has never had the data of its primary; it may have that of another server.

        Another origin alone proves nothing: the primary may have restarted empty, and this may be the only copy.  It
        does if the sentinel has seen this replica with the right data before, or if the primary has given that data up
        before any replica had it.
        """
        primary = self.primary
        if primary is not None and self.origin in primary.unshared_origins and self.origin != primary.origin:
            return True
        is_swapped = primary is not None and self.name in primary.holders and not self.was_in_step
        is_stranger = self.is_new or is_swapped or not self.follows_primary()
        is_sure = not (is_swapped and self.origin)  # a copy of data without an origin would have none
        return self.reports_no_data or (is_stranger and self.has_other_origin(is_sure=is_sure))

    def may_lack_keys(self) -> bool:
        """Whether this replica is empty and has not been in step, while another server of the group may have keys.

        The record cannot tell: its files may be older than the first key, or it may have been emptied while it was
        away.  Only a replica that is known to be behind this one does not count.
        """
        primary = self.primary
        if primary is None or self.was_in_step or self.keys != 0:
            return False
        for each in primary.replicas.values():
            is_away, is_same_data = not each.is_connected or each.is_down, self.origin and each.origin == self.origin
            if is_away and self.has_outlived_primary and (each.keys == 0 or is_same_data):
                continue  # it has had no later write, and its last count of keys may be seconds old
            may_have_keys = each.is_loading or ((each.keys != 0 or is_away) and not each.lacks_data())
            if each is not self and may_have_keys and not (each.has_missed_flush or each.is_behind(self)):
                return True
        # The primary's last INFO may be older than its last flush, so that counts only against a replica that has left.
        has_left = self.has_strayed or self.has_lost_stream or not (self.follows_primary() or self.has_restarted)
        has_left |= self.name in primary.holders and self.has_other_origin(is_sure=False)
        return self.has_missed_keys or (has_left and primary.keys != 0)

    def has_earlier_data(self) -> bool:
        """Whether it has come back with data of the group that the primary has lost.  One that loads does not tell."""
        primary = self.primary
        if primary is None or primary.is_loading or self.was_in_step or not (self.is_copy or self.has_led):
            return False
        return bool(self.origin and primary.origin) and self.origin != primary.origin

    def has_lost_writes(self) -> bool:
        """Whether this replica has come back with files that lack writes in those of the primary.

        One that has never been in step with this primary, as its predecessor, lacks them all.  For the others, a lower
        offset alone does not show it, since pings and hellos count in that too.  A primary without files may come back
        with less still.  A member of the primary's synchronous group fetches what it lacks.
        """
        if self.primary is None or self.was_in_step or (self.sync.takes_part() and self.primary.sync.needed):
            return False
        if self.has_earlier_data():
            return False  # the writes have gone to other data
        if not (self.reached or self.was_online):
            is_at_stake = self.primary.keeps_writes or (self.primary.would_keep_writes and self.follows_primary())
            may_be_behind = self.has_led and is_at_stake
            # Without a record, a replica may have been in step before this sentinel started.
            may_be_behind |= self.primary.has_told_write and (self.origin is not None or self.is_inherited)
            return self.primary.has_stored or self.lacks_earlier_writes or may_be_behind
        logged_after = self.primary.logged_after
        known = [(history, offset) for history, offset in self.offsets.items() if history in logged_after]
        # It is set back also at the very end of a history, if it had gone on to the next.
        reached = self.reached if next(reversed(self.reached), None) in self.offsets else {}
        return len(known) > 0 and all(
            offset <= logged_after[history] and offset < reached.get(history, MAX_OFFSET) for history, offset in known
        )

    def has_missed_failover(self) -> bool:
        """Whether it has not followed the present primary yet, so that its offset counts writes to an earlier one."""
        return self.is_inherited and not (self.reached or self.was_online)

    def position(self) -> tuple[bytes, int]:
        """The replication ID and the offset of its data."""
        return (self.synced_id, self.loaded_offset) if self.loaded_offset else (self.sync.replication_id, self.offset)

    def is_behind(self, other: Instance) -> bool:
        """Whether it runs, and has less of the same history."""
        (history, offset), (other_history, other_offset) = self.position(), other.position()
        is_known = self.is_connected and not (self.is_down or self.is_loading) and self.info_ms > self.link.closed_ms
        return is_known and history == other_history and 1 < offset < other_offset

    def offset_beside(self, history: bytes) -> int:
        """Its offset, or that of its files if they have this replication ID or that of the primary."""
        is_comparable = self.primary is not None and self.synced_id in (history, self.primary.sync.replication_id)
        return max(self.offset, self.loaded_offset if is_comparable else 0)

    def likely_offset(self) -> int:
        """Its offset; if a restart has lost that, as Redis's from a log, the last one that was seen."""
        history = self.primary.sync.replication_id if self.primary is not None else b""
        offset = self.offset_beside(history)
        return offset if offset > 1 else self.reached.get(history, 0)

    def has_other_history(self) -> bool:
        """Whether its offset counts other writes than those of the primary.

        An unknown history alone proves nothing: a sentinel that has restarted does not know the primary's earlier ones.
        A restart from a log loses the history, so then only the origin tells.  A server that does not follow the
        primary may have got its writes from a successor.
        """
        primary = self.primary
        if primary is None or not primary.histories or self.histories & primary.histories:
            return False
        has_other_origin = self.has_other_origin(is_sure=False)
        if self.follows_primary():
            return self.has_strayed or (self.name in primary.holders and (self.offset > 1 or has_other_origin))
        return has_other_origin or (self.has_strayed and not self.origin)

    def is_alias_of(self, other: Instance) -> bool:
        """Whether the same primary answers at both addresses.  Servers of tests may share their run id."""
        is_same_history = self.reported_role == Role.PRIMARY and self.sync.replication_id == other.sync.replication_id
        return is_same_history and bool(self.run_id) and self.run_id == other.run_id

    def as_named_there(self, argv: list[bytes]) -> list[bytes]:
        """A command with the name that `sentinel rename-command` gives it."""
        renamed = self.settings.renamed.get(argv[0].lower()) if self.kind != Role.SENTINEL else None
        return argv if renamed is None else [renamed, *argv[1:]]

    def present_address(self) -> Address:
        """The address of the primary; during a failover, that of the promoted replica once it is a primary."""
        if self.promoted is not None and self.failover_state in (FailoverStep.RECONFIGURE, FailoverStep.UPDATE_CONFIG):
            return self.promoted.address
        return self.address

    def flags(self) -> str:
        """The flags that SENTINEL MASTERS, REPLICAS and SENTINELS show."""
        words: list[str] = []
        if self.is_down:
            words.append("s_down")
        if self.is_agreed_down:
            words.append("o_down")
        words.append(self.kind)
        if not self.is_connected:
            words.append("disconnected")
        if self.thinks_down:
            words.append("master_down")
        if self.in_failover:
            words.append("failover_in_progress")
        if self.is_promoted:
            words.append("promoted")
        if self.reconf:
            words.append(self.reconf)
        if self.is_forced:
            words.append("force_failover")
        if self.is_coordinated:
            words.append("coordinated_failover")
        if self.script_kill_sent:
            words.append("script_kill_sent")
        if self.rebooted_ms:
            words.append("master_reboot")
        return ",".join(words)

    def members(self) -> list[Instance]:
        """A primary with its replicas and sentinels."""
        return [self, *self.replicas.values(), *self.sentinels.values()]
