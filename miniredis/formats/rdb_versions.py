"""RDB versions and value types: which servers support them, and which ones this server cannot load.

    version   10        11        12          13        14        15         17         80        81
    Redis     7.0       7.2       7.4 - 8.4   8.6       8.8       8.10       8.12
    Valkey                                                                              9.0, 9.1  9.2

Versions of Redis are below 80.  The same type code can have different meanings in Redis and in Valkey.
"""

from typing import Final

RDB_VERSION: Final = 10  # written by Redis 7.0, and by this server for all values that it supports
REDIS_7_2_RDB_VERSION: Final = 11
FIELD_EXPIRY_RDB_VERSION: Final = 12  # Redis 7.4: hash fields with an expiry
NEWEST_REDIS_RDB_VERSION: Final = 17
VALKEY_RDB_VERSION: Final = 80  # Valkey 9
NEWEST_VALKEY_RDB_VERSION: Final = 81

FIRST_REDIS_7_2_CODE: Final = 20
FIRST_FIELD_EXPIRY_CODE: Final = 22
PATH_HASH_CODE: Final = 23  # in Valkey 9.2
FIRST_REDIS_8_6_CODE: Final = 26
FIRST_REDIS_8_8_CODE: Final = 27
FIRST_REDIS_8_10_CODE: Final = 29
FIRST_REDIS_8_12_CODE: Final = 33

#: Values of the directive `rdb-format` with their RDB versions; 0: the lowest that can hold the data.
FORMS: Final[dict[bytes, int]] = {
    b"auto": 0,
    b"redis-7.0": RDB_VERSION,
    b"redis-7.2": REDIS_7_2_RDB_VERSION,
    b"redis-7.4": FIELD_EXPIRY_RDB_VERSION,
    b"redis-8": FIELD_EXPIRY_RDB_VERSION,
    b"valkey-9": VALKEY_RDB_VERSION,
    b"valkey-9.2": NEWEST_VALKEY_RDB_VERSION,
}

#: Types that other servers write and this one cannot load.
_REDIS_TYPES: Final[dict[int, str]] = {
    6: "a module's value of a Redis 4.0 pre-release",
}


def is_known_version(version: int, tries_newer: bool) -> bool:
    """Whether this server can read data of this version, or with `tries_newer`, may try to."""
    if version >= VALKEY_RDB_VERSION:
        return version <= (999 if tries_newer else NEWEST_VALKEY_RDB_VERSION)
    return version >= 1 and (tries_newer or version <= NEWEST_REDIS_RDB_VERSION)


def rdb_version_of(code: int) -> int:
    """The lowest RDB version that supports this type code in the format of this server."""
    if code < FIRST_REDIS_7_2_CODE:
        return RDB_VERSION
    if code < FIRST_FIELD_EXPIRY_CODE:
        return REDIS_7_2_RDB_VERSION
    if code < FIRST_REDIS_8_6_CODE:
        return FIELD_EXPIRY_RDB_VERSION
    if code < FIRST_REDIS_8_8_CODE:
        return 13
    if code < FIRST_REDIS_8_10_CODE:
        return 14
    return 15 if code < FIRST_REDIS_8_12_CODE else NEWEST_REDIS_RDB_VERSION


def can_hold(version: int, code: int) -> bool:
    """Whether data of this version can contain values of this type."""
    if version >= VALKEY_RDB_VERSION:
        return code <= (PATH_HASH_CODE if version >= NEWEST_VALKEY_RDB_VERSION else FIRST_FIELD_EXPIRY_CODE)
    return rdb_version_of(code) <= version


def server_name(version: int) -> str:
    """The oldest server that can read this version, for messages."""
    names = {10: "Redis 7.0", 11: "Redis 7.2", 12: "Redis 7.4", 13: "Redis 8.6", 14: "Redis 8.8", 15: "Redis 8.10"}
    if version >= VALKEY_RDB_VERSION:
        return "Valkey 9"
    return names.get(version, "Redis 8.12" if version > RDB_VERSION else "a Redis before 7.0")


def describe_type(code: int, version: int) -> str:
    """Describe a type that this server cannot load, for messages."""
    what = _REDIS_TYPES.get(code, "") if version < VALKEY_RDB_VERSION else ""
    return f"unknown value type {code}, {what}" if what else f"unknown value type {code}"
