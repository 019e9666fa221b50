"""Where a `FakeServer` replies differently from miniredis: its version, its missing disk and its log."""

import logging
from functools import cache
from typing import Final, NamedTuple

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandCode
from miniredis.dispatch.contexts import engine_of
from miniredis.dispatch.executor import Engine
from miniredis.engine_commands.authentication import HELLO_VERSION, SERVER_FIELDS
from miniredis.resp.encoder import encode_reply
from miniredis.resp.replies import EncodedItems, Verbatim
from miniredis.testing.fakes.diskless import answer_without_disk

type Version = tuple[int, ...]

#: Valkey reports the version of Redis from which it was forked.
REDIS_VERSION_OF_VALKEY: Final = b"7.2.4"
#: For LOG_DEBUG, LOG_VERBOSE, LOG_NOTICE and LOG_WARNING of redis.log.
LOGGING_LEVELS: Final = (logging.DEBUG, logging.INFO, logging.INFO, logging.WARNING)


class Variant(NamedTuple):
    """The server that a test has asked for; without a version, the newest."""

    version: Version | None
    server_type: str


def version_numbers(version: Version | str | int) -> Version:
    """7, "7.2" or (7, 2) as a tuple of numbers."""
    if isinstance(version, tuple | list):
        return tuple(version)
    return _parse_version(str(version))


@cache
def _parse_version(text: str) -> Version:
    return tuple(int(part) for part in text.split("."))


def adapt_commands(engine: Engine, variant: Variant) -> None:
    """Adapt an engine that has all its commands."""
    from miniredis.scripting.runner import ScriptRunner

    answer_without_disk(engine)
    show_variant(engine, variant)
    engine.parts.get(ScriptRunner).on_log = _log_script_line


def _log_script_line(level: int, line: str) -> None:
    """Tests look for these lines under the name of fakeredis's logger."""
    logging.getLogger("fakeredis").log(LOGGING_LEVELS[level], "%s", line)


def show_variant(engine: Engine, variant: Variant) -> None:
    """Give the engine the commands of this version, and let INFO and HELLO name it."""
    if variant.version is not None:
        forget_later_commands(engine, variant.version)
    for name, adapt in ((b"info", _info_of), (b"hello", _hello_of)):
        command = engine.commands.named(name)
        if command is not None and command.code is not None:
            command.run = adapt(command.code, variant)


def forget_later_commands(engine: Engine, version: Version) -> None:
    """Remove commands that are newer than `version`.

    Only as many numbers are compared as `version` has: (7,) includes the commands of 7.4.
    """
    for command in list(engine.commands.commands.values()):
        if _parse_version(command.since)[: len(version)] > version:
            engine.commands.rename(command.name, b"")


def _version_text(version: Version) -> bytes:
    return b"%d.%d.%d" % (*version, 0, 0)[:3]


def _info_of(code: CommandCode, variant: Variant) -> CommandCode:
    def info(ctx: Context, argv: list[bytes]) -> object:
        reply = code(ctx, argv)
        assert isinstance(reply, Verbatim)
        before, field, rest = reply.text.partition(b"\r\nredis_version:")
        if not field:
            return reply
        version, _, after = rest.partition(b"\r\n")
        if variant.version is not None:
            version = _version_text(variant.version)
        if variant.server_type == "valkey":
            version = REDIS_VERSION_OF_VALKEY + b"\r\nserver_name:valkey\r\nvalkey_version:" + version
        return Verbatim(b"txt", before + field + version + b"\r\n" + after)

    return info


def _hello_of(code: CommandCode, variant: Variant) -> CommandCode:
    def hello(ctx: Context, argv: list[bytes]) -> object:
        reply = code(ctx, argv)
        assert isinstance(reply, EncodedItems)
        name = b"valkey" if variant.server_type == "valkey" else b"redis"
        version = HELLO_VERSION if variant.version is None else _version_text(variant.version)
        server = b"".join(encode_reply(word, ctx.resp) for word in (b"server", name, b"version", version))
        # No modules, as in fakeredis.  Parsing the list would take a fifth of a short test; MODULE LIST has it.
        modules = engine_of(ctx).module_list.encoded(ctx.resp)
        reply.pieces[0] = server + reply.pieces[0].removeprefix(SERVER_FIELDS).removesuffix(modules) + b"*0\r\n"
        return reply

    return hello
