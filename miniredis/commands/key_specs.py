"""Key specifications of commands: the common ones, and how a command uses its keys.

miniredis/resp/key_search.py describes the notation.
"""

from typing import Final

from miniredis.resp.key_search import INDEX, KEYNUM, KEYWORD, RANGE, UNKNOWN, KeySpec

__all__ = [
    "CHANGE_KEY", "DELETE_KEY", "INDEX", "INSERT_KEY", "KEYNUM", "KEYWORD", "OBJECT_KEY", "OVERWRITE_KEY", "RANGE",
    "READ", "READ_KEY", "READ_KEYS", "REMOVE_KEY", "REMOVE_KEYS", "TAKE_KEY", "TEST_KEY", "TEST_KEYS", "UNKNOWN",
    "UPDATE_KEY", "WRITE", "KeySpec", "access_of", "flags_by_options", "parse_key_specs",
]  # fmt: skip

# Common specifications.
READ_KEY: Final = "index:1>range:last0/step1/limit0[RO+access]"
TEST_KEY: Final = "index:1>range:last0/step1/limit0[RO]"
UPDATE_KEY: Final = "index:1>range:last0/step1/limit0[RW+update]"
CHANGE_KEY: Final = "index:1>range:last0/step1/limit0[RW+access+update]"
INSERT_KEY: Final = "index:1>range:last0/step1/limit0[RW+insert]"
DELETE_KEY: Final = "index:1>range:last0/step1/limit0[RW+delete]"
REMOVE_KEY: Final = "index:1>range:last0/step1/limit0[RM+delete]"
REMOVE_KEYS: Final = "index:1>range:last-1/step1/limit0[RM+delete]"
TAKE_KEY: Final = "index:1>range:last0/step1/limit0[RW+access+delete]"
OVERWRITE_KEY: Final = "index:1>range:last0/step1/limit0[OW+update]"
TEST_KEYS: Final = "index:1>range:last-1/step1/limit0[RO]"
OBJECT_KEY: Final = "index:2>range:last0/step1/limit0[RO]"
READ_KEYS: Final = "index:1>range:last-1/step1/limit0[RO+access]"

# How a command uses a key, as ACL rules distinguish it.
READ: Final = 1
WRITE: Final = 2


def access_of(flags: list[str]) -> int:
    """READ if the command uses the value, WRITE if it changes the key, both, or 0 for tests such as EXISTS."""
    access = READ if "access" in flags else 0
    if "insert" in flags or "update" in flags or "delete" in flags:
        access |= WRITE
    return access


#: Options of SET and DELEX that compare the value.
CONDITIONS: Final = frozenset({b"ifeq", b"ifne", b"ifdeq", b"ifdne"})


def flags_of_set(argv: list[bytes]) -> list[str]:
    options = [argument.lower() for argument in argv[3:]]
    if b"get" in options:
        return ["RW", "access", "update"]
    # A condition reads the value but does not return it, so it needs no permission to read.
    return ["OW", "update"] if CONDITIONS.isdisjoint(options) else ["RW", "update"]


def flags_of_delex(argv: list[bytes]) -> list[str]:
    return ["RM", "delete"] if CONDITIONS.isdisjoint([word.lower() for word in argv[2:]]) else ["RW", "delete"]


def flags_of_bitfield(argv: list[bytes]) -> list[str]:
    at = 2
    while at + 2 < len(argv) and argv[at].lower() == b"get":
        at += 3
    return ["RO", "access"] if at >= len(argv) else ["RW", "access", "update"]


def flags_by_options(full_name: bytes, argv: list[bytes]) -> list[str] | None:
    """The key flags of SET, DELEX and BITFIELD; None for other commands.  The server asks their footprints instead."""
    flags_of = {b"set": flags_of_set, b"delex": flags_of_delex, b"bitfield": flags_of_bitfield}.get(full_name)
    return None if flags_of is None else flags_of(argv)


def parse_key_specs(notation: str) -> list[KeySpec]:
    return [KeySpec(part) for part in notation.split("; ")] if notation else []
