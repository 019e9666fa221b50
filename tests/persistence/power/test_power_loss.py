"""Power is lost, or a call fails, at each step of each scenario.  Without any one sync, a scenario must fail."""

import ast
import importlib
from contextlib import suppress
from itertools import count
from pathlib import Path

import pytest

import miniredis.persistence
from miniredis.data_folder.disk import Disk
from miniredis.persistence.history.show import HistoryError
from miniredis.persistence.loading import LoadError
from persistence.harness import DiskServer, FaultyDisk
from persistence.power.scenarios import SCENARIOS, Run

pytestmark = pytest.mark.timeout(600)

#: The calls that sync.  Removing that of `put_in_place` leaves a plain rename.
SYNCS = {"sync", "sync_folder", "sync_path", "put_in_place"}


@pytest.fixture(autouse=True)
def quick(monkeypatch):
    monkeypatch.setattr("miniredis.persistence.checkpoints.policy.MIN_DATA_BYTES", 0)
    monkeypatch.setattr(Disk, "sync", lambda self, descriptor: None)
    monkeypatch.setattr(Disk, "sync_folder", lambda self, path: None)


def scenarios(*slow):
    return [pytest.param(name, marks=pytest.mark.slow if name in slow else pytest.mark.nightly) for name in SCENARIOS]


@pytest.mark.parametrize("name", scenarios(*SCENARIOS.keys() - {"moved_history", "hot_memory", "flush", "spill"}))
def test_power_is_lost_at_each_call(tmp_path, name):
    run = Run(tmp_path / "disk", SCENARIOS[name])
    for image, promised in run.disk.remains().items():
        run.check(image, promised)


@pytest.mark.parametrize("name", scenarios())
def test_power_is_lost_again_during_the_recovery(tmp_path, name):
    run = Run(tmp_path / "disk", SCENARIOS[name])
    for image, promised in list(run.disk.remains().items())[::5]:
        run.check(image, promised, recovers_twice=True)


@pytest.mark.parametrize("name", scenarios("merge"))
def test_each_call_fails_and_power_is_lost_later(tmp_path, name):
    for failing in count(1):
        run = Run(tmp_path / "disk", SCENARIOS[name], failing)
        print("failing:", failing, run.disk.log[:failing][-5:])
        for image, promised in run.disk.remains(first=len(run.disk.calls) - 1).items():
            run.check(image, promised)
        if run.disk.operations < failing:
            break
    assert run.is_complete


def sync_sites():
    """The syncs in interpreted modules: compiled code has no frames.  The last test has those of growing files."""
    package = Path(miniredis.persistence.__file__).parent
    for path in sorted([*package.rglob("[a-z]*.py"), *package.with_name("data_folder").glob("[a-z]*.py")]):
        module = importlib.import_module(".".join(path.with_suffix("").relative_to(package.parents[1]).parts))
        nodes = list(ast.walk(ast.parse(path.read_text()))) if module.__file__.endswith(".py") else []
        tests = [node for node in nodes if isinstance(node, ast.If) and "unsynced >=" in ast.unparse(node.test)]
        for node in nodes:
            is_sync = isinstance(node, ast.Call) and getattr(node.func, "attr", "") in SYNCS
            is_sync = is_sync and not ast.unparse(node).startswith("operating_system.")  # `PowerDisk` replaces these
            is_wish = isinstance(node, ast.keyword) and node.arg == "syncs" and ast.unparse(node.value) != "False"
            if (is_sync or is_wish) and not any(node in ast.walk(test) for test in tests):
                yield module.__file__, node.lineno


@pytest.mark.nightly
def test_each_sync_is_needed(tmp_path):
    runs = sorted([Run(tmp_path / name, each) for name, each in SCENARIOS.items()], key=lambda run: len(run.disk.calls))

    def is_needed(site):
        with suppress(AssertionError, LoadError, HistoryError):
            for run in runs:
                if any(site in call.sites for call in run.disk.calls):
                    sound = run.disk.remains()
                    for image, promised in reversed(run.disk.remains(without=site).items()):
                        if sound.get(image) != promised:
                            run.check(image, promised)
            return False
        return True

    assert not "\n".join(f"{path}:{line}" for path, line in sync_sites() if not is_needed((path, line)))


@pytest.mark.parametrize("way", ["SAVE", "BGSAVE"])
def test_a_growing_file_is_synced_before_its_end(tmp_path, monkeypatch, way):
    monkeypatch.setattr("miniredis.persistence.snapshots.SYNC_EVERY", 1)
    server = DiskServer(tmp_path, disk := FaultyDisk(), forkless_policy="prefer-forkless")
    server.load().client().run("SET a 1")
    server.client().run(way)
    server.wait_for_child()
    assert disk.log.count("sync") > disk.log.count("write") > 0
