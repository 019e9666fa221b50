"""SENTINEL FAILOVER name COORDINATED: the primary hands over to a replica, and no acknowledged write is lost.

The sentinel sends FAILOVER to the primary, which stops accepting writes, waits until the chosen replica has all data,
becomes its replica and promotes it.  The sentinel then waits for the outcome as in any failover.  Writers are blocked
until the new primary is announced and their connections are closed, so that they reconnect to it.
"""

from miniredis.resp.errors import ReplyError
from miniredis.sentinel.instances import Instance, OnReply
from miniredis.sentinel.state import AFTER_ROLE_CHANGE, Sentinel, ignore


def ask_primary(sentinel: Sentinel, primary: Instance, promoted: Instance, refused: OnReply) -> bool:
    """Send FAILOVER to the primary; False without a connection.  `refused` gets an error reply."""
    # Half of the sentinel's own timeout, so that the primary never hands over after the sentinel has aborted.
    timeout = b"%d" % max(primary.settings.failover_timeout_ms // 2, 1)
    target = [sentinel.shown(promoted.address).encode(), b"%d" % promoted.address.port]

    def answered(reply: object) -> None:
        replies = reply if isinstance(reply, list) else [reply]
        problem = next((each for each in replies if isinstance(each, ReplyError)), None)
        if problem is not None:
            refused(problem)

    return _send_all(
        sentinel,
        primary,
        [[b"CLIENT", b"PAUSE", timeout, b"WRITE"], [b"FAILOVER", b"TO", *target, b"TIMEOUT", timeout]],
        answered,
    )


def take_back(sentinel: Sentinel, primary: Instance) -> None:
    """Cancel the handover: the primary accepts writes again.  Its FAILOVER may have ended already."""
    for argv in ([b"FAILOVER", b"ABORT"], [b"CLIENT", b"UNPAUSE"]):
        sentinel.send(primary, argv, sentinel.log_errors(primary) if argv[0] == b"CLIENT" else ignore)


def disconnect_clients(sentinel: Sentinel, primary: Instance, promoted: Instance) -> None:
    """After the change of roles, save both servers' configurations and disconnect the clients of the old primary."""
    sentinel.send(promoted, [b"CONFIG", b"REWRITE"], sentinel.log_errors(promoted))
    _send_all(sentinel, primary, [*AFTER_ROLE_CHANGE, [b"CLIENT", b"UNPAUSE"]], sentinel.log_errors(primary))


def _send_all(sentinel: Sentinel, instance: Instance, commands: list[list[bytes]], on_reply: OnReply) -> bool:
    """Send `commands` in a transaction."""
    sent = [sentinel.send(instance, argv, sentinel.log_errors(instance)) for argv in ([b"MULTI"], *commands)]
    return all(sent) and sentinel.send(instance, [b"EXEC"], on_reply)
