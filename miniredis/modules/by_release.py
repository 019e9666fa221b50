"""Chooses the code of a built-in module's command whose rules have changed since miniredis 0.1."""

from __future__ import annotations

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandCode
from miniredis.formats.first_release import NEXT_IS_FIRST_RELEASE


class ByRelease:
    """Runs `old` for commands that miniredis 0.1 has logged, and `new` for all others."""

    def __init__(self, old: CommandCode, new: CommandCode) -> None:
        self._old = old
        self._new = new

    def run(self, ctx: Context, argv: list[bytes]) -> object:
        if not ctx.client.replays_first_release:
            new = self._new  # a call of the attribute would look for a method of that name first
            return new(ctx, argv)
        reply = self._old(ctx, argv)
        ctx.replay_as(NEXT_IS_FIRST_RELEASE)
        ctx.replay_as(argv)
        return reply
