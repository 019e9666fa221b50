"""The texts that the console scripts print for --help and --version, and hints for configuration errors."""

import os
import re
import sys
from collections.abc import Sequence
from typing import Final

from miniredis import REDIS_VERSION, __version__
from miniredis.app.programs import subcommands
from miniredis.config.arguments import directive_help, help_text, usage_lines
from miniredis.config.config import Config
from miniredis.config.directives import all_directives, by_name
from miniredis.config.reader import ConfigError, printable
from miniredis.config.values import with_unit

#: Redis's error for an unknown directive, and for a known one with too few arguments.
BAD_LINE: Final = b"Bad directive or wrong number of arguments"

#: How similar a name must be to count as a misspelling.  At difflib's 0.6, web-password would lead to web-port.
MISSPELLING: Final = 0.75

#: The options of redis-py that users most often pass to `miniredis.open`.
CLIENT_OPTIONS: Final = (
    "decode-responses", "encoding", "encoding-errors", "db", "protocol", "client-name", "max-connections", "retry",
    "retry-on-timeout", "socket-timeout", "socket-connect-timeout", "health-check-interval",
)  # fmt: skip

#: What a first start is likely to need.
COMMON_DIRECTIVES: Final = (
    "port", "bind", "dir", "appendonly", "save", "requirepass", "maxmemory", "maxmemory-policy", "replicaof",
    "tls-port", "web-port", "logfile",
)  # fmt: skip

SENTINEL_USAGE: Final = """\
Usage: miniredis-sentinel /path/to/sentinel.conf [--directive word ...] ...
       miniredis-sentinel -v | --version
       miniredis-sentinel -h | --help

Monitors primaries, and promotes a replica when a quorum of sentinels cannot reach one. The file must exist and be
writable: the sentinel stores its state in it. One line is enough to start with:

       sentinel monitor mymaster 127.0.0.1 6379 2

Lines of the file:
"""
#: The forms of the `sentinel` directive, and what each is for.
SENTINEL_LINES: Final = {
    "monitor <name> <host> <port> <quorum>": "Monitor this primary; <quorum> sentinels must agree that it is down.",
    "down-after-milliseconds <name> <ms>": "Time without a reply after which it counts as down.  [30000]",
    "failover-timeout <name> <ms>": "Time for the steps of a failover.  [180000]",
    "parallel-syncs <name> <count>": "Replicas that follow a new primary at the same time.  [1]",
    "auth-pass <name> <password>": "Password for the primary and its replicas; auth-pass-file takes a path.",
    "auth-user <name> <user>": "User for the primary and its replicas.",
    "notification-script <name> <path>": "Program to call for every warning.",
    "client-reconfig-script <name> <path>": "Program to call when the primary has changed.",
    "master-reboot-down-after-period <name> <ms>": "Time for a primary that loads its data after a restart.  [0]",
    "rename-command <name> <command> <other>": "The name that a renamed command has at the primary.",
    "resolve-hostnames <yes|no>": "Accept host names as well as addresses.  [no]",
    "announce-hostnames <yes|no>": "Send host names to clients instead of addresses.  [no]",
    "announce-ip <address>": "Address under which other sentinels find this one.",
    "announce-port <port>": "Port under which other sentinels find this one.",
    "sentinel-user <user>": "User for other sentinels.",
    "sentinel-pass <password>": "Password for other sentinels; sentinel-pass-file takes a path.",
    "deny-scripts-reconfig <yes|no>": "Do not allow SENTINEL SET to change scripts.  [yes]",
}
#: Directives of an ordinary server that a sentinel uses, too.
SENTINEL_DIRECTIVES: Final = (
    "port", "bind", "protected-mode", "unixsocket", "maxclients", "timeout", "tcp-keepalive", "dir", "daemonize",
    "supervised", "pidfile", "logfile", "loglevel", "log-format", "syslog-enabled", "requirepass", "aclfile", "user",
    "tls-port", "tls-replication", "tls-cert-file", "tls-key-file", "tls-key-file-pass", "tls-ca-cert-file",
    "tls-ca-cert-dir", "tls-auth-clients", "tls-check-hostname",
)  # fmt: skip

CLUSTER_USAGE: Final = """\
Usage: miniredis-cluster [nodes] [--directive word ...] ...
       miniredis-cluster -v | --version
       miniredis-cluster -h | --help

Starts a test cluster on this machine, with the given number of nodes (default 6), each in its own process.
From six nodes on, each primary has a replica. Ctrl-C stops all nodes.

  --port 0..65535  [30001]
      Port of the first node; the others use the next ones. The cluster bus uses the same ports plus 10000.
      --tls-port, --cluster-port, --metrics-port and --web-port count up in the same way.
  --dir path
      Where each node has its folder; by default here. It may be a copy of a cluster's backup.
      With --save "" and no --dir, the nodes leave no files.

All other directives apply to each node; miniredis-server --help all lists them:

       miniredis-cluster 6 --port 7000 --maxmemory 100mb

To create the cluster it logs in with the default user's password from --requirepass or --user, or else with
--masteruser and --masterauth.
"""


def print_help(command: str, topic: str) -> int:
    """Print what `command --help topic` shows, and return the exit status."""
    text = help_for(command, topic)
    if not text:
        print(f"No directive has '{printable(os.fsencode(topic))}' in it. Try {command} --help all", file=sys.stderr)
    sys.stdout.write(text)
    return 0 if text else 1


def help_for(command: str, topic: str = "") -> str:
    """The text for --help, or for the directives that mention `topic`; empty if none does."""
    if topic == "all":
        return help_text("miniredis-server" if command in ("miniredis-cluster", "miniredis-sentinel") else command)
    if topic:
        return "".join(f"{line}\n" for line in _help_about(topic.lower().lstrip("-")))
    if command == "miniredis-cluster":
        return CLUSTER_USAGE
    if command == "miniredis-sentinel":
        return sentinel_help()
    lines = [*usage_lines(command), ""]
    if command == "miniredis":
        lines.append(subcommands.usage())
    lines.append("Common directives, with their defaults:")
    directives = by_name(all_directives())
    for name in COMMON_DIRECTIVES:
        lines += directive_help(directives[name], directives[name].default)
    lines += ["", f"{command} --help all lists every directive, and {command} --help tls those about TLS."]
    return "\n".join(lines) + "\n"


def _help_about(word: str) -> list[str]:
    """The lines for the directives that have `word` in their name, or else in their summary."""
    shown = [directive for directive in all_directives() if directive.used and not directive.hidden]
    found = [each for each in shown if word in each.name] or [each for each in shown if word in each.summary.lower()]
    return [line for directive in found for line in directive_help(directive, directive.default)]


def sentinel_help() -> str:
    lines = []
    for form, summary in SENTINEL_LINES.items():
        lines += [f"  sentinel {form}", f"      {summary}"]
    lines += ["", "Directives, in the file or on the command line, with their defaults:"]
    config = Config(sentinel=True)
    for name in SENTINEL_DIRECTIVES:
        directive = config.find(name)
        assert directive is not None, name
        lines += directive_help(directive, config.value(name))
    return SENTINEL_USAGE + "\n".join(lines) + "\n"


def hint_for(problem: ConfigError, keywords: Sequence[str] = ()) -> str:
    """A hint to print below Redis's own error: the expected form of a value, or a similar directive name; or empty.

    `keywords` are those that `miniredis.open` has beside the directives, if the line comes from there.
    """
    words = problem.line.split()
    if b"#" in [word[:1] for word in words]:
        return "A comment needs a line of its own: a # after a value is part of the value."
    if problem.reason.startswith(b"argument must be a memory"):
        return _hint_for_size(b"".join(words[1:]).strip(b"\"'").lower())
    if not words or problem.reason not in (BAD_LINE, b"wrong number of arguments"):
        return ""
    name = printable(words[0]).lower()
    directives = by_name(all_directives())
    if name in directives:
        return f"Expected: {name} {directives[name].kind.describe()}"
    if (known := name.partition("=")[0]) in directives:
        start = "" if problem.where else "--"
        return f"A blank separates a directive from its value: {start}{known} {directives[known].kind.describe()}"
    advice = _advice_for_unknown(name, list(directives), keywords)
    if keywords:
        return f"There is no keyword {name}. {advice}".replace("-", "_").strip()
    return f"There is no directive {name}. {advice}".strip()


def _advice_for_unknown(name: str, directives: list[str], keywords: Sequence[str]) -> str:
    """A name that asks for protection must not lead to a similar directive that gives none."""
    from difflib import get_close_matches  # seldom needed

    letters = name.replace("-", "")
    if letters == "ro" or (re.search("read?on|nowrit|immutable", letters) and not re.match("repl|slave", letters)):
        return "Did you mean readonly?" if keywords else "A user with the rule -@write cannot write."
    if keywords and name in CLIENT_OPTIONS:
        return f"It is an option of the client: db.client({name}=...)."
    if asks_for_password := re.search("pass|secret|token", letters):
        directives = [each for each in directives if re.search("pass|secret|auth", each)]
    if close := get_close_matches(name, [*keywords, *directives], 1, MISSPELLING):
        return f"Did you mean {close[0]}?"
    return "requirepass sets the password of clients and of the console." if asks_for_password else ""


def _hint_for_size(given: bytes) -> str:
    rule = "A memory value is a whole number with an optional unit, such as 500mb or 2gb."
    found = re.fullmatch(rb"(\d{0,15}\.?\d{1,15})([kmgt]?)(i?b)?", given)
    if found is None:
        return rule
    unit = (1024 if found[3] else 1000) ** b" kmgt".index(found[2] or b" ")
    return f"{rule} Write {with_unit(round(float(found[1]) * unit)).decode()}."


def version_for(command: str) -> str:
    """The text that `command` prints for --version.

    For programs that replace redis-server it starts like redis-server's text, because other programs search it for
    `v=`.
    """
    if command == "miniredis-cluster":
        return f"{command} {__version__}"
    # Imported here: it imports the engine, which the other texts do not need.
    from miniredis.app.platform import is_compiled

    form = "compiled" if is_compiled() else "interpreted"
    return (
        f"Redis server v={REDIS_VERSION} sha=00000000:0 malloc=python bits=64 build=0 "
        f"miniredis={__version__} ({form}, Python {sys.version.split()[0]})"
    )
