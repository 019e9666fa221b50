"""The command line: configuration files, folders, error messages, and which options of twistd take precedence."""

import io
import os
import re
import sys
from pathlib import Path
from typing import Any

import pytest
from twisted.python import usage

from miniredis import REDIS_VERSION, __version__
from miniredis.app.programs.help import SENTINEL_LINES
from miniredis.app.programs.options import find_files, start_or_exit
from miniredis.app.tap import Options
from miniredis.sentinel.options import GLOBAL_OPTIONS, PRIMARY_OPTIONS


@pytest.fixture(autouse=True)
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Run the test in a folder of its own and return to the old one afterwards."""
    monkeypatch.chdir(tmp_path)
    return tmp_path


def refusal(capsys: pytest.CaptureFixture[str], *words: str) -> str:
    with pytest.raises(SystemExit) as ended:
        start_or_exit(words, "miniredis-server")
    assert ended.value.code == 1
    captured = capsys.readouterr()
    assert captured.out == ""
    return captured.err


def test_a_configuration_file_is_read_with_its_includes(here: Path) -> None:
    (here / "redis.conf").write_text("hz 20\ninclude conf.d/*.conf\ninclude more.conf\n")
    (here / "conf.d").mkdir()
    (here / "conf.d" / "b.conf").write_text("timeout 2\n")
    (here / "conf.d" / "a.conf").write_text("timeout 1\n")
    (here / "more.conf").write_text("tcp-keepalive 7\n")
    start = start_or_exit(["redis.conf", "--port", "1"], "miniredis-server")
    assert start.config_file == str(here / "redis.conf")
    assert [start.config.int(name) for name in ("hz", "timeout", "tcp-keepalive", "port")] == [20, 2, 7, 1]
    assert start.config.string("dir") == str(here)
    assert find_files(b"nothing*") == []


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_configuration_files_with_other_encodings_and_line_ends_are_read(here: Path, encoding: str) -> None:
    (here / "redis.conf").write_text("hz 20\r\ninclude more.conf\r\n", encoding=encoding, newline="")
    (here / "more.conf").write_text("timeout 3\r", encoding=encoding, newline="")
    config = start_or_exit(["redis.conf"], "miniredis-server").config
    assert (config.int("hz"), config.int("timeout")) == (20, 3)


def test_a_configuration_file_in_invalid_utf16_is_named(capsys: pytest.CaptureFixture[str], here: Path) -> None:
    (here / "redis.conf").write_bytes("hz 20\n".encode("utf-16") + b"#")
    assert f"The file '{here}/redis.conf' cannot be read: it begins as UTF-16" in refusal(capsys, "redis.conf")


def test_a_value_that_is_not_utf8_causes_a_warning(here: Path) -> None:
    (here / "redis.conf").write_bytes("# Grüße\nrequirepass Grüße\n".encode("latin-1"))
    start = start_or_exit(["redis.conf"], "miniredis-server")
    assert start.config.text("requirepass") == "Grüße".encode("latin-1")
    assert start.warnings == [
        f"{here}/redis.conf, line 2 is not UTF-8: its bytes are used unchanged. Save the file as UTF-8."
    ]


def test_paths_after_dir_are_relative_to_it(here: Path) -> None:
    (here / "data" / "deeper").mkdir(parents=True)
    start = start_or_exit(["--dir", "data", "--dir", "deeper"], "miniredis-server")
    assert os.getcwd() == str(here / "data" / "deeper") == start.config.string("dir")


def test_a_configuration_is_read_from_standard_input(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b"hz 33\n")))
    assert start_or_exit(["-"], "miniredis-server").config.int("hz") == 33


def answer(capsys: pytest.CaptureFixture[str], word: str, command: str = "miniredis-server") -> str:
    with pytest.raises(SystemExit) as ended:
        start_or_exit([word], command)
    assert ended.value.code == 0
    return capsys.readouterr().out


def test_the_version_has_the_format_of_redis_server(capsys: pytest.CaptureFixture[str]) -> None:
    text = answer(capsys, "--version")
    assert re.match(r"Redis server v=(\S+) sha=\S+ malloc=\S+ bits=64 build=\S+ ", text)
    assert re.findall(r"v=([\d.]+)", text) == [REDIS_VERSION]
    assert f" miniredis={__version__} " in text
    assert answer(capsys, "-v") == text == answer(capsys, "-v", "miniredis-sentinel")
    assert answer(capsys, "--version", "miniredis-cluster") == f"miniredis-cluster {__version__}\n"


def test_each_program_has_its_own_help(capsys: pytest.CaptureFixture[str]) -> None:
    texts = {
        name: answer(capsys, "--help", name) for name in ("miniredis-server", "miniredis-sentinel", "miniredis-cluster")
    }
    assert all(text.startswith(f"Usage: {name} ") for name, text in texts.items())
    assert "--maxmemory-policy" in texts["miniredis-server"]
    assert "--port 0..65535  [26379]" in texts["miniredis-sentinel"]
    assert "--port 0..65535  [30001]" in texts["miniredis-cluster"]


def test_the_help_of_the_sentinel_lists_every_configurable_line() -> None:
    named = {form.split()[0] for form in SENTINEL_LINES}
    assert named == {"monitor", "deny-scripts-reconfig", *GLOBAL_OPTIONS, *PRIMARY_OPTIONS}


def test_a_configuration_error_names_file_and_line(capsys: pytest.CaptureFixture[str], here: Path) -> None:
    (here / "redis.conf").write_text("port 0\nhz many\n")
    assert refusal(capsys, "redis.conf") == (
        f"\n*** FATAL CONFIG FILE ERROR (Redis {REDIS_VERSION}) ***\n"
        f"Reading the configuration file {here}/redis.conf, at line 2\n"
        ">>> 'hz many'\n"
        "argument couldn't be parsed into an integer\n"
    )


@pytest.mark.parametrize(
    ("words", "hint"),
    [
        (["--prot", "1"], "There is no directive prot. Did you mean port?"),
        (["--xyzzy", "1"], "There is no directive xyzzy."),
        (["--port", "1", "2"], "Expected: port 0..65535"),
        (["--port", "many"], "argument couldn't be parsed into an integer"),
    ],
)
def test_a_configuration_error_includes_a_hint(capsys: pytest.CaptureFixture[str], words: list[str], hint: str) -> None:
    assert refusal(capsys, *words).splitlines()[-1] == hint


def test_a_comment_after_a_value_is_explained(capsys: pytest.CaptureFixture[str], here: Path) -> None:
    (here / "redis.conf").write_text("port 0 # none\n")
    assert refusal(capsys, "redis.conf").splitlines()[-1].startswith("A comment needs a line of its own")


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        (["missing.conf"], "Fatal error, can't open config file"),
        (["--include", "missing.conf"], "Fatal error, can't open config file 'missing.conf': No such file"),
        (["--dir", "missing"], "No such file or directory"),
        (["a.conf", "stray"], "'stray' is neither a directive nor part of one. Try miniredis-server --help"),
        (["--sentinel"], "Sentinel needs config file on disk to save state. Exiting..."),
        (["--test-memory", "100"], "--test-memory tests the machine"),
    ],
)
def test_a_failed_start_names_the_reason(capsys: pytest.CaptureFixture[str], words: list[str], reason: str) -> None:
    text = refusal(capsys, *words)
    assert "*** FATAL CONFIG FILE ERROR" in text
    assert reason in text


# twistd


def under_twistd(*words: str, **given: Any) -> Options:
    options = Options()
    parent = usage.Options()
    parent.update({"nodaemon": 1, "pidfile": "twistd.pid", "logfile": None} | given)
    options.parent = parent
    options.parseOptions(list(words))
    return options


def test_options_after_the_plugin_name_are_directives() -> None:
    options = under_twistd("--port", "7", "--save", "1", "2")
    assert options.config.int("port") == 7
    assert options.start.warnings == []
    assert options.start.log_path == ""


def test_options_are_read_from_sys_argv_by_default(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "argv", ["twistd", "--hz", "7"])
    options = Options()
    options.parseOptions()
    assert options.config.int("hz") == 7


def test_daemonize_has_no_effect_under_twistd() -> None:
    assert "daemonize yes has no effect" in under_twistd("--daemonize", "yes").start.warnings[0]
    assert "daemonize no has no effect" in under_twistd(nodaemon=0).start.warnings[0]
    assert under_twistd("--daemonize", "yes", nodaemon=0).start.warnings == []


def test_the_pidfile_of_twistd_takes_precedence(here: Path) -> None:
    (here / "data").mkdir()
    options = under_twistd("--dir", "data", "--pidfile", "redis.pid")
    assert options.parent["pidfile"] == str(here / "data" / "redis.pid")
    options = under_twistd("--pidfile", "redis.pid", pidfile="own.pid")
    assert options.parent["pidfile"] == str(here / "data" / "own.pid")
    assert options.start.warnings == ["pidfile redis.pid has no effect: twistd uses own.pid."]
    assert under_twistd("--pidfile", "redis.pid", pidfile="").parent["pidfile"] == ""


def test_paths_of_twistd_are_relative_to_its_starting_folder(here: Path) -> None:
    (here / "data").mkdir()
    options = under_twistd("--dir", "data", logfile="log", pidfile="own.pid")
    assert options.parent["pidfile"] == str(here / "own.pid")
    assert options.start.log_path == str(here / "log")


def test_the_logfile_of_twistd_takes_precedence(here: Path) -> None:
    options = under_twistd("--logfile", "redis.log", logfile="own.log")
    assert options.start.log_path == str(here / "own.log")
    assert options.start.warnings == ["logfile redis.log has no effect: twistd uses own.log."]
    options = under_twistd("--logfile", "redis.log", logfile="-")
    assert options.start.log_path == ""
    assert len(options.start.warnings) == 1
    assert under_twistd("--logfile", "own.log", logfile="own.log").start.warnings == []
    assert under_twistd("--logfile", "redis.log").start.log_path == "redis.log"


def test_an_option_with_an_equals_sign_is_refused_with_the_right_form(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        start_or_exit(["--port=0"], "miniredis-server")
    assert "A blank separates a directive from its value: --port 0..65535" in capsys.readouterr().err
