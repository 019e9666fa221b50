"""Which modules an idle server does not import, and that delayed modules are executed when they are used.

Everything runs in new processes, where nothing was imported before.
"""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

#: Each of these costs memory and time at every start.
UNUSED = (
    "OpenSSL",
    "asyncio",
    "concurrent.futures",
    "cryptography",
    "difflib",
    "email",
    "http.client",
    "http.cookiejar",
    "importlib.metadata",
    "importlib.resources",
    "lupa",
    "numpy",
    "prometheus_client",
    "secrets",
    "shapely",
    "ssl",
    "subprocess",
    "tempfile",
    "tomllib",
    "unittest",
    "xxhash",
    "miniredis.app.programs.gencert",
    "miniredis.benchmark",
    "miniredis.client",
    "miniredis.cluster.bus.bus",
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
    "twisted.python.modules",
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


@pytest.mark.parametrize("name", USES)
def test_delayed_modules_work_when_they_are_used(tmp_path: Path, name: str) -> None:
    done = subprocess.run(
        [sys.executable, "-c", PREPARE + USES[name], str(tmp_path)],
        capture_output=True,
        text=True,
        check=False,
        env=ENVIRONMENT,
    )
    assert done.returncode == 0, done.stderr
