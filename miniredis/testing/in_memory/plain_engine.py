"""An engine that starts with the data commands only, and adds all others when one of them is first called.

Most tests need no others, and importing the rest (clusters, replication, files, scripts, modules) takes as long again.
"""

from collections.abc import Callable
from functools import cache
from random import Random
from typing import Final

from miniredis.app.wiring import follow_config
from miniredis.commands.declaration import Command
from miniredis.commands.hashes import hash_expiry, hashes
from miniredis.commands.keys import expiry, generic, scan
from miniredis.commands.lists import list_blocking, list_pops, lists
from miniredis.commands.sets import set_algebra, sets
from miniredis.commands.sorted_sets import geo, sorted_set_algebra, sorted_set_pops, sorted_set_ranges, sorted_sets
from miniredis.commands.streams import stream_reading, streams
from miniredis.commands.strings import bitfields, bitmaps, counters, hyperloglog, string_edits, strings
from miniredis.config.config import Config
from miniredis.dispatch.environment import Log, TimeSource
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.registry import CommandTable
from miniredis.engine_commands import (
    authentication,
    client_commands,
    connection,
    pubsub_commands,
    tracking_commands,
    transactions,
)
from miniredis.keyspace.keyspace import Keyspace

#: Without containers, because other modules may declare their subcommands.
DATA_GROUPS: Final = [
    bitfields.group,
    bitmaps.group,
    counters.group,
    expiry.group,
    generic.group,
    geo.group,
    hash_expiry.group,
    hashes.group,
    hyperloglog.group,
    list_blocking.group,
    list_pops.group,
    lists.group,
    scan.group,
    set_algebra.group,
    sets.group,
    sorted_set_algebra.group,
    sorted_set_pops.group,
    sorted_set_ranges.group,
    sorted_sets.group,
    stream_reading.group,
    streams.group,
    string_edits.group,
    strings.group,
]


@cache
def data_commands() -> CommandTable:
    """The command table that plain engines copy.  It has its own commands, since a table gives them their IDs."""
    # redis-py sends CLIENT SETINFO on each connection.  Two of these modules declare all subcommands of CLIENT.
    about_clients = (authentication, client_commands, connection, pubsub_commands, tracking_commands, transactions)
    return CommandTable([*DATA_GROUPS, *(module.group for module in about_clients)])


def build_plain_engine(
    config: Config, time: TimeSource, random: Random, log: Log, then: Callable[[Engine], None] | None = None
) -> Engine:
    """Create an engine with the default configuration.  `then` is called after the other commands were added."""
    keyspace = Keyspace(config.int("databases"), Random(random.getrandbits(64)))
    engine = Engine(keyspace, config, data_commands().copy(), random, time, log)
    follow_config(engine)

    def add_rest() -> None:
        complete(engine)
        if then is not None:
            then(engine)

    def import_commands(name: bytes) -> None:
        add_rest()
        of_modules = engine.commands.import_commands
        if of_modules is not None and of_modules is not import_commands:
            of_modules(name)

    def list_unused() -> list[Command]:
        add_rest()
        of_modules = engine.commands.list_unused
        return of_modules() if of_modules is not None and of_modules is not list_unused else []

    engine.commands.import_commands = import_commands
    engine.commands.list_unused = list_unused
    return engine


def complete(engine: Engine) -> None:
    """Add the commands and subsystems that other engines have from the start."""
    from miniredis.app.assembly import declared_commands
    from miniredis.modules.loading import LoadedModules
    from miniredis.scripting.connect import provide_scripting

    if engine.scripting.functions is not None:
        return
    # A copy, whose subcommands are marked as shared: otherwise all servers would count their calls together.
    engine.commands.take_rest(declared_commands().copy())
    engine.acl.rebuild_permissions()
    provide_scripting(engine)
    LoadedModules(engine)
