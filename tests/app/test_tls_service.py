"""TLS in a server process: the TLS port, failed starts, and SIGHUP."""

import os
import shutil
import signal
import socket
from pathlib import Path

import pytest

from app.test_process import Start, log_of, running
from app.test_process import start as make_process  # noqa: F401 (a fixture)
from miniredis.app.process import ServerProcess
from miniredis.config.config import SetFailed
from server.tls_edge import make_files

from oracle.servers import free_port


@pytest.fixture
def files(tmp_path: Path) -> Path:
    return make_files(tmp_path / "tls")


@pytest.fixture
def start(make_process: Start, files: Path) -> Start:  # noqa: F811
    """`start("--tls-port", "7000")` makes a server process with certificates, and starts it."""
    given = ["--tls-cert-file", "tls/redis.crt", "--tls-key-file", "tls/redis.key", "--tls-ca-cert-file", "tls/ca.crt"]
    return lambda *words: running(make_process(*given, *words))


def ports_of(process: ServerProcess) -> tuple[int, int]:
    """The plain port and the TLS port; 0 if there is none."""
    return process.server.tcp_port(), process.server.tls_port()


def set_config(process: ServerProcess, *pairs: tuple[str, str]) -> None:
    process.config.set_many([(name.encode(), value.encode()) for name, value in pairs])


def test_the_server_listens_on_the_tls_port_only(start: Start) -> None:
    port = free_port()
    process = start("--port", "0", "--tls-port", str(port))
    assert ports_of(process) == (0, port)
    assert "Ready to accept connections tls" in log_of(process)
    assert f"Port: {port}" in log_of(process)


def test_config_set_changes_and_closes_the_tls_port(start: Start) -> None:
    plain, first, second = free_port(), free_port(), free_port()
    process = start("--port", str(plain), "--tls-port", str(first))
    assert ports_of(process) == (plain, first)
    set_config(process, ("tls-port", str(second)))
    assert ports_of(process) == (plain, second)
    set_config(process, ("tls-port", "0"))
    assert ports_of(process) == (plain, 0)


def test_config_set_enables_tls_on_a_running_server(start: Start) -> None:
    port = str(free_port())
    process = start("--port", "0", "--tls-cert-file", "tls/ca.crt")
    with pytest.raises(SetFailed, match="key values mismatch"):
        set_config(process, ("tls-port", port))
    assert ports_of(process) == (0, 0)
    set_config(process, ("tls-port", port), ("tls-cert-file", "tls/redis.crt"))
    assert ports_of(process) == (0, int(port))


def test_invalid_certificates_stop_the_start(start: Start) -> None:
    with pytest.raises(SystemExit):
        start("--port", "0", "--tls-port", str(free_port()), "--tls-cert-file", "tls/ca.crt")


def test_a_tls_port_in_use_is_an_error(start: Start) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        taken, port = str(other.getsockname()[1]), free_port()
        with pytest.raises(SystemExit):
            start("--port", "0", "--tls-port", taken)
        process = start("--port", "0", "--tls-port", str(port))
        with pytest.raises(SetFailed, match="Unable to listen on this port"):
            set_config(process, ("tls-port", taken))
        assert f"Failed listening on port {taken} (tls)" in log_of(process)
        assert ports_of(process) == (0, port)


def test_bind_applies_to_the_tls_port(start: Start) -> None:
    port = free_port()
    process = start("--port", "0", "--tls-port", str(port))
    set_config(process, ("bind", "127.0.0.2"))
    assert process.server.tls.ports[0].getHost().host == "127.0.0.2"


def test_sighup_reloads_certificates(start: Start, files: Path, tmp_path: Path) -> None:
    process = start("--port", "0", "--tls-port", str(free_port()), "--tls-auto-reload-interval", "0")
    before = process.server.tls.contexts
    shutil.copy(make_files(tmp_path / "others") / "redis.crt", files)
    process.handle_signal(signal.SIGHUP)
    assert process.server.tls.contexts is before
    assert "Keeping the current TLS certificates: tls-key-file tls/redis.key: key values mismatch" in log_of(process)
    shutil.copy(tmp_path / "others" / "redis.key", files)
    process.handle_signal(signal.SIGHUP)
    assert process.server.tls.contexts is not before


def test_a_server_without_tls_does_not_read_certificates(start: Start) -> None:
    process = start("--port", "0", "--tls-cert-file", "tls/nothing")
    process.handle_signal(signal.SIGHUP)
    set_config(process, ("tls-cert-file", "tls/nothing"))
    assert process.server.tls.contexts is None


@pytest.mark.parametrize("fast", ["yes", "no"])
def test_a_socket_passed_for_tls_serves_tls(
    start: Start, files: Path, monkeypatch: pytest.MonkeyPatch, fast: str
) -> None:
    with socket.socket() as listening:
        listening.bind(("127.0.0.1", 0))
        listening.listen()
        monkeypatch.setenv("LISTEN_FDNAMES", "tls")
        monkeypatch.setattr("miniredis.app.process.handed_over", lambda: [os.dup(listening.fileno())])
        process = start("--port", "6379", "--fast-endpoint", fast)
        # No plain port is opened in addition.
        assert process.server.tcp_port() == 0
        assert process.server.tls.contexts is not None
        assert len(process.server.tls.ports) == 1
        if fast == "yes":
            assert process.server.tls_port() == listening.getsockname()[1]
        process.stopService()
