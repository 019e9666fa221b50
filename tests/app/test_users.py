"""The `user` lines of a configuration file: where they are allowed, and what their errors say."""

from collections.abc import Callable
from pathlib import Path

import pytest

from miniredis.app.programs.options import find_files, read_file, start_or_exit
from miniredis.app.users import load_users
from miniredis.config.reader import ConfigError
from miniredis.config.rewriter import rewrite
from miniredis.dispatch.acl.acl import AccessControl
from miniredis.testing.memory import MemoryServer

type Load = Callable[[], AccessControl]


@pytest.fixture
def load(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Load:
    """Load redis.conf from the test's folder, and the users in it."""
    monkeypatch.chdir(tmp_path)

    def load_now() -> AccessControl:
        config = start_or_exit([str(tmp_path / "redis.conf")], "miniredis-server").config
        acl = MemoryServer().engine.acl
        load_users(acl, config)
        acl._config.assign_lines("user", config.lines("user"))
        return acl

    return load_now


def write(folder: Path, **texts: str) -> None:
    for name, text in texts.items():
        (folder / f"{name}.conf").write_text(text)


def test_an_error_names_user_rule_file_and_line_but_no_password(load: Load, tmp_path: Path) -> None:
    write(tmp_path, redis="port 0\ninclude more.conf\n", more="hz 20\nuser a on >secret +nope\n")
    with pytest.raises(ConfigError) as refused:
        load()
    report = refused.value.report("8")
    assert "Reading the configuration file more.conf, at line 2" in report
    assert "Error in declaration of user 'a', rule '+nope': Unknown command or category name in ACL" in report
    assert "secret" not in report


def test_a_user_in_the_main_file_overrides_an_included_one(load: Load, tmp_path: Path) -> None:
    write(tmp_path, redis="user a on +get\ninclude more.conf\n", more="user a off\nuser b on\n")
    acl = load()
    assert acl.users[b"a"].enabled and acl.users[b"b"].enabled


def test_a_duplicate_user_in_one_file_is_an_error(load: Load, tmp_path: Path) -> None:
    write(tmp_path, redis="user a on\nuser a off\n")
    with pytest.raises(ConfigError, match="Duplicate user found"):
        load()


def test_a_rewritten_file_with_included_users_can_be_loaded(load: Load, tmp_path: Path) -> None:
    write(tmp_path, redis="include more.conf\nuser own on\n", more="user a on >word ~* +@all\nuser gone on +@all\n")
    acl = load()
    acl.set_user(b"a", [b"-set"])
    acl.delete_user(b"gone")
    config = acl._config
    config.assign_lines("user", acl.config_lines())
    for _ in range(2):  # the second rewrite adds nothing
        text = rewrite(read_file("redis.conf"), config, find_files)
        (tmp_path / "redis.conf").write_bytes(text)
    again = load()
    assert again.users[b"a"].describe() == acl.users[b"a"].describe()
    assert again.users[b"own"].enabled
    assert not again.users[b"gone"].enabled
    assert text.count(b"user gone") == 1
