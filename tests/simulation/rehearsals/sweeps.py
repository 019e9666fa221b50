"""A fault at a drawn call of the disk within each operation that replaces files."""

from simulation.invariants import unsafe_file
from simulation.process import End
from simulation.stage import Stage

#: Each has writes before, within and after it.
OPERATIONS = [
    "BGREWRITEAOF",
    "BGREWRITEAOF & SAVE",
    "BGSAVE",
    "CONFIG SET appendonly no & CONFIG SET appendonly yes",
    "BGREWRITEAOF & DEBUG LOADAOF",
]
SETTINGS = "appendonly=yes aof-checkpoints=<yes|no|no> aof-history-seconds=<0|0|99>"
KINDS = "write", "sync", "rename"


async def _operate(stage: Stage, operation: str, on_call) -> tuple[int, int]:
    """Returns the number of calls, and the last value of a counter that a client has got.

    `on_call` gets the number of each call, and returns whether that fails.
    """
    machine, calls = stage.server.machine, []

    def fails() -> bool:
        calls.append(None)
        return on_call(len(calls))

    machine.disk.failing, machine.disk.fails_while = dict.fromkeys(KINDS, 1), fails
    sent = await stage.send(*f"INCR n & {operation} & INCR n".split())
    for _ in range(3):
        await stage.sleep("0.04")
        sent += await stage.send("INCR", "n")
    await stage.server.until(lambda: not machine.is_up or stage.unread() == sent, f"{operation} holds replies", 1)
    replies = await stage.play("-> *")
    stage.heal()
    return len(calls), max([int(each) for each in replies.split(", ") if each.isdigit()], default=0)


async def _count_calls(stage: Stage, operation: str) -> int:
    """Without a fault, no power cut between any two calls could leave an incomplete file in use."""

    def check(number: int) -> None:
        name = unsafe_file(stage.server.disk)
        stage.server.require(not name, f"{name} is not safe at call {number} of {operation}")

    count, _ = await _operate(stage, operation, check)
    await stage.play("settle ; rest ; problems -> none")
    return count


async def fail_any_call(spare) -> None:
    """The server recovers by itself, leaves nothing behind, and has all data in its log."""
    async with Stage(spare.site, "A call fails") as stage:
        await stage.play(f"start {SETTINGS} ; MSET <9*k# v >")
        for operation in stage.chance.sample(OPERATIONS, 3):  # the last one gets the faults
            count = await _count_calls(stage, operation)
        for number in stage.chance.sample(range(1, count + 1), min(count, 6)):
            await _operate(stage, operation, lambda each, failing=number: each == failing)
            await stage.play("CONFIG SET appendonly yes ; settle ; skip 6 ; settle ; INCR n ~> not -* ; rest")
            await stage.play("files **/temp-* -> 0 ; problems -> not *append_only_file* ; kill ; recover")


async def end_at_any_call(spare) -> None:
    """With appendfsync always, the next start has each write that was answered."""
    async with Stage(spare.site, "The server ends at a call") as stage:
        await stage.play(f"start {SETTINGS} appendfsync=always ; MSET <9*k# v >")
        operation, machine = stage.chance.choice(OPERATIONS), stage.server.machine
        count = await _count_calls(stage, operation)
        for number in stage.chance.sample(range(1, count + 1), min(count, 6)):

            def doom(each: int, last: int = number) -> None:
                if each == last:
                    machine.process.doom = stage.chance.choice([End.KILL, End.POWER, End.POWER]), 0

            _, answered = await _operate(stage, operation, doom)
            machine.process.end(End.POWER)
            found = int(await stage.play("start ; files **/temp-* -> 0 ; DBSIZE -> 10 ; GET n"))
            stage.server.require(
                found >= answered, f"{found} of {answered} writes survive call {number} of {operation}"
            )
