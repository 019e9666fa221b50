"""Plays the dialogues of one text file of this folder on simulated servers: `python -m health.mistakes cluster`.

A dialogue makes a mistake, reads the problem, and does what its remedy says.  At its end no server may list anything.
simulation/stage.py describes the steps, and `Operator` adds some.  Server N has the address 10.0.0.N.
"""

import errno
import gc
import os
import re
import shutil
import sys
import tempfile
import time
import traceback
from datetime import datetime
from pathlib import Path

import trustme
from twisted.internet.error import CannotListenError
from twisted.logger import globalLogBeginner

from miniredis.cluster.cluster import Cluster
from miniredis.cluster.host import RECORD_NOTE
from simulation import system
from simulation.disk import os_error, posix
from simulation.installations import Site
from simulation.machine import PORT
from simulation.network import Transport
from simulation.plan import Plan
from simulation.process import Ended
from simulation.stage import Stage, matches
from simulation.whole import import_all
from simulation.wire import encode
from simulation.world import World

#: A problem must be listed, and must end, within these times.
LISTED_S, ENDED_S = 40, 15
#: No problem may show this word, which the dialogues use for passwords and keys.
PRIVATE = "private"
SLOTS = 16384


def dialogues_in(path: Path) -> list[list[str]]:
    """The title and the steps of each."""
    text = re.sub(r"(?m)^#.*\n", "", path.read_text())
    return [each.split("\n", 1) for each in re.split(r"(?m)^== ", text)[1:]]


class Operator(Stage):
    def __init__(self, site, title: str) -> None:
        super().__init__(site, title)
        self._authorities: dict[str, trustme.CA] = {}

    @property
    def server(self):
        number = self._who[1:] or "1"
        if number not in self._servers:
            self.site._machine_count = int(number) - 1
            machine = super().server.machine
            machine.after_turn = lambda: None  # the invariants of data would take most of the time
        return self._servers[number]

    async def _on(self, number: int, steps: str) -> None:
        before, self._who = self._who, f"z{number}"
        await self.play(steps)
        self._who = before

    # -- installations

    async def pair(self, *settings: str) -> None:
        """Server 2 follows server 1."""
        await self._on(1, f"start {' '.join(settings)}")
        await self._on(2, f'start {" ".join(settings)} "replicaof=10.0.0.1 {PORT}" ; linked')

    async def linked(self) -> None:
        await self.server.until(lambda: self.info("replication", "master_link_status") == "up", "it has no link")

    async def cluster(self, primaries: str, replicas: str = "0", *settings: str) -> None:
        """The replicas follow server 1."""
        count, numbers = int(primaries), range(1, int(primaries) + int(replicas) + 1)
        for number in numbers:
            await self._on(number, f"start cluster-enabled=yes databases=1 {' '.join(settings)}")
            await self._on(number, "AUTH operator secret" + f" ; CLUSTER MEET 10.0.0.1 {PORT}" * (number > 1))
            if number <= count:
                first, after = SLOTS * (number - 1) // count, SLOTS * number // count
                await self._on(number, f"CLUSTER ADDSLOTSRANGE {first} {after - 1}")
        for number in numbers[count:]:
            await self._on(number, "CLUSTER REPLICATE $node1 ~> OK ; linked")
        for number in numbers:
            await self._on(number, f"CLUSTER INFO ~> *state:ok*known_nodes:{len(numbers)}*")
            await self._on(number, "CLUSTER NODES ~> not *handshake*")

    async def sentinel(self, quorum: str = "1", *lines: str) -> None:
        machine = self.server.machine
        machine.is_sentinel = True
        watching = [f"monitor m 10.0.0.1 {PORT} {quorum}", "down-after-milliseconds m 1000", "failover-timeout m 3000"]
        machine.write_configuration([*[f"sentinel {line}" for line in watching], *lines])
        await self.start()
        await self.world.sleep(0.5)

    def certify(self, host: str, authority: str = "ours", last_year: str = "2100") -> None:
        """Write the certificate of this server, and that of the authority which it trusts."""
        trusted, issuer = (self._authorities.setdefault(name, trustme.CA()) for name in ("ours", authority))
        issued = issuer.issue_cert(host, not_after=datetime(int(last_year), 1, 1))
        self.write("own.pem", issued.private_key_and_cert_chain_pem.bytes().decode())
        self.write("ca.pem", trusted.cert_pem.bytes().decode())
        files = {"tls-cert-file": "own.pem", "tls-key-file": "own.pem", "tls-ca-cert-file": "ca.pem"}
        self.server.machine.settings |= files | {"tls-port": "6380"}

    async def everywhere(self, *words: str) -> None:
        for number, server in self._servers.items():
            if server.machine.is_up:
                await self._on(int(number), " ".join(words))

    def copy_to(self, number: str, name: str) -> None:
        text, before, self._who = self.read(name), self._who, f"z{number}"
        self.write(name, text)
        self._who = before

    def write_lines(self, *lines: str) -> None:
        """These end the configuration at the next start, in the place of the line of the operator's user."""
        self.server.machine.plan_lines = list(lines)

    def replicate(self, *words: str) -> None:
        """Add a command to the stream, as a primary of a later release might."""
        with self.server.machine.process.inspected():
            self.server.machine.service.replication.replication.history.write(encode([*map(str.encode, words)]))

    def spoil_record(self) -> None:
        self.server.machine.engine.parts.find(Cluster).world.notes.texts[RECORD_NOTE] = b"of a later release"

    def close_port(self, port: str) -> None:
        """As a firewall does, also for open connections."""
        network, address = self.site.network, (self.server.machine.host, int(port))
        self._closed = address, network.ports.pop(address)
        for each in [each for each in network.transports if (each.address.host, each.address.port) == address]:
            each.abortConnection()

    def open_ports(self) -> None:
        self.site.network.ports.update([self._closed])

    def take_address(self, host: str) -> None:
        process = self.server.machine.process
        listen = process.listenTCP

        def listen_elsewhere(port: int, factory, backlog: int = 0, interface: str = ""):
            if interface == host:
                raise CannotListenError(host, port, os_error(errno.EADDRINUSE))
            return listen(port, factory)

        process.listenTCP = listen_elsewhere

    def remember_node(self) -> None:
        """Its ID becomes `$gone`."""
        self._gone = self.server.machine.engine.parts.find(Cluster).view.myself.id.decode()

    def _filled(self, step: str) -> str:
        return super()._filled(step.replace("$gone", self._gone) if "$gone" in step else step)

    # -- problems

    def _texts(self, server, kind: str = "") -> list[str]:
        listed = server.machine.engine.problems.listed() if server.machine.is_up else []
        texts = [f"{each.title()}: {each.cause} {each.remedy}" for each in listed if kind in ("", each.kind.name)]
        server.require(PRIVATE not in str(texts), f"it shows a key or a password: {texts}")
        return texts

    async def lists(self, kind: str, pattern: str) -> None:
        """Wait for a problem of this kind whose cause and remedy have these words."""

        def obstacle() -> str:
            is_listed = any(matches(text, f"*{pattern}*") for text in self._texts(self.server, kind))
            return "" if is_listed else f"it lists {self._texts(self.server)}, not {kind}: {pattern}"

        self.server.require(not (left := await self.world.until(obstacle, LISTED_S)), left)

    async def mended(self, seconds: str = str(ENDED_S)) -> None:
        def obstacle() -> str:
            return "".join(f"{each} lists {text}\n" for each in self._servers.values() for text in self._texts(each))

        self.server.require(not (left := await self.world.until(obstacle, float(seconds))), left)

    async def stays_healthy(self, seconds: str) -> None:
        before = sum(each.log().count("Problem ") for each in self._servers.values())
        await self.world.sleep(float(seconds))
        logs = "\n".join(each.log() for each in self._servers.values())
        self.server.require(logs.count("Problem ") == before, f"problems were logged: {re.findall('Problem .*', logs)}")


def play(title: str, steps: str, folder: str) -> str:
    """Returns the failure.  The process is of no use afterwards."""
    world = World(0, folder)
    plan = Plan(world, "single")
    plan.features.clear()
    site = Site(world, plan)
    system.install(world)
    Transport.getHandle = lambda self: None  # TLS asks for the socket

    def observe(event: dict) -> None:
        if "log_failure" in event and not isinstance(event["log_failure"].value, Ended):
            world.fail(event["log_failure"].getTraceback())

    async def story() -> None:
        operator = await Operator(site, title).__aenter__()
        await operator.play(steps)
        await operator.mended()

    globalLogBeginner.beginLoggingTo([observe], redirectStandardIO=False)
    world.run(story())
    last_lines = [f"  {when:.2f} {who}: {what}" for when, who, what in world.story[-7:]]
    return world.failure and "\n".join([world.failure, *last_lines])


def main(name: str, part_of_title: str = "") -> int:
    import_all()
    gc.freeze()
    failures = 0
    for title, steps in dialogues_in(Path(__file__).with_name(f"{name}.txt")):
        if part_of_title in title:
            folder, began_s = os.path.realpath(tempfile.mkdtemp()), time.monotonic()
            if (pid := os.fork()) == 0:
                try:
                    failure = play(title, steps, folder)
                except BaseException:
                    failure = traceback.format_exc()
                print(failure, end="\n" * bool(failure), flush=True)
                posix._exit(bool(failure))
            has_failed = os.waitpid(pid, 0)[1] != 0
            failures += has_failed
            print(f"{'FAILED' if has_failed else 'ok'} in {time.monotonic() - began_s:.1f} s: {title}", flush=True)
            shutil.rmtree(folder)
    return failures


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
