"""The server of a folder.  If the file `doom` beside the folder has a number, it is killed at that change of a file."""

import os
import signal
import sys
from contextlib import suppress

CHANGES = {"os.rename", "os.link", "os.remove", "os.mkdir", "os.rmdir", "socket.bind"}
ROOT = os.path.dirname(sys.argv[1])
#: The changes until the kill, once this server has looked for the file.
left: list[int] = []


def note_change(event: str, arguments: tuple[object, ...]) -> None:
    if event not in CHANGES or "__pycache__" in str(arguments[0]):
        return
    if not left:
        left.append(-1)
        with suppress(FileNotFoundError):
            os.rename(f"{ROOT}/doom", taken := f"{ROOT}/doom-{os.getpid()}")
            with open(taken) as file:
                left[0] = int(file.read())
    if left[0] == 0:
        with open(f"{ROOT}/faults", "a") as file:
            file.write(f"kill next server at {event} {arguments[0]}\n")
        os.kill(os.getpid(), signal.SIGKILL)
    left[0] -= 1


if __name__ == "__main__":
    sys.addaudithook(note_change)
    from miniredis.app.folder_server.__main__ import main

    main()
