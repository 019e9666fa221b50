"""Lets five job queues fill a server until it refuses them, and then work off every job that it has accepted.

    full_queue.py --server 'miniredis-server --port {port} --dir {dir} --save ""' [--only WORD ...] [--megabytes 100]

Each library meets a disk of that size, `maxdisk` of that size, and `maxmemory`.  The disk is a tmpfs in a mount
namespace of the server's own, which needs `unshare`.  The workers start only when the server is full.  They have their
default settings, except that finished jobs are not kept.  The producer keeps trying until half of the jobs are done.

The workers have the rule `use-reserve`.  Every other job of Sidekiq is delayed.  Sidekiq must be installed, as by
Debian's package ruby-sidekiq.
"""

import argparse
import os
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import product
from pathlib import Path

import figures
from servers import ROOT, Server, environment, grid, started

PROGRAMS = Path(__file__).resolve().parent / "queues"
LIBRARIES = ("Celery", "RQ", "BullMQ", "Dramatiq", "Sidekiq")
PACKAGES = {"pip": ["celery", "rq", "dramatiq", "redis", "packaging"], "npm": ["bullmq", "ioredis"]}
#: The server counts as full when it has accepted no job for this long, and the workers as stuck after STUCK_S.
FULL_S = 3
STUCK_S = 60


def install(folder: Path) -> None:
    if not (folder / "venv").exists():
        subprocess.run([sys.executable, "-m", "venv", folder / "venv"], check=True)
        subprocess.run([folder / "venv/bin/pip", "install", "-q", *PACKAGES["pip"]], check=True)
    if not (folder / "node_modules").exists():
        subprocess.run(["npm", "install", "--silent", "--prefix", folder, *PACKAGES["npm"]], check=True)


@contextmanager
def running(library: str, role: str, url: str, libraries: Path, notes: Path, job_bytes: int) -> Iterator[None]:
    """The programs append the number of each job to a file in `notes`: `accepted`, `refused` or `done`."""
    words = [libraries / "venv/bin/python", "-B", PROGRAMS / "jobs.py", library, role]
    if library == "BullMQ":
        words = ["node", PROGRAMS / "jobs.js", role]
    elif library == "Sidekiq":
        words = ["sidekiq", "-r", PROGRAMS / "jobs.rb"] if role == "work" else ["ruby", PROGRAMS / "jobs.rb"]
    settings = {"REDIS_URL": url, "NOTES": notes, "JOB_BYTES": job_bytes, "NODE_PATH": libraries / "node_modules"}
    variables = environment() | {name: str(value) for name, value in settings.items()} | {"LIBRARY": library}
    with open(notes / f"{role}.log", "wb") as log:
        process = subprocess.Popen(words, env=variables, stdout=log, stderr=log, start_new_session=True)
    try:
        yield
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def noted(notes: Path, name: str) -> list[str]:
    return (notes / name).read_text().split() if (notes / name).exists() else []


def wait_for(notes: Path, name: str, count: int, patience_s: float) -> None:
    """Wait until the file has so many jobs, or has not grown for that time."""
    seen, since = 0, time.monotonic()
    while seen < count and time.monotonic() < since + patience_s:
        time.sleep(0.2)
        if (now := len(noted(notes, name))) != seen:
            seen, since = now, time.monotonic()


def peak_bytes(server: Server) -> int:
    return int(Path(f"/proc/{server.process.pid}/status").read_text().partition("VmHWM:")[2].split()[0]) << 10


def limited(command: str, disk: Path, megabytes: int, limit: str) -> str:
    """The command of a server whose first limit is the disk, maxdisk or, for values that move whole, maxmemory."""
    command += f" --dir {disk} --appendonly yes --hot-memory {megabytes // 12}mb --maxmemory {megabytes // 2}mb"
    command += f" --maxdisk {megabytes}mb" if limit == "maxdisk" else ""
    mount = f'mount -t tmpfs -o size={megabytes * (3 if limit == "maxdisk" else 1)}m tmpfs {disk} && exec "$@"'
    return f"unshare --map-root-user --mount sh -c {shlex.quote(mount)} sh {command}"


def measure(library: str, limit: str, options: argparse.Namespace) -> tuple[list[str], bool]:
    """The row of one library, and whether each accepted job was done once."""
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryDirectory() as disk:
        notes = Path(folder)
        with started("queue", limited(options.server, Path(disk), options.megabytes, limit)) as server:
            empty, arguments = server.resident_bytes(), (options.libraries, notes, options.job_bytes)
            url = f"redis://127.0.0.1:{server.port}"
            server.command("ACL SETUSER worker on >secret ~* &* +@all use-reserve")
            worker_url = url.replace("//", "//worker:secret@")
            with running(library, "produce", url, *arguments):
                wait_for(notes, "refused", 1, 10 * STUCK_S)
                wait_for(notes, "accepted", sys.maxsize, FULL_S)
                backlog = len(noted(notes, "accepted"))
                with running(library, "work", worker_url, *arguments):
                    wait_for(notes, "done", backlog // 2, STUCK_S)
                    (notes / "stop").touch()
                    wait_for(notes, "stopped", 1, STUCK_S)
                    wait_for(notes, "done", len(noted(notes, "accepted")), STUCK_S)
                    wait_for(notes, "done", sys.maxsize, 1)  # a refused job must not be there
            growth = (peak_bytes(server) - empty) / (options.megabytes // 2 << 20)
            is_listed = b"data_limit" in server.command("INFO problems")
            log = Path(server.folder, "output.log").read_text()
        accepted, done = noted(notes, "accepted"), Counter(noted(notes, "done"))
        if library == "Sidekiq":  # its SADD and LPUSH are no transaction, so an error may concern only the SADD
            accepted += [number for number in noted(notes, "refused") if number in done]
        is_right = bool(accepted) and done == Counter(accepted)
        if not is_right:
            print(*[text[-3000:] for text in (log, *map(Path.read_text, notes.glob("*.log")))], file=sys.stderr)
        error = (notes / "error").read_text()
        reached = next((name for name in ("maxdisk", "maxmemory", "disk") if name in error), error)
        once = sum(done[number] == 1 for number in accepted)
        problems = log.count("Problem data_limit has passed") + is_listed
        row = [library, reached, f"{backlog * options.job_bytes / 2**20:.0f}", f"{once} of {len(accepted)}"]
        return [*row, str(problems), f"{growth:.2f}"], is_right


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", required=True, help="command of the server to measure")
    parser.add_argument("--only", nargs="+", default=LIBRARIES, choices=LIBRARIES)
    parser.add_argument("--limits", nargs="+", default=["disk", "maxdisk"], choices=["disk", "maxdisk"])
    parser.add_argument("--megabytes", type=int, default=100, help="of the disk or maxdisk; maxmemory is half of it")
    parser.add_argument("--job-bytes", type=int, default=200_000)
    parser.add_argument("--libraries", type=Path, default=ROOT / "build" / "queues", help="where they are installed")
    parser.add_argument("--write", type=Path, help="folder with benchmark.rst")
    options = figures.parse_options(parser, limits=["disk"])
    install(options.libraries)
    rows, is_right = [], True
    for library, limit in product(options.only, options.limits):
        row, is_done = measure(library, limit, options)
        rows.append(row)
        is_right = is_right and is_done
        print(*row, sep="  ", file=sys.stderr)
    titles = ["library", "stopped by", "backlog, MB", "jobs done once", "times listed", "memory"]
    table = grid(titles, rows)
    method = f"a disk or maxdisk of {options.megabytes} MB, jobs of {options.job_bytes:,} bytes"
    figures.report(options.write, "full queue", method, table)
    return 0 if is_right else 1


if __name__ == "__main__":
    sys.exit(main())
