"""The answers of replication to the periodic check (app/checklist.py).  The other modules only note facts."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from miniredis.dispatch.problems import Finding
from miniredis.dispatch.roles import FailoverState, ReplicaState
from miniredis.replication import problems as kinds
from miniredis.replication.connection import LinkState
from miniredis.replication.logins import Peer, Purpose
from miniredis.replication.replication import TORN_CAUSE, ServerReplication

#: A server answers the commands of a handshake at once, and a replica acknowledges once a second.
HANDSHAKE_PATIENCE_MS: Final = 3000
ACK_PATIENCE_MS: Final = 5000
#: A full cache stays near its limit, and a replica counts other buffers than its primary: it may pass it by this part.
LIMIT_SLACK_PART: Final = 8
#: Sentinels subscribe to this channel on each server that they watch.
SENTINEL_CHANNEL: Final = b"__sentinel__:hello"


class ReplicationHealth:
    def __init__(self, replication: ServerReplication) -> None:
        self.replication = replication
        self.engine = replication.engine
        self.link = replication.primary_link

    # -- as a replica

    def does_it_follow_its_primary(self) -> Iterator[Finding]:
        link, config, address = self.link, self.engine.config, self.link.address()
        if link.state == LinkState.IDLE:
            return
        if link.stoppage:
            yield Finding(kinds.REPLICATION_STOPPED, address, *link.stoppage)
        if link.sync_failure:
            yield Finding(kinds.FULL_SYNC, address, *link.sync_failure)
        silent_ms = link.silent_ms(link.state_since_ms)
        if link.state == LinkState.CONNECTING and silent_ms > HANDSHAKE_PATIENCE_MS:
            yield Finding(kinds.PRIMARY_LINK, address, "The attempt to connect gets no answer")
        elif link.state == LinkState.HANDSHAKE and silent_ms > HANDSHAKE_PATIENCE_MS:
            remedy = f"See whether that server hangs.  {kinds.TLS_REMEDY.format('tls-replication')}"
            yield Finding(kinds.PRIMARY_LINK, address, "The primary accepts the connection, but is silent", remedy)
        elif link.state != LinkState.CONNECT and silent_ms > 1000 * max(
            config.int("repl-timeout") / 3, 2 * config.int("repl-ping-replica-period")
        ):
            yield Finding(kinds.PRIMARY_LINK, address, "The primary is silent", kinds.SILENCE_REMEDY)
        elif link.failure:
            yield Finding(kinds.PRIMARY_LINK, address, *link.failure)
        if link.timeouts > 1 and config.int("repl-timeout") <= link.short_timeout_s:
            cause = "The link times out again and again: the primary is silent for longer than repl-timeout"
            remedy = "Set repl-timeout here well above repl-ping-replica-period of the primary."
            yield Finding(kinds.REPLICA_MISMATCH, "repl-timeout", cause, remedy)

    def is_its_data_whole(self) -> Iterator[Finding]:
        if self.engine.storage.is_torn:
            yield Finding(kinds.TORN_DATA, "", TORN_CAUSE)
        if self.engine.memory_limit.has_evicted_as_replica:
            remedy = f"Raise maxmemory, or set replica-ignore-maxmemory yes.  {kinds.REPLICA_DIFFERS.remedy}"
            yield Finding(kinds.REPLICA_DIFFERS, "evictions", "This replica has evicted keys of its primary", remedy)

    def does_its_data_fit_its_limit(self) -> Iterator[Finding]:
        if self.engine.role.is_replica and (name := self.engine.memory_limit.far_exceeded(LIMIT_SLACK_PART)):
            cause = f"This replica has more data than its {name} allows. As a primary it would evict or refuse writes"
            yield Finding(kinds.OVER_LIMIT, name, cause, f"Raise {name} here to that of the primary.")

    def does_it_match_its_primary(self, facts: dict[str, str]) -> Iterator[Finding]:
        """`facts`: what the primary has said of itself in the last trial."""
        if not facts:
            return
        ours = self.replication.facts()
        if facts.get("link") == "down":
            cause = "The primary is itself a replica, and has lost its own primary"
            yield Finding(kinds.PRIMARY_LINK, self.link.address(), cause, kinds.CHAIN_REMEDY)
        if facts.get("databases", "").isdigit() and int(facts["databases"]) > int(ours["databases"]):
            cause = (
                f"The primary has {facts['databases']} databases. A write to one that is missing here stops the link"
            )
            remedy = f"Restart this replica with databases {facts['databases']}."
            yield Finding(kinds.REPLICA_MISMATCH, "databases", cause, remedy)
        if missing := sorted(set(facts.get("modules", "").split(",")) - {"", *ours["modules"].split(",")}):
            cause = f"The primary has the modules {' and '.join(missing)}. Their first write stops the link"
            remedy = "Load them here too, by loadmodule or MODULE LOAD."
            yield Finding(kinds.REPLICA_MISMATCH, "modules", cause, remedy)

    # -- as a primary

    def does_each_replica_acknowledge(self) -> Iterator[Finding]:
        now_ms = self.replication.primary.now_ms()
        for replica in self.replication.primary.replicas:
            if replica.state != ReplicaState.ONLINE or replica.is_plain or replica.member_id:
                continue  # a group reports its own members
            if now_ms - replica.heard_ms > ACK_PATIENCE_MS:
                yield Finding(
                    kinds.NOT_ACKNOWLEDGING, replica.name(), "This replica is silent, so WAIT cannot count it"
                )
            elif not self.replication.may_run(replica.session, [b"REPLCONF", b"ACK", b"0"]):
                cause = "The user of this replica may not run REPLCONF, so WAIT and sentinels cannot count it"
                remedy = "Allow that user +replconf with ACL SETUSER."
                yield Finding(kinds.NOT_ACKNOWLEDGING, replica.name(), cause, remedy)

    def are_writes_accepted(self) -> Iterator[Finding]:
        if self.replication.primary.lacks_replicas():
            cause = f"Writes are refused: fewer than {self.engine.config.int('min-replicas-to-write')} replicas answer"
            yield Finding(kinds.TOO_FEW_REPLICAS, "", cause)
        state = self.replication.failover.state
        if state != FailoverState.NONE:
            is_handed_over = state == FailoverState.IN_PROGRESS
            awaited = f"{self.link.address()} to take over" if is_handed_over else "a replica to catch up"
            yield Finding(kinds.FAILOVER_WAITS, "", f"Writes are paused: FAILOVER waits for {awaited}")

    def is_its_group_complete(self) -> Iterator[Finding]:
        if self.replication.group is not None:
            for kind, cause in self.replication.group.concerns():
                if cause:
                    yield Finding(kind, "", cause)

    # -- for the trials of logins

    def peers(self) -> Iterator[Peer]:
        """The cluster names its own nodes, and a min-sync-replicas group tries its own members."""
        engine, config = self.engine, self.engine.config
        if self.link.is_up():
            yield Peer(Purpose.PRIMARY, self.link.host, self.link.port)
        if self.replication.group is not None or engine.role.mode != b"standalone":
            return
        host, port = config.string("replica-announce-ip"), config.int("replica-announce-port")
        if self.link.is_up() and (host or port) and config.flag("replica-announced"):
            own_host, own_port = self.link.announced_address()
            yield Peer(Purpose.SELF, own_host, own_port, self.replication.facts()["run"])
        # Without sentinels no failover is foreseen, and the primary need not be able to reach its replicas.
        if not engine.role.is_replica and SENTINEL_CHANNEL in engine.pubsub.channels:
            for replica in self.replication.primary.replicas:
                if replica.has_acked and 0 < replica.announced_port < 1 << 16:
                    yield Peer(Purpose.SUCCESSOR, replica.host().decode("utf-8", "replace"), replica.announced_port)
