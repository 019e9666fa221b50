"""CONFIG compared with real servers: valid values, replies and errors of each directive."""

import pytest

from miniredis.config.directive import Directive
from miniredis.config.directives import all_directives

from oracle.comparison import Peer

#: Not set here: these would close the connection, affect the machine, or need files that do not exist.
LEFT_ALONE = {
    "activedefrag",  # not supported by Debian's build
    "appendonly",
    # Redis checks the two against each other; neither has an effect in miniredis.
    "array-sparse-kmax",
    "array-sparse-kmin",
    "bind",
    "client-output-buffer-limit",
    "cluster-announce-ip",  # miniredis is as strict as Valkey
    "cluster-blacklist-ttl",
    # Redis can count memory only from its start; miniredis counts it on request.
    "cluster-slot-stats-enabled",
    "key-memory-histograms",
    "dir",
    "maxclients",
    "maxmemory-clients",
    "oom-score-adj",
    "port",
    "requirepass",
    "unixsocket",
    # Directives of Valkey that miniredis accepts without effect.
    "locale-collate",
    "log-format",
    "rdma-bind",
    "rdma-port",
    "import-mode",
}
TEXTS = [
    b"",
    b"0",
    b"1",
    b"7",
    b"-1",
    b"-5",
    b"+1",
    b"01",
    b" 1",
    b"x",
    b"yes",
    b"NO",
    b"1kb",
    b"2Mb",
    b"5%",
    b"1 2",
    b"99999999999",
    b"9" * 19,
    b"60 1 30 2",
    b"KEA",
    b"noeviction",
    b"Allkeys-LFU",
    b"everysec",
    b"save nosave",
    b"now save",
    b"100.5",
    b"50 99.9",
    b"1 2 3",
    b"a/b",
    b"a_b",
]


def settable(origin: str) -> list[Directive]:
    return [
        directive
        for directive in all_directives()
        if directive.origin == origin
        and not directive.fixed
        and not directive.protected
        and not directive.hidden
        and directive.name not in LEFT_ALONE
        and not directive.is_recent
        and not directive.name.startswith(("tls-", "active-defrag"))
    ]


def compare_settings(peer: Peer, directive: Directive) -> None:
    for alias in (directive.name, *directive.aliases):
        if alias in ("primaryauth", "primaryuser", "bio_cpulist") or alias.startswith("commandlog-"):
            continue
        name = alias.encode()
        default = directive.kind.render(directive.default)
        commands: list[str | list[bytes]] = []
        for text in TEXTS if alias == directive.name else TEXTS[:3]:
            commands += [[b"CONFIG", b"SET", name, text], [b"CONFIG", b"GET", name], [b"CONFIG", b"SET", name, default]]
        peer.compare(commands)


@pytest.mark.parametrize("directive", settable("redis"), ids=lambda directive: directive.name)
def test_config_set_and_get_agree_with_redis(redis8_oracle: Peer, directive: Directive) -> None:
    compare_settings(redis8_oracle, directive)


@pytest.mark.parametrize("directive", settable("valkey"), ids=lambda directive: directive.name)
def test_config_set_and_get_agree_with_valkey(valkey_oracle: Peer, directive: Directive) -> None:
    compare_settings(valkey_oracle, directive)


@pytest.mark.parametrize("directive", [each for each in all_directives() if each.fixed], ids=lambda each: each.name)
def test_refusals_of_config_set_agree_with_real_servers(
    redis8_oracle: Peer, valkey_oracle: Peer, directive: Directive
) -> None:
    # io-threads-do-reads is no directive of Redis 8 any more.
    if directive.origin == "miniredis" or "_" in directive.name or directive.is_recent or "-do-reads" in directive.name:
        return
    peer = valkey_oracle if directive.origin == "valkey" or directive.name.endswith("-cpulist") else redis8_oracle
    peer.compare([[b"CONFIG", b"SET", directive.name.encode(), b"1"]])


def test_config_set_of_several_directives_agrees_with_redis(redis8_oracle: Peer) -> None:
    redis8_oracle.compare(
        [
            "CONFIG SET timeout 7 hz x",
            "CONFIG GET timeout",
            "CONFIG SET timeout 1 timeout 2",
            "CONFIG SET timeout 1 TIMEOUT 2",
            "CONFIG SET Timeout 1 DATABASES 2",
            "CONFIG SET DBFILENAME 1",
            "CONFIG SET TIMEOUT x",
            "CONFIG SET timeout x nosuch 2",
            "CONFIG SET nosuch 1 nosuch 2",
            "CONFIG SET databases 3 nosuch 1",
            "CONFIG SET timeout 1 databases 3",
            "CONFIG SET timeout x port y",
            "CONFIG SET dbfilename x",
            "CONFIG SET timeout 1 hz",
            "CONFIG SET timeout",
            "CONFIG SET",
            "CONFIG SET slave-priority 1 replica-priority 2",
            "CONFIG GET replica-priority slave-priority",
            "CONFIG SET replica-priority 100",
            "CONFIG SET TimeOut 3",
            "CONFIG GET TIMEOUT timeout",
            "CONFIG SET timeout 0",
        ]
    )


def test_config_get_and_resetstat_agree_with_redis(redis8_oracle: Peer) -> None:
    redis8_oracle.compare(
        [
            "CONFIG",
            "CONFIG NOSUCH",
            "CONFIG GET",
            "CONFIG GET nosuch",
            "CONFIG GET maxmemory maxmemory",
            "CONFIG GET hash-max-listpack-* HASH-MAX-ZIPLIST-VALUE",
            "CONFIG GET [st]ave",
            "CONFIG GET key-load-delay",
            "CONFIG RESETSTAT",
            "CONFIG RESETSTAT x",
            "CONFIG REWRITE",
        ]
    )
    redis8_oracle.compare(["CONFIG GET maxmemory save"], resp=3)


def test_every_directive_of_redis_and_valkey_is_known(redis8_oracle: Peer, valkey_oracle: Peer) -> None:
    ours = redis8_oracle.ours.connect()
    known = set(names(ours(b"CONFIG", b"GET", b"*")))
    ours.close()
    for peer in (redis8_oracle, valkey_oracle):
        assert set(names(peer(b"CONFIG", b"GET", b"*"))) - known == set()


def names(reply: bytes) -> list[bytes]:
    """The names of a flat list of names and values, none of which has line breaks."""
    return reply.split(b"\r\n")[2::4]
