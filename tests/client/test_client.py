"""The client of one server, over a network in memory."""

from typing import Any

import pytest
from twisted.internet.defer import CancelledError, Deferred, gatherResults

from miniredis.client.errors import (
    AuthenticationError,
    ClientClosed,
    CommandError,
    ConnectionFailed,
    ConnectionLost,
    ExecAborted,
    Loading,
    ReplyTimeout,
    TooManyWaiting,
    UsageError,
    WatchError,
    WrongType,
)

from client.network import ScriptedServer


def outcome(deferred: Deferred[Any]) -> list[Any]:
    found: list[Any] = []
    deferred.addBoth(found.append)
    return found


@pytest.fixture
def client(network):
    return network.client()


def test_a_call_returns_a_deferred_of_the_reply(network, client):
    assert network.wait(client.set("key", "value")) == b"OK"
    assert network.wait(client.get("key")) == b"value"
    assert network.wait(client.incr("n")) == 1
    assert network.wait(client.get("missing")) is None


def test_calls_can_be_awaited(network, client):
    async def work() -> Any:
        await client.hset("h", {"a": 1, "b": 2})
        return await client.hgetall("h")

    assert network.wait(work()) == {b"a": b"1", b"b": b"2"}


def test_decode_responses_returns_text(network):
    client = network.client("redis://localhost?decode_responses=yes")
    network.wait(client.rpush("list", "ä", b"\xff"))
    items = network.wait(client.lrange("list", 0, -1))
    assert items == ["ä", "\udcff"]
    network.wait(client.rpush("list", items[1]))
    raw = network.client()
    assert network.wait(raw.lindex("list", 2)) == b"\xff"


def test_calls_of_one_reactor_turn_are_sent_in_one_write(network, client):
    network.wait(client.ping())
    wire = network.alive()[0]
    before = len(wire.writes)
    assert network.wait(gatherResults([client.incr("n") for _ in range(100)])) == list(range(1, 101))
    assert len(wire.writes) == before + 1


def test_the_client_falls_back_to_resp2_when_hello_is_unknown(network):
    def answer(words: list[bytes]) -> bytes:
        return b"-ERR unknown command 'HELLO'\r\n" if words[0] == b"HELLO" else b"+OK\r\n"

    old = network.serve(server=ScriptedServer(answer))
    client = network.client("redis://:secret@localhost/4", client_name="me")
    assert network.wait(client.set("a", 1)) == b"OK"
    after_hello = old.calls[-4:]
    assert after_hello[0] == [b"AUTH", b"secret"]
    assert after_hello[1:3] == [[b"CLIENT", b"SETNAME", b"me"], [b"SELECT", b"4"]]


def test_protocol_2_gives_the_same_typed_replies(network):
    client = network.client("redis://localhost?protocol=2")
    network.wait(client.hset("h", {"a": 1}))
    assert network.wait(client.execute("HGETALL", "h")) == [b"a", b"1"]
    assert network.wait(client.hgetall("h")) == {b"a": b"1"}


def test_database_and_name_are_set_on_each_connection(network):
    client = network.client("redis://localhost/3?client_name=worker")
    network.wait(client.set("a", 1))
    network.cut()
    assert network.wait(client.get("a"), 1) == b"1"
    assert network.wait(client.client_getname()) == b"worker"
    assert network.wait(network.client().get("a")) is None


def test_a_password_is_sent_and_a_wrong_one_raises_an_error(network):
    network.wait(network.client().config_set({"requirepass": "secret"}))
    network.cut()
    assert network.wait(network.client("redis://:secret@localhost").ping()) == b"PONG"
    with pytest.raises(AuthenticationError):
        network.wait(network.client("redis://:wrong@localhost").ping())
    with pytest.raises(AuthenticationError):
        network.wait(network.client().get("a"))


def test_an_error_reply_raises_the_exception_of_its_code(network, client):
    network.wait(client.set("text", "a"))
    with pytest.raises(WrongType, match="wrong kind"):
        network.wait(client.lpush("text", 1))
    with pytest.raises(CommandError) as caught:
        network.wait(client.execute("NOSUCH"))
    assert caught.value.code == "ERR"


def test_commands_that_change_the_shared_connection_are_refused(network, client):
    for words in (["SUBSCRIBE", "a"], ["multi"], ["CLIENT", "REPLY", "OFF"], ["SELECT", 1]):
        with pytest.raises(UsageError):
            network.wait(client.execute(*words))
    with pytest.raises(UsageError):
        network.wait(client.execute())
    with pytest.raises(UsageError):
        network.wait(client.set("a", True))


# Lost connections and retries.


def test_calls_wait_for_a_connection(network):
    network.down.add(6379)
    client = network.client()
    found = outcome(client.ping())
    network.pump()
    network.down.clear()
    assert not found
    network.advance(1)
    assert found == [b"PONG"]


def test_a_call_fails_after_the_configured_number_of_connection_attempts(network):
    network.down.add(6379)
    client = network.client(attempts=3)
    with pytest.raises(ConnectionFailed, match="cannot connect"):
        network.wait(client.ping(), 10)
    assert network.attempts == 3
    network.down.clear()
    assert network.wait(client.ping(), 10) == b"PONG"


def test_pauses_between_connection_attempts_grow_up_to_the_longest(network):
    network.down.add(6379)
    client = network.client(attempts=1000, first_pause=0.1, longest_pause=2.0)
    outcome(client.ping())
    network.advance(1)
    early = network.attempts
    assert 3 <= early <= 10
    network.advance(20)
    before = network.attempts
    network.advance(20)
    assert 10 <= network.attempts - before <= 20
    client.close()


def test_most_waiting_limits_the_calls_that_wait_for_a_connection(network):
    network.down.add(6379)
    client = network.client(most_waiting=2)
    found = [outcome(client.ping()) for _ in range(2)]
    with pytest.raises(TooManyWaiting):
        network.wait(client.ping())
    network.down.clear()
    network.advance(1)
    assert found == [[b"PONG"], [b"PONG"]]


def test_a_call_in_progress_fails_with_its_connection_and_is_not_repeated(network, client):
    network.wait(client.ping())
    network.frozen.add(6379)
    found = outcome(client.incr("n"))
    network.pump()
    network.cut()
    assert found[0].check(ConnectionLost)
    network.frozen.clear()
    assert network.wait(client.get("n"), 1) == b"1"


def test_a_call_not_yet_sent_moves_to_the_next_connection(network, client):
    network.wait(client.ping())
    found = outcome(client.incr("n"))
    network.cut()
    network.advance(1)
    assert found == [1]


def test_retry_repeats_a_call_after_a_lost_connection(network, client):
    network.wait(client.ping())
    network.frozen.add(6379)
    found = [outcome(client.execute("SET", "a", 1, retry=True)), outcome(client.get("a"))]
    network.pump()
    network.cut()
    network.frozen.clear()
    network.advance(1)
    assert found[0] == [b"OK"]
    assert found[1][0].check(ConnectionLost)


@pytest.mark.parametrize("cache_size", [0, 100])
def test_retry_reads_repeats_only_reads(network, cache_size):
    client = network.client(retry_reads=True, cache_size=cache_size)
    network.wait(client.set("a", 1))
    network.frozen.add(6379)
    found = [outcome(client.get("a")), outcome(client.incr("a"))]
    network.pump()
    network.cut()
    network.frozen.clear()
    network.advance(1)
    assert found[0] == [b"2"]  # the INCR behind it had been executed, although its reply was lost
    assert found[1][0].check(ConnectionLost)


def test_a_repeated_call_fails_after_the_configured_attempts(network):
    client = network.client(attempts=3)
    network.wait(client.ping())
    network.servers[6379] = ScriptedServer(lambda words: b"%0\r\n" if words[0] == b"HELLO" else b"")
    network.cut()
    found = outcome(client.execute("GET", "a", retry=True))
    for _ in range(4):
        network.advance(2)
        network.cut()
    assert found[0].check(ConnectionLost)


def test_a_reply_timeout_closes_the_connection(network):
    client = network.client(reply_timeout=2.0)
    network.wait(client.ping())
    network.frozen.add(6379)
    found = outcome(client.ping())
    network.advance(1.5)
    assert not found
    network.advance(1)
    assert found[0].check(ReplyTimeout)
    network.frozen.clear()
    assert network.wait(client.ping(), 1) == b"PONG"


def test_a_connection_without_a_reply_to_hello_times_out(network):
    network.frozen.add(6379)
    client = network.client(connect_timeout=1.0, attempts=2)
    with pytest.raises(ConnectionFailed):
        network.wait(client.ping(), 5)
    assert not network.alive()


def test_an_invalid_reply_closes_the_connection(network):
    network.serve(server=ScriptedServer(lambda words: b"%0\r\n" if words[0] == b"HELLO" else b"HTTP/1.1\r\n"))
    client = network.client()
    with pytest.raises(ConnectionLost, match="invalid reply"):
        network.wait(client.ping())


def test_an_error_sent_before_the_server_closes_is_reported(network):
    network.serve(server=ScriptedServer(lambda words: b"%0\r\n-ERR max number of clients reached\r\n"))
    client = network.client(attempts=1)
    with pytest.raises(ConnectionFailed, match="max number of clients"):
        network.wait(client.ping(), 1)


def test_a_call_is_repeated_while_the_server_is_loading(network):
    answers = [b"-LOADING wait\r\n", b"-LOADING wait\r\n", b"$1\r\n1\r\n"]
    network.serve(server=ScriptedServer(lambda words: b"%0\r\n" if words[0] == b"HELLO" else answers.pop(0)))
    client = network.client()
    assert network.wait(client.get("a"), 3) == b"1"
    answers += [b"-LOADING wait\r\n"] * 9
    with pytest.raises(Loading):
        network.wait(network.client(attempts=2).get("a"), 3)


def test_a_cancelled_call_does_not_shift_the_replies_of_others(network, client):
    network.wait(client.ping())
    network.frozen.add(6379)
    first, second = client.incr("n"), client.incr("n")
    found = [outcome(first), outcome(second)]
    network.pump()
    first.cancel()
    network.frozen.clear()
    network.pump()
    assert found[0][0].check(CancelledError)
    assert found[1] == [2]


def test_a_call_cancelled_before_it_is_sent_is_not_sent(network, client):
    network.wait(client.ping())
    client.incr("n").addErrback(lambda failure: failure.trap(CancelledError)).cancel()
    assert network.wait(client.incr("n")) == 1


def test_a_failed_connection_attempt_lets_the_next_blocking_call_try(network):
    network.down.add(6379)
    client = network.client(most_connections=1, attempts=1)
    found = [outcome(client.blpop("a", timeout=0)), outcome(client.blpop("b", timeout=0))]
    network.advance(1)
    assert [each[0].check(ConnectionFailed) for each in found] == [ConnectionFailed] * 2


def test_closing_the_client_fails_running_and_queued_blocking_calls(network):
    client = network.client(most_connections=1)
    found = [outcome(client.blpop(key, timeout=0)) for key in ("a", "b")]
    network.pump()
    client.close()
    network.pump()
    assert found[0][0].check(ConnectionLost)
    assert found[1][0].check(ClientClosed)


def test_reconnecting_is_slowed_when_the_server_closes_after_hello(network):
    network.serve(server=ScriptedServer(lambda words: b"%0\r\n" if words[0] == b"HELLO" else b""))
    client = network.client(attempts=4)
    found = outcome(client.execute("GET", "a", retry=True))
    for _ in range(200):
        network.pump()
        network.cut()
        network.clock.advance(0.01)
    assert found[0].check(ConnectionFailed, ConnectionLost)
    assert network.attempts <= 10


def test_a_subscriber_reconnects_with_pauses(network):
    news = network.client(first_pause=0.5, longest_pause=1.0).subscriber()
    network.wait(news.subscribe("a"))
    network.down.add(6379)
    network.cut()
    before = network.attempts
    network.advance(20)
    assert 10 <= network.attempts - before <= 45
    news.close()
    network.advance(5)


def test_closing_the_client_fails_its_calls_and_closes_its_connections(network):
    async def work() -> None:
        async with network.client() as client:
            await client.ping()
            with pytest.raises(UsageError):
                await client.transact(None, attempts=0)
        with pytest.raises(ClientClosed):
            await client.ping()
        with pytest.raises(ClientClosed):
            await client.blpop("a", timeout=0)

    network.wait(work())
    assert not network.alive()
    network.down.add(6379)
    client = network.client()
    waiting = outcome(client.ping())
    network.pump()
    client.close()
    assert waiting[0].check(ClientClosed)
    network.advance(30)


def test_closing_while_connecting_fails_the_waiting_call(network):
    network.frozen.add(6379)
    client = network.client()
    waiting = outcome(client.ping())
    network.pump()
    client.close()
    network.pump()
    assert waiting[0].check(ClientClosed)
    assert not network.alive()


# Blocking commands.


def test_a_blocking_command_does_not_delay_other_calls(network, client):
    popped = outcome(client.blpop("queue", timeout=0))
    network.pump()
    assert network.wait(client.ping()) == b"PONG"
    network.wait(client.rpush("queue", "job"))
    assert popped == [[b"queue", b"job"]]
    assert len(network.alive()) == 2
    assert network.wait(client.blpop("queue", timeout=0.1), 1) is None
    assert len(network.alive()) == 2  # the same connection again


def test_a_cancelled_blocking_command_pops_nothing(network, client):
    blocked = client.blpop("queue", timeout=0)
    found = outcome(blocked)
    network.pump()
    blocked.cancel()
    network.pump()
    assert found[0].check(CancelledError)
    network.wait(client.rpush("queue", "job"))
    assert network.wait(client.llen("queue")) == 1


def test_blocking_commands_wait_for_a_free_connection(network):
    client = network.client(most_connections=1)
    first = outcome(client.blpop("a", timeout=0))
    second = outcome(client.blpop("b", timeout=0))
    network.wait(client.rpush("b", 2))
    assert not second
    network.wait(client.rpush("a", 1))
    assert (first, second) == ([[b"a", b"1"]], [[b"b", b"2"]])


def test_a_blocking_command_retries_a_failed_connection(network):
    network.down.add(6379)
    client = network.client()
    found = outcome(client.blpop("a", timeout=0))
    network.pump()
    network.down.clear()
    network.advance(1)
    network.wait(client.rpush("a", 1))
    assert found == [[b"a", b"1"]]
    network.down.add(6379)
    network.cut()
    with pytest.raises(ConnectionFailed):
        network.wait(client.blpop("a", timeout=0), 10)


def test_a_broken_idle_connection_is_not_reused(network, client):
    network.wait(client.rpush("a", 1, 2))
    network.wait(client.blpop("a", timeout=0))
    network.cut()
    assert network.wait(client.blpop("a", timeout=0), 1) == [b"a", b"2"]


# Pipelines and transactions.


def test_a_transaction_is_sent_in_one_write(network, client):
    async def work() -> Any:
        async with client.transaction() as tx:
            tx.set("a", 1)
            later = tx.incr("a")
            assert len(tx) == 2
        return tx.results, await later

    assert network.wait(work()) == ([b"OK", 2], 2)
    wire = network.alive()[0]
    assert wire.writes[-1].startswith(b"*1\r\n$5\r\nMULTI") and wire.writes[-1].endswith(b"EXEC\r\n")


def test_a_transaction_with_a_refused_command_changes_nothing(network, client):
    async def work() -> None:
        async with client.transaction() as tx:
            tx.set("a", 1)
            tx.execute("NOSUCH")

    with pytest.raises(ExecAborted, match="NOSUCH was refused"):
        network.wait(work())
    assert network.wait(client.get("a")) is None


def test_an_error_within_a_transaction_is_raised_or_returned(network, client):
    async def work(raise_errors: bool) -> list[Any]:
        tx = client.transaction()
        tx.set("a", "text")
        tx.incr("a")
        found: list[Any] = await tx.execute_all(raise_errors=raise_errors)
        return found

    with pytest.raises(CommandError, match="not an integer"):
        network.wait(work(True))
    assert isinstance(network.wait(work(False))[1], CommandError)


def test_a_pipeline_whose_body_raises_sends_nothing(network, client):
    found: list[list[Any]] = []

    async def work() -> None:
        async with client.pipeline() as pipe:
            found.append(outcome(pipe.set("a", 1)))
            raise KeyError

    with pytest.raises(KeyError):
        network.wait(work())
    assert found[0][0].check(KeyError)
    assert network.wait(client.get("a")) is None


def test_a_pipeline_can_be_executed_only_once(network, client):
    pipe = client.pipeline()
    assert network.wait(pipe.execute_all()) == []
    pipe = client.pipeline()
    pipe.set("a", 1)
    pipe.get("a")
    assert network.wait(pipe.execute_all()) == [b"OK", b"1"]
    with pytest.raises(UsageError):
        pipe.get("a")
    for name in ("BLPOP", "SUBSCRIBE"):
        pipe = client.pipeline()
        pipe.execute(name, "a", 0)
        with pytest.raises(UsageError):
            network.wait(pipe.execute_all())


def test_a_watched_key_changed_by_others_raises_watch_error(network, client):
    async def work(interfere: bool) -> Any:
        async with client.watch("n") as tx:
            value = int(await tx.get("n") or 0)
            if interfere:
                await client.set("n", 10)
            tx.multi()
            tx.set("n", value + 1)
        return tx.results

    assert network.wait(work(False)) == [b"OK"]
    with pytest.raises(WatchError):
        network.wait(work(True))
    assert network.wait(client.get("n")) == b"10"
    assert network.wait(work(False)) == [b"OK"]
    assert len(network.alive()) == 2


def test_a_watch_ends_when_its_body_raises(network, client):
    async def work() -> None:
        async with client.watch("n") as tx:
            tx.multi()
            tx.set("n", 1)
            raise KeyError

    with pytest.raises(KeyError):
        network.wait(work())
    assert network.wait(client.get("n")) is None
    tx = client.watch("n")
    with pytest.raises(UsageError):
        tx.get("n")


def test_watch_without_multi_with_a_lost_connection_and_without_keys(network, client):
    async def look() -> Any:
        async with client.watch("n") as tx:
            return await tx.get("n")

    assert network.wait(look()) is None

    async def broken() -> None:
        async with client.watch("n") as tx:
            network.cut()
            tx.multi()
            tx.set("n", 1)

    with pytest.raises(ConnectionLost):
        network.wait(broken(), 1)
    assert network.wait(client.get("n"), 1) is None

    async def refused() -> None:
        async with client.watch() as tx:
            await tx.get("n")

    with pytest.raises(CommandError):
        network.wait(refused(), 1)


def test_transact_repeats_the_body_after_a_watch_error(network, client):
    tries = 0

    async def work(tx: Any) -> None:
        nonlocal tries
        tries += 1
        value = int(await tx.get("n") or 0)
        if tries < 3:
            await client.incr("n")
        tx.multi()
        tx.set("n", value + 100)

    assert network.wait(client.transact(work, "n")) == [b"OK"]
    assert (tries, network.wait(client.get("n"))) == (3, b"102")
    tries = -5
    with pytest.raises(WatchError):
        network.wait(client.transact(work, "n", attempts=2))


# Scripts and scans.


def test_a_script_is_sent_by_its_sha_once_the_server_has_it(network, client):
    script = client.script("return {KEYS[1], ARGV[1]}")
    assert network.wait(script(["k"], ["a"])) == [b"k", b"a"]
    assert network.wait(script(["k"], ["b"])) == [b"k", b"b"]
    sent = b"".join(network.alive()[0].writes)
    assert sent.count(b"return {KEYS") == 1
    network.wait(client.script_flush())
    assert network.wait(script(["k"], ["c"])) == [b"k", b"c"]


def test_a_script_within_a_transaction_is_sent_with_its_text(network, client):
    async def work() -> Any:
        async with client.transaction() as tx:
            tx.set("n", 1)
            later = tx.script("return redis.call('INCRBY', KEYS[1], ARGV[1])")(["n"], [4])
        return await later, tx.results

    assert network.wait(work()) == (5, [b"OK", 5])


@pytest.mark.parametrize("protocol", [2, 3])
def test_commands_in_pipelines_and_transactions_return_typed_values(network, protocol):
    client = network.client(protocol=protocol)

    async def work() -> Any:
        async with client.pipeline() as pipe:
            pipe.zadd("z", [(1, "a")])
            later = pipe.zrange("z", 0, -1, withscores=True)
            pipe.execute("ZRANGE", "z", 0, -1)
        async with client.watch("z") as tx:
            at_once = await tx.zscore("z", "a")
            tx.multi()
            tx.zscore("z", "a")
        return await later, pipe.results, at_once, tx.results

    assert network.wait(work()) == ([(b"a", 1.0)], [1, [(b"a", 1.0)], [b"a"]], 1.0, [1.0])


def test_scan_iterators_return_every_element(network, client):
    async def work() -> Any:
        for number in range(50):
            await client.set(f"key:{number}", 1)
        await client.hset("h", {"a": 1, "b": 2})
        await client.sadd("s", "x", "y")
        await client.zadd("z", [(1.5, "m")])
        keys = {key async for key in client.scan_iter("key:*", count=7, type="string")}
        fields = {pair async for pair in client.hscan_iter("h")}
        members = {member async for member in client.sscan_iter("s", "x*")}
        scores = [pair async for pair in client.zscan_iter("z", "m")]
        return len(keys), fields, members, scores

    assert network.wait(work()) == (50, {(b"a", b"1"), (b"b", b"2")}, {b"x"}, [(b"m", 1.5)])


def test_an_exclusive_connection_is_reused_after_its_release(network, client):
    connection = network.wait(client.exclusive())
    client.release(connection)
    assert network.wait(client.exclusive()) is connection
    client.moved("it went away")
    network.pump()
    assert not network.alive()


def test_zadd_refuses_a_dict_whose_keys_could_pass_for_rows(network, client):
    with pytest.raises(UsageError, match="score, member"):
        client.zadd("z", {"10": 5})
    assert network.wait(client.zadd("z", [(5, "10")])) == 1
    assert network.wait(client.type("z")) == b"zset"
