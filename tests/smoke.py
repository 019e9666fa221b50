"""Start a server, set and get a key, read its web pages, and stop it: `smoke.py COMMAND...`.

It adds ports and a folder to the command.
"""

import shutil
import sys
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent))

from oracle.servers import ServerProcess, free_port


def main() -> int:
    web = free_port()
    words = ["--port", "{port}", "--dir", "{dir}", "--web-port", str(web)]
    command = [str(Path(shutil.which(sys.argv[1]) or sys.argv[1]).absolute()), *sys.argv[2:], *words]
    server = ServerProcess(command)
    try:
        server.wait_ready()
        client = server.connect()
        assert client(b"SET", b"key", b"value") == b"+OK\r\n"
        assert client(b"GET", b"key") == b"$5\r\nvalue\r\n"
        client.close()
        # The package must contain the console's files, too.
        for path in ("", "static/main.js"):
            with urllib.request.urlopen(f"http://127.0.0.1:{web}/{path}", timeout=20) as page:
                assert page.status == 200
        if sys.platform == "win32":  # it has no SIGTERM
            server.connect().send(b"SHUTDOWN\r\n")
            server.process.wait(30)
        status = server.stop()
        assert status == 0, f"exit status {status}:\n{server.output}"
    finally:
        server.remove()
    return 0


if __name__ == "__main__":
    sys.exit(main())
