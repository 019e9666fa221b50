"""The typed methods return the types they declare, in both protocols."""

import builtins
from collections.abc import Callable
from typing import Any

import pytest

from miniredis.client import shapes
from miniredis.client.errors import RedisError
from miniredis.commands.declaration import BLOCKING

from client.calls import CALLS, CALLS_OF_PROCESSES, ELSEWHERE, Checked, called, fits, problem
from client.network import Network
from client.newer_calls import NEWER_CALLS
from client.test_generated import COMMANDS, METHODS, generator
from oracle.side_effects import FAMILY_OF_GROUP, MAKING, calls_of

#: The methods of commands on one type of value.  Calls of these are drawn, so a new one needs no call in `CALLS`.
DRAWN = [name for name in METHODS if COMMANDS[name].group in FAMILY_OF_GROUP and not COMMANDS[name].flags & BLOCKING]


@pytest.mark.parametrize("text", [bytes, str])
@pytest.mark.parametrize("protocol", [2, 3])
@pytest.mark.slow
def test_methods_return_the_types_they_declare(protocol: int, text: type, count: Callable[..., None]) -> None:
    network = Network()
    network.serve()
    checked = Checked(network.client(protocol=protocol, decode_responses=text is str), text)
    asked: set[str] = set()
    wrong: list[str] = []
    for call in (*CALLS, *NEWER_CALLS):
        name, promised, reply = network.wait(call(checked), 2)
        asked.add(name)
        wrong.append(problem(name, promised, reply))
    count("typed calls", len(CALLS) + len(NEWER_CALLS))
    assert "\n".join(each for each in wrong if each) == ""
    for call in CALLS_OF_PROCESSES:
        asked.add(called(call))
    elsewhere = {name for names in ELSEWHERE.values() for name in names.split()}
    assert asked | elsewhere | set(DRAWN) == set(METHODS)
    assert not asked & elsewhere


def has_kind(reply: object, kind: str) -> bool:
    annotation, shape = generator.KINDS[kind]
    try:
        shaped = getattr(shapes, shape)(reply) if shape and reply is not None else reply
    except TypeError, ValueError, IndexError:
        return False
    return fits(shaped, eval(annotation, {"T": bytes, "Any": Any, "builtins": builtins}))


@pytest.mark.slow
def test_drawn_calls_reply_with_a_kind_that_their_command_declares() -> None:
    network = Network()
    network.serve()
    client = network.client()
    wrong = []
    for name in DRAWN:
        command = COMMANDS[name]
        network.wait(client.flushall())
        for line in MAKING[FAMILY_OF_GROUP[command.group]]:
            for number in "12":
                network.wait(
                    client.execute(*line.replace("%", number).split()).addErrback(lambda f: f.trap(RedisError))
                )
        for words in calls_of(command, 6):
            if b"BLOCK" in words:
                continue
            reply = network.wait(
                client.execute(*words).addErrback(lambda failure: failure.trap(RedisError) and RedisError)
            )
            if reply is not RedisError and not any(
                has_kind(reply, kind) for _, kind in generator.kinds_of(command.reply)
            ):
                wrong.append(f"{words} declares {command.reply!r} and replies {reply!r}")
    assert not wrong, "\n".join(wrong)


@pytest.mark.parametrize(
    ("value", "wanted"),
    [
        (1, bytes),
        (True, int),
        (None, bytes),
        ([b"a", 1], list[bytes]),
        ({b"a": 1}, dict[bytes, bytes]),
        ((1,), tuple[int, int]),
        ([b"a"], set[bytes]),
        (b"1", float | None),
    ],
)
def test_fits_refuses_a_value_of_another_type(value: Any, wanted: Any) -> None:
    assert not fits(value, wanted)
