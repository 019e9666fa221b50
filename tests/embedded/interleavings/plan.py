"""What a seed chooses for all processes, and what each of them checks."""

import os
from contextlib import suppress
from pathlib import Path
from random import Random

import redis

NAMES = {"dbfilename": "{}.rdb", "appenddirname": "log-{}", "appendfilename": "{}.aof"}
FAULTS = ("interrupt", "kill process", "kill server", "kill next server", "fork", "fork in C")
LEAST_MAXMEMORY = 1 << 30


class Plan:
    """Each seed leaves out some operations and faults.  For example, an override needs a process that is alone."""

    def __init__(self, root: Path, seed: int) -> None:
        random = Random(seed)
        self.root, self.seed, self.folder = root, seed, root / "data"
        self.processes = random.choice([1, 1, 2, 3])
        self.threads = random.choice([1, 2, 4])
        self.rounds = 12 // self.processes
        self.has_log = random.random() < 0.75
        self.names = random.choice([list(NAMES), random.sample(list(NAMES), random.randint(0, 2))])
        self.opens = ["plain", *(kind for kind in ("keyword", "override", "override") if random.random() < 0.7)]
        self.linger = random.choice([None, None, 0.05, 1])
        # Without a log, the kill of a server may lose writes.
        self.faults = [each for each in FAULTS if random.random() < 0.5 and (self.has_log or "server" not in each)]
        #: Whether the threads of a process begin the same `open` at once, when none of them has the database open.
        self.threads_meet = random.random() < 0.5
        #: Whether the test keeps the database open.  Then `open` starts no server, so there is time for more of them.
        self.stays_open = random.random() < 0.3
        if self.stays_open:
            self.threads, self.rounds = self.threads * 2, self.rounds * 2
        #: Whether each thread also has a `:memory:` database, whose data no other server could load.
        self.uses_memory = random.random() < 0.5

    def __str__(self) -> str:
        return str(vars(self))

    def keywords(self) -> dict[str, object]:
        """Those of every `open`."""
        return {} if self.has_log else {"appendonly": False}

    def settings(self, number: int) -> dict[str, object]:
        """Keywords that need a new server.  All tell their number, so that a mixture of two sets is noticed."""
        names = {name: NAMES[name].format(number) for name in self.names}
        return {"maxmemory": LEAST_MAXMEMORY + number, "databases": 17 + number % 7, **names}

    def note(self, name: str, text: str) -> None:
        with open(self.root / name, "a") as file:
            file.write(text + "\n")

    def notes(self, name: str) -> list[str]:
        with suppress(FileNotFoundError):
            return (self.root / name).read_text().split("\n")[:-1]
        return []

    def write(self, client: redis.Redis, key: str) -> None:
        client.set(key, 1)
        self.note("acknowledged", key)

    def check(self, client: redis.Redis) -> None:
        keys = self.notes("acknowledged")
        missing = [key for key, value in zip(keys, client.mget(keys) if keys else [], strict=True) if value is None]
        assert not missing, f"{len(missing)} of {len(keys)} acknowledged keys are missing: {missing}"
        found = client.config_get(*self.settings(0))
        if number := max(int(found["maxmemory"]) - LEAST_MAXMEMORY, 0):
            assert found == {name: str(value) for name, value in self.settings(number).items()}
        else:
            assert found["databases"] == "16" and not any(found[name][0].isdigit() for name in self.names), found

    def servers(self, with_temporary: bool = False) -> list[int]:
        """The IDs of the processes that serve the folder, or are about to.  Temporary folders are beside it."""
        wanted = b" %b/" % bytes(self.root) if with_temporary else b" %b " % bytes(self.folder)
        found = []
        for name in filter(str.isdigit, os.listdir("/proc")):
            with suppress(OSError):
                if wanted in Path("/proc", name, "cmdline").read_bytes().replace(b"\0", b" "):
                    found.append(int(name))
        return found
