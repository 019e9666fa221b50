"""Line editing at the prompt, where Python has readline: history, and completion of command names."""

from collections.abc import Callable
from contextlib import suppress
from importlib import import_module
from typing import Any, Final

MAX_HISTORY_LINES: Final = 1000
#: A command with one of these words may have a password.
SECRET_WORDS: Final = (b"auth", b"auth2", b"setuser", b"masterauth", b"primaryauth", b"requirepass", b"cluster-secret")


class Editing:
    """`path` is the file of the history, if there is one.  `command_names` is called at the first Tab."""

    def __init__(self, path: str, command_names: Callable[[], list[str]]) -> None:
        self._path = path
        self._command_names = command_names
        self._names: list[str] = []
        self._readline: Any = None
        with suppress(ImportError):  # Windows has none; its console edits lines itself
            self._readline = import_module("readline")
        if self._readline is None:
            return
        self._readline.set_auto_history(False)
        self._readline.set_history_length(MAX_HISTORY_LINES)
        self._readline.set_completer_delims(" ")
        self._readline.set_completer(self._complete)
        is_libedit = self._readline.backend == "editline"
        self._readline.parse_and_bind("bind ^I rl_complete" if is_libedit else "tab: complete")
        with suppress(OSError):
            if path:
                self._readline.read_history_file(path)

    def remember(self, line: str, words: list[bytes]) -> None:
        if self._readline is None or has_secret(words):
            return
        with suppress(OSError, ValueError):
            self._readline.add_history(line)
            if self._path:
                self._readline.write_history_file(self._path)

    def _complete(self, text: str, number: int) -> str | None:
        if self._readline.get_begidx() > 0:
            return None
        self._names = self._names or self._command_names()
        names = [name.upper() if text.isupper() else name for name in self._names if name.startswith(text.lower())]
        return names[number] if number < len(names) else None


def has_secret(words: list[bytes]) -> bool:
    return any(word.lower() in SECRET_WORDS or word.lower().endswith(b"-pass") for word in words)
