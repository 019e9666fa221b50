"""A server and a process whose releases are too far apart refuse each other, and change nothing."""

import json
import socket
import subprocess
import sys
from pathlib import Path

import pytest

import miniredis
from embedded.processes import ENVIRONMENT
from miniredis.data_folder.folder import Folder
from miniredis.embedded import channel, control, handles
from miniredis.embedded.channel import OLDER_SERVER, Welcome

pytestmark = pytest.mark.medium


def ask(connection: socket.socket, **fields: object) -> Welcome:
    with connection:
        connection.sendall(json.dumps(fields).encode() + b"\n")
        return channel.receive(connection, Welcome)


def test_an_old_process_is_refused_and_an_old_server_gets_no_keywords(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    decode = channel.decode

    def decode_old(kind: type[Welcome], text: bytes) -> Welcome:
        return decode(kind, json.dumps({name: each for name, each in json.loads(text).items() if name != "renaming"}))

    with miniredis.open(tmp_path) as db:
        connection, secret = control.connect(folder := Folder(db.path), control.sockets_of(folder))
        assert ask(connection, secret=secret, directives={"hz": [["20"]]}).refusal == OLDER_SERVER
        with monkeypatch.context() as patches, pytest.raises(miniredis.OpenError, match=OLDER_SERVER):
            patches.setattr(handles, "_memberships", {})  # as in another process
            patches.setattr(channel, "decode", decode_old)
            miniredis.open(tmp_path, hz=20)
        assert db.client().config_get("hz") == {"hz": "10"}


def test_an_old_process_starts_no_server_from_the_upgraded_package(tmp_path: Path) -> None:
    launch = {channel.LAUNCH_VARIABLE: json.dumps({"directives": {}, "sockets": []})}
    command = [sys.executable, "-P", "-m", "miniredis.app.folder_server", str(tmp_path)]
    ended = subprocess.run(command, env=ENVIRONMENT | launch, capture_output=True, text=True, start_new_session=True)
    assert ended.stderr.strip() == OLDER_SERVER and not list(tmp_path.iterdir())
