"""The parts of the server that are written in Lua, for `scripting`.  base.lua runs first and calls the others.

Like Python's modules, the files are read when they are imported.  So a script needs no file, and still runs after the
process has given up its rights or the package was replaced.
"""

import os
from typing import Final


def _source(name: str) -> bytes:
    with open(os.path.join(os.path.dirname(__file__), name), "rb") as file:
        return file.read()


API: Final = _source("api.lua")
BASE: Final = _source("base.lua")
ENCODER: Final = _source("replies.lua")
JSON: Final = _source("json.lua")
LIBRARIES: Final = _source("libraries.lua")
MSGPACK: Final = _source("msgpack.lua")
#: Not for this server: Redis and Valkey run it when they load a folder with pages.
PAGES: Final = _source("pages.lua")
WIDE_INTEGERS: Final = _source("integers.lua")
