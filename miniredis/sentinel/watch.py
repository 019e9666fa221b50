"""Monitoring: connections, PING, INFO and hellos, driven by a periodic tick.

    every 100 ms, for each instance:  reconnect ─▶ send INFO, PING, PUBLISH ─▶ [not in TILT] check state ─▶ act

Everything else happens when a reply or a hello arrives.
"""

from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import Status
from miniredis.sentinel import failover, quorum
from miniredis.sentinel.hello import CHANNEL, Hello, parse_hello
from miniredis.sentinel.information import Information, read_information
from miniredis.sentinel.instances import MAX_OFFSET, Address, Channel, FailoverStep, Instance, Role, error_text
from miniredis.sentinel.state import Sentinel, address_text, ignore
from miniredis.sentinel.timing import RECONNECT_SILENT_MS

#: Send nothing more while this many commands per owner of a link have no reply.
MAX_PENDING = 100
#: Publish-periods to wait before reconfiguring a replica that reports the role of a primary.
PATIENCE_PERIODS = 4
#: Publish-periods for which the last hello of a sentinel counts as its opinion.
FRESH_PERIODS = 3
#: Send INFO again if there was no reply for this long.
INFORMATION_PATIENCE_MS = 500


def tick(sentinel: Sentinel, now_ms: int) -> None:
    """Process all instances once."""
    check_tilt(sentinel, now_ms)
    for primary in list(sentinel.primaries.values()):
        for instance in primary.members():
            watch(sentinel, instance, now_ms)
        if not sentinel.in_tilt and sentinel.primaries.get(primary.name) is primary:
            decide(sentinel, primary, now_ms)


def check_tilt(sentinel: Sentinel, now_ms: int) -> None:
    """Enter TILT mode if the process was stopped, because the timeouts of that time mean nothing.

    The mode ends after `tilt-period`.
    """
    passed_ms = now_ms - sentinel.ticked_ms
    if sentinel.ticked_ms and (passed_ms < 0 or passed_ms > sentinel.timing["tilt-trigger"]):
        sentinel.in_tilt = True
        sentinel.tilt_since_ms = now_ms
        sentinel.event("warning", "+tilt", None, "#tilt mode entered")
    sentinel.ticked_ms = now_ms
    if sentinel.in_tilt and now_ms - sentinel.tilt_since_ms > sentinel.timing["tilt-period"]:
        sentinel.in_tilt = False
        sentinel.event("warning", "-tilt", None, "#tilt mode exited")


def watch(sentinel: Sentinel, instance: Instance, now_ms: int) -> None:
    """Reconnect, send due commands and check the subjectively down state of one instance."""
    drop_silent_links(sentinel, instance, now_ms)
    reconnect(sentinel, instance, now_ms)
    ask(sentinel, instance, now_ms)
    if not sentinel.in_tilt:
        quorum.check_subjectively_down(sentinel, instance, now_ms)


def decide(sentinel: Sentinel, primary: Instance, now_ms: int) -> None:
    """Check whether a primary is objectively down, and run its failover."""
    quorum.check_objectively_down(sentinel, primary, now_ms)
    began = failover.start_if_needed(sentinel, primary, now_ms)
    if began:
        sentinel.save()
        quorum.ask_others(sentinel, primary, now_ms, at_once=True)
    failover.proceed(sentinel, primary, now_ms)
    quorum.ask_others(sentinel, primary, now_ms, at_once=False)


# -- links


def drop_silent_links(sentinel: Sentinel, instance: Instance, now_ms: int) -> None:
    """Close connections without a timely reply, so that new ones are opened.

    If the instance is down this happens sooner than in Redis: after a partition, the next TCP retransmission of an old
    connection can be many seconds away.
    """
    link = instance.link
    down_after_ms = instance.settings.down_after_ms
    patience_ms = sentinel.timing["min-link-reconnect-period"]
    if not link.is_open:
        patience_ms = RECONNECT_SILENT_MS
    elif instance.is_down:
        patience_ms = max(down_after_ms, RECONNECT_SILENT_MS)
    commands = link.commands
    if (
        commands is not None
        and now_ms - link.commands_since_ms > patience_ms
        and link.unanswered_since_ms
        and now_ms - link.unanswered_since_ms > down_after_ms // 2
        and now_ms - link.answered_ms > down_after_ms // 2
    ):
        if link.pinged_ms > link.answered_ms or not link.failure:  # else its error says more
            link.failure = "It does not answer PING" if link.is_open else "The attempt to connect has timed out"
        link.commands = None
        link.is_open = link.has_answered = False
        link.pending = 0
        commands.close()
    subscription = link.subscription
    if (
        subscription is not None
        and now_ms - link.subscription_since_ms > patience_ms
        and now_ms - link.heard_subscription_ms > sentinel.timing["publish-period"] * 3
    ):
        link.subscription = None
        subscription.close()


def reconnect(sentinel: Sentinel, instance: Instance, now_ms: int) -> None:
    link = instance.link
    if not link.is_broken(instance.kind) or instance.address.port == 0:
        return
    if link.tried_ms and 0 <= now_ms - link.tried_ms < sentinel.timing["ping-period"]:
        return
    link.tried_ms = now_ms
    if link.commands is None:
        _Commands(sentinel, instance).open(now_ms)
    if instance.kind != Role.SENTINEL and link.subscription is None:
        _Subscription(sentinel, instance).open(now_ms)


class _Commands:
    """Callbacks of the command connection of a link."""

    def __init__(self, sentinel: Sentinel, instance: Instance) -> None:
        self.sentinel = sentinel
        self.instance = instance
        self.link = instance.link
        self.channel: Channel | None = None

    def open(self, now_ms: int) -> None:
        link = self.link
        link.pending = 0
        link.is_open = False
        link.commands_since_ms = now_ms
        self.channel = self.sentinel.environment.connect(self.instance, self.opened, self.lost)
        link.commands = self.channel
        ping(self.sentinel, self.instance, now_ms)

    def opened(self, reached: str) -> None:
        link = self.link
        if link.commands is not self.channel:
            return
        link.is_open = True
        link.rehearsed_ms, link.next_login_ms, link.login_failure = 0, 0, ""
        for owner in link.owners:
            if reached:
                owner.address.ip = reached
            owner.info_ms = 0  # the server may have restarted: send INFO at once

    def lost(self, cause: str = "The connection was lost") -> None:
        link = self.link
        if link.commands is not self.channel:
            return
        if link.has_answered:  # a working connection also ends by CLIENT KILL; the next attempt tells more
            link.closed_ms = self.sentinel.ticked_ms
        else:
            link.failure = cause
        link.commands = None
        link.is_open = link.has_answered = False
        link.pending = 0


class _Subscription:
    """Callbacks of the subscription of a link."""

    def __init__(self, sentinel: Sentinel, instance: Instance) -> None:
        self.sentinel = sentinel
        self.instance = instance
        self.link = instance.link
        self.channel: Channel | None = None

    def open(self, now_ms: int) -> None:
        self.link.subscription_since_ms = self.link.heard_subscription_ms = now_ms
        self.channel = self.sentinel.environment.subscribe(self.instance, self.receive, self.lost)
        self.link.subscription = self.channel

    def receive(self, message: object) -> None:
        if self.link.subscription is not self.channel:
            return
        now_ms = self.sentinel.ticked_ms
        self.link.heard_subscription_ms = now_ms
        self.link.note_reply([b"SUBSCRIBE"], message)
        if isinstance(message, bytes):
            take_hello(self.sentinel, message, now_ms)

    def lost(self, cause: str = "") -> None:
        """The command connection meets the same cause, and notes it."""
        if self.link.subscription is self.channel:
            self.link.subscription = None


# -- periodic commands


def ask(sentinel: Sentinel, instance: Instance, now_ms: int) -> None:
    """Send INFO, PING and a hello if they are due."""
    link = instance.link
    if link.is_broken(instance.kind) or link.pending >= MAX_PENDING * len(link.owners):
        return
    timing = sentinel.timing
    primary = instance.primary
    info_period_ms = timing["info-period"]
    if (
        instance.kind == Role.REPLICA
        and primary is not None
        and (
            primary.is_down
            or primary.in_failover
            or instance.primary_link_down_ms
            or instance.lacks_data()
            or instance.is_new
            or instance.is_over_limit
            or instance.is_paused
            # Or it must be reconfigured as soon as other sentinels confirm the new primary.
            or (instance.was_primary and instance.reported_role == Role.PRIMARY)
        )
    ):
        info_period_ms = min(info_period_ms, 1000)
    if instance.info_ms <= instance.was_down_ms:
        info_period_ms = min(info_period_ms, 1000)  # it may be back with other data, or under CLIENT PAUSE
    for replica in instance.replicas.values():
        if instance.keys == 0 or not (replica.is_connected or replica.keys or replica.has_missed_keys):
            info_period_ms = min(info_period_ms, 1000)  # to see the first keys, which that replica's files may lack
        if not (replica.reached or replica.was_online or instance.has_stored or instance.has_told_write):
            info_period_ms = min(info_period_ms, 1000)  # likewise the first stored write
    ping_period_ms = min(instance.settings.down_after_ms, timing["ping-period"])
    is_due = instance.kind != Role.SENTINEL and (not instance.info_ms or now_ms - instance.info_ms > info_period_ms)
    if is_due and not _is_waiting_for_information(instance, now_ms):
        instance.asked_info_ms = now_ms
        sentinel.send(instance, [b"INFO"], _Answers(sentinel, instance).take_information)
    if now_ms - link.answered_ms > ping_period_ms and now_ms - link.pinged_ms > ping_period_ms // 2:
        ping(sentinel, instance, now_ms)
    if now_ms - instance.published_ms > timing["publish-period"]:
        publish(sentinel, instance, now_ms)


def _is_waiting_for_information(instance: Instance, now_ms: int) -> bool:
    """Whether INFO was sent recently, so that it is not repeated at every tick."""
    return 0 <= now_ms - instance.asked_info_ms < INFORMATION_PATIENCE_MS and instance.link.pending > 0


def ping(sentinel: Sentinel, instance: Instance, now_ms: int) -> None:
    link = instance.link
    if sentinel.send(instance, [b"PING"], _Answers(sentinel, instance).take_pong):
        link.pinged_ms = now_ms
        if not link.unanswered_since_ms:
            link.unanswered_since_ms = now_ms


def publish(sentinel: Sentinel, instance: Instance, now_ms: int) -> None:
    """Publish a hello on the instance."""
    primary = instance.primary or instance
    if instance.is_coordinated and instance.failover_state == FailoverStep.WAIT_PROMOTION:
        return  # our own CLIENT PAUSE would hold the hello, and all later commands with it
    if instance.is_paused and instance.kind == Role.REPLICA:
        return  # likewise that of an operator; the replica would then seem to be down
    channel = instance.link.commands
    host = sentinel.announce_host or (channel.local_host() if channel is not None else "")
    if not host:
        return
    address = primary.present_address()
    hello = Hello(
        host,
        sentinel.announce_port or sentinel.port,
        sentinel.my_id,
        sentinel.epoch,
        primary.name,
        sentinel.shown(address),
        address.port,
        primary.config_epoch,
    )
    if sentinel.send(instance, [b"PUBLISH", CHANNEL, hello.encode()], ignore):
        instance.published_ms = now_ms


class _Answers:
    """Receives the replies of one instance."""

    def __init__(self, sentinel: Sentinel, instance: Instance) -> None:
        self.sentinel = sentinel
        self.instance = instance

    def take_pong(self, reply: object) -> None:
        instance, link = self.instance, self.instance.link
        now_ms = self.sentinel.ticked_ms
        link.answered_ms = now_ms
        code = answer_code(reply)
        if code in (b"PONG", b"LOADING", b"MASTERDOWN"):
            link.available_ms = now_ms
            link.unanswered_since_ms = 0
            link.has_answered, link.failure = True, ""
            if code == b"PONG":
                instance.rebooted_ms = 0
            return
        link.failure = f"It answers {error_text(reply) if isinstance(reply, ReplyError) else 'PING without PONG'}"
        if code in (b"NOAUTH", b"WRONGPASS", b"NOPERM"):
            self.sentinel.disconnect(link)  # only a new connection logs in again
        elif code == b"BUSY" and instance.is_down and not instance.script_kill_sent:
            # A script blocks the server: kill it, which works if it has written nothing.
            instance.script_kill_sent = self.sentinel.send(instance, [b"SCRIPT", b"KILL"], ignore)

    def take_information(self, reply: object) -> None:
        if isinstance(reply, bytes) and _is_watched(self.sentinel, self.instance):
            take_information(self.sentinel, self.instance, reply, self.sentinel.ticked_ms)


def answer_code(reply: object) -> bytes:
    """The first word of a status or an error."""
    if isinstance(reply, Status):
        return reply.text.split(b" ", 1)[0]
    if isinstance(reply, ReplyError):
        return reply.code()
    return reply if isinstance(reply, bytes) else b""


def _is_watched(sentinel: Sentinel, instance: Instance) -> bool:
    primary = instance.primary or instance
    return sentinel.primaries.get(primary.name) is primary and any(each is instance for each in primary.members())


# -- replies to INFO


def take_information(sentinel: Sentinel, instance: Instance, text: bytes, now_ms: int) -> None:
    """Update a primary or replica from INFO, and correct its replication if that is wrong."""
    information = read_information(text)
    instance.info = text
    # A primary that has lost its data no longer knows its group, but its replicas still have the writes.
    if instance.kind != Role.PRIMARY or information.sync.is_leading or not information.sync.needed:
        instance.sync = information.sync
    if information.run_id and information.run_id != instance.run_id:
        if instance.run_id:
            if instance.kind == Role.PRIMARY and instance.settings.reboot_down_after_ms:
                instance.rebooted_ms = now_ms
            instance.offset = 0  # as a primary it reports none, and that of its last process no longer holds
            instance.has_restarted = True
            instance.has_outlived_primary = information.has_log and _has_outlived_primary(instance)
            sentinel.event("notice", "+reboot", instance)
        instance.run_id = information.run_id
    if instance.kind == Role.PRIMARY:
        instance.has_nameless_replica = information.has_nameless_replica
        for host, port in information.replicas:
            replica = sentinel.add_replica(instance, Address(host, port), now_ms)
            if replica is not None:
                replica.is_new = (host, port) in information.syncing
                sentinel.event("notice", "+slave", replica)
                sentinel.save()
        online = [each for each in information.replicas if each not in information.syncing]
        for replica in instance.replicas.values():
            is_online = any(replica.address.is_at(host, port) for host, port in online)
            replica.has_missed_keys = information.keys > 0 and not is_online
            is_same_data = information.sync.replication_id == replica.position()[0]
            is_same_data |= bool(replica.origin) and replica.origin == information.origin
            is_emptied = is_same_data and information.keys == 0 and not information.is_loading
            replica.has_missed_flush = is_emptied and not is_online
            replica.was_online |= any(replica.address.is_at(host, port) for host, port in information.acknowledging)
    watched = instance.primary or instance
    shares_history = information.sync.replication_id == watched.sync.replication_id
    if information.primary_link_up or shares_history:
        instance.is_new = False
    if information.primary_link_up:
        instance.has_missed_keys = instance.has_missed_flush = False
    follows = watched.address.is_at(information.primary_host, information.primary_port)
    if instance is watched:
        _take_logged_writes(instance, information)
        _take_kept_writes(sentinel, instance, information)
        for replica in instance.replicas.values():
            replica.has_outlived_primary = False
    # A replica that has had the data returns with other data from the primary: that has changed since its last INFO.
    is_unseen = instance.name in watched.holders and information.origin not in watched.origins
    is_copy = follows and (information.has_synced is True or (is_unseen and information.is_copy))
    instance.keys, instance.is_paused = information.keys, information.is_paused
    instance.has_lost_stream, instance.is_loading = information.has_lost_stream(), information.is_loading
    instance.was_in_step = follows and information.was_in_step()
    instance.has_restarted &= not instance.was_in_step
    instance.offsets = information.offsets()
    if instance.was_in_step:
        instance.reached = instance.offsets
    if instance is watched or is_copy or (follows and information.primary_link_up):
        watched.histories |= information.histories()
    if instance is not watched:
        instance.histories, instance.has_led = information.histories(), information.has_led
        instance.is_copy = follows and information.is_copy
        instance.synced_id, instance.loaded_offset = information.synced_id, information.loaded_offset
        instance.was_online |= bool(watched.own_ids & {information.synced_id, *instance.histories} - {b""})
    is_holder = bool(information.histories() & watched.histories)
    if is_holder or information.origin in watched.origins - {b""}:
        watched.holders.add(address_text(instance.address.host, instance.address.port))
    # A primary with files without a record gets its origin only with its first replica.
    is_named = not information.is_data_guessed
    is_shared = information.origin is not None and (shares_history or is_copy)
    # One that has never had a replica may have lost its files, so its origin says nothing against other data.
    if (is_named and not information.lacks_data) if instance is watched else is_shared:
        origin = information.origin or b""
        if instance is not watched or information.acknowledging:
            watched.unshared_origins.discard(origin)
        elif origin and watched.origins and origin not in watched.origins:
            watched.unshared_origins.add(origin)
        watched.origins.add(origin)
    # A restart makes the replica forget that it has strayed, so the sentinel remembers it.
    instance.has_strayed = information.has_strayed or (instance.has_strayed and not is_holder)
    if instance is watched and information.keys == 0 and instance.origin not in (None, information.origin):
        failover.allow_soon(sentinel, instance, now_ms)  # one that was refused for the lost writes may now work
    instance.origin = information.origin
    # Files without a record may be a copy of the primary's, or those of any other server.
    is_stranger = (instance.is_new or instance.had_origin) and not is_named and information.keys != watched.keys
    instance.had_origin = bool(information.origin) or (instance.had_origin and not instance.was_in_step)
    instance.reports_no_data = information.lacks_data or is_stranger
    instance.is_over_limit, instance.differs = information.is_over_limit, information.differs
    if information.role == Role.REPLICA:
        _take_replication(instance, information, now_ms)
    instance.info_ms = now_ms
    if information.role and information.role != instance.reported_role:
        instance.reported_role = information.role
        instance.reported_role_ms = now_ms
        if information.role == Role.REPLICA:
            instance.primary_changed_ms = now_ms
        sign = "+" if information.role == instance.kind else "-"
        level = "verbose" if instance.is_promoted else "notice"
        sentinel.event(level, f"{sign}role-change", instance, f"new reported role is {information.role}")
    if instance is watched and information.sync.is_leading and not sentinel.in_tilt:
        failover.primary_leads(sentinel, instance, now_ms)
    if sentinel.in_tilt or instance.kind != Role.REPLICA:
        return
    primary = instance.primary
    assert primary is not None
    if information.role == Role.PRIMARY:
        _replica_is_primary(sentinel, primary, instance, now_ms)
    elif information.role == Role.REPLICA:
        instance.was_primary = False
        if not primary.address.is_at(instance.primary_host, instance.primary_port):
            _replica_follows_another(sentinel, primary, instance, now_ms)
        failover.replica_reports(sentinel, primary, instance)


def _has_outlived_primary(replica: Instance) -> bool:
    """Whether the last process of a replica that has restarted was in step until the primary ended."""
    primary = replica.primary
    if primary is None or primary.link.has_answered or not (replica.was_in_step or replica.has_outlived_primary):
        return False
    return 0 < primary.link.closed_ms <= replica.link.closed_ms


def _take_logged_writes(primary: Instance, information: Information) -> None:
    """Note that a write has come after the offset of the last INFO, and after all earlier histories.

    A snapshot resets the count of writes, so more keys count too.  Fewer keys may have expired.
    """
    history, last_history = information.sync.replication_id, next(reversed(primary.offsets), None)
    is_same = information.role == Role.PRIMARY and history in primary.offsets
    has_grown = is_same and (information.changes > primary.changes or information.keys > (primary.keys or 0))
    if not (information.has_log and is_same):
        primary.logged_after = {}
    elif has_grown:
        primary.logged_after = dict.fromkeys(primary.histories, MAX_OFFSET) | {history: primary.offsets[history]}
    if information.role != Role.PRIMARY or information.origin != primary.origin or information.lacks_data:
        # It may have restarted without its files.
        primary.has_written = primary.has_stored = primary.has_told_write = False
    primary.has_written |= has_grown
    primary.has_told_write |= information.keeps_writes is True and (information.has_log or information.saves > 0)
    primary.own_ids.add(history)
    # A server that makes snapshots also saves when it stops.  That shows only if it restarts with its last history.
    has_reloaded = information.second_id == last_history
    primary.has_stored |= primary.has_written and (information.has_log or information.saves > 0 or has_reloaded)
    primary.changes = information.changes


def _take_kept_writes(sentinel: Sentinel, primary: Instance, information: Information) -> None:
    """Note what a primary says about its writes since its promotion.  While it loads, it does not know them yet."""
    if information.is_loading:
        return
    primary.would_keep_writes = information.keeps_writes is not False and not information.lacks_data
    has_files = information.has_log or information.saves > 0 or information.keeps_writes is None
    if primary.keeps_writes != (primary.would_keep_writes and has_files):
        primary.keeps_writes = not primary.keeps_writes
        sentinel.save()


def _take_replication(instance: Instance, information: Information, now_ms: int) -> None:
    if (information.primary_host, information.primary_port) != (instance.primary_host, instance.primary_port):
        instance.primary_host = information.primary_host
        instance.primary_port = information.primary_port
        instance.primary_changed_ms = now_ms
    instance.primary_link_up = information.primary_link_up
    instance.primary_link_down_ms = 0 if information.primary_link_up else information.primary_link_down_ms
    instance.priority = information.priority
    instance.offset = information.offset
    instance.is_announced = information.is_announced


def _replica_is_primary(sentinel: Sentinel, primary: Instance, replica: Instance, now_ms: int) -> None:
    """A replica reports the role of a primary: it was promoted, or is the old primary that returns after a failover."""
    if replica.is_promoted and primary.failover_state == FailoverStep.WAIT_PROMOTION:
        if replica.sync.is_leading or not replica.sync.takes_part():
            failover.promoted_reports(sentinel, primary, replica, now_ms)
        return
    if replica.is_promoted or replica.is_alias_of(primary) or not looks_sane(sentinel, primary, now_ms):
        return
    # Another sentinel may have promoted it, and its hello will say so: usually wait for several hellos.  Do not wait
    # for an old primary once most sentinels name the new one, because all writes it accepts will be lost.
    patience_ms = sentinel.timing["publish-period"] * PATIENCE_PERIODS
    if primary.was_down_ms and now_ms - primary.was_down_ms <= patience_ms:
        return  # while the primary was down, even the old primary may have been promoted
    settled = was_up_for(replica, patience_ms, now_ms) and now_ms - replica.reported_role_ms > patience_ms
    is_wrong = settled or (replica.was_primary and is_agreed_configuration(sentinel, primary, now_ms))
    if is_wrong and sentinel.follow(replica, primary.address):
        replica.info_ms = 0
        sentinel.event("notice", "+convert-to-slave", replica)


def _replica_follows_another(sentinel: Sentinel, primary: Instance, replica: Instance, now_ms: int) -> None:
    if replica.reconf:  # during a failover it will follow the promoted replica
        return
    patience_ms = primary.settings.failover_timeout_ms
    if (
        looks_sane(sentinel, primary, now_ms)
        and was_up_for(replica, patience_ms, now_ms)
        and now_ms - replica.primary_changed_ms > patience_ms
        and sentinel.follow(replica, primary.address)
    ):
        if sentinel.find_replica(primary, replica.primary_host, replica.primary_port) is None:
            replica.recalled_from, replica.recalled_ms = (replica.primary_host, replica.primary_port), now_ms
        sentinel.event("notice", "+fix-slave-config", replica)


def looks_sane(sentinel: Sentinel, primary: Instance, now_ms: int) -> bool:
    return (
        primary.reported_role == Role.PRIMARY
        and not primary.is_down
        and not primary.is_agreed_down
        and now_ms - primary.info_ms < sentinel.timing["info-period"] * 2
    )


def was_up_for(instance: Instance, duration_ms: int, now_ms: int) -> bool:
    """Whether the instance is up, or last entered a down state more than `duration_ms` ago."""
    since_ms = max(instance.down_since_ms, instance.agreed_down_since_ms)
    return since_ms == 0 or now_ms - since_ms > duration_ms


def is_agreed_configuration(sentinel: Sentinel, primary: Instance, now_ms: int) -> bool:
    """Whether more than half of the sentinels, including this one, recently announced the present configuration."""
    fresh_ms = sentinel.timing["publish-period"] * FRESH_PERIODS
    agreeing = 1 + sum(
        1
        for other in primary.sentinels.values()
        if other.config_epoch == primary.config_epoch and now_ms - other.hello_ms < fresh_ms
    )
    return agreeing > (len(primary.sentinels) + 1) // 2


# -- hellos


def take_hello(sentinel: Sentinel, line: bytes, now_ms: int) -> bool:
    """Process a hello from a subscription or from PUBLISH; False if it is invalid."""
    hello = parse_hello(line)
    if hello is None:
        return False
    primary = sentinel.primaries.get(hello.primary)
    if primary is None or hello.run_id == sentinel.my_id:
        return True
    other = _take_sentinel(sentinel, primary, hello, now_ms)
    if hello.epoch > sentinel.epoch:
        sentinel.enter_epoch(hello.epoch)
        sentinel.save()
    other.announced = hello.config_epoch, hello.primary_host, hello.primary_port
    if hello.config_epoch > primary.config_epoch or _is_outvoted(sentinel, primary, other):
        _take_configuration(sentinel, primary, other, hello, now_ms)
    other.hello_ms = now_ms
    if primary.address.is_at(hello.primary_host, hello.primary_port):
        other.config_epoch = hello.config_epoch
    return True


def _is_outvoted(sentinel: Sentinel, primary: Instance, other: Instance) -> bool:
    """Whether most sentinels have another primary in the same config epoch.  In a tie, the higher address wins.

    SENTINEL FAILOVER asks for no votes, so another failover can use the same epoch.
    """
    epoch, host, port = other.announced
    present = primary.present_address()
    if not 0 < epoch == primary.config_epoch or present.is_at(host, port):
        return False
    if sentinel.find_replica(primary, host, port) is None:  # perhaps another name of our primary
        return False
    supporters = sum(each.announced == other.announced for each in primary.sentinels.values())
    return (2 * supporters, host, port) > (len(primary.sentinels) + 1, sentinel.shown(present), present.port)


def _take_configuration(sentinel: Sentinel, primary: Instance, other: Instance, hello: Hello, now_ms: int) -> None:
    """Adopt the prevailing configuration that `other` announced, which may name another primary.

    A failover that is running here is cancelled, because it belongs to an older epoch.  Otherwise two servers would
    have the same config epoch, and the sentinels would never agree.
    """
    announced = Address(hello.primary_host, hello.primary_port)
    present = primary.present_address()
    primary.config_epoch = hello.config_epoch
    is_overtaken = primary.in_failover and hello.config_epoch >= primary.failover_epoch
    if present.is_at(hello.primary_host, hello.primary_port):
        if is_overtaken and present is primary.address:
            sentinel.event("warning", "-failover-abort-overtaken", primary)
            failover.abort(primary, now_ms)
        sentinel.save()
        return
    if is_overtaken:
        sentinel.event("warning", "-failover-abort-overtaken", primary)
    sentinel.event("warning", "+config-update-from", other)
    if not primary.address.is_at(hello.primary_host, hello.primary_port):
        failover.announce_switch(sentinel, primary, announced)
    sentinel.move_primary(primary, announced, now_ms)
    displaced = sentinel.find_replica(primary, present.host, present.port)
    if displaced is not None:
        displaced.was_primary = True
    sentinel.call_reconfiguration_script(primary, b"observer", present, announced)


def _take_sentinel(sentinel: Sentinel, primary: Instance, hello: Hello, now_ms: int) -> Instance:
    """The sentinel that sent a hello, added if it is new and updated if its address changed."""
    name = hello.run_id.decode("latin-1")
    known = primary.sentinels.get(name)
    address = Address(hello.host, hello.port)
    if known is not None and known.address.is_same(address):
        return known
    if known is not None:
        sentinel.event("notice", "+sentinel-address-switch", primary, f"ip {hello.host} port {hello.port} for {name}")
        sentinel.release(known)
        del primary.sentinels[name]
    else:
        for other in primary.sentinels.values():
            if other.address.is_same(address):
                # Another sentinel has this address now: this one is unreachable until its next hello.
                sentinel.event("notice", "+sentinel-invalid-addr", other)
                _lose_address(sentinel, other.run_id)
    fresh = sentinel.add_sentinel(primary, hello.run_id, address, now_ms)
    if known is None:
        sentinel.event("notice", "+sentinel", fresh)
    else:
        fresh.leader, fresh.leader_epoch = known.leader, known.leader_epoch
    sentinel.save()
    return fresh


def _lose_address(sentinel: Sentinel, run_id: bytes) -> None:
    for primary in sentinel.primaries.values():
        other = primary.sentinels.get(run_id.decode("latin-1"))
        if other is not None:
            other.address = Address(other.address.host, 0)
            sentinel.disconnect(other.link)
