"""DEBUG subcommands that end, restart or pause the server, or check a part of it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from miniredis.commands.arguments import parse_int
from miniredis.commands.context import Context
from miniredis.dispatch.clients.clients import memory_of
from miniredis.dispatch.contexts import engine_of
from miniredis.resp.errors import error
from miniredis.resp.glob import Glob
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import OK, Status, Verbatim

#: Rounds of DEBUG STRINGMATCH-TEST; they take some hundredths of a second.
MATCH_ROUNDS: Final = 2000
#: The characters of the random patterns and texts of DEBUG STRINGMATCH-TEST.
MATCH_LETTERS: Final = b"aab*?[]^-\\"
#: DEBUG CLIENT-EVICTION groups clients by their memory, in powers of two: below 2^15 bytes, ..., and from 2^32 on.
LOWEST_GROUP: Final = 15
HIGHEST_GROUP: Final = 32


def crash(why: str) -> Callable[[Context, list[bytes]], object]:
    """A subcommand that ends the process at once, with an error status and without saving."""

    def debug_crash(ctx: Context, argv: list[bytes]) -> object:
        engine_of(ctx).process.give_up(f"{why}, as asked by DEBUG {argv[1].upper().decode()}")
        return OK  # an embedded server has stopped, but the process goes on

    return debug_crash


def debug_restart(ctx: Context, argv: list[bytes]) -> object:
    """Restart the process after some milliseconds: RESTART saves first, CRASH-AND-RECOVER does not."""
    delay_ms = parse_int(argv[2]) if len(argv) > 2 else 0
    restart = engine_of(ctx).process.restart
    if restart is None:
        raise error(b"The process belongs to another program and cannot be restarted")
    restart(argv[1].lower() == b"restart", max(delay_ms, 0))
    raise error(b"failed to restart the server. Check server logs.")


def debug_pause_cron(ctx: Context, argv: list[bytes]) -> object:
    engine_of(ctx).process.periodic_work_is_paused = parse_int64(argv[2]) not in (0, None)
    return OK


def debug_scripts(ctx: Context, argv: list[bytes]) -> object:
    engine_of(ctx).scripting.scripts_call_any_command = parse_int64(argv[2]) not in (0, None)
    return OK


def debug_stringmatch(ctx: Context, argv: list[bytes]) -> object:
    """Match random patterns with random texts, and check that each text matches itself with all its bytes escaped."""
    random = ctx.server.random
    for _ in range(MATCH_ROUNDS):
        pattern, text = [bytes(random.choices(MATCH_LETTERS, k=random.randrange(12))) for _ in range(2)]
        Glob(pattern).matches(text)
        assert Glob(b"".join([b"\\%c" % byte for byte in text])).matches(text), text
    return Status(b"Apparently Redis did not crash: test passed")


def debug_client_eviction(ctx: Context, argv: list[bytes]) -> object:
    """Show the number of clients and their total memory for each group."""
    engine = engine_of(ctx)
    if engine.clients.memory.limit == 0:
        raise error(b"maxmemory-clients is disabled.")
    totals, counts = [0] * (HIGHEST_GROUP + 1), [0] * (HIGHEST_GROUP + 1)
    for session in engine.clients.sessions.values():
        if not (session.is_replica or session.is_primary or session.no_evict):
            cost = memory_of(session, engine.clients)
            group = min(max(cost.bit_length() - 1, LOWEST_GROUP - 1), HIGHEST_GROUP)
            totals[group] += cost
            counts[group] += 1
    lines = ""
    for group in range(LOWEST_GROUP - 1, HIGHEST_GROUP + 1):
        low = 0 if group < LOWEST_GROUP else 1 << group
        sizes = f"{low:10}+            " if group == HIGHEST_GROUP else f"{low:10} - {(2 << group) - 1:10}"
        lines += f"bucket {sizes}: tot-mem: {totals[group]:10}, clients: {counts[group]}\n"
    return Verbatim(b"txt", lines.encode())
