"""Applies the settings that a folder of `miniredis.open` remembers to a server that is started in it."""

import os
from typing import Final

from miniredis.config.config import Config
from miniredis.config.values import Refused
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.folder import Folder
from miniredis.data_folder.settings import (
    LIMITS,
    NEED_LOG,
    OPEN_ONLY,
    DamagedSettings,
    keep_upgrade,
    open_only,
    read_settings,
    word_of,
)

LIMIT_ADVICE: Final = (
    b" The folder remembers its limits, but no policy: delete keys, raise the limit (0 is none), or set "
    b"maxmemory-policy to evict keys."
)


def follow_folder(config: Config, disk: Disk | None = None) -> list[tuple[str, str]]:
    """Take the settings that `dir` remembers, unless they were given.  Returns levels and lines for the log."""
    folder, taken = Folder(os.path.abspath(config.string("dir")), disk), []
    refuses_log = "appendonly" in config.chosen and not config.flag("appendonly")
    try:
        settings = read_settings(folder)
        keep_upgrade(folder, settings)
        left = [name for name in open_only(settings) if name not in config.chosen]
        for name in settings:
            if name not in (*config.chosen, *left, OPEN_ONLY) and not (refuses_log and name in LIMITS):
                config.assign(name, word_of(settings, name).encode("utf-8", "surrogateescape"))
                taken.append(name)
    except (DamagedSettings, OSError, Refused, UnicodeError) as problem:
        return [("warning", f"The settings that {folder.path} remembers cannot be used: {problem}")]
    if any(config.int(name) for name in taken if name in ("maxmemory", "maxdisk")):
        config.limit_advice = LIMIT_ADVICE
    if any(config.int(name) for name in taken if name in NEED_LOG):
        for name in ("appendonly", "aof-checkpoints"):
            if name not in config.chosen:
                config.assign(name, b"yes")
                taken.append(name)
    shown = ", ".join(f"{name} {os.fsdecode(config.render(name))}" for name in taken)
    lines = [("notice", f"As the folder remembers: {shown}")] if taken else []
    if shown := ", ".join(f"{name} {word_of(settings, name)}" for name in left):
        advice = "To use them, add them to the configuration, or give them to miniredis.open once more"
        lines.append(
            ("warning", f"Not used, since the folder remembers them only for miniredis.open: {shown}. {advice}")
        )
    return lines
