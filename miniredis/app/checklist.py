"""The periodic check of whether this server could do its job now, as the monitors of Ceph make it.

It judges by the outcome, so it also finds what no error has reported yet, and a problem ends when its cause does.  Each
question yields a finding for every "no".  The answers are in the health.py of each package, beside the state that they
read; SENTINEL CKQUORUM reads the same ones.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from miniredis.config.config import Config
from miniredis.dispatch.problems import Finding, Problem, Problems
from miniredis.replication.health import ReplicationHealth
from miniredis.replication.logins import Logins, Peer, Purpose

if TYPE_CHECKING:  # not every server imports these
    from miniredis.app.configuration.health import ConfigurationHealth
    from miniredis.cluster.health import ClusterHealth
    from miniredis.sentinel.health import SentinelHealth

PERIOD_MS: Final = 500


class Checklist:
    """The check of one server; the parts that the server lacks stay None."""

    def __init__(self, config: Config, problems: Problems) -> None:
        self._config = config
        self._problems = problems
        self.replication: ReplicationHealth | None = None
        self.logins: Logins | None = None
        self.cluster: ClusterHealth | None = None
        self.sentinel: SentinelHealth | None = None
        self.configuration: ConfigurationHealth | None = None
        self._next_ms = 0
        #: For each listed event: the values that the directives of its remedy had.
        self._settings: dict[Problem, list[bytes]] = {}

    def findings(self) -> Iterator[Finding]:
        replication, logins, cluster, sentinel = self.replication, self.logins, self.cluster, self.sentinel
        if replication is not None:
            # Does this replica hold the data of its primary, and could it go on doing so?
            facts = logins.facts_of_primary() if logins and logins.is_primary_answering() else None
            yield from replication.does_it_follow_its_primary(facts)
            yield from replication.is_its_data_whole()
            yield from replication.does_its_data_fit_its_limit(logins.facts_of_primary() if logins else {})
            # Does this primary accept writes, and do they reach its replicas?
            yield from replication.does_each_replica_acknowledge()
            yield from replication.has_each_replica_its_own_address()
            yield from replication.are_writes_accepted()
            yield from replication.is_its_group_complete()
        if replication is not None and logins is not None:
            # Would a new connection work, after a restart or a failover?
            yield from logins.would_each_login_work()
            yield from replication.does_it_match_its_primary(logins.facts_of_primary())
        if cluster is not None:
            # Does the cluster serve every key, and would it after the loss of a primary?
            yield from cluster.does_each_node_answer()
            yield from cluster.has_each_meeting_succeeded()
            yield from cluster.is_every_slot_served()
            yield from cluster.does_each_open_slot_move()
            yield from cluster.is_the_slot_record_readable()
            yield from cluster.has_a_failed_primary_been_replaced()
            yield from cluster.could_a_failover_happen()
        if sentinel is not None:
            # Could this sentinel replace each of its primaries?
            yield from sentinel.can_it_vote()
            yield from sentinel.does_each_server_obey()
            yield from sentinel.could_a_failover_happen()
            yield from sentinel.do_its_scripts_succeed()
        if self.configuration is not None:
            # Would a restart keep the role, the log and the users?
            yield from self.configuration.would_a_restart_keep_it()

    def tick(self) -> None:
        """Called several times a second."""
        now_ms = self._problems.now_ms()
        if now_ms >= self._next_ms:
            self._next_ms = now_ms + PERIOD_MS
            if self.logins is not None:
                self.logins.try_peers(self._peers())
            self.review()

    def review(self) -> None:
        self._problems.review(self.findings())
        self._end_mended_events()

    def _peers(self) -> Iterator[Peer]:
        """The servers that are thought to be up, and to which this one may have to connect."""
        if self.replication is not None:
            yield from self.replication.peers()
        if self.cluster is not None:
            for node_id, host, port, is_of_our_shard in self.cluster.peers():
                yield Peer(Purpose.SUCCESSOR if is_of_our_shard else Purpose.NODE, host, port, node_id)

    def _end_mended_events(self) -> None:
        """An event ends when the operator follows its remedy.  If that was not enough, it is entered again."""
        problems, config = self._problems, self._config
        before, self._settings = self._settings, {}
        for problem in [each for each in problems.listed() if each.kind.directives]:
            values = self._settings[problem] = [config.render(name) for name in problem.kind.directives]
            if before.get(problem, values) != values:
                problems.remove(problem.kind, problem.subject)
