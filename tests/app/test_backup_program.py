"""`miniredis backup` copies a folder or a server to a folder that opens, or leaves nothing."""

import socket
import threading

import pytest
import redis

import miniredis
from miniredis.app.programs import backup
from miniredis.data_folder.disk import Disk
from miniredis.testing import MiniRedis

from oracle.servers import redis8_server


def fill(client):
    client.set("large", b"x" * (3 << 20))
    client.hset("user", "name", "Zoë")
    client.hexpire("user", 1000, "name")
    client.move("user", 17)


def assert_filled(target):
    with miniredis.open(target, readonly=True) as copy:
        assert copy.client().strlen("large") == 3 << 20
        other = copy.client(db=17)
        assert (other.hget("user", "name").decode(), other.httl("user", "name")[0] > 0) == ("Zoë", True)


@pytest.mark.slow
@pytest.mark.parametrize("words", [[], ["--readonly"]])
def test_an_open_folder_is_backed_up(tmp_path, capsys, words):
    with miniredis.open(tmp_path / "data", databases=20) as db:
        fill(db.client())
        assert backup.main([*words, str(tmp_path / "data"), str(tmp_path / "new" / "copy")]) == 0
    assert "Keys: 2;" in capsys.readouterr().out
    assert_filled(tmp_path / "new" / "copy")


@pytest.mark.slow
@pytest.mark.parametrize("is_streamed", ["yes", "no"])
def test_a_server_is_backed_up(tmp_path, capsys, monkeypatch, is_streamed):
    settings = {"repl_diskless_sync": is_streamed, "repl_diskless_sync_delay": 0, "dir": str(tmp_path)}
    with MiniRedis("thread", databases=20, requirepass="secret", **settings) as server:
        fill(server.client())
        words = [f"127.0.0.1:{server.port}", str(tmp_path / "copy")]
        assert (backup.main(words), (tmp_path / "copy").exists()) == (1, False)
        assert "NOAUTH" in capsys.readouterr().err
        monkeypatch.setenv("REDISCLI_AUTH", "secret")
        assert [backup.main(words), backup.main(words)] == [0, 1]
        assert "new or empty folder" in capsys.readouterr().err
    assert_filled(tmp_path / "copy")


def test_redis_is_backed_up(tmp_path, request):
    server = redis8_server("--databases", "20", "--repl-diskless-sync-delay", "0")
    request.addfinalizer(server.remove)
    fill(redis.Redis(port=server.port))
    assert backup.main([f"redis://127.0.0.1:{server.port}", str(tmp_path / "copy")]) == 0
    assert_filled(tmp_path / "copy")


@pytest.mark.parametrize(
    ("reply", "cause"),
    [
        (b"\n\n$100\r\nREDIS", "broke off"),
        (b"$EOF:" + b"m" * 40 + b"\r\nREDIS" + b"m" * 39, "broke off"),
        (b"", "broke off"),
        (b"-NOMASTERLINK no link\r\n", "SYNC failed: NOMASTERLINK"),
        (b"$12\r\nREDIS0012abc", "is damaged"),
    ],
)
def test_a_snapshot_that_is_not_whole_leaves_no_backup(tmp_path, capsys, reply, cause):
    def serve():
        with listening.accept()[0] as connected:
            while b"SYNC" not in connected.recv(1000):
                connected.sendall(b"+OK\r\n")
            connected.sendall(reply)

    with socket.create_server(("127.0.0.1", 0)) as listening:
        (thread := threading.Thread(target=serve)).start()
        assert backup.main([f"127.0.0.1:{listening.getsockname()[1]}", str(tmp_path / "copy")]) == 1
        thread.join()
    assert cause in capsys.readouterr().err
    assert list(tmp_path.iterdir()) == []


def test_a_missing_folder_is_not_made(tmp_path, capsys):
    assert backup.main([str(tmp_path / "typo"), str(tmp_path / "copy")]) == 1
    assert "is no folder with a database" in capsys.readouterr().err
    assert list(tmp_path.iterdir()) == []


@pytest.mark.slow
def test_the_folder_of_a_stopped_server_is_not_changed(tmp_path):
    (source := tmp_path / "data").mkdir()
    with MiniRedis("thread", dir=str(source)) as server:
        server.client().set("key", 1)
        server.client().save()
    assert backup.main([str(source), str(tmp_path / "copy")]) == 0
    assert [path.name for path in source.iterdir()] == ["dump.rdb"]


@pytest.mark.slow
def test_the_folder_of_a_cluster_node_is_said_to_be_one_shard(tmp_path, capsys):
    (source := tmp_path / "data").mkdir()
    with MiniRedis("thread", dir=str(source)) as server:
        server.client().save()
    for name, is_node in ("first", False), ("second", True):
        assert backup.main([str(source), str(tmp_path / name)]) == 0
        assert ("only its own shard" in capsys.readouterr().err) == is_node
        (source / "nodes.conf").write_text("vars currentEpoch 0 lastVoteEpoch 0\n")


def test_a_bare_port_is_a_server(tmp_path):
    with MiniRedis("thread", dir=str(tmp_path), repl_diskless_sync_delay=0) as server:
        assert backup.main([str(server.port), str(tmp_path / "copy")]) == 0


@pytest.mark.slow
def test_a_user_with_the_rights_of_the_help_gets_a_backup_that_opens(tmp_path):
    with MiniRedis("thread", dir=str(tmp_path), databases=20, repl_diskless_sync_delay=0) as server:
        fill(server.client())
        server.client().execute_command("ACL", "SETUSER", "ann", "on", ">secret", "+replconf", "+sync")
        assert backup.main([f"ann:secret@127.0.0.1:{server.port}", str(tmp_path / "copy")]) == 0
    assert_filled(tmp_path / "copy")


@pytest.mark.slow
@pytest.mark.parametrize("target", ["empty", "new/deeper/copy"])
def test_ctrl_c_at_each_stage_leaves_nothing(tmp_path, monkeypatch, target):
    def interrupt_after(owner, name):
        work = getattr(owner, name)

        def interrupted(*arguments):
            monkeypatch.undo()
            work(*arguments)
            raise KeyboardInterrupt

        monkeypatch.setattr(owner, name, interrupted)

    (tmp_path / "empty").mkdir()
    with miniredis.open(tmp_path / "data", databases=20) as db:
        fill(db.client())
        for stage in ((backup, "ask_for_backup"), (backup, "check_rdb"), (Disk, "rename"), (Disk, "sync_folder")):
            interrupt_after(*stage)
            assert backup.main([str(tmp_path / "data"), str(tmp_path / target)]) == 130
            assert sorted(path.name for path in [*tmp_path.iterdir(), *tmp_path.glob("empty/*")]) == ["data", "empty"]
        (tmp_path / target / f"{0:016}.unfinished").mkdir(parents=True)  # as after a kill
        assert backup.main([str(tmp_path / "data"), str(tmp_path / target)]) == 0
    assert_filled(tmp_path / target)
