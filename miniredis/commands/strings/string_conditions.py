"""Conditions on the string at a key: the IF options of SET, and the commands DELEX, DELIFEQ and DIGEST.

A digest is the XXH3 hash of the string; a client can compute it instead of sending the string.
"""

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import Footprint
from miniredis.commands.key_specs import READ_KEY, REMOVE_KEY, flags_of_delex
from miniredis.commands.lookup import read_string, write_string
from miniredis.formats.xxh3 import digest_text
from miniredis.resp.errors import error, wrong_number_of_arguments

group = CommandGroup("string")

IFEQ: Final = 3
IFNE: Final = 4
IFDEQ: Final = 5
IFDNE: Final = 6
CONDITIONS: Final[dict[bytes, int]] = {b"IFEQ": IFEQ, b"IFNE": IFNE, b"IFDEQ": IFDEQ, b"IFDNE": IFDNE}
DIGEST_DIGITS: Final = 16


def condition_holds(value: bytes | bytearray | None, condition: int, comparison: bytes) -> bool:
    """Whether a string meets the condition; None, for a missing key, meets only IFNE and IFDNE."""
    if value is None:
        return condition in (IFNE, IFDNE)
    if condition >= IFDEQ and len(comparison) != DIGEST_DIGITS:
        raise error(b"must be exactly 16 hexadecimal characters")
    is_equal = value == comparison if condition < IFDEQ else digest_text(bytes(value)) == comparison.lower()
    return is_equal == (condition in (IFEQ, IFDEQ))


def delete_key(ctx: Context, key: bytes) -> None:
    ctx.db.remove(key)
    ctx.deleted(key)
    ctx.replay_as([b"DEL", key])


@group.command(
    "DELEX",
    arity=-2,
    flags="write fast",
    keys="index:1>range:last0/step1/limit0[RW+delete+variable_flags]",
    since="8.4.0",
    complexity="O(1), or O(N) to compare a digest, where N is the length of the string.",
    summary="Deletes a key if its string, or the digest of it, meets a condition.",
    syntax="key [IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest | IFDNE ifdne-digest]",
    reply="int",
    footprint=Footprint(key_flags=flags_of_delex),
)
def delex(ctx: Context, argv: list[bytes]) -> object:
    key = argv[1]
    if len(argv) != 2 and len(argv) != 4:
        raise wrong_number_of_arguments(b"delex")
    value = ctx.db.lookup(key) if len(argv) == 4 else ctx.db.lookup_write(key)
    if value is None:
        return 0
    if len(argv) == 4:
        if not isinstance(value, (bytes, bytearray)):
            raise error(b"Key should be of string type if conditions are specified")
        condition = CONDITIONS.get(argv[2].upper(), 0)
        if condition == 0:
            raise error(b"Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE")
        if not condition_holds(value, condition, argv[3]):
            return 0
    delete_key(ctx, key)
    return 1


@group.command(
    "DELIFEQ",
    flags="write fast",
    keys=REMOVE_KEY,
    since="9.0.0",
    summary="Deletes a key whose string equals the one given.",
    syntax="key value",
    reply="int",
)
def delifeq(ctx: Context, argv: list[bytes]) -> object:
    if write_string(ctx, argv[1]) != argv[2]:
        return 0
    delete_key(ctx, argv[1])
    return 1


@group.command(
    "DIGEST",
    flags="readonly fast",
    keys=READ_KEY,
    since="8.4.0",
    complexity="O(N) where N is the length of the string.",
    summary="Returns the digest of the string at a key, in hexadecimal digits.",
    syntax="key",
    reply="text?",
)
def digest(ctx: Context, argv: list[bytes]) -> object:
    value = read_string(ctx, argv[1])
    return None if value is None else digest_text(value)
