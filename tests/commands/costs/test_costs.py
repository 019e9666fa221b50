"""Every command on data has the cost that Redis documents, by its instructions at one size and at 100 times that.

The nightly test is meant for the compiled build: several twins in Python have simpler algorithms.
"""

import json
import os
import re
import subprocess
import sys

import pytest

from miniredis.dispatch.registry import with_subcommands
from miniredis.testing.memory import MemoryServer
from native_build import COMPILER
from work import allocated_bytes, executed_lines

from commands.costs.cost_meter import CONSTANT, REQUESTS_TO_CALLGRIND, Filled
from commands.costs.cost_table import FORMS, REASONS, rows_of

#: The words of a syntax that limit the work, if an argument follows them.
LIMITS = r"(?<![\w-])(COUNT|LIMIT|MAXLEN|MAXCOUNT|MAX_COUNT|MAXSIZE|IDLE|SAMPLES|MAX) [a-z]"


@pytest.mark.medium
def test_each_command_on_data_and_each_of_its_limits_has_a_row_or_a_reason():
    server = MemoryServer()
    server.connect().call(b"COMMAND", b"COUNT")  # adds the commands of all modules
    rows = [row for form in FORMS.values() for row in rows_of(form.constant) + rows_of(form.linear)]
    requests = [request.strip() + " " for row in rows for request in row.split(";")]
    excused = tuple(" ".join(REASONS.values()).split())
    missing = []
    for command in with_subcommands(server.engine.commands.every()):
        name = command.full_name.decode()
        is_on_data = command.key_specs or {"read", "write", "keyspace"} & set(command.categories)
        if is_on_data and command.subcommands is None and command.name != b"help" and not name.startswith(excused):
            words = name.upper().split("|")
            start = " ".join(words) + " "
            used = "".join(request for request in requests if request.startswith(start)).split()
            missing += [(name, word) for word in words + re.findall(LIMITS, command.syntax) if word not in used]
    assert not missing, f"add these to cost_table.py: {missing}"


@pytest.fixture(scope="module")
def meter(tmp_path_factory):
    """cost_meter.py under callgrind; one process for all forms, since its start takes long."""
    folder = tmp_path_factory.mktemp("callgrind")
    compiling = [*COMPILER, "-shared", "-fPIC", "-o", folder / "requests.so", "-x", "c", "-"]
    subprocess.run(compiling, input=REQUESTS_TO_CALLGRIND, text=True, check=True)
    command = [
        *("valgrind", "--tool=callgrind", "--instr-atstart=no", "--collect-atstart=no", f"--log-file={folder}/log"),
        *(f"--callgrind-out-file={folder}/counts", sys.executable, "-P", "-m", Filled.__module__, folder),
    ]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path), "PYTHONHASHSEED": "0"}
    with subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment
    ) as process:
        yield process
        process.kill()


@pytest.mark.nightly
@pytest.mark.only_compiled
@pytest.mark.parametrize("form", FORMS)
def test_instructions_grow_no_faster_than_in_redis(meter, form, count):
    print(form, file=meter.stdin, flush=True)
    costs = json.loads(meter.stdout.readline())
    count("costs compared at two sizes", len(costs))
    wrong = [f"{row}: {few:,} -> {many:,}" for row, allowed, few, many in costs if not 0 < many <= allowed * few]
    assert not wrong, "\n".join(wrong)


#: A form, its smaller size, and rows whose growth shows without callgrind at ten times that size.
CHEAP = [
    ("edited string", 2000, "STRLEN k | BITPOS k 1 | BITCOUNT k 0 9 | BITFIELD_RO k GET u8 0 | SET k v IFEQ w"),
    ("set", 1500, "SINTERCARD 2 k j LIMIT 1 | SDIFFCARD 2 k s LIMIT 1 | SUNIONCARD 2 k j APPROX LIMIT 1"),
    ("sorted set", 1500, "ZINTERCARD 2 k j LIMIT 1"),
    ("list of plain nodes", 200, "LPUSH k v; LREM k 1 v; LINDEX k -4; LINDEX k 3"),
    ("stream of small nodes", 50, "XADD k * f v; XINFO STREAM k | XPENDING k g IDLE 1 - + 1"),
    ("stream", 50, "XREAD MAXSIZE 1 STREAMS k 0"),
    ("released entries", 100, "XREADGROUP GROUP g d COUNT 1 CLAIM 1 STREAMS k >"),
    ("array", 200, "ARSCAN k 0 {n} LIMIT 1 | ARGREP k + - MATCH m LIMIT 1"),
    ("sparse array", 1000, "ARINFO k"),
    ("packed document", 200, "JSON.TYPE k $ | JSON.OBJKEYS k | JSON.GET k $.a[0:2]"),
]


@pytest.mark.slow
@pytest.mark.interpreted
@pytest.mark.parametrize(("form", "size", "rows"), CHEAP, ids=[each[0] for each in CHEAP])
def test_a_cheap_command_neither_walks_nor_copies_the_value(form, size, rows):
    small, large = Filled(FORMS[form], size), Filled(FORMS[form], 10 * size)
    for row in rows_of(rows):
        for measure in (executed_lines, allocated_bytes):
            assert large.cost(row, measure) <= CONSTANT * small.cost(row, measure), (row, measure.__name__)
