"""What a system offers beyond files and TCP, and which reactor suits it."""

import os
import sys
from enum import Enum
from typing import Final


class Feature(Enum):
    """Something that Linux and macOS have and Python on Windows lacks; the value names it in messages."""

    UNIX_SOCKETS = "Unix sockets"
    DAEMONS = "daemons"
    SYSLOG = "syslog"


def has(feature: Feature) -> bool:
    return sys.platform != "win32"


def system_name() -> str:
    """The name, release and processor type, as in `Linux 6.1.0 x86_64`."""
    if sys.platform == "win32":  # the module `platform` would ask the service WMI, which can take seconds
        version = sys.getwindowsversion()
        return f"Windows {version.major}.{version.minor}.{version.build} {os.environ.get('PROCESSOR_ARCHITECTURE')}"
    uname = os.uname()
    return f"{uname.sysname} {uname.release} {uname.machine}"


#: Reactors as "module:class", the best first.  The module of one of Twisted's fails to import without its system call.
#: Twisted's default on macOS and Windows is select, which Python limits to 1,024 descriptors and to 512 sockets.
REACTORS: Final = (
    "twisted.internet.epollreactor:EPollReactor",
    "twisted.internet.kqreactor:KQueueReactor",
    "twisted.internet.pollreactor:PollReactor",
    "miniredis.server.selector_reactor:SelectorReactor",
)
