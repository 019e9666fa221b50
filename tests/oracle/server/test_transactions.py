"""Transactions of several clients compared with real servers: queueing, aborts and replies of EXEC."""

from oracle.comparison import Peer
from oracle.templates import Templates
from oracle.wire import Step, script, steps

#: The moment when active expiry finds an expired key is random.
QUIET: list[Step] = [(0, "DEBUG SET-ACTIVE-EXPIRE 0")]


def test_queued_and_aborted_transactions_agree_with_redis(redis8_oracle: Peer) -> None:
    redis8_oracle.compare(
        script(
            """
            EXEC|DISCARD|MULTI|MULTI|WATCH k|EXEC|MULTI|SET k|EXEC|MULTI|NOSUCH|SET k v|EXEC|GET k|MULTI|DISCARD|EXEC
            MULTI|SET k text|INCR k|LPUSH k a|GET k|EXEC|MULTI|EXEC x|PING|MULTI|SET k 2|EXEC x|EXEC|GET k|EXEC x|MULTI x
            MULTI|UNWATCH|WATCH|EXEC|WATCH|UNWATCH|DISCARD x|MULTI|DISCARD x|DISCARD|MULTI|SELECT 1|SET k one|EXEC|GET k|SELECT 0
            MULTI|BLPOP none 0|BRPOPLPUSH none to 0|XREAD BLOCK 0 STREAMS none $|EXEC|MULTI|PING|ECHO x|CLIENT GETNAME
            EXEC|MULTI|FLUSHALL|SET a 1|EXEC|DBSIZE|MULTI|RESET|EXEC|MULTI|SUBSCRIBE c|PUBLISH d x|GET k|UNSUBSCRIBE c|EXEC|PING
            MULTI|MODULE LOAD x|EXEC|MULTI|MODULE UNLOAD x|PING|EXEC|MULTI|MONITOR|EXEC|MULTI|HELLO 2|EXEC|MULTI|OBJECT FREQ a|CONFIG|CONFIG NOSUCH|EXEC|MULTI|QUIT
            """
        ),
        normalise={b"EXEC": lambda reply: reply if b"server" not in reply else b"hello"},
    )


def test_subcommands_called_reset_are_queued_as_in_redis(redis8_oracle: Peer) -> None:
    """Unlike the command RESET."""
    redis8_oracle.compare(
        ["MULTI", "SLOWLOG RESET", "LATENCY RESET", "HOTKEYS RESET", "CLUSTER RESET", "SCRIPT DEBUG YES", "EXEC"]
    )
    redis8_oracle.compare(["SUBSCRIBE a", "SLOWLOG RESET", "LATENCY RESET", "RESET", "SLOWLOG RESET"])


def test_watched_keys_agree_with_real_servers(peer: Peer) -> None:
    peer.compare_clients(
        [
            *QUIET,
            *steps(
                """
                0: SET k 1|WATCH k
                1: GET k|TTL k|EXPIRE none 1
                0: MULTI|GET k|EXEC|WATCH k
                1: SET k 1
                0: MULTI|GET k|EXEC|MULTI|GET k|EXEC|WATCH k|UNWATCH
                1: SET k 2
                0: MULTI|GET k|EXEC|WATCH k
                1: EXPIRE k 100
                0: MULTI|GET k|EXEC|WATCH k
                1: EXPIRE k 50 GT
                0: MULTI|PING|EXEC|WATCH k
                1: PERSIST k
                0: MULTI|PING|EXEC|WATCH k
                0: SET k own|MULTI|PING|EXEC|WATCH none
                1: SET none x
                0: MULTI|PING|DISCARD|MULTI|PING|EXEC|WATCH k
                1: DEL nothing|SELECT 1|SET k elsewhere|SELECT 0
                0: MULTI|PING|EXEC|WATCH k none|WATCH gone
                1: FLUSHALL
                0: MULTI|PING|EXEC|WATCH gone
                1: FLUSHALL
                0: MULTI|PING|EXEC|SET k v|WATCH k
                1: SELECT 1|FLUSHDB|SELECT 0
                0: MULTI|PING|EXEC|WATCH k
                1: FLUSHDB
                0: MULTI|PING|EXEC|SET k v|WATCH k
                1: SWAPDB 0 1
                0: MULTI|PING|EXEC|WATCH k
                1: SWAPDB 0 1
                0: MULTI|PING|EXEC|WATCH nowhere
                1: SWAPDB 0 1|SWAPDB 0 0
                0: MULTI|PING|EXEC|WATCH k
                1: SWAPDB 0 1
                0: MULTI|PING|EXEC|SET k v|WATCH k
                1: RENAME k l|RENAME l k
                0: MULTI|PING|EXEC|WATCH k
                1: SORT none STORE k
                0: MULTI|PING|EXEC|RPUSH li a b|WATCH li
                1: LREM li 0 c|LPOS li a
                0: MULTI|PING|EXEC|WATCH li
                1: MULTI|RPUSH li c|EXEC
                0: MULTI|PING|EXEC|WATCH li
                0: RESET|MULTI|PING|EXEC
                """
            ),
        ]
    )


def test_watched_keys_that_expire_agree_with_real_servers(peer: Peer) -> None:
    peer.compare_clients(
        [
            *QUIET,
            *steps(
                """
                0: SET k v PXAT 1|WATCH k
                1: GET k
                0: MULTI|PING|EXEC|SET k v PXAT 1|WATCH k|MULTI|PING|EXEC|SET k v|WATCH k
                1: PEXPIREAT k 1
                0: MULTI|PING|EXEC|SET k v PXAT 1|WATCH k
                1: SET k v
                0: MULTI|PING|EXEC|SET k v PXAT 1|WATCH k
                1: DEL k
                0: MULTI|PING|EXEC|SET k v PXAT 1|WATCH k
                1: FLUSHALL
                0: MULTI|PING|EXEC|SET k v PXAT 1|WATCH k
                1: SWAPDB 0 1
                0: MULTI|PING|EXEC
                """
            ),
        ]
    )


def test_unblocking_after_a_transaction_agrees_with_real_servers(peer: Peer) -> None:
    peer.compare_clients(
        steps(
            """
            0: BLPOP l 0
            1: MULTI|RPUSH l a|DEL l|EXEC|MULTI|RPUSH l a b|LPOP l|EXEC|LRANGE l 0 -1|WATCH l
            2: BRPOP l 0
            0: RPUSH l c
            1: MULTI|PING|EXEC
            """
        )
    )


COMMANDS = Templates(
    """
    {MULTI,EXEC,DISCARD,WATCH a,WATCH b,UNWATCH,WATCH a b,EXEC,MULTI}
    {SET a 1,SET b 1,DEL a,INCR b,GET a,GET b,APPEND a x,SET a 1 PXAT 1,LPUSH b x}
    {FLUSHALL,FLUSHDB,SWAPDB 0 1,SELECT 0,SELECT 1,RENAME a b,COPY a b,EXPIRE a 100,MOVE a 1}
    {GET,NOSUCH,PING,RESET,EXEC x,TTL a,PERSIST a,CLIENT GETNAME,EXISTS a b}
    """
)


def test_random_transactions_of_two_clients_agree_with_redis(redis8_oracle: Peer) -> None:
    COMMANDS.check(100, lambda sequence: redis8_oracle.compare_clients([*QUIET, *sequence]), length=20, clients=2)
