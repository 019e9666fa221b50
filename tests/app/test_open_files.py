"""maxclients and the limit of open files: the limit is raised, or maxclients is lowered."""

import resource
from unittest.mock import Mock

import pytest

from miniredis.app.open_files import RESERVED, ClientCapacity, FileLimit, TooFewFiles
from miniredis.config.config import Config, SetFailed


class System:
    """RLIMIT_NOFILE of a process without privileges."""

    def __init__(self, soft: int, hard: int) -> None:
        self.soft, self.hard = soft, hard
        self.kernel_limit = 1 << 20

    def read(self) -> tuple[int, int]:
        return self.soft, self.hard

    def write(self, limits: tuple[int, int]) -> None:
        if self.hard != resource.RLIM_INFINITY and not 0 <= limits[1] <= self.hard:
            raise ValueError("not allowed to raise maximum limit")
        if limits[0] > self.kernel_limit or 0 <= limits[1] < limits[0]:
            raise ValueError("current limit exceeds maximum limit")
        self.soft, self.hard = limits


class Server:
    def __init__(self, soft: int, hard: int, clients: int = 10_000) -> None:
        self.system = System(soft, hard)
        self.config = Config()
        self.config.assign("maxclients", b"%d" % clients)
        self.lines: list[str] = []
        limit = FileLimit(self.system.read, self.system.write)
        self.capacity = ClientCapacity(self.config, lambda level, text: self.lines.append(f"{level}: {text}"), limit)


def test_the_limit_is_raised_for_maxclients_and_reserved_files() -> None:
    server = Server(150, 20_000)
    server.capacity.begin()
    assert (server.system.soft, server.system.hard) == (10_000 + RESERVED, 20_000)
    assert server.config.int("maxclients") == 10_000
    assert server.lines == ["notice: Increased maximum number of open files to 10032 (it was originally set to 150)."]


@pytest.mark.parametrize("soft", [10_032, 65_535, resource.RLIM_INFINITY])
def test_a_sufficient_limit_is_not_changed(soft: int) -> None:
    server = Server(soft, soft)
    server.capacity.begin()
    assert server.system.soft == soft
    assert server.lines == []


def test_maxclients_is_lowered_if_the_limit_cannot_be_raised_enough() -> None:
    server = Server(150, 500)
    server.capacity.begin()
    assert server.system.soft == 500
    assert server.config.int("maxclients") == 500 - RESERVED
    assert server.lines == [
        "warning: You requested maxclients of 10000 requiring at least 10032 max file descriptors.",
        "warning: Server can't set maximum open files to 10032 because of OS error: Operation not permitted.",
        "warning: Current maximum open files is 500. maxclients has been reduced to 468 to compensate for low ulimit. "
        "If you need higher maxclients increase 'ulimit -n'.",
    ]


def test_a_limit_of_the_kernel_below_an_infinite_hard_limit_is_found() -> None:
    server = Server(256, resource.RLIM_INFINITY, clients=50_000)
    server.system.kernel_limit = 10_240
    server.capacity.begin()
    assert (server.system.soft, server.system.hard) == (10_240, resource.RLIM_INFINITY)
    assert server.config.int("maxclients") == 10_240 - RESERVED


def test_a_limit_without_room_for_a_client_stops_the_start() -> None:
    with pytest.raises(TooFewFiles, match="Your current 'ulimit -n' of 32 is not enough"):
        Server(30, 32).capacity.begin()


def test_config_set_maxclients_raises_the_limit_or_is_refused() -> None:
    server = Server(150, 500, clients=100)
    server.capacity.begin()
    server.config.set_many([(b"maxclients", b"300")])
    assert server.system.soft == 332
    with pytest.raises(SetFailed, match="not able to handle the specified number of clients, try with 468"):
        server.config.set_many([(b"maxclients", b"1000")])
    assert server.config.int("maxclients") == 300


def test_an_unknown_limit_is_assumed_to_be_1024() -> None:
    server = Server(1, 1)
    server.capacity.limit = FileLimit(Mock(side_effect=OSError(38, "Function not implemented")), server.system.write)
    server.capacity.begin()
    assert server.config.int("maxclients") == 1024 - RESERVED


def test_files_that_stay_open_get_descriptors_that_no_client_can_take() -> None:
    server = Server(100, 150, clients=100)
    server.capacity.begin()
    assert server.capacity.reserve(16, connected=100)
    assert (server.system.soft, server.config.int("maxclients")) == (116 + RESERVED, 100)
    assert not server.capacity.reserve(16, connected=100)
    assert server.capacity.reserve(16, connected=1)
    assert server.config.int("maxclients") == 150 - 32 - RESERVED
