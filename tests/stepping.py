"""Runs a server in memory one step at a time, so that a test decides what happens between the slices of long work."""

from miniredis.resp.encoder import encode_command
from miniredis.resp.reply_parser import NEEDS_MORE, ReplyParser


def words_of(command):
    return command.encode().split() if isinstance(command, str) else command


def send(client, *commands):
    """Run requests without the turns that follow them."""
    client.session.decoder.feed(b"".join(encode_command(words_of(each)) for each in commands))
    client.proceed()


def replies(client):
    """The parsed replies that have arrived."""
    parser, found = ReplyParser(), []
    parser.feed(client.received())
    while (reply := parser.next()) is not NEEDS_MORE:
        found.append(reply)
    return found


def ask(client, command):
    """Run a request to its end, and return the parsed reply."""
    client.send(encode_command(words_of(command)))
    [reply] = replies(client)
    return reply


def step(server):
    """Give one woken client its turn, or else run one timer that is due; returns whether there was one."""
    if server.woken:
        server.woken.pop(0).proceed()
    elif server.clock.wait_s() == 0:
        server.clock.calls.pop(0).call()
    else:
        return False
    return True
