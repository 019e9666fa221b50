"""Configurations for the servers of tests."""

from miniredis.config.config import Config
from miniredis.config.reader import read_lines


def config_with(**settings: bytes) -> Config:
    """`_` in a name stands for `-`."""
    config = Config()
    for name, text in settings.items():
        config.assign(name.replace("_", "-"), text)
    return config


def config_of(text: bytes) -> Config:
    """From the text of a file."""
    config = Config()
    config.load(read_lines(text, "test.conf"))
    return config
