"""Edits of the console: commands that run only if the server still has what the page showed.

    {"db": 0, "key": "queue", "commands": [["LSET", "queue", "1", "new"]],
     "checks": [{"argv": ["LRANGE", "queue", "0", "1"], "reply": ["a", "b"]}]}

This is optimistic locking: WATCH the key, read again, compare, then MULTI and EXEC.  The server takes these steps, not
the page, so that they normally fall into one turn of the reactor.  A key that other clients write all the time can
then be edited too.  WATCH matters only if a step has to wait, as for a sync of the append-only file or CLIENT PAUSE.

A check's `reply` is in the form of replies.py.  For replies with parts that change by themselves, such as idle times,
`{"has": [...]}` matches a list or a map that has these items or pairs among others.
"""

from dataclasses import dataclass
from typing import Any, Final

from miniredis.web.local_client import GONE, ConsoleClient, outside_of_engine
from miniredis.web.replies import argument, command_of, error_of

CHANGED: Final = {"error": "Nothing was changed: the server no longer has what is shown.", "stale": True}
#: How often an edit begins again because its key was written between the checks and EXEC.
MAX_ATTEMPTS: Final = 5
#: The most checks, commands, or items of a `has`.
MAX_ITEMS: Final = 500


@dataclass(frozen=True)
class Check:
    """A command that reads, and the reply that the page relies on.  `refusal` replaces the general error text."""

    argv: list[bytes]
    reply: object
    refusal: str


@dataclass(frozen=True)
class Edit:
    """`key` is None for edits of users, directives and indexes, which cannot be watched."""

    db: int
    key: bytes | None
    checks: list[Check]
    commands: list[list[bytes]]


def parse_edit(message: Any) -> Edit:
    """Raises `ValueError`, `KeyError`, `TypeError` or `AttributeError` for a malformed message."""
    db, key, checks, commands = message.get("db", 0), message.get("key"), message["checks"], message["commands"]
    if not isinstance(db, int) or not 0 < len(commands) <= MAX_ITEMS or len(checks) > MAX_ITEMS:
        raise ValueError("a malformed edit")
    return Edit(
        db,
        None if key is None else argument(key),
        [Check(command_of(check["argv"]), check["reply"], str(check.get("refusal", ""))) for check in checks],
        [command_of(words) for words in commands],
    )


def matches(expected: object, reply: object) -> bool:
    wanted = expected.get("has") if isinstance(expected, dict) else None
    if not isinstance(wanted, list):
        return expected == reply
    items = reply.get("map") if isinstance(reply, dict) else reply
    if not isinstance(items, list) or len(wanted) > MAX_ITEMS:
        return False
    return all(any(matches(each, item) for item in items) for each in wanted)


class Editor:
    """Runs one edit on a lane of its own.  `is_asking`: the key has moved to a node that still imports its slot."""

    def __init__(self, lane: ConsoleClient, reactor: Any, *, is_asking: bool = False) -> None:
        self._is_asking = is_asking
        self._lane = lane
        self._reactor = reactor
        self._has_begun = False
        self._is_in_transaction = False

    async def apply(self, edit: Edit) -> object:
        """The reply of the first command that failed, or else of the last one; an error if a check failed."""
        if edit.db and error_of(selected := await self._call([b"SELECT", b"%d" % edit.db])):
            return selected
        for _ in range(MAX_ATTEMPTS):
            watched = None if edit.key is None else await self._call([b"WATCH", edit.key])
            # A user without the right to transactions can still run single commands, in the turn of their checks.
            is_single = len(edit.commands) == 1 and (watched is None or error_of(watched).startswith("NOPERM"))
            if error_of(watched) and not is_single:
                return watched
            refusal = await self._first_refusal(edit.checks)
            if refusal is not None:
                return refusal
            if is_single:
                return await self._call(edit.commands[0])
            reply = await self._transaction(edit.commands)
            if isinstance(reply, list):
                return next((each for each in reply if error_of(each)), reply[-1])
            if reply is not None:
                return reply
        return CHANGED

    async def _first_refusal(self, checks: list[Check]) -> object:
        for check in checks:
            reply = await self._call(check.argv)
            if matches(check.reply, reply):
                continue
            if error_of(reply) and not error_of(reply).startswith("WRONGTYPE"):
                return reply
            return {"error": check.refusal} if check.refusal else CHANGED
        return None

    async def _transaction(self, commands: list[list[bytes]]) -> object:
        """The reply of EXEC, or the first error before it; closing the lane then discards the transaction."""
        for argv in ([b"MULTI"], *commands):
            reply = await self._call(argv)
            if error_of(reply):
                return reply
        return await self._call([b"EXEC"])

    async def _call(self, argv: list[bytes]) -> object:
        # A closed lane would connect again, without the database, the watched key and the transaction.
        if self._has_begun and not self._lane.is_open():
            return GONE
        self._has_begun = True
        if self._is_asking and not self._is_in_transaction:  # the ASKING before MULTI holds until EXEC
            self._lane.call([b"ASKING"])
        if argv[0] in (b"MULTI", b"EXEC"):
            self._is_in_transaction = argv[0] == b"MULTI"
        return await outside_of_engine(self._lane.call(argv), self._reactor)
