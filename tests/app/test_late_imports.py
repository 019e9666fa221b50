"""Which modules idle servers do not import, and that delayed modules are executed when they are used.

Everything runs in new processes, where nothing was imported before.
"""

import os
import subprocess
import sys
from pathlib import Path

import pytest

import miniredis
from embedded.processes import run_python

#: Each of these costs memory and time at every start.
UNUSED = (
    "OpenSSL",
    "asyncio",
    "chardet",
    "concurrent.futures",
    "cryptography",
    "difflib",
    "email",
    "html",
    "http.client",
    "http.cookiejar",
    "importlib.metadata",
    "importlib.resources",
    "ipaddress",
    "lupa",
    "numpy",
    "pathlib",
    "pickle",
    "platform",
    "prometheus_client",
    "pty",
    "secrets",
    "shapely",
    "ssl",
    "subprocess",
    "tempfile",
    "tokenize",
    "tomllib",
    "unittest",
    "urllib.parse",
    "uuid",
    "xxhash",
    "miniredis.app.programs.gencert",
    "miniredis.benchmark",
    "miniredis.client",
    "miniredis.cluster.bus.bus",
    "miniredis.cluster.protocol.messages",
    "miniredis.cluster.protocol.participant",
    "miniredis.cluster.migration.slot_migration",
    "miniredis.modules.search",
    "miniredis.replication.synchronous.group",
    "miniredis.sentinel",
    "miniredis.server.tls_context",
    "miniredis.testing",
    "miniredis.web.console",
    "miniredis.web.site",
    "twisted.internet.endpoints",
    "twisted.internet.ssl",
    "twisted.internet.udp",
    "twisted.internet.unix",
    "twisted.python.filepath",
    "twisted.python.modules",
    "twisted.python.usage",
    "twisted.web",
)

#: Without the measurement of coverage, which imports modules itself.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("COVERAGE")}

IDLE = """
import sys
from miniredis.app.late_imports import LateModule
from miniredis.app.main import server
server(["--port", "0", "--unixsocket", "socket", "--dir", sys.argv[1], "--save", ""])
print("imported", *[name for name, module in sys.modules.items() if not isinstance(module, LateModule)],
      file=sys.__stdout__)
"""


def test_an_idle_server_does_not_import_what_it_does_not_need(tmp_path: Path) -> None:
    command = [sys.executable, "-c", IDLE, str(tmp_path)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=ENVIRONMENT) as process:
        assert process.stdout is not None
        for line in process.stdout:
            if "Ready to accept connections" in line:
                process.terminate()
            if line.startswith("imported "):
                imported = set(line.split())
    assert process.returncode == 0
    assert "miniredis.app.service" in imported
    assert sorted(imported.intersection(UNUSED)) == []


LISTING = """
import atexit, sys
@atexit.register
def list_modules():
    with open("imported", "w") as file:
        print(*[name for name, module in sys.modules.items() if type(module).__name__ != "LateModule"], file=file)
"""
#: A short program would pay for these too, at each start.
UNUSED_IN_A_FOLDER = ("redis", "miniredis.modules.bloom", "miniredis.modules.json", "miniredis.modules.timeseries")


@pytest.mark.medium
def test_the_server_of_a_folder_does_not_import_what_it_does_not_need(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "sitecustomize.py").write_text(LISTING)
    # The server gets the module path of this process, with its first entry at the end.
    monkeypatch.setattr(sys, "path", [sys.path[0], str(tmp_path), *sys.path[1:]])
    for name in set(os.environ) - set(ENVIRONMENT):
        monkeypatch.delenv(name)
    with miniredis.open(tmp_path / "data") as db:
        assert db.client().set("key", 1)
    imported = set((tmp_path / "data" / "imported").read_text().split())
    assert "miniredis.app.folder_server.process" in imported
    assert sorted(imported.intersection(UNUSED + UNUSED_IN_A_FOLDER)) == []


PREPARE = """
import sys
from miniredis.app.late_imports import LateModule, end_substitutes, load_late, load_unused_late
from miniredis.app.main import prepare_process
prepare_process()
def is_late(name):
    return isinstance(sys.modules[name], LateModule)
"""

USES = {
    "cookies": """
from twisted.python import compat
assert is_late("http.cookiejar")
jar = compat.cookielib.CookieJar()
assert not is_late("http.cookiejar")
from http import cookiejar
import http.cookiejar
assert isinstance(jar, cookiejar.CookieJar) and cookiejar is http.cookiejar
prepare_process()
assert http.cookiejar is cookiejar
""",
    "asyncio with Deferreds": """
from twisted.internet import defer
assert is_late("asyncio")
async def answer():
    return await defer.succeed(42)
@defer.inlineCallbacks
def ask():
    return (yield answer()) + (yield 1)
results = []
ask().addCallback(results.append)
assert results == [43] and is_late("asyncio")
end_substitutes()
import asyncio
loop = asyncio.new_event_loop()
future = defer.Deferred.fromCoroutine(answer()).asFuture(loop)
assert isinstance(future, asyncio.Future)
assert loop.run_until_complete(future) == 42
loop.close()
""",
    "plugins": """
from twisted import plugin
assert is_late("twisted.python.modules")
assert plugin.getModule("twisted.plugins").name == "twisted.plugins"
""",
    "functions that execute their module": """
from twisted import logger
from twisted.python.compat import platform
assert is_late("twisted.logger._json") and is_late("platform")
assert logger.eventFromJSON(eventText=logger.eventAsJSON({"a": 1})) == {"a": 1}
assert platform.python_version_tuple()[0] == "3" and platform.python_implementation() == "CPython"
""",
    "Unix sockets of Twisted": """
from miniredis.app.reactor import import_reactor
reactor = import_reactor()
from twisted.internet.protocol import Factory
assert is_late("twisted.internet.unix") and is_late("twisted.python.filepath")
import os
os.chdir(sys.argv[1])
assert reactor.listenUNIX("socket", Factory()).getHost().name == b"socket"
""",
    "all names": """
from http.cookiejar import *
assert not is_late("http.cookiejar") and len(CookieJar()) == 0
""",
    "submodules": """
import asyncio.events
assert asyncio.events.AbstractEventLoop
assert is_late("asyncio")
end_substitutes()
from asyncio import AbstractEventLoop
assert AbstractEventLoop is asyncio.events.AbstractEventLoop and not is_late("asyncio")
""",
    "a module that fails once": """
import os
with open(sys.argv[1] + "/weak.py", "w") as file:
    file.write("import os\\nif 'READY' not in os.environ: raise OSError('not ready')\\nvalue = 5\\n")
sys.path.insert(0, sys.argv[1])
load_late("weak")
import weak
for attempt in range(2):
    try:
        weak.value
    except OSError:
        pass
    else:
        raise SystemExit("it was not executed")
os.environ["READY"] = "1"
assert weak.value == 5
try:
    weak.missing
except AttributeError:
    pass
else:
    raise SystemExit("a missing name was found")
load_late("no_such_module")
assert "no_such_module" not in sys.modules
""",
}


@pytest.mark.medium_after_first
@pytest.mark.parametrize("name", USES)
def test_delayed_modules_work_when_they_are_used(tmp_path: Path, name: str) -> None:
    run_python("-c", PREPARE + USES[name], tmp_path)
