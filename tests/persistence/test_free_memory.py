"""Free memory: that of the machine, or less where control groups limit a container."""

from pathlib import Path

import pytest

from miniredis.operating_system.free_memory import available_bytes

GB = 1 << 30


def write(path: Path, **files: str) -> None:
    path.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        (path / name.replace("__", ".")).write_text(text)


@pytest.fixture
def machine(tmp_path: Path) -> Path:
    """8 GB are free; the process is in two control groups."""
    write(tmp_path / "proc", meminfo=f"MemTotal: 1 kB\nMemAvailable: {8 * GB // 1024} kB\n")
    write(tmp_path / "proc" / "self", cgroup="4:memory:/old/one\n3:cpu:/x\n0::/outer/inner\n")
    return tmp_path


def left(machine: Path) -> int:
    return available_bytes(str(machine / "proc"), str(machine / "groups"))


def test_free_memory_without_limits_is_that_of_the_machine(machine: Path) -> None:
    assert left(machine) == 8 * GB
    write(machine / "groups" / "outer" / "inner", memory__max="max\n", memory__current="5\n", memory__stat="anon 5\n")
    assert left(machine) == 8 * GB


def test_free_memory_respects_the_limits_of_outer_control_groups(machine: Path) -> None:
    stat = f"anon 5\ninactive_file {GB // 2}\n"
    write(machine / "groups" / "outer", memory__max=str(2 * GB), memory__current=str(GB), memory__stat=stat)
    assert left(machine) == 2 * GB - GB + GB // 2


def test_free_memory_respects_the_limits_of_control_groups_v1(machine: Path) -> None:
    files = {"memory__limit_in_bytes": str(GB), "memory__usage_in_bytes": str(GB + 5), "memory__stat": "x 1\n"}
    write(machine / "groups" / "memory" / "old" / "one", **files)
    assert left(machine) == 0


def test_free_memory_is_unknown_without_proc(tmp_path: Path) -> None:
    assert left(tmp_path) == -1
