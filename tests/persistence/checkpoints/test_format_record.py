"""A folder says which format it has; one that does not is examined once."""

import json
import shutil

import pytest

from miniredis.app.configuration.remembered import follow_folder
from miniredis.config.config import Config
from miniredis.data_folder.copying import pass_on_settings
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.folder import Folder
from miniredis.data_folder.format_record import FORMAT, FormatRecord, NewerFormat
from miniredis.data_folder.old_formats.older_log import LAST_WITH_OLD_RENAMES
from miniredis.data_folder.old_formats.renames import logged_format
from miniredis.data_folder.settings import read_settings, settings_text
from miniredis.formats.aof import RELEASE_FIELD
from miniredis.formats.manifest import parse_manifest
from miniredis.persistence.checks.check_aof import LogCheck, Options
from miniredis.persistence.loading import LoadError

MANIFEST = "appendonlydir/appendonly.aof.manifest"
NEWER = FormatRecord(FORMAT + 1, frozenset({"segments", "wormholes"}))
RENAMING = """TS.CREATE a; TS.CREATE b; TS.CREATERULE a b AGGREGATION sum 10; TS.ADD a 1 1; TS.ADD a 11 2; rename b c;
TS.ADD a 21 3; TS.ADD a 31 4"""


def record_of(folder):
    return parse_manifest((folder / MANIFEST).read_bytes()).record


def set_record(folder, record):
    manifest = parse_manifest((folder / MANIFEST).read_bytes())
    manifest.record = record
    (folder / MANIFEST).write_bytes(manifest.format(checksum=True))


def begin_unnamed(begin):
    """A server whose files name no release, like those before 0.10."""
    server = begin(aof_checkpoints="no")
    aux = server.persistence.snapshots.aux
    server.persistence.snapshots.aux = lambda is_log_base: [each for each in aux(is_log_base) if each != RELEASE_FIELD]
    server.finish("BGREWRITEAOF")
    return server


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_the_manifest_names_the_features_in_use(begin):
    server = begin()
    assert record_of(server.folder).text() == "7"
    server.client().run("SET a 1")
    server.checkpoint()
    assert record_of(server.folder).text() == "7 segments"
    for record, kept in [(None, "7 segments"), (FormatRecord(FORMAT + 1), "8")]:
        set_record(server.folder, record)
        again = begin("copy")
        assert (again.digest(), record_of(again.folder).text()) == (server.digest(), kept)


@pytest.mark.parametrize("appendonly", ["yes", "no"])
@pytest.mark.parametrize("place", ["manifest", "snapshot", "settings.json", "format"])
def test_an_unknown_feature_refuses_the_start_and_changes_nothing(begin, place, appendonly):
    server = begin()
    folder = server.folder
    if place == "snapshot":
        server.persistence.snapshots.aux = lambda is_log_base: [(b"miniredis-format", NEWER.text().encode())]
    assert server.persistence.stop(save=True)
    if place == "manifest":
        set_record(folder, NEWER)
    elif place == "snapshot":
        shutil.rmtree(folder / "appendonlydir")
    else:
        (folder / ".miniredis").mkdir()
        text = NEWER.text() if place == "format" else json.dumps({"format": [[NEWER.text()]]})
        (folder / ".miniredis" / place).write_text(text)
    before = contents(folder)
    with pytest.raises(LoadError, match=r"format 8.*\(wormholes\). Use a newer release$"):
        begin(appendonly=appendonly)
    if place == "manifest":
        with pytest.raises(NewerFormat):
            LogCheck(str(folder / MANIFEST), Options(fix=True, force=True), print).run()
    assert contents(folder) == before


@pytest.mark.parametrize("sign", ["snapshot", "text log"])
@pytest.mark.parametrize(("release", "samples"), [("0.4.0", b"*1"), ("0.5.0", b"*3")])
def test_a_renamed_series_has_the_samples_that_its_release_gave_it(begin, release, samples, sign):
    server = begin_unnamed(begin)
    client = server.client()
    for line in RENAMING.split(";"):
        if release == "0.4.0" and "rename" in line:
            server.engine.delivery.begin_block()  # so that the client's last request is not logged in its place
            server.engine.storage.run_older(client.session.context, line.encode().split(), LAST_WITH_OLD_RENAMES)
            server.engine.delivery.end_block()
        else:
            assert not client.run(line).startswith(b"-")
    assert server.persistence.stop(save=sign == "snapshot")
    set_record(server.folder, None)
    if sign == "text log":
        (server.folder / "miniredis.log").write_text(f"miniredis {release} (compiled)\nminiredis 0.6.0 (compiled)\n")
    client = begin().client()
    assert client.run("TS.RANGE c - +").startswith(samples)
    for line in ["SELECT 1", *RENAMING.split(";")]:
        client.run(line)
    client = begin().client()
    assert [client.run(line)[:2] for line in ("TS.RANGE c - +", "SELECT 1", "TS.RANGE c - +")] == [
        samples,
        b"+O",
        b"*3",
    ]


def test_a_log_with_renamed_series_from_an_unknown_release_gets_one_warning(begin):
    client = (server := begin_unnamed(begin)).client()
    for line in RENAMING.split(";"):
        client.run(line)
    assert server.persistence.stop(save=False)
    set_record(server.folder, None)
    assert [begin().said("does not say which release wrote it") for _ in range(2)] == [True, False]


def taken_by_a_server(folder):
    config = Config()
    config.assign("dir", bytes(folder))
    levels = dict(follow_folder(config))
    return config.int("maxmemory"), config.int("databases"), config.string("dbfilename"), "warning" in levels


@pytest.mark.parametrize("release", ["unknown", "0.4.0", "0.5.0", "0.6.0"])
def test_a_server_applies_only_the_settings_that_the_servers_of_their_release_applied(tmp_path, release):
    settings = {"maxmemory": [["4m"]], "databases": [["2"]], "dbfilename": [["own.rdb"]]}
    (folder := Folder(str(tmp_path))).create()
    folder.write("settings.json", (settings_text if release == "0.6.0" else json.dumps)(settings))
    (tmp_path / "dump.rdb").touch()
    expected = (4_000_000, 2, "own.rdb", False) if release in ("0.5.0", "0.6.0") else (0, 16, "dump.rdb", True)
    for logged in (f"miniredis {release} (compiled)", ""):
        (tmp_path / "miniredis.log").write_text(logged)
        assert taken_by_a_server(tmp_path) == expected
    assert read_settings(folder).items() >= settings.items()
    pass_on_settings(folder.disk, read_settings(folder), str(tmp_path / "backup"))
    assert taken_by_a_server(tmp_path / "backup")[:2] == expected[:2]


def test_a_server_takes_the_limit_of_a_folder_but_not_its_policy(tmp_path):
    (folder := Folder(str(tmp_path))).create()
    folder.write("settings.json", settings_text({"maxmemory": [["4m"]], "maxmemory-policy": [["allkeys-lru"]]}))
    (config := Config()).assign("dir", bytes(tmp_path))
    follow_folder(config)
    assert (config.int("maxmemory"), config.text("maxmemory-policy")) == (4_000_000, b"noeviction")
    assert b"maxmemory-policy" in config.limit_advice


@pytest.mark.parametrize(
    ("line", "number"),
    [
        ("7:M 01 Jan 2030 10:00:00.000 * miniredis 0.4.0 (compiled)", 4),
        ('pid=7 role=primary timestamp="01 Jan 2030" level=notice message="miniredis 0.5.0 (compiled)"', 5),
        ('{"pid": 7, "level": "notice", "message": "miniredis 0.5.0 (compiled)"}', 5),
        ("7:M 01 Jan 2030 10:00:00.000 # The key '* miniredis 0.4.0 (' is damaged", 0),
    ],
)
def test_only_the_banner_of_a_text_log_names_a_release(tmp_path, line, number):
    (tmp_path / "log").write_text(f"earlier\r\n{line}\r\n")
    assert logged_format(Disk(), str(tmp_path / "log")) == number
