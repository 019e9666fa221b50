"""Configurations for the servers of tests."""

from miniredis.config.config import Config
from miniredis.config.reader import FindFiles, expand_includes, read_lines


def config_with(**settings: bytes) -> Config:
    """`_` in a name stands for `-`."""
    config = Config()
    for name, text in settings.items():
        config.assign(name.replace("_", "-"), text)
    return config


def config_of(text: bytes, sentinel: bool = False) -> Config:
    """From the text of a file."""
    config = Config(sentinel)
    config.load(read_lines(text, "test.conf"))
    return config


def no_files(pattern: bytes) -> list[tuple[str, bytes]]:
    return []


def loaded(text: bytes, find_files: FindFiles = no_files, sentinel: bool = False) -> Config:
    """From the text of a file and from the files that it includes."""
    config = Config(sentinel)
    config.load(expand_includes(read_lines(text), find_files))
    return config


def values(config: Config) -> dict[str, object]:
    return {directive.name: config.value(directive.name) for directive in config.directives()}
