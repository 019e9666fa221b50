"""The sandbox contains every probe; the probes run in child processes, which must not crash."""

import json
import os
import subprocess
import sys
from pathlib import Path
from types import ModuleType

import pytest

from scripting.probes import PROBES

BATCHES = 6
#: The time limit of a probe, generous because other processes slow it down.
MAX_SECONDS = 5.0


@pytest.mark.parametrize("has_bridge", [False, True])
@pytest.mark.parametrize("batch", range(BATCHES))
def test_every_probe_is_contained(batch: int, has_bridge: bool, lua_bridge: ModuleType) -> None:
    names = list(PROBES)[batch::BATCHES]
    tests = Path(__file__).resolve().parent.parent
    path = os.pathsep.join([str(tests.parent), str(tests), *filter(None, [os.environ.get("PYTHONPATH")])])
    child = subprocess.run(
        [sys.executable, "-m", "scripting.probes", str(lua_bridge.__file__) if has_bridge else "", *names],
        env={**os.environ, "PYTHONPATH": path},
        capture_output=True,
        text=True,
        check=False,
        timeout=MAX_SECONDS * len(names),  # a failed allocation inside lupa leaves it waiting for the GIL
    )
    lines = [json.loads(line) for line in child.stdout.splitlines()]
    assert child.returncode == 0, (child.returncode, lines[-1:], child.stderr[-2000:])
    results = {line["name"]: line for line in lines if "name" in line}
    assert list(results) == names
    wrong = []
    for name in names:
        result = results[name]
        expected = PROBES[name][1].split("|")
        contained = any(part in result["said"] for part in expected) and result["seconds"] < MAX_SECONDS
        if not contained or result["after"] != "OKOK[[[1]]]":
            wrong.append(f"{name}: wanted {expected}, got {result}")
    assert not wrong, "\n".join(wrong)
