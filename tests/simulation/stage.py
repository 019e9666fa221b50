"""Plays *dialogues*: commands of several clients with the replies that the manual promises, on new and fast servers.

A dialogue begins with `== title`.  Its steps have ` ; ` or a new line between them.

    b: GET k -> v      client b sends a command, and gets this at once.  It also takes the following steps
    b2: PING & PING    a client of the second server sends a pipeline.  Without an arrow, only errors are wrong
    -> [k v], closed   all that the client has got since its last step; `nothing` if it must still wait
    GET k ~> v*        is repeated until it matches.  `*` is any text; `A but B` and `not B` exclude a pattern
    DBSIZE -> 3..5     a number within these bounds
    problems -> none   a word in lower case calls that method of `Stage`, for the server of the client
    <a|b>  <9*x>       one of these texts; nine times this text, with its number in the place of `#`
    $b $host2 $node2   the ID of a client; the address and the cluster ID of a server

The rules of invariants.py hold after each turn.  At the end no client has unread output, and the servers come to rest.
"""

import os
import re
import shutil
from contextlib import ExitStack, redirect_stderr, suppress
from pathlib import Path
from unittest.mock import patch

from twisted.internet.protocol import Protocol

from simulation import directives
from simulation.connection import ClientHost
from simulation.invariants import broken_rule, is_durable, unrest
from simulation.network import BUFFER_BYTES, END, Connector
from simulation.plan import USERS
from simulation.process import End
from simulation.spare import Spare, spare_machine
from simulation.wire import Error, encode, parse

#: "At once" is within this time beside the server's work, and so mostly before its periodic checks.
PROMPT_S, PATIENCE_S = 0.03, 4
LATENCY_S, STEP_S, DISK_S = 0.00005, 2e-6, 0.0002
#: No dialogue may depend on these, unless it sets them.
DRAWN = "forkless-policy rdbcompression aof-use-rdb-preamble aof-timestamp-enabled commandlog-request-larger-than"
STEP = re.compile(r"(?:([a-z]\d?): )?(.*?)(?: ?([-~])> (.*))?")


def text_of(reply) -> str:
    if isinstance(reply, list):
        return f"[{' '.join(map(text_of, reply))}]"
    if isinstance(reply, bytes):
        return "-" * isinstance(reply, Error) + reply.decode("latin-1")
    return "nil" if reply is None else str(reply)


def _fits(text: str, pattern: str) -> bool:
    if bounds := re.fullmatch(r"(\d+)\.\.(\d*)", pattern):
        return text.isdigit() and int(bounds[1]) <= int(text) <= int(bounds[2] or text)
    first, *parts = pattern.split("*")
    if not parts or not text.startswith(first):
        return text == pattern
    text = text[len(first) :]
    for part in parts[:-1]:
        _, found, text = text.partition(part)
        if not found:
            return False
    return text.endswith(parts[-1])


def matches(text: str, pattern: str) -> bool:
    wanted, *unwanted = re.sub("^not ", "* but ", pattern).split(" but ")
    return _fits(text, wanted) and not any(_fits(text, each) for each in unwanted)


def _repeated(found: re.Match) -> str:
    count, text = int(found[1]), found[2]
    return "".join(text.replace("#", str(number)) for number in range(count)) if "#" in text else text * count


class Speaker(Protocol):
    """A client that keeps replies and messages in the order of their arrival."""

    def __init__(self, machine) -> None:
        self.machine, self.heard, self.is_lost, self._buffer = machine, [], False, b""
        Connector(machine.network, ClientHost, (machine.host, 6379), self, 1.0)

    def buildProtocol(self, address) -> Protocol:
        return self

    def dataReceived(self, data: bytes) -> None:
        self._buffer += data
        with suppress(EOFError):
            while True:
                reply, end = parse(self._buffer)
                self.heard.append(text_of(reply))
                self._buffer = self._buffer[end:]

    def connectionLost(self, *reasons) -> None:
        self.heard.append("closed")
        self.is_lost = True

    clientConnectionFailed = connectionLost

    def id(self) -> int:
        port, sessions = b":%d" % self.transport.getHost().port, self.machine.engine.clients.sessions
        return next((number for number, each in sessions.items() if each.connection.peer.endswith(port)), 0)


class Stage:
    def __init__(self, site, title: str) -> None:
        self.site, self.world, self.title, self.chance = site, site.world, title, site.world.chance(title)
        self._servers: dict[str, Spare] = {}
        self._speakers: dict[str, Speaker] = {}
        self._who = "a"
        self._changes = ExitStack()
        self._turns, self._spent = 0, {"turns": 0, "ms": 0}

    async def __aenter__(self) -> "Stage":
        self._changes.enter_context(patch.multiple(self.site.network, delay_s=LATENCY_S, window_bytes=1 << 18))
        return self

    async def __aexit__(self, problem, *details) -> None:
        if problem is None:
            await self.rest()
            for server in self._servers.values():
                server.discard()
            self._changes.close()

    @property
    def server(self) -> Spare:
        number = self._who[1:] or "1"
        if number not in self._servers:
            machine = spare_machine(self.site)
            machine.inherits_settings, machine.plan_lines = False, USERS[:1]
            machine.step_s, machine.disk.delay_s, machine.disk.usual_delay_s = STEP_S, DISK_S, DISK_S
            machine.settings = directives.BASE | {"save": "", "databases": "3"}
            machine.settings |= {name: self.chance.choice(directives.CHANGING[name]) for name in DRAWN.split()}
            self._servers[number] = server = Spare(machine, f'The dialogue "{self.title}"')
            machine.on_turn.append(lambda: self._after_turn(server))
        return self._servers[number]

    def _after_turn(self, server: Spare) -> None:
        self._turns += 1
        if rule := broken_rule(server.machine):
            server.require(holds=False, text=rule)

    async def play(self, text: str) -> str:
        """Returns the outcome of the last step."""
        for step in re.split(r" ; |\n+", text.strip()):
            self.world.tell("operator", step)
            who, action, arrow, pattern = [self._filled(each or "") for each in STEP.fullmatch(step).groups()]
            self._who, began_s = who or self._who, self.world.now
            pattern = pattern or "not -* but *, -* but *closed but nothing"
            words = [
                (quoted or plain).encode().decode("unicode_escape")
                for quoted, plain in re.findall(r'"([^"]*)"|(\S+)', action)
            ]
            while not matches(found := await self._take(words, pattern, arrow == "~"), pattern):
                if arrow != "~" or self.world.now > began_s + PATIENCE_S:
                    self.server.require(holds=False, text=f"`{step}` gives {found[-400:]!r}")
                    break
                await self.world.sleep(0.02 + (self.world.now - began_s) / 3)
        return found

    def _filled(self, step: str) -> str:
        step = re.sub(r"<([^<>]*\|[^<>]*)>", lambda found: self.chance.choice(found[1].split("|")), step)
        for _ in range(2):
            step = re.sub(r"<(\d+)\*([^<>]*)>", _repeated, step)
        step = re.sub(r"\$host(\d)", lambda found: self._servers[found[1]].machine.host, step)
        step = re.sub(
            r"\$node(\d)", lambda found: text_of(parse(self._servers[found[1]].machine.peek("CLUSTER MYID"))[0]), step
        )
        return re.sub(r"\$([a-z]\d?)\b", lambda found: str(self._speakers[found[1]].id()), step)

    async def _take(self, words: list[str], pattern: str, is_patient: bool) -> str:
        if words and words[0].islower():
            result = getattr(self, words[0])(*words[1:])
            return str(await result if hasattr(result, "__await__") else result)
        process = self.server.machine.process
        cpu_s, count = process.cpu_s, await self.send(*words)
        speaker, began_s = self._speakers[self._who], self.world.now
        while self.world.now < began_s + (PATIENCE_S if is_patient else PROMPT_S + process.cpu_s - cpu_s):
            await self.world.sleep(0.001 + (self.world.now - began_s) / 2)
            has_all = speaker.is_lost or len(speaker.heard) >= max(count, 1)
            if has_all and ((is_patient and count) or matches(", ".join(speaker.heard), pattern)):
                break
        heard, speaker.heard = speaker.heard, []
        if speaker.is_lost:
            del self._speakers[self._who]
        return ", ".join(heard) if heard else "nothing"

    # -- clients

    async def _speaker(self) -> Speaker:
        speaker = self._speakers[self._who] = self._speakers.get(self._who) or Speaker(self.server.machine)
        while not speaker.connected and not speaker.is_lost:
            await self.world.sleep(4 * LATENCY_S)
        return speaker

    async def send(self, *words: str) -> int:
        """Does not wait for replies, and returns the number of commands."""
        commands: list[list[bytes]] = [[]]
        for word in words:
            commands.append([]) if word == "&" else commands[-1].append(word.encode("latin-1"))
        await self.raw(b"".join(map(encode, filter(None, commands))).decode("latin-1"))
        return sum(map(bool, commands))

    async def raw(self, text: str) -> None:
        """A short text arrives in one piece."""
        if not (speaker := await self._speaker()).is_lost:
            transport, data = speaker.transport, text.encode("latin-1")
            transport._in_window += len(data[:BUFFER_BYTES])
            if data:
                transport._send(data[:BUFFER_BYTES])
                transport.write(data[BUFFER_BYTES:])
        await self.world.sleep(20 * LATENCY_S)

    async def leave(self) -> None:
        self._speakers.pop(self._who).transport.abortConnection()
        await self.world.sleep(0.003)

    def unread(self) -> int:
        return len(self._speakers[self._who].heard)

    def end_input(self) -> None:
        self._speakers[self._who].transport._send(END)

    def stop_reading(self) -> None:
        transport = self._speakers[self._who].transport
        transport.pauseProducing()
        transport.other.window_bytes = 1000

    def resume_reading(self) -> None:
        transport = self._speakers[self._who].transport
        transport.other.window_bytes = transport.window_bytes
        transport.resumeProducing()

    async def rest(self) -> None:
        for who, speaker in list(self._speakers.items()):
            self._who = who
            self.server.require(speaker.heard in ([], ["closed"]), f"{self._who} also gets {speaker.heard}")
            await self.leave()
        for server in [each for each in self._servers.values() if each.machine.is_up]:
            left = await self.world.until(lambda each=server: unrest(each.machine), 1)
            server.require(not left, left)
        self._who = "a"

    # -- servers

    async def start(self, *settings: str) -> str:
        """Each is `name=value`, and stays for later starts; a name alone takes it back."""
        machine = self.server.machine
        self._speakers = {who: each for who, each in self._speakers.items() if each.machine is not machine}
        machine.settings = {name: value for name, value in machine.settings.items() if name not in settings}
        with open(os.devnull, "w") as nowhere, redirect_stderr(nowhere):  # for errors in its configuration
            has_started = await self.server.try_start(**dict(each.split("=", 1) for each in settings if "=" in each))
        return "OK" if has_started else f"-{self.log()}"

    async def stop(self, *options: str) -> str:
        self.remember()
        await self.send("SHUTDOWN", *options)
        await self.world.until(lambda: "up" * self.server.machine.is_up, 1)
        return "OK" if self.server.machine.process.ending is End.STOP else f"-{self.log()}"

    def kill(self, how: str = "KILL") -> None:
        self.remember()
        self.server.machine.process.end(End[how])

    async def recover(self, *settings: str) -> None:
        """It starts with the data that it had at its end."""
        self.server.require(await self.start(*settings) == "OK", f"it does not start: {self.log()[-400:]}")
        self.compare()

    def remember(self) -> None:
        self.server.remember()

    def compare(self, number: str = "") -> None:
        """With the data that was remembered, or that of another server."""
        if number:
            self.server.states = self._servers[number].stored()
        self.server.compare()

    def info(self, section: str, *names: str) -> str:
        return " ".join(map(str, map(self.server.machine.info(section).get, names)))

    def problems(self) -> str:
        return " ".join(sorted(each.kind.name for each in self.server.machine.engine.problems.listed())) or "none"

    def log(self) -> str:
        return self.server.log()

    async def settle(self) -> None:
        await self.server.settle()

    async def sleep(self, seconds: str) -> None:
        await self.world.sleep(float(seconds))

    def stall(self, seconds: str) -> None:
        self.server.machine.process.busy_until = self.world.now + float(seconds)

    async def skip(self, seconds: str) -> None:
        """This time passes without any turn, and then the periodic work runs."""
        self.stall(seconds)
        await self.world.sleep(float(seconds) + 0.11)

    def constant(self, path: str, value: str) -> None:
        """For this dialogue; see directives.py."""
        self._changes.enter_context(patch(f"miniredis.{path}", int(value)))

    def forks(self, answer: str) -> None:
        """Whether they succeed; `never` is for a system without them."""
        self.server.machine.refuses_forks = answer != "yes"
        if answer == "never":
            self._changes.enter_context(patch("miniredis.operating_system.can_fork", bool))

    def speed(self, step_s: str = str(STEP_S)) -> None:
        self.server.machine.step_s = float(step_s)

    def spent(self, unit: str) -> int:
        """The `turns` of all servers, or the `ms`, since the last call."""
        before, self._spent = self._spent, {"turns": self._turns, "ms": int(self.world.now * 1000)}
        return self._spent[unit] - before[unit]

    # -- files

    def _paths(self, pattern: str) -> list[Path]:
        return sorted(Path(self.server.disk.folder).glob(pattern))

    def files(self, pattern: str) -> int:
        return len(self._paths(pattern))

    def read(self, pattern: str) -> str:
        return "".join(path.read_bytes().decode("latin-1") for path in self._paths(pattern))

    def write(self, name: str, text: str) -> None:
        [*_, path] = self._paths(name) or [Path(self.server.disk.folder, name)]
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(text.encode("latin-1"))

    def edit(self, pattern: str, old: str, new: str) -> None:
        """Replace the first match of a regular expression in the last of these files that has one."""
        self.server.disk.failures += 1
        found = re.compile(old.encode(), re.DOTALL)
        [*_, path] = [each for each in self._paths(pattern) if found.search(each.read_bytes())]
        path.write_bytes(found.sub(new.encode(), path.read_bytes(), count=1))

    def delete(self, pattern: str) -> None:
        for path in self._paths(pattern):
            shutil.rmtree(path) if path.is_dir() else path.unlink()

    def copy(self, pattern: str, name: str) -> None:
        self.delete(name)
        path = self._paths(pattern)[-1]
        (shutil.copytree if path.is_dir() else shutil.copy)(path, Path(self.server.disk.folder, name))

    def durable(self, pattern: str) -> bool:
        return {is_durable(self.server.disk, path) for path in self._paths(pattern)} == {True}

    def fail(self, kind: str, pattern: str = "*", spared: str = "0") -> None:
        """Calls of this kind fail while such a file exists, except the first ones."""
        disk = self.server.disk
        disk.failing, disk.fails_while, disk.spared_calls = {kind: 1}, lambda: self.files(pattern), int(spared)

    def fill_disk(self) -> None:
        self.server.disk.capacity = self.server.disk.used_bytes()

    def slow_disk(self, delay_s: str) -> None:
        self.server.disk.delay_s = float(delay_s)

    def heal(self) -> None:
        self.server.disk.heal()
