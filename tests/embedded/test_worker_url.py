"""`db.worker_url`: its clients alone may use the reserve, also after the folder's server was replaced."""

import os
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import redis

import miniredis
from embedded.processes import kill_server

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("keywords", [{}, {"requirepass": "word.use-reserve"}])
def test_only_its_clients_pass_the_limit(tmp_path: Path, keywords: dict[str, str]) -> None:
    with miniredis.open(tmp_path, maxdisk="1mb", **keywords) as db:
        url, other = db.worker_url, db.client()
        assert urlsplit(url).port == urlsplit(db.tcp_url).port and not urlsplit(url).username
        with pytest.raises(redis.ResponseError, match="maxdisk"):
            for number in range(100):
                other.set(f"body:{number}", os.urandom(20_000))
        other.config_set("maxdisk", other.info("persistence")["disk_data_bytes"] * 31 // 32)
        for protocol in (2, 3):
            with redis.from_url(db.tcp_url) as producer, pytest.raises(redis.ResponseError, match="maxdisk"):
                producer.set("small", 1)
            with redis.from_url(url, protocol=protocol, socket_timeout=60) as worker:
                assert worker.set("lock", 1) and worker.acl_whoami() in ("default", b"default")
                worker.execute_command("AUTH", urlsplit(db.tcp_url).password)
                with pytest.raises(redis.ResponseError, match="maxdisk"):
                    worker.set("lock", 2)
            if protocol == 2:
                kill_server(db)
                assert db.worker_url == url and other.config_set("maxdisk", 1_000_000)
        with redis.from_url(url.replace("//:", "//:x")) as stranger, pytest.raises(redis.AuthenticationError):
            stranger.ping()
