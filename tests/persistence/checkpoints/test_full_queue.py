"""Limits hold for every way to write, and the reserve beyond them is for the workers of a queue."""

import errno
import shutil
import tracemalloc
from hashlib import sha1
from itertools import count, takewhile
from random import Random
from unittest.mock import Mock

import pytest

from miniredis.commands.declaration import DENYOOM, NOSCRIPT, WRITE
from miniredis.persistence.checkpoints.refusals import is_move
from persistence.checkpoints.test_changes import run
from persistence.checkpoints.test_limits import MB, OK, VALUE, SmallDisk, figure, store
from persistence.checkpoints.test_problems import listed as all_listed

pytestmark = pytest.mark.medium
PLAIN = {"hot_memory": "500kb", "rdbcompression": "no"}
CALL = b"return redis.call(unpack(ARGV))"
LIBRARY = b"#!lua name=own\nredis.register_function('call', function(_, words) return redis.call(unpack(words)) end)"
MODULE = """
from miniredis.commands.key_specs import CHANGE_KEY
from miniredis.modules.api import CommandGroup, Module, ModuleValue, call_commands, write_value

group = CommandGroup("module")

class Notes(ModuleValue):
    TYPE = "own-notes"

    def __init__(self, notes=()):
        self.notes = list(notes)

    def save(self, items):
        items.unsigned(len(self.notes))
        for note in self.notes:
            items.string(note)

    @classmethod
    def load(cls, items, encoding):
        return cls(items.string() for _ in range(items.unsigned()))

@group.command("OWN.NOTE", flags="write denyoom", arity=3, keys=CHANGE_KEY, summary="Adds to a value of its own type.")
def note(ctx, argv):
    notes = write_value(ctx, argv[1], Notes)
    if notes is None:
        ctx.db.put(argv[1], notes := Notes())
    notes.notes.append(argv[2])
    ctx.dirty(1)
    return 1

@group.command("OWN.CALL", flags="write", arity=-2, summary="Does not say that it needs room.")
def call(ctx, argv):
    return call_commands(ctx, [argv[1:]])

module = Module("own", version=1, groups=[group], types=[Notes])
"""
#: Each way to send a command gives its requests.
WAYS = {
    "command": lambda words: [words],
    "transaction": lambda words: [[b"MULTI"], words, [b"EXEC"]],
    "script": lambda words: [[b"EVAL", CALL, b"0", *words]],
    "function": lambda words: [[b"FCALL", b"call", b"0", *words]],
    "module": lambda words: [[b"OWN.CALL", *words]],
}
#: Each lets one value grow; # stands for a number, and $ and % for 100 kB.
GROWTH = {
    "hash": "HSET k # $",
    "set": "SADD k #$",
    "sorted set": "ZADD k 1 #$",
    "appended string": "APPEND k $",
    "string with a gap": "SETRANGE k #00000 x",
    "array": "ARSET k # $",
    "JSON": 'JSON.SET k .a# "%"',
    "value of a module": "OWN.NOTE k #$",
}
#: Shows that it is alive before it knows what to do, and keeps the jobs in a hash.
BROKER = b"""
redis.call('ZADD', 'alive', 1, 'client')
if ARGV[1] == 'put' then redis.call('HSET', 'texts', ARGV[2], ARGV[3]) return redis.call('RPUSH', 'jobs', ARGV[2]) end
local job = redis.call('LPOP', 'jobs')
redis.call('SADD', 'taken', job)
return redis.call('HDEL', 'texts', job)
"""


def send(server, client, requests):
    """The replies, after any checkpoint for which a request waits."""
    replies = b""
    for words in requests:
        reply = client.call(*words)
        while not reply:
            server.poll()
            reply = client.received()
        replies += reply
    return replies


def name_workers(server):
    assert run(server, "ACL SETUSER worker on >secret ~* &* +@all use-reserve") == OK


def worker_of(server):
    assert (client := server.client()).run("AUTH worker secret") == OK
    return client


def extend(server):
    """Returns a client of the server, which now has LIBRARY and MODULE."""
    (path := server.folder.parent / "own.py").write_text(MODULE)
    client = server.client()
    client.call(b"FUNCTION", b"LOAD", LIBRARY)
    assert client.call(b"MODULE", b"LOAD", bytes(path)) == OK, server.logged[-2:]
    return client


def listed(server, seconds=0.1):
    """hot-memory is too small for the large values of these tests, which is another problem."""
    return [name for name in all_listed(server, seconds) if name != "large_values"]


def grown(line, number):
    words = line.replace("#", str(number + 1)).replace("%", "x" * 5 * len(VALUE)).encode().split()
    return [word.replace(b"$", VALUE * 5) for word in words]


@pytest.mark.parametrize(
    ("kind", "way"), [*[(kind, "script") for kind in GROWTH], *[("hash", way) for way in WAYS if way != "script"]]
)
def test_one_value_keeps_the_memory_of_the_process_near_maxmemory(begin, kind, way):
    client = extend(server := begin(maxmemory="2mb", enable_module_command="yes", **PLAIN))
    client.run("JSON.SET k . {}" if kind == "JSON" else "PING")
    tracemalloc.start()
    try:
        for number in range(80):
            if b"OOM" in send(server, client, WAYS[way](grown(GROWTH[kind], number))):
                break
            server.poll(0.01)
        server.checkpoint()
        held = tracemalloc.get_traced_memory()[0]
    finally:
        tracemalloc.stop()
    assert 10 < number < 30
    assert server.engine.memory.used() < 2.3 * MB and held < 3.5 * MB
    for later in range(number, number + 3):
        server.poll(10)  # the value leaves memory
        server.checkpoint()
        reply = send(server, client, WAYS[way](grown(GROWTH[kind], later)))
    assert b"OOM" in reply


@pytest.mark.parametrize("limit", ["maxmemory", "maxdisk", "disk"])
def test_at_a_limit_each_command_that_adds_data_is_refused_in_every_way(begin, tmp_path, limit):
    client = extend(server := begin(disk=(disk := SmallDisk(tmp_path)), enable_module_command="yes", **PLAIN))
    client.call(b"HSET", b"large", *[word for number in range(60) for word in (b"%d" % number, VALUE)])
    server.checkpoint()
    server.poll()
    if limit == "disk":
        disk.room = disk.used()
        client.run("SET last 1")
    else:
        assert client.run(f"CONFIG SET {limit} 1mb") == OK
    server.engine.commands.import_commands(b"")
    adding = [each for each in server.engine.commands if each.flags & DENYOOM and each.flags & WRITE]
    assert len(adding) > 100
    dirty = server.engine.effects.dirty
    for command in [each for each in adding if not is_move(each) and not each.flags & NOSCRIPT]:
        words = command.full_name.split(b"|")
        words += [b"1"] * (command.min_arguments - len(words))
        for way, requests in WAYS.items():
            assert b"OOM" in send(server, client, requests(words)), (way, words)
    assert server.engine.effects.dirty == dirty
    assert listed(server) == ["data_limit"]


@pytest.mark.parametrize("line", ["SUBSCRIBE news", "SET k v"])
@pytest.mark.parametrize("limit", ["maxmemory", "maxdisk", "disk"])
def test_only_a_lack_of_memory_refuses_a_subscription(begin, limit, line):
    store(server := begin(**PLAIN), range(60))
    server.poll(2)
    if limit == "disk":
        server.persistence.checkpoints.room.on_write_error(OSError(errno.ENOSPC, "No space left on device"))
    else:
        assert run(server, f"CONFIG SET {limit} {1 if limit == 'maxmemory' else '100kb'}") == OK
    assert server.client().run(line).startswith(b"-OOM" if limit == "maxmemory" or "SET" in line else b"*3")


def test_a_script_that_adds_after_another_write_passes_the_limit_once(begin):
    client = (server := begin(maxdisk="100kb", **PLAIN)).client()
    client.call(b"MSET", *[word for number in range(6) for word in (b"%d" % number, VALUE)])
    script = b"redis.call('DEL', 'none') return redis.call('SET', ARGV[1], 1)"
    replies = [send(server, client, [[b"EVAL", script, b"0", b"k1%d" % number]]) for number in range(3)]
    assert [reply[:3] for reply in replies] == [b"+OK", b"-OO", b"-OO"]


def test_a_value_that_outgrows_maxmemory_is_evicted_and_no_other(begin):
    store(server := begin(maxmemory="2mb", maxmemory_policy="allkeys-lru", **PLAIN), range(20))
    client = server.client()
    for number in range(30):
        assert send(server, client, WAYS["script"](grown(GROWTH["hash"], number))) == b":1\r\n"
        server.poll(0.01)
    assert (server.engine.keyspace.statistics.evicted, client.run("DBSIZE")) == (1, b":21\r\n")


def put_in_list(name):
    return [[b"LPUSH", b"jobs", name + VALUE]]


def take_from_list(name):
    taken = [[b"MULTI"], [b"ZADD", b"times", b"1", name], [b"HSET", b"taken", name, VALUE], [b"EXEC"]]
    return [[b"RPOP", b"jobs"], *taken, [b"LPUSH", b"result" + name, b"1"], [b"HDEL", b"taken", name]]


def put_in_key(name):
    return [[b"MULTI"], [b"HSET", name, b"text", VALUE], [b"RPUSH", b"jobs", name], [b"EXEC"]]


def take_from_key(name):
    done = [[b"MULTI"], [b"XADD", b"results", b"*", b"job", name], [b"DEL", name, b"active"], [b"EXEC"]]
    return [[b"LMOVE", b"jobs", b"active", b"LEFT", b"RIGHT"], [b"HSET", name, b"state", b"begun"], *done]


def put_in_schedule(name):
    return [[b"MULTI"], [b"SET", name, VALUE], [b"ZADD", b"later", b"1", name], [b"EXEC"]]


def take_from_schedule(name):
    taken = [[b"MULTI"], [b"SET", b"lock" + name, b"1"], [b"ZADD", b"running", b"1", name], [b"EXEC"]]
    done = [[b"MULTI"], [b"DEL", name, b"lock" + name], [b"ZREM", b"later", name], [b"EXEC"]]
    return [[b"ZADD", b"running", b"1", b"other"], *taken, *done, [b"ZREM", b"running", name]]


SCHEDULE = b"redis.call('SET', KEYS[1], ARGV[1]) return redis.call('ZADD', 'later', 1, KEYS[1])"
#: A job that is due keeps its member until it is done.
PROMOTE = b"redis.call('ZADD', 'later', 0, ARGV[1]) return redis.call('RPUSH', 'jobs', ARGV[1])"


def take_when_due(name):
    return [[b"EVAL", PROMOTE, b"0", name], [b"LPOP", b"jobs"], [b"ZREM", b"later", name], [b"DEL", name]]


#: The requests of a producer and of a worker for the job with some name.
QUEUES = {
    "list": (put_in_list, take_from_list),
    "keys": (put_in_key, take_from_key),
    "schedule": (put_in_schedule, take_from_schedule),
    "schedule of scripts": (lambda name: [[b"EVAL", SCHEDULE, b"1", name, VALUE]], take_when_due),
    "script": (
        lambda name: [[b"EVAL", BROKER, b"0", b"put", name, VALUE]],
        lambda _: [[b"EVAL", BROKER, b"0", b"take"]],
    ),
}


@pytest.mark.parametrize(
    ("queue", "limit"),
    [
        ("list", "disk"),
        ("list", "maxdisk"),
        ("keys", "disk"),
        ("script", "maxmemory"),
        ("schedule", "disk"),
        ("schedule of scripts", "maxdisk"),
    ],
)
def test_a_full_queue_is_worked_off_while_its_producer_keeps_trying(begin, tmp_path, queue, limit):
    disk, (put, take) = SmallDisk(tmp_path), QUEUES[queue]
    server = begin(disk=disk, **PLAIN, **({} if limit == "disk" else {limit: "3mb"}))
    disk.room = 6 * MB if limit == "disk" else 0
    name_workers(server)
    names, waiting = (b"job%d" % number for number in count()), []

    def try_to_put():
        name, dirty, producer = next(names), server.engine.effects.dirty, server.client()
        is_refused = b"OOM" in send(server, producer, put(name))
        assert (server.engine.effects.dirty == dirty) == is_refused
        assert producer.run("PING") == b"+PONG\r\n"
        producer.disconnect()
        waiting.extend([] if is_refused else [name])
        server.poll(0.01)
        return not is_refused

    while try_to_put():
        assert len(waiting) < 300
    assert len(waiting) > 40 and listed(server) == ["data_limit"]
    for number in count():
        if not waiting:
            break
        worker = worker_of(server)
        assert b"OOM" not in send(server, worker, take(waiting.pop(0)))
        worker.disconnect()
        if number < 20:
            try_to_put()
            try_to_put()
            assert listed(server) == ["data_limit"]
    assert run(server, "LLEN jobs") == b":0\r\n" and figure(server, "disk_full") == 0
    assert [listed(server, 6) for _ in range(4)][-1] == [] and try_to_put()
    assert sum("Problem data_limit" in line for _, line in server.logged) == 2


@pytest.mark.parametrize(("hot_memory", "reply"), [("0", b"-OOM"), ("500kb", b"$1\r\n")])
def test_a_move_passes_maxmemory_only_with_hot_memory(begin, hot_memory, reply):
    run(server := begin(hot_memory=hot_memory), "RPUSH jobs a")
    server.checkpoint()
    run(server, "CONFIG SET maxmemory 1000")
    assert run(server, "LMOVE jobs active LEFT RIGHT").startswith(reply)


def test_a_request_that_the_disk_cannot_take_is_refused(begin, tmp_path):
    client = (server := begin(disk=(disk := SmallDisk(tmp_path)), **PLAIN)).client()
    disk.room = 3 * MB
    store(server, range(2))
    server.poll(2)
    assert b"disk is full" in client.call(b"SET", b"large", VALUE * 200)
    assert client.run("EXISTS large") == b":0\r\n"


def test_a_write_that_meets_a_growing_reserve_on_a_full_disk_keeps_its_connection(begin, tmp_path):
    client = (server := begin(disk=(disk := SmallDisk(tmp_path)), **PLAIN)).client()
    store(server, range(2))
    server.keeps_threads = True
    server.persistence.checkpoints.room.reserve.keep(5 * MB)
    disk.room = disk.used()
    assert client.call(b"SET", b"last", VALUE) == OK
    assert b"disk is full" in client.call(b"SET", b"refused", VALUE)


class WatchedDisk(SmallDisk):
    """Has all files of the folder, and notes the least room that was left.  A failing call first takes all room."""

    least = 1 << 40

    def used(self):
        return sum(each.stat().st_size for each in (self.folder / "data").rglob("*") if each.is_file())

    def _demand(self, size):
        self.least = min(self.least, self.free_bytes() - size)
        super()._demand(size)


@pytest.mark.parametrize("writer", ["snapshot", "index", "reserve"])
def test_other_files_leave_room_for_the_log(begin, tmp_path, writer):
    client = (server := begin(disk=(disk := WatchedDisk(tmp_path)), **PLAIN)).client()
    if writer == "index":
        run(server, "FT.CREATE texts SCHEMA text TAG")
        for number in range(300):
            text = VALUE[number : number + 3000].hex().encode()
            send(server, client, [[b"HSET", b"d%d" % number, b"text", text]])
    store(server, range(150))
    server.checkpoint()
    server.poll(2)
    disk.room = disk.used() + 3 * MB // 2
    server.poll(2)
    if writer == "reserve":
        server.persistence.checkpoints.room.reserve.keep(5 * MB)
    elif writer == "index":
        run(server, "DEL d0")
        server.persistence.snapshots.index_files.request()
    else:
        assert client.run("BGSAVE").startswith(b"+")
    for _ in range(50):
        server.poll(0.01)
    assert server.said("No space left") and disk.least > 60_000


def test_a_broker_that_begins_with_a_heartbeat_consumes_in_the_reserve_after_a_restart(begin):
    client = (server := begin(**PLAIN)).client()
    for number in range(30):
        send(server, client, QUEUES["script"][0](b"job%d" % number))
    server.checkpoint()
    server = begin("copy", maxdisk=str(figure(server, "disk_data_bytes") * 15 // 16), **PLAIN)
    assert b"OOM" in send(server, server.client(), QUEUES["script"][0](b"late"))
    assert run(server, "HLEN texts") == b":30\r\n"
    name_workers(server)
    client = worker_of(server)
    assert [send(server, client, QUEUES["script"][1](b"")) for _ in range(30)] == [b":1\r\n"] * 30


def test_on_a_full_disk_only_a_function_that_begins_by_taking_runs(begin):
    name_workers(server := begin(**PLAIN))
    client = worker_of(server)
    code = BROKER.replace(b"redis.call('ZADD', 'alive', 1, 'client')", b"")
    function = b"{function_name='broker', flags={'allow-oom'}, callback=function(_, ARGV) %b end}" % code
    client.call(b"FUNCTION", b"LOAD", b"#!lua name=own\nredis.register_function" + function)
    put = [b"FCALL", b"broker", b"0", b"put"]
    assert send(server, client, [[*put, b"one", VALUE], [*put, b"two", VALUE]]) == b":1\r\n:2\r\n"
    server.poll(2)
    server.persistence.checkpoints.room.on_write_error(OSError(errno.ENOSPC, "No space left on device"))
    assert b"disk is full" in client.call(*put, b"late", VALUE)
    assert [client.call(b"FCALL", b"broker", b"0", b"take") for _ in range(2)] == [b":1\r\n"] * 2


def test_a_worker_passes_on_delayed_jobs_although_their_hash_has_reached_maxmemory(begin):
    name_workers(server := begin(maxmemory="3mb", **PLAIN))
    producer, worker = server.client(), worker_of(server)

    def put(client, name):
        return send(server, client, [[b"EVAL", BROKER, b"0", b"put", name, VALUE]])

    assert 140 < len([*takewhile(lambda number: b"OOM" not in put(producer, b"j%d" % number), range(300))]) < 160
    assert send(server, worker, [[b"LPOP", b"jobs"]]).startswith(b"$")
    assert not any(b"OOM" in put(worker, b"d%d" % number) for number in range(10))
    assert b"OOM" in put(producer, b"m1")


def test_a_refused_transaction_leaves_its_scripts_in_the_cache(begin):
    client = (server := begin(maxdisk="1mb", **PLAIN)).client()
    while b"OOM" not in send(server, client, [[b"RPUSH", b"jobs", VALUE]]):
        pass
    requests = [[b"MULTI"], [b"EVAL", b"return 7", b"0"], [b"RPUSH", b"jobs", VALUE], [b"EVAL", b"(", b"0"], [b"EXEC"]]
    assert b"EXECABORT" in send(server, client, requests)
    assert client.call(b"EVALSHA", sha1(b"return 7").hexdigest().encode(), b"0") == b":7\r\n"


def test_jobs_that_leave_a_large_hash_free_their_room_in_the_reserve(begin):
    name_workers(server := begin(maxdisk="3mb", **PLAIN))
    client = worker_of(server)
    for number in range(MB * 3 * 33 // 32 // len(VALUE)):
        send(server, client, [[b"HSET", b"texts", b"%d" % number, VALUE]])
    for number in range(40):  # each is retried
        replies = send(
            server, client, [[b"HSET", b"texts", b"r%d" % number, VALUE], [b"HDEL", b"texts", b"%d" % number]]
        )
        assert replies == b":1\r\n:1\r\n"
        server.poll(0.2)
    assert figure(server, "disk_data_bytes") < 3 * MB * 35 / 32


def test_small_changes_of_two_large_hashes_that_fit_hot_memory_wait_for_no_checkpoint(begin):
    client = (server := begin(hot_memory="20mb", maxdisk="8mb", rdbcompression="no")).client()
    for key in (b"ready", b"delayed"):
        send(server, client, [[b"HSET", key, *[word for number in range(125) for word in (b"%d" % number, VALUE)]]])
    server.checkpoint()
    server.poll()
    assert [client.run(f"HDEL {key} {number}") for number in range(3) for key in ("ready", "delayed")] == [
        b":1\r\n"
    ] * 6


def test_a_script_that_only_seems_to_consume_is_stopped_near_the_limit(begin):
    client = (server := begin(maxdisk="200kb", **PLAIN)).client()
    script = b"redis.call('ZREMRANGEBYSCORE', 'z', 0, 0) return redis.call('ZADD', 'z', 1, ARGV[1])"
    for number in range(200):
        if b"OOM" in send(server, client, [[b"EVAL", script, b"0", VALUE[number : number + 3000]]]):
            break
        server.poll(0.01)
    assert 50 < number < 100


def test_a_script_that_consumes_stores_no_large_value_at_the_limit(begin):
    name_workers(server := begin(maxdisk="100kb", **PLAIN))
    (client := worker_of(server)).run("RPUSH jobs a b c d")
    client.call(b"MSET", *[word for number in range(6) for word in (b"%d" % number, VALUE)])
    script = b"redis.call('LPOP', 'jobs') return redis.call('SET', 'result', ARGV[1])"
    replies = [send(server, client, [[b"EVAL", script, b"0", value]]) for value in (VALUE, VALUE, b"12")]
    assert [reply[:3] for reply in replies] == [b"+OK", b"-OO", b"+OK"]


def test_a_value_that_is_too_large_to_grow_is_a_standing_problem(begin):
    client = (server := begin(maxmemory="1mb", **PLAIN)).client()
    assert send(server, client, [[b"HSET", b"k", b"a", VALUE * 20]]) == b":1\r\n"
    assert b"its value >" in send(server, client, [[b"HSET", b"k", b"b", VALUE * 35]])
    assert listed(server) == ["data_limit"]


def fill(server, client):
    """Store values until one is refused; returns that reply."""
    for number in count():
        if (reply := send(server, client, [[b"SET", b"value%d.%d" % (client.session.id, number), VALUE]])) != OK:
            return reply
        server.poll(0.01)


def test_below_maxdisk_nothing_is_refused(begin):
    server = begin(maxdisk="1mb", **PLAIN)
    store(server, range(50))
    client = server.client()
    lines = ["XADD log MAXLEN 20 * event 1", "RPUSH jobs 1", "ZADD later 1 job"] * 30
    assert not any(b"OOM" in send(server, client, [line.encode().split()]) for line in lines)
    assert MB * 0.95 < figure(server, "disk_data_bytes") < MB and listed(server) == []


@pytest.mark.parametrize("is_worker", [False, True])
@pytest.mark.parametrize("command", [b"SET key%d", b"RPUSH jobs %d", b"HSET texts %d"], ids=bytes.decode)
def test_a_burst_of_values_that_compress_is_refused_only_at_the_limit(begin, command, is_worker):
    name_workers(server := begin(maxdisk="400kb", hot_memory="500kb"))
    client, limit = worker_of(server) if is_worker else server.client(), (450 if is_worker else 400) * 1024
    for number in range(400):
        if b"OOM" in send(server, client, [[*(command % number).split(), VALUE[number:][:4000] + bytes(16_000)]]):
            break
    server.checkpoint()
    assert limit < figure(server, "disk_data_bytes") < limit + len(VALUE) + 2000 and number > 60


@pytest.mark.parametrize(
    ("limit", "jobs"), [(8 * MB, [VALUE]), (MB, [VALUE[:900] + bytes(6000)] * 4)], ids=["random", "compressible"]
)
def test_one_list_without_hot_memory_stops_at_maxdisk_and_its_pops_free_room(begin, limit, jobs):
    name_workers(server := begin(maxdisk=str(limit)))
    client, push = server.client(), [[b"RPUSH", b"jobs", *jobs]]
    while b"OOM" not in send(server, client, push):
        pass
    server.checkpoint()
    server.poll()
    assert limit < figure(server, "disk_data_bytes") < limit * 1.02
    assert (server.folder / "appendonlydir/appendonly.aof.reserve").stat().st_size < 2.5 * limit
    assert b"OOM" not in send(server, client, [[b"LPOP", b"jobs", b"30"], *push])[-99:]


def test_a_list_that_has_compressed_well_stops_at_maxdisk_when_it_gets_random_jobs(begin):
    name_workers(server := begin(maxdisk="400kb"))
    send(server, client := server.client(), [[b"RPUSH", b"jobs", *[bytes(4000)] * 200]])
    server.checkpoint()
    while b"OOM" not in send(server, client, [[b"RPUSH", b"jobs", VALUE]]):
        pass
    server.checkpoint()
    assert 400 * 1024 < figure(server, "disk_data_bytes") < 402 * 1024 + len(VALUE)


def test_the_patches_of_a_hash_that_compresses_do_not_fill_maxdisk(begin):
    client = (server := begin(maxdisk="2mb", hot_memory="50mb")).client()
    send(server, client, [[b"HSET", b"h", *[word for n in range(60) for word in (b"%d" % n, bytes(100_000))]]])
    server.checkpoint()
    assert b"OOM" not in send(server, client, [[b"HSET", b"h", b"n%d" % n, bytes(100_000)] for n in range(25)])


def test_the_patches_of_a_hash_do_not_count_when_maxdisk_is_lowered(begin):
    client = (server := begin(hot_memory="50mb")).client()
    for first, end in (0, 60), (60, 80):
        send(server, client, [[b"HSET", b"h", b"%d" % n, bytes(100_000)] for n in range(first, end)])
        server.checkpoint()
    assert figure(server, "disk_data_bytes") < MB / 5 < MB < figure(server, "disk_waste_bytes")
    assert client.run("CONFIG SET maxdisk 1mb") == OK
    assert send(server, client, [[b"SET", b"k", VALUE]]) == OK
    for _ in range(5):
        server.poll(1)
    assert figure(server, "disk_data_bytes") + figure(server, "disk_waste_bytes") < MB / 5


@pytest.mark.parametrize("line", ["RENAME jobs old", "MOVE jobs 1", "COPY jobs old", "SAVE"])
def test_the_pages_of_a_list_count_as_soon_as_it_has_another_key_or_is_loaded(begin, line):
    client = (server := begin(**PLAIN)).client()
    send(server, client, [[b"RPUSH", b"jobs", *[VALUE] * 10]] * 20)
    server.checkpoint()
    limit = figure(server, "disk_data_bytes") * (2 if "COPY" in line else 1) + len(VALUE) // 2
    assert client.run(f"CONFIG SET maxdisk {limit}") == OK and client.run(line) in (OK, b":1\r\n")
    assert figure(server, "disk_data_bytes") >= 200 * len(VALUE)
    if line == "SAVE":
        shutil.rmtree(server.folder / "appendonlydir")
        client = (server := begin("restored", maxdisk=str(limit), hot_memory="3mb")).client()
    assert send(server, client, [[b"SET", b"a", VALUE * 3], [b"SET", b"b", VALUE]]).startswith(OK + b"-OOM")


def test_a_cache_writes_a_hash_whole_instead_of_evicting_it_for_its_patches(begin):
    client = (server := begin(maxdisk="1mb", hot_memory="9mb", maxmemory_policy="allkeys-lru")).client()
    for number in range(100):
        assert b"-" not in send(server, client, [[b"HSET", b"h", b"%d" % (number % 40), VALUE]])
        if number >= 40 and number % 3 == 0:
            server.checkpoint()
    assert client.run("HLEN h") == b":40\r\n" and b"evicted_keys:0" in client.run("INFO stats")


@pytest.mark.parametrize(("hot_memory", "has_pages"), [("0", False), ("9mb", False), ("9mb", True)])
def test_scripts_that_spill_during_each_checkpoint_leave_merges_their_turn(begin, hot_memory, has_pages):
    client = (server := begin(maxdisk="4mb", **PLAIN | {"hot_memory": hot_memory})).client()
    script = b"for i = 1, 4 do redis.call('SET', i, string.rep('x', 400000)) end "
    if has_pages:
        send(server, client, [[b"HSET", b"q", *[word for n in range(80) for word in (b"%d" % n, VALUE)]]])
        script = b"redis.call('RENAME', 'q', 't') redis.call('RENAME', 't', 'q') "
    server.keeps_threads, random, sizes = True, Random(1), []
    for _ in range(120):
        if client.session.waiting is None:
            client.call(b"EVAL", script + b"return redis.call('INCR', 'n')", b"0")
        server.poll()
        server.step(random)
        sizes.append(sum(path.stat().st_size for path in server.folder.glob("*/*.seg.aof")))
    assert 3 * MB < max(sizes) < 16 * MB


def test_the_waste_of_scripts_that_spill_stays_near_its_bound(begin):
    client = (server := begin(**PLAIN)).client()
    for number in range(160):
        send(server, client, [[b"SET", b"%d" % number, b"x" * 50_000]])
    server.checkpoint()
    script = b"for i = 1, 20 do redis.call('SETRANGE', (i + 20 * ARGV[1]) % 160, 0, ARGV[1]) end"
    server.keeps_threads, random, calls, wastes = True, Random(1), 0, []
    while calls < 24:
        if client.session.waiting is None:
            client.call(b"EVAL", script, b"0", b"%d" % (calls := calls + 1))
        server.poll()
        server.step(random)
        wastes.append(figure(server, "disk_waste_bytes"))
    assert 2 * MB < max(wastes) < 0.45 * 8 * MB + 2.5 * MB


def test_scripts_of_many_clients_wait_for_merges_before_the_next_review(begin):
    client = (server := begin(**PLAIN)).client()
    for number in range(160):
        send(server, client, [[b"SET", b"%d" % number, b"x" * 50_000]])
    server.checkpoint()
    script = b"for i = 0, 34 do redis.call('SETRANGE', (i + 35 * ARGV[1]) % 160, 0, 'y') end"
    server.keeps_threads, random, sizes = True, Random(1), []
    for number in range(30):
        server.client().call(b"EVAL", script, b"0", b"%d" % number)
    for _ in range(300):
        server.poll()
        server.step(random)
        sizes.append(sum(path.stat().st_size for path in server.folder.glob("*/*.seg.aof")))
    assert 10 * MB < max(sizes) < 3 * 8 * MB


@pytest.mark.only_compiled
def test_a_stream_whose_record_is_larger_than_its_memory_keeps_its_size_when_it_changes(begin):
    client = (server := begin(maxdisk="400kb", **PLAIN | {"hot_memory": "0"})).client()
    send(server, client, [[b"EVAL", b"for i = 1, 5000 do redis.call('XADD', 's', i, 'n', i) end", b"0"]])
    for line in ["XGROUP CREATE s g 0", *["XREADGROUP GROUP g c COUNT 1000 STREAMS s >"] * 5]:
        send(server, client, [line.encode().split()])
    server.checkpoint()
    before = figure(server, "disk_data_bytes")
    assert client.run("XACK s g 1-0") == b":1\r\n" and figure(server, "disk_data_bytes") > 0.99 * before


def test_a_write_that_waits_for_the_size_of_the_data_learns_that_checkpoints_fail(begin, tmp_path):
    client = (server := begin(disk=(disk := SmallDisk(tmp_path)), maxdisk="100kb", **PLAIN)).client()
    assert client.call(b"MSET", *[word for number in range(6) for word in (b"%d" % number, VALUE)]) == OK
    disk.sync = Mock(side_effect=OSError(errno.EIO, "Input/output error"))
    assert send(server, client, [[b"SET", b"late", b"1"]]).startswith(b"-MISCONF")


def test_deleted_parts_of_compressed_values_free_their_room(begin):
    client = (server := begin(maxdisk="100kb", hot_memory="500kb")).client()
    for number in count():
        if b"OOM" in send(server, client, [[b"HSET", b"k%d" % number, b"a", VALUE[:4000], b"b", bytes(6000)]]):
            break
    assert [send(server, client, [[b"HDEL", b"k%d" % number, b"a"]]) for number in range(3)] == [b":1\r\n"] * 3
    assert [listed(server, 3) for _ in range(9)][-1] == [] and client.run("SET small 1") == OK


def test_a_hash_of_half_of_maxmemory_stops_no_push(begin):
    client = (server := begin(maxmemory="3mb", **PLAIN)).client()
    send(server, client, [[b"HSET", b"catalogue", b"%d" % number, VALUE] for number in range(78)])
    server.checkpoint()
    assert send(server, client, [[b"RPUSH", b"mails", b"text"]] * 9) == b"".join(b":%d\r\n" % n for n in range(1, 10))


def test_a_server_without_queues_stops_at_its_limit(begin):
    server = begin(maxdisk="1mb", **PLAIN)
    assert fill(server, server.client()) == b"-OOM command not allowed when the data > 'maxdisk'.\r\n"
    assert run(server, "SET small 1").startswith(b"-OOM") and run(server, "ZREM none 1") == b":0\r\n"
    client = server.client()
    assert [client.run(line)[:4] for line in ("MULTI", "SET small 1", "EXEC")] == [b"+OK\r", b"-OOM", b"-EXE"]
    assert MB < figure(server, "disk_data_bytes") < MB + 2 * len(VALUE)


@pytest.mark.parametrize("way", WAYS)
def test_only_users_with_the_rule_write_beyond_the_limit(begin, way):
    other = extend(server := begin(maxdisk="1mb", enable_module_command="yes", **PLAIN))
    name_workers(server)
    run(server, "RPUSH jobs 1 2")
    fill(server, other)
    worker, requests = worker_of(server), WAYS[way]([b"SET", b"small", b"1"])
    assert other.run("LPOP jobs") == b"$1\r\n1\r\n"
    assert b"OOM" not in send(server, worker, requests) and b"OOM" in send(server, other, requests)
    assert fill(server, worker).startswith(b"-OOM") and b"OOM" in send(server, worker, requests)
    assert MB * 9 / 8 < figure(server, "disk_data_bytes") < MB * 9 / 8 + 2 * len(VALUE)


def test_the_remedy_of_the_standing_problem_lets_a_schedule_be_worked_off(begin):
    server = begin(maxdisk="1mb", **PLAIN)
    run(server, "ACL SETUSER worker on >secret ~* &* +@all")
    worker, producer = worker_of(server), server.client()
    names = (b"job%d" % number for number in count())
    jobs = [*takewhile(lambda name: b"OOM" not in send(server, producer, put_in_schedule(name)), names)]
    assert worker.run("SET lock 1").startswith(b"-OOM") and listed(server) == ["data_limit"]
    assert b"ACL SETUSER <their user> use-reserve" in run(server, "INFO problems")
    assert run(server, "ACL SETUSER worker use-reserve") == OK
    assert not any(b"OOM" in send(server, worker, take_from_schedule(name)) for name in jobs)
    assert run(server, "ZCARD later") == b":0\r\n" and [listed(server, 6) for _ in range(3)][-1] == []


def test_a_value_that_is_larger_in_memory_than_on_disk_takes_no_reserve_when_it_changes(begin):
    name_workers(server := begin(maxdisk="1mb", **PLAIN))
    worker = worker_of(server)
    send(server, worker, [[b"ZADD", b"later", *[word for n in range(4000) for word in (b"1", b"%d" % n)]]])
    server.checkpoint()
    fill(server, server.client())
    for number in range(5):
        server.checkpoint()
        before = figure(server, "disk_data_bytes")
        assert b"OOM" not in send(server, worker, [[b"ZREM", b"later", b"%d" % number], [b"SET", b"busy", b"1"]])
        assert figure(server, "disk_data_bytes") < before + 20_000


def test_a_client_that_takes_jobs_gets_no_reserve_although_no_user_has_the_rule(begin):
    client = (server := begin(maxdisk="200kb", **PLAIN)).client()
    assert client.run("RPUSH jobs 1 2") == b":2\r\n"
    fill(server, server.client())
    assert client.run("LPOP jobs") == b"$1\r\n1\r\n" and client.run("SET taken 1").startswith(b"-OOM")
    assert listed(server) == ["data_limit"] and b"use-reserve; or db.worker_url" in run(server, "INFO problems")


def test_without_hot_memory_maxmemory_has_no_reserve(begin):
    name_workers(server := begin(maxmemory="1mb", maxdisk="100mb"))
    assert fill(server, server.client()) == b"-OOM command not allowed when used memory > 'maxmemory'.\r\n"
    run(server, f"CONFIG SET maxmemory {MB * 31 // 32}")
    assert worker_of(server).run("SET small 1").startswith(b"-OOM")


def test_a_saved_sorted_set_of_short_members_is_not_refused_for_its_size_in_memory(begin):
    client = (server := begin(maxdisk="300kb", rdbcompression="no")).client()
    for first in count(0, 200):
        words = [word for number in range(first, first + 200) for word in (b"1", b"member%d" % number)]
        if (reply := send(server, client, [[b"ZADD", b"ranking", *words]])) != b":200\r\n":
            break
        assert first < 30_000
        if first == 400:
            server.checkpoint()
    server.checkpoint()
    assert reply.startswith(b"-OOM") and figure(server, "disk_data_bytes") > 0.95 * 300 * 1024


def test_the_results_of_workers_do_not_fill_the_disk_and_the_reserve_returns(begin, tmp_path):
    server = begin(disk=(disk := SmallDisk(tmp_path)), **PLAIN)
    disk.room, reserve = 3 * MB, server.folder / "appendonlydir/appendonly.aof.reserve"
    name_workers(server)
    producer, worker, result = server.client(), worker_of(server), [b"SET", b"result", VALUE]
    server.poll(2)
    while b"OOM" not in (reply := send(server, producer, [[b"RPUSH", b"jobs", VALUE]])):
        server.poll(0.01)
    assert b"reserve for consumers" in reply and 250_000 <= reserve.stat().st_size <= 900_000
    for _ in range(100):  # more than is free, so checkpoints must shorten the log
        assert send(server, worker, [result]) == OK
        server.poll(0.01)
    assert figure(server, "disk_full") == 0 and not server.said("No space left")
    disk.room = disk.used()  # another program has taken the rest
    assert send(server, worker, [result]) == OK
    server.poll(70)
    assert figure(server, "disk_full") == 1 and not reserve.exists()
    disk.room = 0
    for _ in range(5):
        server.poll(1)
    assert figure(server, "disk_full") == 0 and reserve.exists()


@pytest.mark.parametrize("line", [b"HSET %d n 1", b"SET %0200d 1"], ids=["hashes", "long names"])
def test_small_keys_that_are_not_written_yet_leave_the_reserve_to_workers(begin, line):
    name_workers(server := begin(maxdisk="200kb", hot_memory="64mb"))
    client = server.client()
    for number in count():
        if b"OOM" in send(server, client, [(line % number).split()]):
            break
    server.checkpoint()
    assert figure(server, "disk_data_bytes") == pytest.approx(200 * 1024, rel=0.02)
    assert worker_of(server).run("SET result 1") == OK


def test_the_standing_problem_says_when_the_reserve_is_used_up(begin):
    name_workers(server := begin(maxdisk="400kb", **PLAIN))
    for client, is_said in (server.client(), False), (worker_of(server), True):
        fill(server, client)
        assert listed(server) == ["data_limit"]
        assert (b"Results that they keep count as data" in run(server, "INFO problems")) == is_said


@pytest.mark.parametrize("seconds", ["0", "60"])
def test_the_standing_problem_of_a_full_disk_names_a_history(begin, seconds):
    store(server := begin(aof_history_seconds=seconds, **PLAIN), range(2))
    server.persistence.checkpoints.room.on_write_error(OSError(errno.ENOSPC, "No space left on device"))
    assert (b"lower aof-history-seconds" in run(server, "INFO problems")) == (seconds == "60")
