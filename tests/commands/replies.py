"""Expected replies, and parsed ones."""

from miniredis.resp.reply_parser import ReplyParser


def bulk(text: bytes) -> bytes:
    return b"$%d\r\n%s\r\n" % (len(text), text)


def array(*texts: bytes) -> bytes:
    return b"*%d\r\n" % len(texts) + b"".join(map(bulk, texts))


def parsed(reply: bytes):
    parser = ReplyParser()
    parser.feed(reply)
    return parser.next()


def scanned(client, command: str) -> list[bytes]:
    """All items of a whole round of a command like SCAN; `{}` stands for the cursor."""
    cursor, found = parsed(client.run(command.format(0)))
    while cursor != b"0":
        cursor, more = parsed(client.run(command.format(int(cursor))))
        found += more
    return found
