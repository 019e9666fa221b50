"""The reference servers have the versions whose behaviour miniredis follows."""

import pytest

from oracle.comparison import Peer


@pytest.mark.parametrize(
    ("fixture", "version"),
    [
        ("redis8_oracle", b"redis_version:8.8."),
        ("search_oracle", b"valkey_version:9.1."),
        ("series_oracle", b"redis_version:7.4."),
    ],
)
def test_reference_servers_have_the_expected_versions(
    request: pytest.FixtureRequest, fixture: str, version: bytes
) -> None:
    peer: Peer = request.getfixturevalue(fixture)
    assert version in peer(b"INFO", b"server")
