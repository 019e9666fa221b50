"""Commands for keys of any type, compared with Redis and Valkey."""

import pytest

from oracle.comparison import Peer
from oracle.normalise import scanned, within
from oracle.templates import Templates
from oracle.wire import script

#: Remaining times change while a comparison runs.
COUNTING = {b"PTTL": within(10_000), b"TTL": within(10), b"PEXPIRETIME": within(10_000), b"EXPIRETIME": within(10)}


def test_del_unlink_exists_touch_and_type_agree_with_redis(redis8_oracle: Peer) -> None:
    redis8_oracle.compare(
        script(
            """
            SET k v|DEL k k none|SET k v|RPUSH l 1
            UNLINK k l none|SET k v|EXISTS k k none|TOUCH k k none|TYPE k|TYPE none|RPUSH l 1|TYPE l|SADD s a|TYPE s
            ZADD z 1 a|TYPE z|HSET h f v|TYPE h|DEL|EXISTS|TOUCH|TYPE|DEL l s z h|EXISTS l s|DEL k|GET k
            """
        )
    )


WITH_EXPIRIES = {
    "expire with conditions": """
        SET k v|EXPIRE k 105|TTL k|EXPIRE k 205 NX|EXPIRE k 305 XX|TTL k|EXPIRE k 55 GT|TTL k|EXPIRE k 55 LT
        TTL k|EXPIRE k 10 NX XX|EXPIRE k 10 GT LT|EXPIRE k 10 NX GT|EXPIRE k 10 XX GT|EXPIRE k 15 XX LT XX
        EXPIRE k 10 FOO|EXPIRE k x FOO|EXPIRE k x|EXPIRE none x|EXPIRE none 10|EXPIRE k 9223372036854775807
        EXPIRE k 9223372036854775|EXPIRE k -9223372036854775808|PEXPIRE k 9223372036854775807
        PEXPIREAT k 9223372036854775807|PEXPIRETIME k|EXPIREAT k 9223372036854775807|EXPIREAT k 9223372036854775
        PERSIST k|PERSIST k|PERSIST none|EXPIRE k 15 GT|TTL k|EXPIRE k 15 LT|TTL k|PTTL k|PEXPIRETIME none
        EXPIRETIME none|TTL none|PTTL none|PERSIST k|TTL k|PTTL k|EXPIRETIME k|PEXPIREAT k 33177117420500
        PEXPIRETIME k|EXPIRETIME k|EXPIRE k -1|EXISTS k|SET k v|EXPIREAT k 1|EXISTS k|SET k v|PEXPIRE k 0 GT
        PEXPIRE k 0 NX|EXISTS k|SET k v|PEXPIREAT k -5|GET k|SET k v|EXPIREAT k -9223372036854775|GET k|SET k v
        EXPIRE k 100 nx|EXPIRE k 15 lt gt|TTL k extra|EXPIRE k
    """,
    "rename and renamenx": """
        SET k v|RENAME k k|RENAMENX k k|RENAME none k|RENAMENX none k|RENAME none none|SET l x|RENAMENX k l
        RENAME k l|GET l|EXISTS k|RENAMENX l k|GET k|RPUSH l 1|EXPIRE l 1005|RENAME k l|TTL l|TYPE l
        EXPIRE l 1005|RENAME l m|TTL m|HSET h f v|RENAME h m|TYPE m|TTL m|RENAME m|RENAMENX m m m
    """,
    "move": """
        SET l x|EXPIRE l 1005|MOVE l 0|MOVE l 1|EXISTS l|MOVE l 16|MOVE l -1|MOVE l x|MOVE l 2147483648
        MOVE none 1|SET l 2|MOVE l 1|SELECT 1|TTL l|GET l|SELECT 0|GET l|MOVE l|MOVE l 1 2
    """,
    "copy": """
        SET l 2|COPY l m|GET m|COPY l m|SET l 3|COPY l m REPLACE|GET m|COPY l l|COPY l l DB 0|COPY l l DB 1
        COPY l l DB 1|COPY l l DB 1 REPLACE|COPY l n DB 99|COPY l n DB x|COPY l n FOO|COPY l n DB|COPY none n
        COPY none none|COPY l n REPLACE REPLACE DB 2|SELECT 2|GET n|SELECT 0|EXPIRE l 1005|COPY l t|TTL t
        APPEND l 4|COPY l u|APPEND u 5|MGET l u|HSET h f v|COPY h h2|HSET h2 f w|HGET h f|RPUSH li a b
        COPY li li2|RPUSH li2 c|LRANGE li 0 -1|SADD s 1 2|COPY s s2|SCARD s2|ZADD z 1 a|COPY z z2|ZSCORE z2 a
        COPY l|COPY li l REPLACE|TTL l|OBJECT ENCODING u
    """,
}


@pytest.mark.parametrize("name", WITH_EXPIRIES)
def test_generic_commands_on_keys_with_expiries_agree_with_redis(redis8_oracle: Peer, name: str) -> None:
    redis8_oracle.compare(script(WITH_EXPIRIES[name]), normalise=COUNTING)


def test_keys_and_scan_with_patterns_agree_with_redis(redis8_oracle: Peer) -> None:
    patterns = ["*", "a*", "*b", "*a*", "a", "?b", "[ab]a", "[^a]*", "a\\*", "", "zz*", "[", "a[b-a]", "**", "h\\"]
    redis8_oracle.compare(
        [
            "MSET aa 1 ab 2 bb 3 a 4 a* 5 [ 6 h\\ 7",
            *[[b"KEYS", pattern.encode()] for pattern in patterns],
            *[[b"SCAN", b"0", b"COUNT", b"1000", b"MATCH", pattern.encode()] for pattern in patterns],
            "PEXPIREAT aa 1",
            *script("KEYS *|RANDOMKEY x|KEYS|KEYS a b"),
        ],
        normalise={b"SCAN": scanned},
    )


def test_randomkey_of_an_empty_database_agrees_with_redis(redis8_oracle: Peer) -> None:
    redis8_oracle.compare(["RANDOMKEY", "SET only 1", "RANDOMKEY", "PEXPIREAT only 1", "RANDOMKEY"])


def test_scan_options_agree_with_redis(redis8_oracle: Peer) -> None:
    redis8_oracle.compare(
        script(
            """
            MSET a 1 b 2|RPUSH l 1|HSET h f v|SCAN 0 COUNT 0|SCAN 0 COUNT x|SCAN 0 COUNT|SCAN x
            SCAN 0 COUNT 1000 TYPE list|SCAN 0 COUNT 1000|SCAN 0 COUNT 1000 TYPE STRING|SCAN 0 COUNT 1000 MATCH zz*
            SCAN 0 FOO x|SCAN 0 TYPE foo|SCAN 0 NOVALUES|SCAN 18446744073709551616|SCAN +0 COUNT 1000|SCAN
            SCAN 0 MATCH|SCAN 0x1|SCAN 0 count 1000 match a* type string|SCAN 0 COUNT -1
            SCAN 0 COUNT 9223372036854775807
            """
        ),
        normalise={b"SCAN": scanned},
    )


def test_object_agrees_with_redis(redis8_oracle: Peer) -> None:
    redis8_oracle.compare(
        [
            *script(
                """
                SET a 1|OBJECT ENCODING none|OBJECT ENCODING a|OBJECT REFCOUNT a|OBJECT REFCOUNT none|OBJECT FREQ a
                OBJECT FREQ none|OBJECT IDLETIME a|OBJECT IDLETIME none|OBJECT FOO a|OBJECT ENCODING
                OBJECT ENCODING a b|OBJECT|OBJECT HELP x|SET e 10000|OBJECT REFCOUNT e|SET e 9999|OBJECT REFCOUNT e
                APPEND e 1|OBJECT ENCODING e|OBJECT REFCOUNT e|INCR e|OBJECT ENCODING e|APPEND n 12
                OBJECT ENCODING n|SETRANGE e 0 1|OBJECT ENCODING e|SETBIT b 1 1|OBJECT ENCODING b|BITOP NOT c b
                OBJECT ENCODING c|GETSET b 12|OBJECT ENCODING b|SET f 12345678901234567890|OBJECT ENCODING f
                PFADD h a|OBJECT ENCODING h|BITFIELD g SET u8 0 1|OBJECT ENCODING g|SET m -5|OBJECT ENCODING m
                OBJECT REFCOUNT m|SET o 007|OBJECT ENCODING o|RPUSH l 1|OBJECT REFCOUNT l|SET p -9223372036854775808
                OBJECT ENCODING p|INCRBYFLOAT q 1.5|OBJECT ENCODING q
                """
            ),
            [b"SET", b"e", b"a" * 44],
            "OBJECT ENCODING e",
            [b"SET", b"e", b"a" * 45],
            "OBJECT ENCODING e",
            [b"SET", b"e", b""],
            "OBJECT ENCODING e",
        ]
    )


def test_scan_with_a_type_agrees_with_valkey(valkey_oracle: Peer) -> None:
    valkey_oracle.compare(["SET a 1", "SCAN 0 TYPE string"])


COMMANDS = Templates(
    """
    SET <k> {1,v}|APPEND <k> z|{RPUSH,SADD} <k> {1,v}|HSET <k> f {1,v}|COPY <k> <k> REPLACE|COPY <k> <k> DB {0,1}
    {DEL,UNLINK,EXISTS,TOUCH,RENAME,RENAMENX,COPY} <k> <k>|MOVE <k> {0,1}|SELECT {0,1}|{TTL,PERSIST,TYPE,GET} <k>
    EXPIRE <k> {<seconds>,<seconds>,-1,0,x,99999999999999999} {,NX,XX,GT,LT,XX LT}|OBJECT {ENCODING,REFCOUNT} <k>|KEYS *
    """,
    k="a b c",
    seconds=range(109, 10**7, 10),  # GT with a repeated one would depend on whether a millisecond has passed
)


def test_random_generic_commands_agree_with_redis(redis8_oracle: Peer) -> None:
    COMMANDS.check(80, lambda commands: redis8_oracle.compare(commands, normalise=COUNTING))
