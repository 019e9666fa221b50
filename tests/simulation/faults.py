"""What goes wrong.  Each fault is a coroutine that ends when its fault has passed."""

from contextlib import contextmanager

from simulation.network import RESET
from simulation.process import End
from simulation.wire import cuts_in
from simulation.world import STILL, Cause

#: Whether a machine reads in slices, fetches values, writes a checkpoint or a new log, or has a child.
LONG_WORK = [
    lambda machine: machine.engine.reads.locks,
    lambda machine: machine.engine.storage.fetching,
    lambda machine: machine.service.persistence.persistence.rewriter.is_running(),
    lambda machine: machine.service.persistence.persistence.has_child(),
]


async def machine_at(site, kinds: list):
    """Wait briefly for a machine in the middle of such work, which chance would seldom hit; None if there is none."""
    site.at_work = []
    for _ in range(100):
        for machine in site.machines:
            if machine.is_ready and any(is_at_it(machine) for is_at_it in kinds):
                site.world.counts["actions during long work"] += 1
                site.at_work = [machine]
                return machine
        await site.world.sleep(0.001)
    return None


def _duration_s(chance) -> float:
    """Shorter than the timeouts of failovers, or longer."""
    return chance.choice([0.05, 0.3, 0.3, 1.5, 4.5])


async def take_down(site, chance, machines: list, how: End) -> None:
    site.strike(Cause.RESTART, *machines)
    for machine in machines:
        machine.is_held = True
        machine.process.doom = how, chance.choice([0, 3, 10, 30])
    await site.world.sleep(chance.choice([0, 0.2]))
    for machine in machines:
        machine.process.end(how)
    await site.world.sleep(_duration_s(chance) if len(site.machines) > 1 else 0)
    for machine in machines:
        machine.is_held = False


async def kill(site, chance) -> None:
    await take_down(site, chance, [chance.choice([site.victim(chance)] * 9 + site.sentinels)], End.KILL)


async def cut_power(site, chance) -> None:
    is_blackout = site.survives_any_crash() and chance.random() < 0.3
    await take_down(site, chance, site.machines + site.sentinels if is_blackout else [site.victim(chance)], End.POWER)


@contextmanager
def cut_off(site, side: list, is_both_ways: bool):
    """No packet of these machines reaches another server.  Clients still reach all."""
    site.strike(Cause.NETWORK, *side)
    cuts = {(one.host, other.host) for one in side for other in site.machines + site.sentinels if other not in side}
    cuts |= {(other, one) for one, other in cuts if is_both_ways}
    site.world.tell("operator", f"{', '.join(map(str, side))} are cut off")
    site.network.cuts |= cuts
    yield
    site.network.cuts -= cuts


async def partition(site, chance) -> None:
    machines = site.machines + site.sentinels
    with cut_off(site, chance.sample(machines, chance.choice([1, len(machines) // 2])), chance.random() < 0.7):
        await site.world.sleep(_duration_s(chance))


async def fail_over_late(site, chance) -> None:
    """The replicas fall behind, but not for long enough to be noticed.  Then the primary of the busiest slot dies."""
    site.strike(Cause.NETWORK, *[each for each in site.machines if site.followed_by(each)])
    cuts = {(primary.host, each.host) for each in site.machines if (primary := site.followed_by(each))}
    site.network.cuts |= cuts
    await site.world.sleep(0.8)
    machine = site.primary_of(site.moved_slot)
    machine.is_held = True
    machine.process.end(End.POWER)
    site.network.cuts -= cuts
    await site.world.sleep(4.5)
    machine.is_held = False


async def break_connections(site, chance) -> None:
    machine = chance.choice(site.machines + site.sentinels)
    site.strike(Cause.NETWORK, machine)
    for transport in list(site.network.transports):
        if machine.process in (transport.owner, transport.other.owner) and chance.random() < 0.5:
            transport.was_broken = transport.other.was_broken = True
            transport.close(RESET)


async def cut_streams(site, chance) -> None:
    """Streams to replicas and to the targets of moves end at chosen offsets.  All bytes before these arrive."""
    site.strike(Cause.NETWORK, *site.machines)
    hosts, ended = {each.host for each in site.machines}, set()
    usual, last = chance.sample([chance.choice([1, 2]), 3], 2)

    def tap(transport, data: bytes) -> bytes:
        ends, wanted = (transport.address, transport.other.address), usual if len(ended) < 2 else last
        if transport in ended:
            return b""
        if len(ended) > 2 or {each.host for each in ends} - hosts or b"{" not in data or data[:1] != b"*":
            return data
        if len(cuts := cuts_in(data, chance)) < wanted:
            return data
        ended.add(transport)
        transport.was_broken = transport.other.was_broken = True
        site.world.at(site.world.time(), transport.loseConnection)
        site.world.reach("a stream ends within a transaction" if wanted == 3 else "a stream is cut")
        return data[: cuts[wanted - 1]]

    site.network.tap = tap
    await site.keep_busy(0.4)
    site.network.tap = None if site.network.tap is tap else site.network.tap


async def stall(site, chance) -> None:
    await stall_machine(site, chance.choice(site.machines + site.sentinels), _duration_s(chance))


async def stall_at_work(site, chance) -> None:
    for kind in LONG_WORK[:3]:
        if machine := await machine_at(site, [kind]):
            await stall_machine(site, machine, 0.6)
            site.last_event = site.world.now


async def stall_machine(site, machine, seconds: float) -> None:
    site.strike(Cause.STALL, machine)
    site.world.tell("operator", f"{machine} stalls for {seconds} s")
    machine.process.busy_until = max(machine.process.busy_until, site.world.now + seconds)
    await site.world.sleep(seconds)


async def set_clock(site, chance) -> None:
    """Step the wall clock, and step it in the other direction soon after."""
    machine = chance.choice(site.machines)
    machine.clock_error_s, machine.clock_set_s = chance.choice([-3600, -30, -1, 0.5, 3]), STILL
    site.world.tell("operator", f"the clock of {machine} is wrong by {machine.clock_error_s} s")
    await site.world.sleep(0.3)
    machine.clock_error_s, machine.clock_set_s = 0, site.world.now


async def slow_disk(site, chance) -> None:
    machine = chance.choice(site.machines)
    site.strike(Cause.STALL, machine)
    with machine.disk.slowed():
        await site.world.sleep(_duration_s(chance))


async def _break_disk(site, chance, failing: dict[str, float]) -> None:
    machine = site.victim(chance)
    if chance.random() < 0.4:  # during or right after a start, while values are on disk and indexes are being built
        await take_down(site, chance, [machine], End.KILL)
        if chance.random() < 0.5:
            await machine.next_start()
    site.strike(Cause.DISK, machine)
    site.world.tell("operator", f"the disk of {machine} {f'fails {failing}' if failing else 'fills up'}")
    machine.disk.failing, machine.disk.spared_calls = failing, 0 if machine.is_up else chance.randrange(40)
    if not failing:
        machine.disk.capacity = machine.disk.used_bytes() + chance.choice([0, 2000, 20000])
    if not machine.is_up and not machine.is_held:
        machine.start()
    await site.world.sleep(chance.choice([0.05, 0.3, 1]))
    machine.disk.heal()


async def fill_disk(site, chance) -> None:
    await _break_disk(site, chance, {})


async def fail_disk(site, chance) -> None:
    await _break_disk(site, chance, {chance.choice(["read", "write", "sync", "rename"]): chance.choice([0.1, 1])})


async def fail_rewrite(site, chance) -> None:
    """The disk fails or fills up at some step of a rewrite, a checkpoint or a snapshot."""
    machine, kind = site.victim(chance), chance.choice(["write", "sync", "rename", "open", "full"])
    site.strike(Cause.DISK, machine)
    site.world.tell("operator", f"the disk of {machine} fails during a rewrite: {kind}")
    machine.disk.failing, machine.disk.spared_calls = {kind: 1}, chance.randrange(5)
    if kind == "full":
        machine.disk.capacity = machine.disk.used_bytes() + chance.choice([500, 5000])
    site.world.at(site.world.now + chance.choice([0.1, 0.4]), machine.disk.heal)
    await machine.call(chance.choice(["BGREWRITEAOF"] * 3 + ["BGSAVE"]))
    await site.world.sleep(0.4)


async def fail_reads(site, chance) -> None:
    await _break_disk(site, chance, {"read": chance.choice([0.03, 0.2, 1])})


async def fail_reads_of_replica(site, chance) -> None:
    """Its stream stops at the first value that it cannot read, which may be in the middle of a transaction."""
    for machine in [*filter(site.followed_by, [site.victim(chance) for _ in range(9)])][:1]:
        site.strike(Cause.DISK, machine)
        counters, end_s = machine.engine.stats.counters, site.world.now + 0.6
        machine.disk.failing, errors = {"read": chance.choice([0.5, 0.8])}, counters.unexpected_errors
        while counters.unexpected_errors == errors and site.world.now < end_s:
            await site.keep_busy(0.05)
        machine.disk.heal()


async def fail_late_in_start(site, chance) -> None:
    """Reads fail while a start replays its log or builds its indexes.  An earlier failure would only end the start."""
    machine, spares_log = site.victim(chance), chance.random() < 0.7

    def is_late() -> bool:
        loading = machine.service and machine.service.persistence.persistence.startup.loading
        return bool(loading) and (loading.has_read_all() if spares_log else loading.taken() > loading.keys)

    await take_down(site, chance, [machine], End.KILL)
    site.strike(Cause.DISK, machine)
    machine.disk.failing, machine.disk.fails_while = {"read": chance.choice([0.2, 1])}, is_late
    await site.world.sleep(1)
    machine.disk.heal()


async def take_descriptors(site, chance) -> None:
    await _break_disk(site, chance, {"open": chance.choice([0.3, 1])})


def faults_of(site) -> list:
    found = [kill, kill, cut_power, cut_power, break_connections, stall, stall_at_work, set_clock]
    found += [slow_disk, fill_disk, fail_disk, fail_disk, fail_rewrite, take_descriptors]
    found += [fail_reads, fail_reads, fail_late_in_start] * bool(site.plan.features & {"checkpoints", "hot-memory"})
    found += [fail_reads_of_replica] * ("hot-memory" in site.plan.features and len(site.machines) > 1)
    found += [fail_over_late] * (bool(site.sentinels) + 2 * site.is_cluster) * site.survives_any_crash()
    return found + [partition, partition, partition, cut_streams, cut_streams] * (len(site.machines) > 1)
