"""The text of `help COMMAND`, from the reply to COMMAND DOCS."""

from miniredis.resp.replies import MapReply, SetReply, Status


def describe(words: list[bytes], reply: object) -> bytes:
    """The syntax, the summary and the subcommands of the command `words`."""
    found = _fields(reply)
    if not found:
        return b"There is no command %s.\n" % b" ".join(words)
    ((name, entry),) = found.items()
    docs = _fields(entry)
    usage = [name.upper().replace(b"|", b" "), *map(_syntax, _list(docs.get(b"arguments")))]
    lines = [b" ".join(usage), b"  " + _text(docs.get(b"summary"))]
    lines += [b"  " + each.upper().replace(b"|", b" ") for each in sorted(_fields(docs.get(b"subcommands")))]
    return b"\n".join(lines) + b"\n"


def _syntax(argument: object) -> bytes:
    """An argument of COMMAND DOCS in the usual notation, such as `[NX | XX]`."""
    fields = _fields(argument)
    kind, token = _text(fields.get(b"type")), _text(fields.get(b"token"))
    flags = [_text(flag) for flag in _list(fields.get(b"flags"))]
    parts = [_syntax(each) for each in _list(fields.get(b"arguments"))]
    value = (b" | " if kind == b"oneof" else b" ").join(parts) or _text(fields.get(b"name"))
    text = token if kind == b"pure-token" else b" ".join(filter(None, [token, value]))
    if b"multiple" in flags:
        text += b" [%s ...]" % (text if b"multiple_token" in flags else value)
    if b"optional" in flags:
        return b"[%s]" % text
    return b"<%s>" % text if kind == b"oneof" else text


def _list(reply: object) -> list[object]:
    if isinstance(reply, SetReply):
        return reply.members
    return reply.flat if isinstance(reply, MapReply) else reply if isinstance(reply, list) else []


def _fields(reply: object) -> dict[bytes, object]:
    flat = _list(reply)
    return {_text(name): value for name, value in zip(flat[::2], flat[1::2], strict=True)}


def _text(reply: object) -> bytes:
    return reply.text if isinstance(reply, Status) else reply if isinstance(reply, bytes) else b""
