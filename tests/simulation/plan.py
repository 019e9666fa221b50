"""What a seed chooses before the run: the installation, its features and directives, and the kinds of data."""

from collections import Counter
from importlib import import_module
from itertools import combinations

from miniredis.dispatch.stats.memory_usage import EMPTY_BYTES
from simulation import directives, thresholds
from simulation.calls import KINDS
from simulation.workloads import ORDER, WORKLOADS

INSTALLATIONS = tuple(dict.fromkeys(WORKLOADS["anything"].installations.split()))
#: The share of the runs that have each feature.  Leaving some out lets the others reach deeper states.
FEATURES = {
    "log": 0.8,
    "checkpoints": 0.3,
    "hot-memory": 0.45,
    "maxdisk": 0.15,
    "maxmemory": 0.25,
    "save-points": 0.3,
    "tiny": 0.7,
    "password": 0.3,
    "guest": 0.4,
    "renamed": 0.15,
    "events": 0.1,
    "expiry": 0.7,
    "flushes": 0.25,
    "transactions": 0.7,
    "scripts": 0.6,
    "messages": 0.3,
    "caching": 0.3,
    "statistics": 0.3,
    "flood": 0.2,
    "mounts": 0.2,
    "sessions": 0.4,
    "defects": 0.3,
    "small-disk": 0,
    "client-limits": 0,
    "common-data": 0,
}
DRAWN = [name for name, share in FEATURES.items() if share]
#: Chance alone leaves rare features apart for hundreds of seeds.  So they form five groups, and each of ten runs of the
#: workload `anything` has another two of these.  100 seeds have more than ten such runs.
MEETINGS = [{"log", *first, *second} for first, second in combinations([DRAWN[at::5] for at in range(5)], 2)]
#: The kinds of data that both Redis and Valkey can take.  The members of a set may have expiries, which they lack.
COMMON_KINDS = ["string", "list", "hash", "sorted_set", "bitmap", "hyperloglog", "geo"]
#: The memory of clients, scripts and empty indexes.
IDLE_BYTES = 60_000
USERS = [
    "user operator on >secret ~* &* +@all",
    "user guest on >secret ~{a}* %R~{b}* &* +@all -@dangerous -@sortedset",
    "user worker on >secret ~* &* +@all use-reserve",
]


class Plan:
    def __init__(self, world, installation: str | None = None, workloads=()) -> None:
        """`workloads`: the names of those that take the place of `ORDER`."""
        chance = world.chance("plan")
        order = workloads or [name for name in ORDER if installation in (None, *WORKLOADS[name].installations.split())]
        turn, at = divmod(world.seed, len(order))
        self.workload_name, self.workload = order[at], WORKLOADS[order[at]]
        #: The number of earlier seeds with this workload.
        self.turn = turn = turn * order.count(self.workload_name) + order[:at].count(self.workload_name)
        workload, installations = self.workload, self.workload.installations.split()
        assert installation in (None, *installations), f"the workload {order[at]} runs only on {workload.installations}"
        self.installation = installation or installations[turn % len(installations)]
        self.features = {name for name, share in FEATURES.items() if chance.random() < share}
        if self.workload_name == "anything" and not (installation or workloads):
            self.features |= MEETINGS[turn % len(MEETINGS)]
        if self.features & {"hot-memory", "maxdisk", "maxmemory"} and chance.random() < 0.4:
            self.features.add("bulk")
        self.features = (self.features - {*workload.without.split()}) | {*workload.features.split()}
        if "log" not in self.features:
            self.features -= {"checkpoints", "hot-memory", "maxdisk"}
        kinds = COMMON_KINDS if "common-data" in self.features else KINDS
        self.kinds = chance.sample(kinds, chance.choice([1, 2] if workload.kinds else [2, 4, 8, len(KINDS)]))
        self.kinds += workload.kinds.split() or [
            each for each in ("doc", "doc", "stream", "queue") if chance.random() < 0.3
        ]
        self.databases = chance.choice([1, 1, 2] if "cluster" in self.installation else [1, 2, 2])
        #: The database of most clients.  Only the first can have indexes.
        self.database = 0 if "doc" in self.kinds else self.databases - 1
        #: The size of a large string or item, and that which a value may reach.
        self.large_bytes = chance.choice([100, 3000] if workload.settings else [100, 3000, 3000, 3000, 60_000])
        self.largest_bytes = 20 * self.large_bytes + 20_000
        self.shared = _some(chance, directives.SHARED, 0.3) | _some(chance, directives.table(workload.shared), 1)
        self.settings = _some(chance, directives.FIXED, 0.2) | _some(chance, directives.CHANGING, 0.5)
        self.settings |= self._of_features(chance)
        wanted = _some(chance, directives.table(workload.settings), 1)
        self.settings |= {
            name: value for name, value in wanted.items() if name in self.features or name not in FEATURES
        }
        self.constants = {}
        if "tiny" in self.features:
            wanted = _some(chance, directives.table(workload.constants), 1)
            self.constants = _some(chance, directives.CONSTANTS, 0.8)
            self.constants |= {
                path: wanted[name] for path in directives.CONSTANTS if (name := path.split(".")[-1]) in wanted
            }
        #: A few at a time, so that data which passes one threshold does not always pass the next.
        own = world.chance("thresholds")
        self.thresholds = _some(own, thresholds.SMALL, own.choice([0.2, 0.5, 0.8]) * ("tiny" in self.features))
        wanted = _some(own, directives.table(workload.constants), 1)
        self.thresholds |= {
            path: wanted[name] for path in thresholds.SMALL for name in wanted if path.endswith(f".{name}")
        }

    def shared_lines(self) -> list[str]:
        """The configuration of the plain engine."""
        return [f"{name} {value}" for name, value in self.shared.items()] + [f"databases {self.databases}", *USERS]

    def lines(self) -> list[str]:
        return self.shared_lines() + ["rename-command RESTORE ''"] * ("renamed" in self.features)

    def _of_features(self, chance) -> dict[str, str]:
        features = self.features
        settings = {
            "appendonly": "yes" if "log" in features else "no",
            "appendfsync": chance.choice(["always", "always", "everysec", "everysec", "no"]),
            "save": chance.choice(["1 1", "3600 1"]) if "save-points" in features else "",
            "aof-checkpoints": "yes" if "checkpoints" in features else "no",
            "maxmemory-policy": chance.choice(directives.POLICIES),
        }
        settings |= {
            name: self.limit(name, chance) for name in ("hot-memory", "maxdisk", "maxmemory") if name in features
        }
        if "client-limits" in features:
            settings |= chance.choice(directives.CLIENT_LIMITS)
        if "password" in features:
            settings |= {"requirepass": "first", "masterauth": "first"}
        if chance.random() < 0.3:
            settings |= {"masteruser": "operator", "masterauth": "secret"}
        if self.installation == "replicas" and chance.random() < 0.2:
            settings["min-replicas-to-write"] = "1"
        if "events" in features and "cluster" not in self.installation:
            settings |= {"stream-keyspace-events": "A", "stream-keyspace-events-maxlen": "10"}
        return settings

    def limit(self, name: str, chance) -> str:
        size = int(self.largest_bytes * chance.choice([0.05, 0.3] if name == "hot-memory" else [0.5, 1, 3]))
        return str(size + (EMPTY_BYTES + IDLE_BYTES if name == "maxmemory" else 0))

    def has(self, names: list[str]) -> bool:
        """Whether it has all these features and kinds of data.  A kind that is named twice must be a frequent one."""
        return Counter(names) <= Counter([*self.features, *self.kinds])

    def set_constants(self) -> None:
        for path, value in self.constants.items():
            module, _, name = path.rpartition(".")
            setattr(import_module(f"miniredis.{module}"), name, int(value))
        for path, value in self.thresholds.items():
            thresholds.shrink(path, int(value))

    def __str__(self) -> str:
        settings = [f"{name} {value}" for name, value in (self.settings | self.shared).items()]
        sizes = [f"{self.large_bytes} bytes", f"{self.databases} databases"]
        parts = [[self.workload_name, self.installation], sorted(self.features), self.kinds, sizes, settings]
        return "; ".join(map(", ".join, parts))


def _some(chance, values: dict[str, list[str]], share: float) -> dict[str, str]:
    return {name: chance.choice(each) for name, each in values.items() if chance.random() < share}
