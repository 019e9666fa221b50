"""Write miniredis/modules/commands.json, which has the declarations of the built-in modules' commands.

The build runs this program, so that a server can list the commands without importing the modules.
"""

import importlib
import json
import os
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from miniredis.commands.declaration import add_category
from miniredis.modules.builtin import BUILT_IN
from miniredis.modules.stored_commands import PATH, stored


def text() -> str:
    """The text of the file."""
    found: dict[str, list[list[object]]] = {}
    for built_in in BUILT_IN:
        for category in built_in.categories:
            add_category(category)
        declared = [each for group in importlib.import_module(built_in.path).module.groups for each in group.commands]
        containers_first = sorted(declared, key=lambda command: bool(command.container))
        found[built_in.name.decode()] = [stored(command) for command in containers_first]
    return json.dumps(found, indent=0)


if __name__ == "__main__":
    written = Path(PATH).with_suffix(f".{os.getpid()}")
    written.write_text(text(), "utf-8")
    written.replace(PATH)
