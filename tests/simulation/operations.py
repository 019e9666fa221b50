"""What an operator does while clients are at work.  Each is a coroutine of the installation and a source of chance."""

import signal
from functools import partial

from simulation import backups, directives
from simulation.machine import PORT
from simulation.process import End
from simulation.resharding import reshard
from simulation.restores import restore_all, restore_one
from simulation.world import Cause


async def configure(site, chance) -> None:
    names = chance.sample(list(directives.CHANGING), 3)
    await site.configure({name: chance.choice(directives.CHANGING[name]) for name in names})
    await chance.choice(site.machines).call("CONFIG", "REWRITE")


async def change_limit(site, chance) -> None:
    for name in sorted(site.plan.features & {"hot-memory", "maxdisk", "maxmemory"}):
        await site.configure({name: "0" if chance.random() < 0.2 else site.plan.limit(name, chance)})
    await site.configure({"maxmemory-policy": chance.choice(directives.POLICIES)})


async def switch_log(site, chance) -> None:
    """Turn the log off and on again, perhaps while it is being rewritten."""
    site.world.causes.add(Cause.STORAGE)
    for machine in site.machines:
        if not machine.is_ready:
            machine.promises, machine.is_behind = None, True
    limits = {name: site.settings[name] for name in ("hot-memory", "maxdisk") if name in site.settings}
    await site.configure(dict.fromkeys(limits, "0"))
    await chance.choice(site.machines).call(chance.choice(["BGSAVE", "BGREWRITEAOF", "BGREWRITEAOF"]))
    for settings in ({"appendonly": "no"}, {"appendonly": "yes"}, limits):
        await site.world.sleep(chance.choice([0, 0, 0.01, 0.1]))
        await site.configure(settings)


async def change_password(site, chance) -> None:
    site.world.causes.add(Cause.PASSWORD)
    names = ["requirepass"] + ["masterauth"] * ("masteruser" not in site.settings)
    await site.configure(dict.fromkeys(names, f"word{chance.randrange(100)}"))


async def pause(site, chance) -> None:
    machine = chance.choice(site.machines)
    await machine.call("CLIENT", "PAUSE", 150, chance.choice(["WRITE", "WRITE", "ALL"]))
    await site.world.sleep(0.1)
    await machine.call_all(chance.choice([["CLIENT UNPAUSE"], ["MULTI", "CLIENT UNPAUSE", "PING", "EXEC"]]))


async def save(site, chance) -> None:
    await chance.choice(site.machines).call(chance.choice(["SAVE", "BGSAVE", "BGREWRITEAOF", "BGREWRITEAOF"]))


async def kill_clients(site, chance) -> None:
    site.world.causes.add(Cause.NETWORK)
    which = chance.choice(["TYPE normal", "TYPE replica", "TYPE master", "USER default"])
    await chance.choice(site.machines).call("CLIENT", "KILL", *which.split())


async def restart(site, chance) -> None:
    machine = site.victim(chance)
    site.world.causes.add(Cause.RESTART)
    if machine.is_ready and chance.random() < 0.5:
        machine.process.post(partial(machine.server.handle_signal, signal.SIGTERM))
    else:
        await machine.call("SHUTDOWN")
    process = machine.process
    await site.world.until(lambda: "running" * process.is_alive, 11)


async def hand_over(site, chance) -> None:
    """A planned failover, which loses nothing."""
    replicas = [each for each in site.machines if site.followed_by(each) in site.primaries()]
    if not replicas:
        return
    site.world.causes.add(Cause.FAILOVER)
    replica = site.successor = chance.choice(replicas)
    if site.is_cluster:
        await replica.call("CLUSTER", "FAILOVER")
    else:
        await site.followed_by(replica).call("FAILOVER", "TO", replica.host, PORT, "TIMEOUT", 2000)
    if not await site.world.until(lambda: "" if replica.is_primary else "waiting", 6) and not site.is_cluster:
        site.direct_to(replica)
        await site.repair()
    site.successor = None


async def promote(site, chance) -> None:
    """A failover without the old primary."""
    site.world.causes.add(Cause.FAILOVER)
    machine = chance.choice(site.machines)
    if site.sentinels:
        await chance.choice(site.sentinels).call("SENTINEL", "FAILOVER", "main")
    elif site.is_cluster:
        await machine.call("CLUSTER", "FAILOVER", "FORCE")
        await site.world.until(lambda: "" if machine.is_primary else "waiting", 6)
    elif await machine.call("REPLICAOF", "NO", "ONE") == b"OK":
        site.direct_to(machine)
        await site.world.sleep(chance.choice([0, 0.2]))
        await site.repair()


async def replace_replica(site, chance) -> None:
    """A replica comes back without its data and its identity: on a new disk, or after CLUSTER RESET."""
    machine = site.victim(chance)
    primary = site.followed_by(machine)
    if primary is None or site.world.causes or site.has_mishaps:
        return
    site.world.causes.add(Cause.RESTART)
    old_id = site.id_of(machine) if site.is_cluster else ""
    site.old_folders = None  # they may name the node that is now forgotten
    if site.is_cluster and chance.random() < 0.5:
        await site.insist(machine, "CLUSTER", "RESET", "HARD")
    else:
        machine.process.end(End.KILL)
        machine.replace_folder(None)
        machine.write_configuration([] if site.is_cluster else [f"replicaof {primary.host} {PORT}"])
        if site.is_synchronous and not site.is_cluster:
            await primary.call("SYNCGROUP", "FORGET", f"{machine.host}:{PORT}")
    if site.is_cluster:
        for other in site.machines:
            await other.call("CLUSTER", "FORGET", old_id)
        await site.introduce(machine)
        await site.insist(machine, "CLUSTER", "REPLICATE", site.id_of(primary))
        if site.is_synchronous and chance.random() < 0.5:
            site.world.causes.add(Cause.FAILOVER)  # refused, unless the snapshot has come already
            await machine.call("CLUSTER", "FAILOVER", chance.choice(["TAKEOVER", "FORCE"]))
        await machine.call("CLUSTER", "SAVECONFIG")
    await site.demand(site.problem)


def operations_of(site) -> list:
    """Each as often as it is to be chosen."""
    has_replicas = len(site.machines) > len(site.primaries())
    found = [configure, change_limit, change_password, pause, save, save, kill_clients, restart, backups.back_up]
    found += [promote, replace_replica] * has_replicas + [hand_over] * 2 * (has_replicas and not site.sentinels)
    if not site.is_synchronous:
        found += [restore_one, restore_all] * (1 + site.is_cluster) + [switch_log] * ("log" in site.plan.features)
    return found + [reshard] * 12 * site.is_cluster
