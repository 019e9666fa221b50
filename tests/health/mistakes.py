"""Steps for tests that make a mistake on simulated machines, read the problem, and do what its remedy says."""

import re
from contextlib import contextmanager
from datetime import datetime
from functools import cache, wraps

import trustme

from simulation.machine import PORT

#: A problem must be listed, and must end, within these times.
LISTED_S, ENDED_S = 40, 15
#: No problem may show this word, which the tests use for passwords and keys.
PRIVATE = "private"
PASSWORDS = {"requirepass": PRIVATE, "masterauth": PRIVATE}


def ends_healthy(test):
    """After this test, no server may list a problem."""

    @wraps(test)
    async def run(site, **parameters) -> None:
        site.checks_invariants = False  # they would take most of the time
        await test(site, **parameters)
        await mended(site)

    return run


def _texts(server, kind: str = "") -> list[str]:
    listed = server.engine.problems.listed() if server.is_up else []
    texts = [f"{each.title()}: {each.cause} {each.remedy}" for each in listed if kind in ("", each.kind.name)]
    assert PRIVATE not in str(texts), f"{server} shows a key or a password: {texts}"
    return texts


async def lists(server, kind: str, *phrases: str) -> None:
    """Wait for a problem of this kind whose cause and remedy have these phrases, in this order."""
    wanted = re.compile(".*".join(map(re.escape, phrases)), re.DOTALL)
    is_missing = await server.world.until(lambda: not any(map(wanted.search, _texts(server, kind))), LISTED_S)
    assert not is_missing, f"{server} lists {_texts(server)}"


async def mended(site, within_s: float = ENDED_S) -> None:
    def listed() -> list[str]:
        return [f"{each}: {text}" for each in site.machines for text in _texts(each)]

    assert not (left := await site.world.until(listed, within_s)), left


async def stays_healthy(site, seconds: float) -> None:
    def logged() -> list[list[str]]:
        return [re.findall("Problem .*", each.log()) for each in site.machines]

    before = logged()
    await site.sleep(seconds)
    assert logged() == before


async def start_pair(site, **settings):
    primary = await site.start(**settings)
    return primary, await site.start_replica(primary, **settings)


async def start_following(site, primary, port: int = PORT, **settings):
    """A replica whose link need not come up."""
    return await site.start(replicaof=f"{primary.host} {port}", **settings)


async def everywhere(site, command: str) -> None:
    for server in site.machines:
        if server.is_up:
            await server.run(command)


@cache
def _authority(name: str) -> trustme.CA:
    return trustme.CA()


def certify(server, host: str = "", authority: str = "ours", last_year: int = 2100):
    """Write the certificate of this server, and that of the authority which it trusts."""
    issued = _authority(authority).issue_cert(host or server.host, not_after=datetime(last_year, 1, 1))
    (server.folder / "own.pem").write_bytes(issued.private_key_and_cert_chain_pem.bytes())
    (server.folder / "ca.pem").write_bytes(_authority("ours").cert_pem.bytes())
    files = {"tls-cert-file": "own.pem", "tls-key-file": "own.pem", "tls-ca-cert-file": "ca.pem"}
    server.settings |= files | {"tls-port": 6380}
    return server


@contextmanager
def closed_port(server, port: int):
    """As a firewall does, also for open connections."""
    network, address = server.network, (server.host, port)
    listener = network.ports.pop(address)
    for each in [each for each in network.transports if (each.address.host, each.address.port) == address]:
        each.abortConnection()
    yield
    network.ports[address] = listener
