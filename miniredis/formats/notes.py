"""Notes: named texts that are replicated and saved with the keys, such as the slots that a shard owns.

Redis and Valkey must accept the stream and the files.  So a note is the message of a PING in a log,
and an aux field in an RDB file; those servers ignore both.  Only a cluster node keeps notes.
"""

from collections.abc import Callable
from typing import Final, cast

from miniredis.formats.module_aux import ModuleAux
from miniredis.formats.module_items import MODULE_STRING

#: The name in `ValueRegistry.module_aux`.
NOTES: Final = "mininotes"
#: The name of the aux fields, and the first line of the messages.
NOTE_FIELD: Final = b"miniredis-note"


def note_command(name: bytes, text: bytes) -> list[bytes]:
    """The command for logs that sets a note.  The text has one line; an empty one deletes the note."""
    return [b"PING", b"\n".join([NOTE_FIELD, text, name])]


class Notes(ModuleAux):
    """The notes of one server.  `on_received` is called when a log or a snapshot has changed them."""

    def __init__(self, on_received: Callable[[], None]) -> None:
        self.texts: dict[bytes, bytes] = {}
        self._on_received = on_received

    def put(self, name: bytes, text: bytes) -> list[bytes]:
        """Set a note; return the command that the caller must log."""
        if text:
            self.texts[name] = text
        else:
            self.texts.pop(name, None)
        return note_command(name, text)

    def receive(self, message: bytes) -> bool:
        """Apply the message of a logged PING; return whether it is a note."""
        lines = message.split(b"\n", 2)
        if len(lines) != 3 or lines[0] != NOTE_FIELD:
            return False
        self.put(lines[2], lines[1])
        self._on_received()
        return True

    def name(self) -> str:
        return NOTES

    def save(self) -> list[tuple[int, object]]:
        return [(MODULE_STRING, text + b"\n" + name) for name, text in self.texts.items()]

    def load(self, encoding: int, items: list[tuple[int, object]]) -> object:
        return [field for _, field in items]

    def replace(self, loaded: list[object]) -> None:
        self.texts = {}
        for fields in loaded:
            for field in cast("list[bytes]", fields):
                text, _, name = field.partition(b"\n")
                self.put(name, text)
        self._on_received()

    def commands(self) -> list[list[bytes]]:
        return [note_command(name, text) for name, text in self.texts.items()]
