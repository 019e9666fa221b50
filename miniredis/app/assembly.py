"""Builds an engine from its parts; holds the list of all command groups."""

from __future__ import annotations

from functools import cache
from random import Random
from typing import Final

from miniredis.app.users import load_users
from miniredis.app.wiring import follow_config
from miniredis.cluster.commands import client_commands as cluster_client_commands
from miniredis.cluster.commands import commands as cluster_commands
from miniredis.cluster.commands import import_commands, migration_commands, node_commands, slot_commands
from miniredis.cluster.migration import moving
from miniredis.commands import server
from miniredis.commands.arrays import array_search, arrays
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.hashes import hash_expiry, hash_getex, hash_import, hashes, path_hashes
from miniredis.commands.keys import bless, expiry, generic, objects, scan, serialization, sort
from miniredis.commands.lists import list_blocking, list_moves, list_pops, lists
from miniredis.commands.sets import set_algebra, set_expiry, sets
from miniredis.commands.sorted_sets import (
    geo,
    geo_search,
    sorted_set_algebra,
    sorted_set_expiry,
    sorted_set_moves,
    sorted_set_pops,
    sorted_set_ranges,
    sorted_sets,
)
from miniredis.commands.streams import (
    stream_deletion,
    stream_groups,
    stream_info,
    stream_producers,
    stream_reading,
    stream_releasing,
    streams,
)
from miniredis.commands.strings import (
    bitfields,
    bitmaps,
    counters,
    hyperloglog,
    string_conditions,
    string_edits,
    strings,
)
from miniredis.config.config import Config
from miniredis.config.reader import ConfigError
from miniredis.dispatch.environment import Log, TimeSource
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.registry import CommandTable
from miniredis.keyspace.keyspace import Keyspace
from miniredis.modules import commands as module_commands
from miniredis.modules.loading import LoadedModules
from miniredis.persistence import backup_commands
from miniredis.persistence import commands as persistence_commands
from miniredis.replication import commands as replication_commands
from miniredis.replication.synchronous import commands as sync_group_commands
from miniredis.scripting import commands as scripting_commands
from miniredis.scripting import function_commands
from miniredis.scripting.connect import provide_scripting
from miniredis.server_commands import (
    acl_commands,
    authentication,
    client_commands,
    command_commands,
    config_commands,
    connection,
    debug_commands,
    hot_key_commands,
    info,
    log_commands,
    memory_commands,
    pubsub_commands,
    role_commands,
    shutdown,
    tracking_commands,
    transactions,
)

#: All command groups of a server; modules add more at runtime.
COMMAND_GROUPS: Final[list[CommandGroup]] = [
    connection.group,
    cluster_commands.group,
    slot_commands.group,
    migration_commands.group,
    import_commands.group,
    node_commands.group,
    cluster_client_commands.group,
    moving.group,
    client_commands.group,
    tracking_commands.group,
    list_blocking.group,
    list_moves.group,
    lists.group,
    list_pops.group,
    streams.group,
    stream_groups.group,
    stream_deletion.group,
    stream_info.group,
    stream_producers.group,
    stream_releasing.group,
    stream_reading.group,
    command_commands.group,
    config_commands.group,
    authentication.group,
    acl_commands.group,
    role_commands.group,
    server.group,
    serialization.group,
    generic.group,
    bless.group,
    expiry.group,
    scan.group,
    objects.group,
    strings.group,
    arrays.group,
    array_search.group,
    string_conditions.group,
    counters.group,
    string_edits.group,
    info.group,
    log_commands.group,
    hot_key_commands.group,
    hashes.group,
    hash_expiry.group,
    path_hashes.group,
    hash_getex.group,
    hash_import.group,
    sets.group,
    set_expiry.group,
    set_algebra.group,
    sort.group,
    bitmaps.group,
    bitfields.group,
    hyperloglog.group,
    sorted_sets.group,
    sorted_set_ranges.group,
    sorted_set_pops.group,
    sorted_set_algebra.group,
    sorted_set_expiry.group,
    sorted_set_moves.group,
    geo.group,
    geo_search.group,
    pubsub_commands.group,
    transactions.group,
    debug_commands.group,
    memory_commands.group,
    shutdown.group,
    persistence_commands.group,
    backup_commands.group,
    replication_commands.group,
    sync_group_commands.group,
    scripting_commands.group,
    function_commands.group,
    module_commands.group,
]


def sentinel_groups() -> list[CommandGroup]:
    """The commands of a sentinel: its own, and the shared ones of an ordinary server."""
    # Imported here to save memory: only a sentinel needs this code.
    from miniredis.sentinel import commands as sentinel_commands

    shared = CommandGroup("connection")
    for each in COMMAND_GROUPS:
        shared.commands += [
            command
            for command in each.commands
            if (command.container or command.name).decode() in sentinel_commands.SHARED
        ]
    return [shared, sentinel_commands.group]


@cache
def declared_commands() -> CommandTable:
    """The command table that servers copy if they share their commands."""
    return CommandTable(COMMAND_GROUPS, copies=False)


def build_engine(config: Config, time: TimeSource, random: Random, log: Log) -> Engine:
    """Build a server from its configuration, without sockets or files.  Raises `ConfigError`.

    `random` generates IDs and passwords, which must not be predictable.  SPOP, eviction and LFU counters need a fast
    generator: they use one of their own, which `random` seeds.
    """
    databases = config.int("cluster-databases" if config.flag("cluster-enabled") else "databases")
    keyspace = Keyspace(databases, Random(random.getrandbits(64)))
    commands = CommandTable(sentinel_groups() if config.sentinel else COMMAND_GROUPS)
    for at, (old, new) in enumerate(config.lines("rename-command")):
        if not commands.rename(old, new):
            given = config.given_lines("rename-command")
            reason = b"No such command in rename-command"
            raise given[at].error(reason) if given else ConfigError("", 0, b"", reason)
    engine = Engine(keyspace, config, commands, random, time, log)
    follow_config(engine)
    provide_scripting(engine)
    if not config.sentinel:
        LoadedModules(engine).load_configured()
    load_users(engine.acl, config)
    return engine
