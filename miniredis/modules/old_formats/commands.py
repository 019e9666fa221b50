"""Runs an older command of a log with the code of its format; data_folder/old_formats/older_log.py says which."""

from functools import partial
from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandCode
from miniredis.data_folder.old_formats.older_log import FIRST_FORMAT
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.dispatch.own_commands import look_up_for
from miniredis.modules.old_formats import filter_commands, json_commands, series_commands
from miniredis.modules.timeseries.series import Series

OF_FIRST_FORMAT: Final = {**filter_commands.COMMANDS, **json_commands.COMMANDS, **series_commands.COMMANDS}


def _rename_alone(rename: CommandCode, ctx: Context, argv: list[bytes]) -> object:
    """No other series learns the new name, since RENAME does not see the rules."""
    series = ctx.db.lookup_write(argv[1])
    if not isinstance(series, Series):
        return rename(ctx, argv)
    links, series.source, series.rules = (series.source, series.rules), b"", []
    try:
        return rename(ctx, argv)
    finally:
        series.source, series.rules = links


def run(ctx: Context, argv: list[bytes], number: int) -> object:
    """As `Engine.execute`."""
    engine, session = engine_of(ctx), session_of(ctx)
    command = look_up_for(session, engine.commands, argv)
    if command is not None and command.name == b"json.toggle" and len(argv) == 2:
        argv = [*argv, b"$"]  # the path was optional
    if command is None or not command.min_arguments <= len(argv) <= command.max_arguments:
        return engine.execute(session, argv)
    twin = command.copy()
    if number == FIRST_FORMAT:
        twin.run = OF_FIRST_FORMAT.get(command.name, command.run)
    else:
        twin.run = partial(_rename_alone, command.run)
    # Today's code could not repeat the command, so a checkpoint must store whole values and no patch.
    may_lack_keys, engine.effects.may_lack_keys = engine.effects.may_lack_keys, True
    try:
        return engine.call(session, twin, argv)
    finally:
        engine.effects.may_lack_keys = may_lack_keys
