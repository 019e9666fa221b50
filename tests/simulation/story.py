"""Shortens the story of a failed run to the lines that may explain it."""

import re

#: The last lines that are shown of the operator, of the servers' logs, and of the commands on the keys in question.
ACTIONS, LOG_LINES, COMMANDS = 14, 16, 12


def shown(value, most: int = 300) -> str:
    if isinstance(value, list) and all(isinstance(word, bytes) for word in value):
        text = " ".join(repr(word[:60])[2:-1] or '""' for word in value[:40])
    else:
        text = value if isinstance(value, str) else repr(value)
    return text if len(text) <= most else f"{text[:most]}... ({len(text)})"


def shown_difference(found, expected) -> str:
    """Both values, from shortly before their first difference."""
    one, other = repr(found), repr(expected)
    at = next((at for at, pair in enumerate(zip(one, other, strict=False)) if pair[0] != pair[1]), 0)
    return f"\n  found    {shown(one[max(at - 120, 0) :])}\n  expected {shown(other[max(at - 120, 0) :])}"


def values_of(frame) -> dict[str, str]:
    """The plain local variables of the check that has called `require` or `fail`: it has compared some of them."""
    while frame.f_code.co_name in ("require", "fail"):
        frame = frame.f_back
    plain = int | float | bytes | tuple | list | set | frozenset | dict
    return {name: shown(value, 200) for name, value in frame.f_locals.items() if isinstance(value, plain)}


def keys_in(text: str) -> list[bytes]:
    """The first keys that a text names."""
    return [each.encode() for each in dict.fromkeys(re.findall(r"\{\w+\}[\w:]+", text))][:3]


def lines_of(world, is_whole: bool) -> list[str]:
    lines = list(enumerate(world.story))
    if not is_whole:
        plan = [line for line in lines if line[1][1] == "plan"]
        actions = [line for line in lines if line[1][1] == "operator"]
        logs = [line for line in lines if line[1][1].endswith(" log")]
        commands = [line for line in lines if isinstance(line[1][2], list) and {*line[1][2]} & {*world.suspects}]
        lines = sorted(plan + actions[-ACTIONS:] + logs[-LOG_LINES:] + commands[-COMMANDS:])
    return [f"{time:8.4f} {who}: {shown(what, 3000 if who == 'plan' else 200)}" for _, (time, who, what) in lines]
