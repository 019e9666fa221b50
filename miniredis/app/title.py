"""Replaces the command line that `ps` shows, since the arguments of a server may have passwords.

Only a process that is a server and nothing else may do that; the title of an application is its own.
"""

import re
from typing import Final

from miniredis import operating_system
from miniredis.config.config import Config

#: A variable of proc-title-template, or a doubled brace.
_VARIABLE: Final = re.compile(r"\{\{|\{([^}]*)\}")


def keep_title(config: Config, config_file: str, folder: str = "") -> None:
    """Set the title now, and after each change of what it shows.  `folder`: the server is that of `miniredis.open`."""
    if config.flag("set-proc-title"):
        names = ["proc-title-template", "bind", "port", "tls-port"]
        config.follow(names, lambda: operating_system.set_title(title_of(config, config_file, folder)))


def title_of(config: Config, config_file: str, folder: str = "") -> str:
    """operating_system/other_processes.py recognizes a server by the name in its title."""
    if folder:
        name, address = "miniredis.open", folder
    elif config.int("cluster-local"):
        name, address = "miniredis-cluster", ""
    else:
        name, address = "miniredis-sentinel" if config.sentinel else "miniredis-server", _address(config)
    values = {
        "title": name,
        "listen-addr": address,
        "server-mode": "[sentinel]" if config.sentinel else "[cluster]" if config.flag("cluster-enabled") else "",
        "port": str(config.int("port")),
        "tls-port": str(config.int("tls-port")),
        "unixsocket": config.string("unixsocket"),
        "config-file": config_file or "-",
    }
    return _VARIABLE.sub(lambda found: values.get(found[1], "{"), config.string("proc-title-template")).strip(" ")


def _address(config: Config) -> str:
    if port := config.int("port") or config.int("tls-port"):
        return f"{config.render('bind').decode('utf-8', 'replace').partition(' ')[0] or '*'}:{port}"
    return f"unixsocket:{config.string('unixsocket')}"
