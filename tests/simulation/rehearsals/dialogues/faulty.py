"""A module whose commands fail on request, or take long."""

from twisted.internet.defer import Deferred

from miniredis.commands.key_specs import CHANGE_KEY, READ_KEY
from miniredis.commands.lookup import read_string
from miniredis.dispatch.postponing.key_reads import KeyRead
from miniredis.modules.api import CommandGroup, Module, call_commands
from miniredis.resp.errors import ReplyError
from simulation.witness import InjectedError


class InjectedMemoryError(InjectedError, MemoryError):
    pass


FAULTS = {b"refusal": ReplyError, b"value": ValueError, b"defect": InjectedError, b"memory": InjectedMemoryError}
group = CommandGroup("module")


@group.command("BAD.SET", flags="write denyoom", arity=3, keys=CHANGE_KEY, summary="Sets a random value, and fails.")
def bad_set(ctx, argv):
    ctx.db.put(argv[1], b"%d" % ctx.keyspace.random.getrandbits(60))
    ctx.effects.dirty += argv[2] == b"refusal"
    raise FAULTS[argv[2]](b"ERR on request")


@group.command("BAD.WAIT", flags="write blocking", arity=3, keys=CHANGE_KEY, summary="Does that after a change.")
def bad_wait(ctx, argv):
    return ctx.wait_for_keys([argv[1]], 0, lambda ctx, key: bad_set(ctx, argv), None)


@group.command("BAD.EMPTY", flags="write", arity=2, keys=CHANGE_KEY, summary="Removes the member m, and fails.")
def bad_empty(ctx, argv):
    ctx.db.table.get(argv[1]).remove(b"m")
    raise InjectedError


@group.command("BAD.ANY", flags="write", arity=3, summary="Fails after changing a key that it has not declared.")
def bad_any(ctx, argv):
    bad_set(ctx, argv)


@group.command("BAD.READ", flags="readonly", arity=2, summary="Fails without a change.")
def bad_read(ctx, argv):
    raise FAULTS[argv[1]](b"ERR on request")


@group.command("BAD.LATE", flags="readonly", arity=2, summary="Fails in a later turn.")
def bad_late(ctx, argv):
    reply = Deferred()
    ctx.server.time.call_later(0.001, lambda: reply.errback(FAULTS[argv[1]](b"ERR on request")))
    return reply


@group.command("BAD.LATER", flags="write", arity=2, keys=CHANGE_KEY, summary="A coroutine sets a random value.")
async def bad_later(ctx, argv):
    ctx.db.put(argv[1], b"%d" % ctx.keyspace.random.getrandbits(60))
    ctx.effects.dirty += 1


@group.command("BAD.CALL", flags="write", arity=-2, summary="Runs a command without declaring that it needs room.")
def bad_call(ctx, argv):
    return call_commands(ctx, [argv[1:]])


class SlowRead(KeyRead):
    beginnings = 0

    def begin(self) -> None:
        self.first, self.slices = read_string(self.ctx, self.argv[1]), 0
        self.beginnings += 1

    def advance(self, end_ns: int) -> bool:
        self.ctx.server.time.sleep(0.002)
        self.last = read_string(self.ctx, self.argv[1])
        self.slices += 1
        return self.slices == 40

    def result(self) -> list:
        return [self.first, self.last, self.beginnings]


@group.command("SLOW.GET", flags="readonly", arity=2, keys=READ_KEY, summary="Reads a string in many slices.")
def slow_get(ctx, argv):
    read = SlowRead(ctx, argv)
    read.begin()
    return read.finish()


module = Module("bad", version=1, groups=[group])
