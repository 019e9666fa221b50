"""The text of counts.txt: a line with the tools, and a table of the loads."""

import re
from dataclasses import dataclass

from servers import grid

#: A count may be this many times the recorded one.
ALLOWED = 1.03
#: Where a request has next to no system calls, one call more in a load would exceed that.
FEW_CALLS = 0.01
HEAD = ["load", "instructions", "reference", "ratio", "system calls", "reference", "server"]


@dataclass(frozen=True)
class Counts:
    instructions: float
    calls: float


def record_text(tools: str, ours: dict[str, Counts], references: dict[str, dict[str, Counts]]) -> str:
    """`references` has the counts of each other server, for the loads that it has run."""
    lines = []
    for load, counts in ours.items():
        line = [load, f"{counts.instructions:,.0f}", "-", "-", f"{counts.calls:,.3f}", "-", "-"]
        if others := {name: found[load] for name, found in references.items() if load in found}:
            name, theirs = min(others.items(), key=lambda item: item[1].instructions)
            line[2:4] = f"{theirs.instructions:,.0f}", f"{counts.instructions / theirs.instructions:.2f}"
            line[5:] = f"{theirs.calls:,.3f}", name
        lines.append(line)
    return f"{tools}\n\n{grid(HEAD, lines)}\n"


def other_tools(tools: str, record: str) -> str:
    """Why counts with these tools cannot be compared with the record; empty if they can."""
    if tools == (recorded := record.splitlines()[0]):
        return ""
    return (
        f"The recorded counts are those of {recorded}, and say nothing about {tools}.\n"
        "Use those tools, or record the counts of an unchanged commit first: make counts ARGS=--write"
    )


def excesses(ours: dict[str, Counts], record: str) -> list[str]:
    """A line for each count that is too high, or not recorded."""
    rows = [re.split(r" {2,}", line) for line in record.splitlines()[5:-1]]
    recorded = {row[0]: Counts(*(float(row[at].replace(",", "")) for at in (1, 4))) for row in rows}
    lines = []
    for load, now in ours.items():
        if (then := recorded.get(load)) is None:
            lines.append(f"{load}: not recorded")
            continue
        if now.instructions > then.instructions * ALLOWED:
            lines.append(f"{load}: {now.instructions:,.0f} instructions instead of {then.instructions:,.0f}")
        if now.calls > max(then.calls * ALLOWED, then.calls + FEW_CALLS):
            lines.append(f"{load}: {now.calls:,.3f} system calls instead of {then.calls:,.3f}")
    return lines
