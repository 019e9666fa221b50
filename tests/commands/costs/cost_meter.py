"""Measures the rows of cost_table.py at two sizes.  As a program it runs under callgrind, for test_costs.py."""

import ctypes
import gc
import json
import re
import sys
from collections.abc import Callable, Iterator
from itertools import count
from pathlib import Path

from miniredis.config.config import Config
from miniredis.datatypes.discarded import DISCARDED
from miniredis.resp.encoder import encode_command
from miniredis.testing.memory import START_MS, MemoryServer

from commands.costs.cost_table import FORMS, Form, rows_of

FACTOR = 100
#: The growth that is allowed.  Sorting gives about 200, and a quadratic cost up to 10,000.
CONSTANT, LINEAR = 3, 4 * FACTOR
CALLS = 4
#: The items in one request of a `fill`.
BATCH = 100
REQUESTS_TO_CALLGRIND = """
#include <valgrind/callgrind.h>
void start(void) { CALLGRIND_START_INSTRUMENTATION; }
void stop(void) { CALLGRIND_STOP_INSTRUMENTATION; }
void toggle(void) { CALLGRIND_TOGGLE_COLLECT; }
void report(void) { VALGRIND_MONITOR_COMMAND("status internal"); }
"""


class Filled:
    """A server with a form at one size."""

    def __init__(self, form: Form, size: int) -> None:
        self.form, self.size = form, size
        config = Config()
        config.assign("enable-debug-command", b"yes")
        self.server = MemoryServer(config)
        self.client = self.server.connect()
        self._numbers = count(2 * size)
        self.run(form.fill + "; COPY k j")

    def _each(self, text: str) -> list[str]:
        """A text for each item."""
        pattern = text.replace("{m}", "%(m)d").replace("{x}", self.form.item.replace("%", "%(m)"))
        return [pattern % {"m": number} for number in range(1, self.size + 1)]

    def encoded(self, request: str, number: int = 0, call: int = 0) -> bytes:
        request = re.sub("<<(.*?)>>", lambda found: "".join(self._each(found[1])), request.strip())
        if found := re.fullmatch("(.*)<(.*)>", request):
            head, lines = found[1], self._each(found[2])
            if head:
                batches = [lines[at : at + BATCH] for at in range(0, self.size, BATCH)]
                lines = [head.format(n=self.size, b=len(batch)) + " ".join(batch) for batch in batches]
            return b"".join([encode_command(line.encode().split()) for line in lines])
        item, middle = self.form.item, self.size // 2
        names = {"x": item % middle, "y": item % (middle + 4), "f": item % 1, "dump": "{dump}"}
        words = request.format(n=self.size, m=middle, e=middle + 4, i=number, c=call, **names).encode().split()
        if b"{dump}" in words:
            words[words.index(b"{dump}")] = self.client.call(b"DUMP", b"k").partition(b"\n")[2][:-2]
        return encode_command(words)

    def _check(self, requests: str) -> None:
        replies = self.client.received()
        refusal = re.search(rb"(?:^|\n)(?<!\d\r\n)-[A-Z]{3}.*|\n-ERR.*", replies[:2000])
        assert replies and not refusal, f"{requests}: {refusal and refusal[0]}"

    def run(self, requests: str) -> None:
        for request in filter(None, requests.split("; ")):
            if request.startswith("CLOCK"):
                self.server.set_wall_ms(START_MS + 1000 * int(request.split()[1]))
            else:
                self.client.send(self.encoded(request))
                self._check(request)

    def cost(self, row: str, measure: Callable[[Callable[[], None]], int], is_constant: bool = True) -> int:
        """The result of `measure` for a few calls of a row, or for its first call if it is not warmed up."""
        self.run(self.form.reset)
        warming = self.form.warming if is_constant else 0
        calls = [
            b"".join([self.encoded(request, number, call + 1) for request in row.split(";")])
            for call, number in zip(range(warming + CALLS if warming else 1), self._numbers, strict=False)
        ]
        self.client.send(b"".join(calls[:warming]))
        DISCARDED.free(1 << 60)
        measured = b"".join(calls[warming:])
        cost = measure(lambda: self.client.send(measured))
        self._check(row)
        return cost


class Callgrind:
    """Counts instructions.  `folder` has REQUESTS_TO_CALLGRIND as a library, and the log of callgrind."""

    def __init__(self, folder: Path) -> None:
        self._log = (folder / "log").open("rb")
        self.requests = ctypes.PyDLL(str(folder / "requests.so"))

    def _total(self) -> int:
        self.requests.report()  # a dump of the counts would take longer than most rows
        return int(re.findall(rb"events-1: (\d+)", self._log.read())[-1])

    def __call__(self, call: Callable[[], None]) -> int:
        before = self._total()
        self.requests.toggle()
        call()
        self.requests.toggle()
        return self._total() - before


def costs(form: Form, meter: Callgrind) -> Iterator[tuple[str, int, int, int]]:
    """Each row with its allowed growth, and its costs at both sizes."""
    for rows, size, allowed in zip((form.constant, form.linear), form.sizes, (CONSTANT, LINEAR), strict=True):
        if rows:
            small, large = Filled(form, size), Filled(form, FACTOR * size)
            assert form.encoding.encode() + b"\r\n" in large.client.call(b"OBJECT", b"ENCODING", b"k")
            meter.requests.start()  # filling is much faster without
            for row in rows_of(rows):
                yield row, allowed, *[each.cost(row, meter, allowed == CONSTANT) for each in (small, large)]
            meter.requests.stop()


def main() -> None:
    """Answer each name of a form on the standard input with a line of its costs."""
    meter = Callgrind(Path(sys.argv[1]))
    gc.disable()  # a collection would count for whichever row it interrupts
    for name in sys.stdin:
        print(json.dumps(list(costs(FORMS[name.strip()], meter))), flush=True)
        gc.collect()


if __name__ == "__main__":
    main()
