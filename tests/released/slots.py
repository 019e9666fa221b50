"""A cluster with moved slots, as releases from d5e0b395 on store it: each shard's data has a record of its slots."""

from released.content import Call

from system.nodes import until

SETTINGS = ("--cluster-enabled", "yes")
NODES = ("source", "target")
#: The slots of the hash tags {b} and {f}.  That of {c} stays with the source.
MOVED, MOVING = 3300, 3168
KEYS = ("{b}1", "{b}2", "{f}1", "{f}2", "{c}1")


def write(source: Call, target: Call, target_port: int) -> None:
    """Each key has its name as its value.  Of the slot MOVING, only {f}1 is at the target."""
    for epoch, call in enumerate((source, target), start=1):
        call("CLUSTER", "SET-CONFIG-EPOCH", epoch)
        call("CLUSTER", "ADDSLOTSRANGE", 8192 * (epoch - 1), 8192 * epoch - 1)
    source("CLUSTER", "MEET", "127.0.0.1", target_port)
    wait_until_up(source, target)
    for key in KEYS:
        source("SET", key, key)
    migrate(source, target, MOVED)
    target("CLUSTER", "SETSLOT", MOVING, "IMPORTING", source("CLUSTER", "MYID"))
    source("CLUSTER", "SETSLOT", MOVING, "MIGRATING", target("CLUSTER", "MYID"))
    source("MIGRATE", "127.0.0.1", target_port, "{f}1", 0, 30_000)


def wait_until_up(*nodes: Call) -> None:
    until(lambda: all(b"cluster_state:ok" in call("CLUSTER", "INFO") for call in nodes), "the cluster is up")


def migrate(source: Call, target: Call, slot: int) -> None:
    source("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target("CLUSTER", "MYID"))
    until(lambda: b"success" in source("CLUSTER", "GETSLOTMIGRATIONS")[0], "the slot has moved")
