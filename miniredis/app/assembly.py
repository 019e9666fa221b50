"""Builds an engine from its parts; finds all command groups."""

from functools import cache
from importlib import import_module
from pkgutil import walk_packages
from random import Random
from types import ModuleType
from typing import Final

from miniredis import commands as data_commands
from miniredis import engine_commands
from miniredis.app.users import load_users
from miniredis.app.wiring import follow_config
from miniredis.cluster.commands import client_commands as cluster_client_commands
from miniredis.cluster.commands import commands as cluster_commands
from miniredis.cluster.commands import import_commands, migration_commands, node_commands, slot_commands
from miniredis.cluster.migration import moving
from miniredis.commands.declaration import CommandGroup
from miniredis.config.config import Config
from miniredis.config.reader import ConfigError
from miniredis.dispatch.environment import Log, TimeSource
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.registry import CommandTable
from miniredis.keyspace.keyspace import Keyspace
from miniredis.modules import commands as module_commands
from miniredis.modules.loading import LoadedModules
from miniredis.persistence import commands as persistence_commands
from miniredis.persistence.backups import commands as backup_commands
from miniredis.replication import commands as replication_commands
from miniredis.replication.synchronous import commands as sync_group_commands
from miniredis.scripting import commands as scripting_commands
from miniredis.scripting import function_commands
from miniredis.scripting.connect import provide_scripting


def groups_in(package: ModuleType) -> list[CommandGroup]:
    """The `group` of each module of a package and its subpackages, in the order of the modules' names."""
    modules = [import_module(each.name) for each in walk_packages(package.__path__, f"{package.__name__}.")]
    return [module.group for module in modules if isinstance(vars(module).get("group"), CommandGroup)]


#: All command groups of a server; modules add more at runtime.
COMMAND_GROUPS: Final[list[CommandGroup]] = [
    *groups_in(data_commands),
    *groups_in(engine_commands),
    # These are named, because their packages have much code that only some servers import.
    cluster_commands.group,
    slot_commands.group,
    migration_commands.group,
    import_commands.group,
    node_commands.group,
    cluster_client_commands.group,
    moving.group,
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
