"""import-mode and rdb-version-check, compared with Valkey."""

from collections.abc import Iterator

import pytest

from formats.payloads import sealed

from oracle.comparison import Peer
from oracle.wire import steps


@pytest.fixture
def importing(valkey_oracle: Peer) -> Iterator[Peer]:
    valkey_oracle.compare(["CONFIG SET import-mode yes"])
    yield valkey_oracle
    valkey_oracle.compare(["CONFIG SET import-mode no maxmemory 0 maxmemory-policy noeviction"])


def test_only_import_sources_see_expired_keys_as_in_valkey(importing: Peer) -> None:
    importing.compare_clients(
        steps(
            """
            0: CLIENT IMPORT-SOURCE ON|CLIENT IMPORT-SOURCE maybe
            1: SET k v|PEXPIREAT k 1|SET q 1 PXAT 1|HSET h f 1 g 2|HPEXPIREAT h 1 FIELDS 1 f|DBSIZE
            1: GET k|EXISTS k|PTTL k|TYPE k|KEYS k|STRLEN k|HGET h f|HGETALL h|HTTL h FIELDS 1 f|DBSIZE
            0: GET k|EXISTS k q|PTTL k|TYPE k|KEYS k|STRLEN k|HGET h f|HGETALL h|HTTL h FIELDS 1 f|PEXPIRETIME q
            0: SET p 1|PEXPIREAT p 1|GET p|INCR p|MULTI|GET p|PTTL p|EXEC|EVAL return(redis.call('get',KEYS[1])) 1 p
            1: GET p|MULTI|GET p|EXEC
            0: CLIENT IMPORT-SOURCE OFF|GET p|GET k|DBSIZE
            """
        )
    )


def test_writes_to_expired_keys_during_an_import_agree_with_valkey(importing: Peer) -> None:
    importing.compare_clients(
        steps(
            """
            0: CLIENT IMPORT-SOURCE ON|MSET a 1 b 1 c 1 d 1 e 1 f 1|PEXPIREAT a 1|PEXPIREAT b 1|PEXPIREAT c 1
            0: PEXPIREAT d 1|PEXPIREAT e 1|PEXPIREAT f 1|DBSIZE
            1: INCR a|PTTL a|APPEND b x|SET c 5 GET|PERSIST d|DEL e|SET f 2 NX|GET f|DBSIZE
            0: GET a|EXISTS d e|DBSIZE|RPUSH l 1|PEXPIREAT l 1
            1: RPUSH l 2|LRANGE l 0 -1|PTTL l
            """
        )
    )


def test_no_key_is_evicted_during_an_import_as_in_valkey(importing: Peer) -> None:
    importing.compare(
        [
            "SET a 1",
            "CONFIG SET maxmemory-policy allkeys-lru maxmemory 1",
            "SET b 1",
            "GET a",
            "DBSIZE",
            "CONFIG SET maxmemory 0",
        ]
    )


def test_import_source_outside_of_import_mode_agrees_with_valkey(valkey_oracle: Peer) -> None:
    valkey_oracle.compare([f"CLIENT IMPORT-SOURCE {word}" for word in ("ON", "off", "maybe")])


def test_rdb_version_check_agrees_with_valkey(valkey_oracle: Peer) -> None:
    # Without 12 to 17 and 81: miniredis loads the formats of Redis 7.4 to 8.12 and of Valkey 9.2.
    payloads = [sealed(b"\0\1a", version) for version in (1, 11, 50, 79, 80, 200)]
    try:
        for mode in ("strict", "relaxed"):
            valkey_oracle.compare(
                [
                    f"CONFIG SET rdb-version-check {mode}",
                    *[[b"RESTORE", b"k%d" % at, b"0", payload] for at, payload in enumerate(payloads)],
                    [b"FUNCTION", b"RESTORE", sealed(b"", 82)],
                ]
            )
    finally:
        valkey_oracle.compare(["CONFIG SET rdb-version-check strict"])
