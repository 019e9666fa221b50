"""Each file of a data folder in each state, at the start and while the server runs.

Data that was not loaded is never overwritten, the user is told of it, and each remedy that a refusal names works.
"""

import logging
import os
import re
import shlex
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

import miniredis
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.folder import PRIVATE_FOLDER
from miniredis.persistence.checks import check_aof
from miniredis.persistence.loading import LoadError
from persistence.harness import DiskServer, follow_remedy

OPTIONS = {"appendonly": "yes", "save": "3600 1", "forkless_policy": "prefer-forkless", "rdbcompression": "no"}
#: Each version of the folder has one key, with its name.  They are equally long, so sizes do not tell files apart.
OLDER, PRESENT, NEWER, FOREIGN = b"<older>", b"<today>", b"<newer>", b"<other>"
type Keys = set[bytes]
#: Starts a server in a folder, writes all files anew and stops it.  Returns the loaded keys and the warnings.
type Session = Callable[[Path], tuple[Keys, list[str]]]


class UnsyncedDisk(Disk):
    def sync(self, descriptor: int) -> None:
        """No test here loses power."""

    def sync_folder(self, path: str) -> None:
        """No test here loses power."""


def serve(folder: Path, **options: str) -> DiskServer:
    return DiskServer(folder, UnsyncedDisk(), **{**OPTIONS, **options}).load()


def keys_of(server: DiskServer) -> Keys:
    return set(server.client().run("KEYS *").split(b"\r\n")[2::2])


def warnings_of(server: DiskServer) -> list[str]:
    return [line for level, line in server.logged if level == "warning"]


def rewrite(server: DiskServer) -> None:
    assert server.client().run("BGREWRITEAOF").startswith(b"+")
    server.wait_for_child()


class Versions:
    """Copies of one folder at three times, and the folder of another server."""

    def __init__(self, root: Path, rewrites: bool, is_killed: bool) -> None:
        self.root = root
        for names in ([OLDER, PRESENT, NEWER], [b"<first>", FOREIGN]):
            work = root / "work"
            work.mkdir()
            for before, name in zip([b"<empty>", *names], names, strict=False):
                server = serve(work)
                if rewrites:
                    rewrite(server)
                server.client().call(b"DEL", before)
                server.client().call(b"SET", name, b"1")
                assert server.persistence.stop(not is_killed or name == names[0])
                shutil.copytree(work, self.folder(name))
            shutil.rmtree(work)

    def folder(self, name: bytes) -> Path:
        return self.root / name.decode().strip("<>")


def role_of(path: Path) -> str:
    return re.sub(r"\.[0-9]+\.", ".", path.name)


def files_of(folder: Path) -> dict[str, Path]:
    return {role_of(path): path for path in sorted(folder.rglob("*")) if path.exists()}


def remove(path: Path) -> None:
    shutil.rmtree(path) if path.is_dir() else path.unlink()


def changing(change: Callable[[bytes], bytes]) -> Callable[[Path, Versions], None]:
    def apply(path: Path, versions: Versions) -> None:
        for each in sorted(path.iterdir()) if path.is_dir() else [path]:
            each.write_bytes(change(each.read_bytes()))

    return apply


def taking(name: bytes) -> Callable[[Path, Versions], None]:
    def apply(path: Path, versions: Versions) -> None:
        source = files_of(versions.folder(name))[role_of(path)]
        if path.is_dir():  # as `cp -r`, which leaves other files there
            shutil.copytree(source, path, dirs_exist_ok=True, copy_function=shutil.copy)
        else:
            shutil.copy(source, path)

    return apply


def replace_by_copy(path: Path, versions: Versions) -> None:
    copy = path.with_name("copy")
    (shutil.copytree if path.is_dir() else shutil.copy)(path, copy)
    remove(path)
    copy.rename(path)


STATES: dict[str, Callable[[Path, Versions], None]] = {
    "missing": lambda path, versions: remove(path),
    "empty": changing(lambda data: b""),
    "older": taking(OLDER),
    "newer": taking(NEWER),
    "foreign": taking(FOREIGN),
    "copied": replace_by_copy,
    "cut": changing(lambda data: data[:-9]),
    "zeros behind": changing(lambda data: data + bytes(5000)),
    "zeros within": changing(lambda data: data[:20] + bytes(8) + data[28:]),
    "edited": changing(lambda data: data.replace(b"\r\n1\r\n", b"\r\n2\r\n").replace(b"#SIZE", b"#size")),
}


def stored_in(*paths: Path) -> Keys:
    """The names of the versions that these files or folders mention, other than as deleted."""
    texts = [each.read_bytes() for path in paths for each in [path, *path.rglob("*")] if each.is_file()]
    names = (OLDER, PRESENT, NEWER, FOREIGN)
    return {name for name in names for text in texts if name in text.replace(b"DEL\r\n$7\r\n" + name, b"")}


def prepare(folder: Path, versions: Versions, role: str, state: str) -> Keys:
    """Put a file into a state; return the keys that the user can expect to find, loaded or in a file."""
    path = files_of(folder)[role]
    STATES[state](path, versions)
    placed = {"older": {OLDER}, "newer": {NEWER}, "foreign": {FOREIGN}}.get(state, set())
    return (stored_in(folder) & {PRESENT}) | (stored_in(path) & placed)


def remedies_in(refusal: str) -> list[list[str]]:
    return [shlex.split(text) for text in re.findall(r"`([^`]+)`", refusal)]


def check_start(session: Session, folder: Path, expected: Keys, refusals: tuple[str, ...] = ()) -> None:
    """After each remedy the server must start, or refuse because of another file, for which the same holds."""
    try:
        loaded, warnings = session(folder)
    except (LoadError, miniredis.OpenError) as refusal:
        remedies = remedies_in(str(refusal))
        assert remedies and str(refusal) not in refusals and len(refusals) < 3
        before = folder.with_name(f"refused-{len(refusals)}")
        shutil.copytree(folder, before, ignore=shutil.ignore_patterns("*.sock"))
        for program, *words in remedies:
            shutil.rmtree(folder)
            shutil.copytree(before, folder)
            if program in ("mv", "mkdir"):
                {"mv": os.rename, "mkdir": os.mkdir}[program](*words)
            elif check_aof.run(words, print) != 0 and words[0] == "--renew-checksums":
                assert "edited" not in folder.parent.name  # it is promised only for that
                continue
            check_start(session, folder, expected, (*refusals, str(refusal)))
        shutil.rmtree(before)
        return
    # A log that goes on to the newer version has read the present key, and deleted it.
    unread = expected - loaded - ({PRESENT} if NEWER in loaded else set())
    assert unread <= stored_in(folder)
    assert not unread or warnings or refusals


def server_session(is_embedded: bool, **options: str) -> Session:
    def session(folder: Path) -> tuple[Keys, list[str]]:
        if is_embedded:
            (folder / PRIVATE_FOLDER).mkdir(exist_ok=True)
        server = serve(folder, **options)
        found = keys_of(server), warnings_of(server)
        server.client().run("SET written 1")
        rewrite(server)
        assert server.persistence.stop(None)
        return found

    return session


def each_case(versions: Versions, tmp_path: Path, states: list[str], check: Callable[[Path, str, str], None]) -> None:
    roles = list(files_of(versions.folder(PRESENT)))
    assert len(roles) >= 6
    for role in roles:
        for state in states:
            folder = tmp_path / f"{role}-{state}".replace(" ", "-") / "data"
            shutil.copytree(versions.folder(PRESENT), folder)
            try:
                check(folder, role, state)
            except Exception as failure:
                failure.add_note(f"{role}: {state}")
                raise


def check_starts(session: Session, versions: Versions, tmp_path: Path, states: list[str]) -> None:
    each_case(
        versions,
        tmp_path,
        states,
        lambda folder, role, state: check_start(session, folder, prepare(folder, versions, role, state)),
    )


@pytest.fixture(
    scope="module",
    params=[
        pytest.param((False, False), id="stopped"),
        pytest.param((True, True), id="rewritten and killed", marks=pytest.mark.slow),
        pytest.param((False, True), id="killed", marks=pytest.mark.nightly),
        pytest.param((True, False), id="rewritten", marks=pytest.mark.nightly),
    ],
)
def versions(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Versions:
    return Versions(tmp_path_factory.mktemp("versions"), *request.param)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("appendonly", "is_embedded"),
    [
        ("yes", False),
        pytest.param("no", False, marks=pytest.mark.nightly),
        pytest.param("no", True, marks=pytest.mark.slow),
    ],
)
def test_a_start_loses_nothing_unread(versions: Versions, tmp_path: Path, appendonly: str, is_embedded: bool) -> None:
    check_starts(server_session(is_embedded, appendonly=appendonly), versions, tmp_path, list(STATES))


def test_an_untouched_folder_needs_no_warning_and_no_copy(versions: Versions, tmp_path: Path) -> None:
    shutil.copytree(versions.folder(PRESENT), tmp_path / "data")
    assert server_session(False)(tmp_path / "data") == ({PRESENT}, [])
    assert not list(tmp_path.rglob("*.unread-*"))


@pytest.mark.medium
@pytest.mark.parametrize(
    "ending", ["stop", pytest.param("kill", marks=pytest.mark.slow), pytest.param("rewrite", marks=pytest.mark.nightly)]
)
def test_files_that_change_under_the_server_lose_nothing(versions: Versions, tmp_path: Path, ending: str) -> None:
    def check(folder: Path, role: str, state: str) -> None:
        server = serve(folder)
        server.client().run("SET before 1")
        if ending == "rewrite":
            server.keeps_threads = True
            server.client().run("BGREWRITEAOF")
            server.persistence.rewriter.settle()
        expected = prepare(folder, versions, role, state) - {PRESENT}
        server.keeps_threads = False
        server.run_threads()
        for _ in range(0 if ending == "stop" else 15):
            server.poll()
        assert server.client().run("SET after 1") == b"+OK\r\n"
        if ending == "kill":
            server.persistence.close()
        else:
            assert server.persistence.stop(None)
        try:
            server = serve(folder)
        except LoadError as refusal:  # it cannot know that the RDB file is no backup to restore
            assert role == "dump.rdb" or (ending == "kill" and role in ("appendonlydir", "appendonly.aof.snapshot"))
            follow_remedy(refusal, "load the append-only file")
            server = serve(folder)
        assert keys_of(server) == {PRESENT, b"before", b"after"}
        # The present log begins with the older one.
        assert expected - ({OLDER} if role != "dump.rdb" else set()) <= stored_in(folder)

    each_case(versions, tmp_path, ["missing", "empty", "older", "newer", "foreign", "copied"], check)


@pytest.mark.parametrize("promise", ["always", "open"])
def test_no_write_is_answered_that_a_replaced_log_would_lose(tmp_path: Path, promise: str) -> None:
    server = serve(tmp_path, appendfsync="always" if promise == "always" else "everysec")
    server.persistence.live.answers_unwritten = server.persistence.log.answers_unwritten = promise != "open"
    server.client().run("SET before 1")
    replace_by_copy(Path(server.persistence.log.path), None)
    writer = server.client()
    cuts: list[tuple[bool, bytes]] = []
    writer.close = lambda abort: cuts.append((abort, writer.received()))
    writer.send(b"SET unanswered 1\r\n")
    assert cuts == [(True, b"")]
    while (reply := server.client().run("SET after 1")) != b"+OK\r\n":
        assert reply.startswith(b"-MISCONF") and server.clock.seconds() < 2
        assert server.client().run("GET before") == b"$1\r\n1\r\n"
        shutil.copytree(tmp_path, killed := tmp_path.with_name(f"{tmp_path.name}-{server.clock.seconds()}"))
        assert b"before" in keys_of(serve(killed))
        server.poll(0.3)
    assert keys_of(serve(tmp_path)) >= {b"before", b"after"}


def test_files_that_an_older_manifest_has_unlisted_do_not_look_newer_than_the_next_log(tmp_path: Path) -> None:
    (folder := tmp_path / "data").mkdir()
    server = serve(folder)
    server.client().run("SET before 1")
    shutil.copytree(folder / "appendonlydir", tmp_path / "older")
    for _ in range(3):
        server.client().run("BGREWRITEAOF")
        server.wait_for_child()
        server.client().run("INCR n")
    shutil.copytree(tmp_path / "older", folder / "appendonlydir", dirs_exist_ok=True)
    for _ in range(5):
        server.poll(0.5)
        server.wait_for_child()
    assert server.client().run("SET after 1") == b"+OK\r\n" and server.persistence.stop(False)
    server = serve(folder)
    assert (keys_of(server), server.engine.problems.listed()) == ({b"before", b"n", b"after"}, [])


def test_a_copy_from_the_middle_of_a_rewrite_lets_no_newer_base_be_deleted(tmp_path: Path) -> None:
    (folder := tmp_path / "data").mkdir()
    server = serve(folder)
    server.client().run("BGREWRITEAOF")
    shutil.copytree(folder / "appendonlydir", tmp_path / "older", ignore=shutil.ignore_patterns("temp-*"))
    server.wait_for_child()
    server.client().run("SET newer-key 1")
    server.client().run("BGREWRITEAOF")
    server.wait_for_child()
    assert server.persistence.stop(False)
    shutil.copytree(tmp_path / "older", folder / "appendonlydir", dirs_exist_ok=True)
    serve(folder)
    assert any(b"newer-key" in path.read_bytes() for path in folder.glob("*/*"))


def test_a_deleted_folder_is_not_made_again(tmp_path: Path) -> None:
    (folder := tmp_path / "data").mkdir()
    server = serve(folder)
    server.client().run("SET kept 1")
    shutil.rmtree(folder)
    for _ in range(3):
        server.poll(1)
    assert not folder.exists() and server.client().run("SET a 1").startswith(b"-MISCONF")
    assert not server.persistence.stop(False)
    folder.mkdir()
    assert server.persistence.stop(False)
    assert keys_of(serve(folder)) == {b"kept"}


def open_session(caplog: pytest.LogCaptureFixture) -> Session:
    def session(folder: Path) -> tuple[Keys, list[str]]:
        caplog.clear()
        with caplog.at_level(logging.WARNING, "miniredis"), miniredis.open(folder) as db:
            keys = set(db.client().keys())
            db.client().set("written", 1)
        return keys, caplog.messages

    return session


@pytest.mark.slow
@pytest.mark.parametrize("readonly", [False, True])
def test_open_refuses_a_backup_beside_the_log(tmp_path: Path, readonly: bool) -> None:
    versions = Versions(tmp_path, rewrites=False, is_killed=False)
    prepare(folder := versions.folder(PRESENT), versions, "dump.rdb", "older")
    with pytest.raises(miniredis.OpenError, match="may be a restored backup") as refusal:
        miniredis.open(folder, readonly=readonly)
    follow_remedy(refusal.value, "load dump.rdb")
    with miniredis.open(folder, readonly=readonly) as db:
        assert db.client().keys() == [OLDER]


@pytest.mark.nightly
def test_open_loses_nothing_unread(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    versions = Versions(tmp_path, rewrites=False, is_killed=False)
    check_starts(open_session(caplog), versions, tmp_path, ["missing", "empty", "older", "newer", "foreign"])
