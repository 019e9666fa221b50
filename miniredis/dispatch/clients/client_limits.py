"""Limits on the memory and the idle time of clients.

Unsent output counts against the limit of the client's class (`client-output-buffer-limit`): above the hard limit the
client is disconnected at once, above the soft limit after some seconds.  A request and the commands queued
before it count against `client-query-buffer-limit`.  Above `maxmemory-clients` the largest clients are disconnected.
`timeout` disconnects idle normal clients.
"""

from typing import Final

from miniredis.config.config import Config
from miniredis.dispatch.clients.clients import ClientTable, describe, memory_of, output_bytes
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.environment import EngineLog, TimeSource
from miniredis.dispatch.problems import ProblemKind, Problems
from miniredis.dispatch.stats.statistics import ServerStatistics
from miniredis.resp.decoder import BIG_ARGUMENT

NORMAL: Final = 0
REPLICA: Final = 1
PUBSUB: Final = 2

#: Minimum number of clients checked in one round; every client is checked once a second.
MIN_CHECKED: Final = 256
#: The first bytes of a reply do not count before it is sent, like those in the fixed buffer that Redis gives a client.
FREE_REPLY_BYTES: Final = 16 * 1024
#: Of a reply above this size, nearly all counts as unsent anyway after the first attempt to send it.
LONG_REPLY_BYTES: Final = 16 * 1024 * 1024
#: The hard limit of unsent output before AUTH: anyone could otherwise fill the memory with errors.
UNAUTHENTICATED_BYTES: Final = 64 * 1024
#: Bytes to read behind a command that waits for the server: of each client, and beyond that of all together.  The rest
#: of a pipeline stays with its sender, where it is lost if that closes without reading its replies.
READ_AHEAD_BYTES: Final = 256 * 1024
ALL_READ_AHEAD_BYTES: Final = 16 * 1024 * 1024

#: The subject is the directive whose limit was exceeded.
CLOSED_AT_LIMIT: Final = ProblemKind(
    "clients_closed_at_limit",
    "At loglevel notice the log names each client. Raise that limit, or let clients send less and read sooner.",
    expiry_ms=60_000,
    directives=("client-output-buffer-limit", "client-query-buffer-limit", "maxmemory-clients"),
)


class ClientLimits:
    """The client limits of one server; 0 means no limit."""

    def __init__(
        self,
        clients: ClientTable,
        config: Config,
        stats: ServerStatistics,
        time: TimeSource,
        log: EngineLog,
        problems: Problems,
    ) -> None:
        self._clients = clients
        self._config = config
        self._stats = stats
        self._time = time
        self._log = log
        self._problems = problems
        #: (hard bytes, soft bytes, soft seconds) of normal clients, replicas and subscribers.
        self.output: list[tuple[int, int, int]] = [(0, 0, 0), (0, 0, 0), (0, 0, 0)]
        self.query_bytes: int = 1 << 30
        self.timeout_s: int = 0
        #: Whether a hard limit is so low that `reply_exceeded` must be called before output is sent.
        self.checks_replies = False
        self._is_eviction_due = False
        clients.memory.on_excess = self._evict_soon
        #: Clients that are still to be checked in this second.
        self._unchecked: list[Session] = []
        self._at_once: int = MIN_CHECKED

    def set_output(self, output: list[tuple[int, int, int]]) -> None:
        self.output = output
        self.checks_replies = output[NORMAL][0] > 0 or 0 < output[PUBSUB][0] < LONG_REPLY_BYTES

    def reply_exceeded(self, session: Session) -> bool:
        """Whether the output that is about to be sent exceeds the hard limit, however much the kernel would take."""
        size = output_bytes(session) - FREE_REPLY_BYTES
        hard = self.output[PUBSUB if session.subscriptions() > 0 else NORMAL][0]
        return 0 < hard <= size and not session.is_replica and self.output_exceeded(session, size)

    def recount(self, session: Session) -> None:
        """Count a client's buffers again, after they have grown or shrunk."""
        memory_of(session, self._clients)

    def output_exceeded(self, session: Session, unsent: int) -> bool:
        """Whether a client with `unsent` bytes of output exceeds its limit; if so, log it."""
        if session.gives_slots:  # the migration sends no more until this is read
            return False
        kind = REPLICA if session.is_replica else PUBSUB if session.subscriptions() > 0 else NORMAL
        hard, soft, soft_s = self.output[kind]
        if kind == REPLICA and hard > 0:
            # A smaller limit would disconnect replicas during partial resynchronisation, which sends up to the whole
            # backlog.
            hard = max(hard, self._config.int("repl-backlog-size"))
        if not session.decoder.authenticated:
            hard = min(hard, UNAUTHENTICATED_BYTES) if hard > 0 else UNAUTHENTICATED_BYTES
        self.recount(session)
        now_ms = self._clients.keyspace.clock.steady_ms
        is_over = 0 < hard <= unsent
        if soft == 0 or unsent < soft:
            session.over_soft_since_ms = -1
        elif session.over_soft_since_ms < 0:
            session.over_soft_since_ms = now_ms
        elif now_ms - session.over_soft_since_ms > soft_s * 1000:
            is_over = True
        if is_over:
            self._stats.counters.output_limit_disconnections += 1
            self._log_disconnection("overcoming of output buffer limits", "client-output-buffer-limit", session)
        return is_over

    def query_exceeded(self, session: Session, complete: int = 0) -> bool:
        """Whether a client must be disconnected for the size of its requests; if so, log it.

        `complete` is the size of a request that has left the decoder and is about to run.
        """
        if not session.has_limits():
            return False
        # Counting visits all unsent replies, so not each line of an inline pipeline is a reason for it.
        if not (0 < complete < BIG_ARGUMENT and session.out) or session.decoder.is_idle():
            self.recount(session)
        if complete + session.decoder.pending_bytes() + session.queued_bytes > self.query_bytes:
            self._stats.counters.query_limit_disconnections += 1
            self._log_disconnection("reaching the max query buffer length", "client-query-buffer-limit", session)
            return True
        memory = self._clients.memory
        # Redis takes the memory for a big argument when it is announced, and so evicts its sender at that time.
        coming = complete + session.decoder.awaited_bytes()
        if 0 < memory.limit < memory.total + coming:
            self._evict(session, coming)
            return session.closing
        return False

    def has_read_enough(self, session: Session) -> bool:
        """Whether the further requests of a waiting client should stay unread, before they evict keys or clients."""
        pending = session.decoder.pending_bytes()
        if pending < READ_AHEAD_BYTES:
            return False
        memory = self._clients.memory
        limits = (ALL_READ_AHEAD_BYTES, self.query_bytes // 4, memory.limit // 4, self._config.int("maxmemory") // 100)
        return max(pending, memory.total) >= min(limit for limit in limits if limit > 0)

    def admit(self, session: Session, request_bytes: int) -> bool:
        """Whether a complete request of this size may run; if not, disconnect the client."""
        if not self.query_exceeded(session, request_bytes):
            return True
        self._disconnect(session)
        return False

    def _log_disconnection(self, why: str, directive: str, session: Session) -> None:
        text = describe(session, self._clients).decode("utf-8", "replace")
        self._log("notice", f"Client {text} closed for {why}.")
        if session.decoder.authenticated:  # anybody can exceed the limits that hold before AUTH
            self._problems.enter(CLOSED_AT_LIMIT, directive, f"Clients were closed for {why}")

    def check_clients(self) -> None:
        """Disconnect clients that were idle, or above a soft limit, for too long; called periodically.

        Each call checks only a part of many clients, so that thousands of idle ones do not delay the others.
        """
        now_ms = self._clients.keyspace.clock.steady_ms
        if not self._unchecked:
            self._unchecked = list(self._clients.sessions.values())
            self._at_once = max(MIN_CHECKED, len(self._unchecked) // self._config.int("hz") + 1)
        looked_at = self._unchecked[-self._at_once :]
        del self._unchecked[-self._at_once :]
        for session in looked_at:
            if session.id not in self._clients.sessions:
                continue
            self.recount(session)
            unsent = session.connection.unsent_bytes()
            # The replication feed checks replicas itself, since it has more output to count.
            if unsent > 0 and not session.is_replica and self.output_exceeded(session, unsent):
                self._disconnect(session)
            elif session.queued_bytes > self.query_bytes:
                self.admit(session, 0)
            elif (
                0 < self.timeout_s * 1000 < now_ms - session.active_ms
                and session.has_limits()
                and not (session.is_replica or session.waiting is not None)
                and session.subscriptions() == 0
            ):
                self._log("verbose", "Closing idle client")
                self._disconnect(session)
        self._evict_if_exceeded()

    def evict_now(self, caller: Session) -> None:
        """Meet `maxmemory-clients` within the caller's command; the caller gets its reply in any case."""
        self._evict(None, 0, caller)

    def _evict_soon(self) -> None:
        """Evict clients after the running command, which may be using them."""
        if not self._is_eviction_due:
            self._is_eviction_due = True
            self._time.call_later(0, self._evict_if_exceeded)

    def _evict_if_exceeded(self) -> None:
        self._is_eviction_due = False
        if self._clients.memory.is_exceeded():
            self._evict(None, 0)

    def _evict(self, sender: Session | None, request_bytes: int, caller: Session | None = None) -> None:
        """Disconnect the largest clients until the rest is below `maxmemory-clients`; `sender` has a request more."""
        costs: list[tuple[int, Session]] = []
        total = 0
        for session in self._clients.sessions.values():
            if session.all_memory is not None and session.has_limits() and not session.is_replica:
                cost = memory_of(session, self._clients) + (request_bytes if session is sender else 0)
                total += cost
                if not session.no_evict:
                    costs.append((cost, session))
        costs.sort(key=lambda entry: entry[0])
        while costs and total > self._clients.memory.limit:
            cost, session = costs.pop()
            total -= cost
            session.join_memory(None)  # some transports close only in a later turn
            self._stats.counters.evicted_clients += 1
            text = describe(session, self._clients).decode("utf-8", "replace")
            self._log("notice", f"Evicting client: {text}")
            self._problems.enter(CLOSED_AT_LIMIT, "maxmemory-clients", "Clients were evicted for their memory")
            if session is caller:
                session.close_after_output()
            else:
                self._disconnect(session)

    def _disconnect(self, session: Session) -> None:
        session.closing = True
        session.connection.close(abort=True)
