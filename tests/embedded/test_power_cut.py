"""Blocks of the log that a power cut has lost: the start keeps all synced writes, and never loads a damaged one."""

import shutil
from pathlib import Path
from random import Random

import pytest

import miniredis
from miniredis.app.folder_server.power_cut import BLOCK_BYTES, PowerCuts, read_note
from miniredis.data_folder.folder import Folder
from miniredis.formats.aof import encode_command
from miniredis.persistence.loading import LoadError
from persistence.harness import CrashingDisk, DiskServer

NO_CRASH = 1 << 30


class Cut:
    """A folder whose log has synced writes, and then others.  Some values are zeros, and some fill several blocks."""

    def __init__(self, path: Path, seed: int = 0, rewrites: bool = False) -> None:
        self.folder, self.random = Folder(str(path)), Random(seed)
        self.folder.create()
        self.values: list[bytes] = []
        self.start()
        self.write(10)
        self.server.poll(2)
        self.power_cuts.keep_note()
        if rewrites:
            self.server.client().run("BGREWRITEAOF")
            self.server.wait_for_child()
        self.log = Path(self.server.persistence.log.path)
        self.synced_values = len(self.values)
        #: The size of the file after each write, from the last synced one on.
        self.sizes = [self.log.stat().st_size]
        for _ in range(20):
            self.write(1)
            self.sizes.append(self.log.stat().st_size)
        self.whole = self.log.read_bytes()
        self.note = Path(self.folder.file("synced"))
        self.server.persistence.close()

    def start(self, **options: str) -> DiskServer:
        options = {"appendonly": "yes", "forkless_policy": "prefer-forkless", **options}
        self.server = DiskServer(Path(self.folder.path), CrashingDisk(NO_CRASH), **options)
        self.power_cuts = PowerCuts(self.folder, self.server.persistence)
        self.power_cuts.repair()
        self.server.load()
        self.power_cuts.keep_note()
        return self.server

    def write(self, count: int) -> None:
        for _ in range(count):
            size = self.random.choice([5, 300, 1500, 10_000])
            self.values.append(self.random.choice([bytes, self.random.randbytes, self.random.randbytes])(size))
            self.server.client().call(b"RPUSH", b"list", self.values[-1])

    def lose(self, *starts: int, size: int | None = None) -> bytes:
        """Zero the file from each offset to the end of its block."""
        data = bytearray(self.whole)
        for start in starts:
            end = min(start - start % BLOCK_BYTES + BLOCK_BYTES, len(data))
            data[start:end] = bytes(end - start)
        self.log.write_bytes(data[:size])
        return bytes(data[:size])

    def gap(self, after: int) -> int:
        """The first block after this offset that has other bytes than zeros."""
        blocks = range(after - after % BLOCK_BYTES + BLOCK_BYTES, len(self.whole), BLOCK_BYTES)
        return next(start for start in blocks if any(self.whole[start : start + BLOCK_BYTES]))

    def loaded(self) -> int:
        """How many values a start loads; they must be the first ones."""
        client = self.start().client()
        count = int(client.run("LLEN list")[1:])
        assert client.run("LRANGE list 0 -1") == encode_command(self.values[:count])
        self.server.persistence.close()
        return count


@pytest.mark.medium_after_first
@pytest.mark.parametrize("seed", range(4))
def test_any_lost_blocks_leave_the_writes_before_them(tmp_path: Path, seed: int) -> None:
    cut = Cut(tmp_path, seed, rewrites=seed == 0)
    random, synced, note = cut.random, cut.sizes[0], cut.note.read_bytes()
    blocks = [start for start in range(0, len(cut.whole), BLOCK_BYTES) if start >= synced]
    for _ in range(25):
        starts = [random.choice(random.choice([blocks, cut.sizes[:-1]])) for _ in range(random.randint(1, 3))]
        size = random.choice([len(cut.whole), random.choice(blocks[1:])])
        data = cut.lose(*starts, size=size)
        cut.note.write_bytes(note)
        intact = [end for end in cut.sizes[1:] if data[:end] == cut.whole[:end]]
        assert cut.loaded() >= cut.synced_values + len(intact), (starts, size)
        for kept in tmp_path.glob("appendonlydir/*.unread-1"):
            assert data.endswith(kept.read_bytes()) and cut.server.said(kept.name)
            assert cut.log.read_bytes().startswith(data[: -kept.stat().st_size])
            kept.unlink()


@pytest.mark.parametrize("case", ["synced", "closed", "flipped bit", "no room", "forbidden"])
def test_other_damage_refuses_the_start_and_stays(tmp_path: Path, case: str) -> None:
    cut = Cut(tmp_path)
    if case == "closed":
        cut.loaded()
        cut.power_cuts.keep_note()
        cut.whole = cut.log.read_bytes()
    data = cut.lose(cut.gap(0 if case == "synced" else cut.sizes[0]))
    if case == "flipped bit":
        data = cut.whole[: cut.sizes[0] - 1] + b"\x0b" + data[cut.sizes[0] :]
        cut.log.write_bytes(data)
    if case == "no room":
        Path(f"{cut.log}.unread-1").symlink_to(tmp_path / "missing" / "file")
    with pytest.raises(LoadError, match="miniredis-check-aof"):
        cut.start(aof_load_truncated="no" if case == "forbidden" else "yes")
    assert cut.log.read_bytes() == data


def test_zeros_that_another_server_has_appended_without_checksums_are_loaded(tmp_path: Path) -> None:
    cut = Cut(tmp_path)
    cut.values.append(bytes(3 * BLOCK_BYTES))
    cut.log.write_bytes(cut.whole + encode_command([b"RPUSH", b"list", cut.values[-1]]))
    assert cut.loaded() == len(cut.values)


def test_a_torn_or_damaged_note_allows_no_cut_and_is_replaced(tmp_path: Path) -> None:
    cut = Cut(tmp_path)
    note = cut.note.read_bytes()
    for at in range(len(note)):
        for damaged in (note[:at], note[:at] + bytes([note[at] ^ 1 << at % 8]) + note[at + 1 :]):
            cut.note.write_bytes(damaged)
            assert read_note(cut.folder) is None
    cut.lose(cut.gap(cut.sizes[0]))
    with pytest.raises(LoadError):
        cut.start()
    cut.lose()
    assert cut.loaded() == len(cut.values)
    assert read_note(cut.folder).size >= len(cut.whole)


def test_the_manifest_never_promises_more_of_a_file_than_is_synced(tmp_path: Path) -> None:
    cut = Cut(tmp_path)
    server = cut.start()
    cut.write(1)
    disk, synced = server.disk, []
    disk.sync_path = lambda path: synced.append(b"#SIZE:%d" % disk.size(path))
    disk.replace = lambda path, text: synced.remove(text.splitlines()[-2])
    server.client().run("BGREWRITEAOF")
    assert (synced, len(server.persistence.files.manifest.increments)) == ([], 2)
    server.persistence.rewriter.cancel()


@pytest.mark.slow
def test_open_warns_of_the_gap_unless_the_folder_was_closed(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    with miniredis.open(tmp_path / "closed", appendfsync="no") as db:
        db.client().set("before", 1)
        db.client().set("lost", b"x" * 3 * BLOCK_BYTES)
        db.client().set("after", 1)
        for name in ("appendonlydir", ".miniredis"):
            unlocked = shutil.ignore_patterns("*.lock")
            shutil.copytree(Path(db.path, name), tmp_path / "cut" / name, ignore=unlocked)
    for log in tmp_path.glob("*/appendonlydir/*.incr.aof"):
        with log.open("r+b") as file:
            file.seek(BLOCK_BYTES)
            file.write(bytes(BLOCK_BYTES))
    with pytest.raises(miniredis.OpenError, match="Checksum mismatch"):
        miniredis.open(tmp_path / "closed")
    for readonly in (True, False):
        caplog.clear()
        with miniredis.open(tmp_path / "cut", readonly=readonly) as db:
            assert db.client().keys() == [b"before"]
        assert "has a gap of zeros at offset 4096" in caplog.text
    assert b"after" in next(tmp_path.glob("cut/appendonlydir/*.unread-1")).read_bytes()
