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
