"""A file that gains a password is closed to other users; any other keeps its mode."""

import errno
import os

import pytest

from app.configured import site as site
from miniredis.config.config import NAMED
from miniredis.data_folder.disk import Disk

SECRETS = sorted({each.name for each in NAMED.values() if each.is_password and not each.fixed and each.used})
MONITOR = "sentinel monitor shop 127.0.0.1 1 1\n"


def mode_of(site, name="main"):
    return (site.folder / name).stat().st_mode & 0o777


def begin(site, text, *words, mode=0o644):
    site.write(main=text)
    (site.folder / "main").chmod(mode)
    site.start(*words)


@pytest.fixture
def mounted(monkeypatch):
    """No file can be replaced."""

    def refuse(*_):
        raise OSError(errno.EBUSY, "Device or resource busy")

    monkeypatch.setattr(Disk, "rename", refuse)


@pytest.mark.parametrize("change", [*(f"CONFIG SET {name} sesame" for name in SECRETS), "ACL SETUSER ann >sesame"])
@pytest.mark.parametrize(("before", "after"), [(0o644, 0o600), (0o640, 0o640)])
def test_a_configuration_that_gains_a_secret_is_closed_to_others(site, change, before, after):
    begin(site, "hz 20\n", mode=before)
    site.store(change)
    assert site.read() != "hz 20\n" and mode_of(site) == after


def test_a_password_of_the_command_line_counts(site):
    begin(site, "", "--masterauth", "sesame")
    site.run("CONFIG REWRITE")
    assert "sesame" in site.read() and mode_of(site) == 0o600


@pytest.mark.parametrize("line", ["auth-pass shop sesame", "sentinel-pass sesame"])
def test_the_file_of_a_sentinel_that_gains_a_password_is_closed(site, line):
    begin(site, MONITOR, "--sentinel")
    site.started[-1].engine.process.rewrite_config()
    assert mode_of(site) == 0o644
    site.stop_all()
    site.start("--sentinel", "--sentinel", *line.split()).engine.process.rewrite_config()
    assert "sesame" in site.read() and mode_of(site) == 0o600


@pytest.mark.parametrize("text", ["", "masterauth sesame\n"])
def test_a_configuration_without_a_new_secret_keeps_its_mode(site, text):
    begin(site, text)
    site.store("CONFIG SET hz 20")
    assert "hz 20" in site.read() and mode_of(site) == 0o644


@pytest.mark.parametrize(("rule", "after"), [("+get", 0o644), (">sesame", 0o600)])
def test_an_acl_file_is_closed_only_by_a_new_password(site, rule, after):
    site.write(users=f"user ann on #{'0' * 64}\n")
    (site.folder / "users").chmod(0o644)
    begin(site, "aclfile users\n")
    site.run(f"ACL SETUSER ann {rule}")
    site.run("ACL SAVE")
    assert "user default" in site.read("users") and mode_of(site, "users") == after


def test_a_file_that_is_written_in_place_is_closed_too(site, mounted):
    begin(site, "")
    site.store("CONFIG SET masterauth sesame")
    assert "sesame" in site.read() and mode_of(site) == 0o600


def test_a_file_that_cannot_be_closed_gets_no_secret(site, mounted, monkeypatch):
    def refuse(*_):
        raise PermissionError(errno.EPERM, "Operation not permitted")

    begin(site, "", mode=0o666)
    monkeypatch.setattr(os, "chmod", refuse)
    site.run("CONFIG SET masterauth sesame")
    assert "chmod o=" in site.run("CONFIG REWRITE")
    assert site.read() == ""
