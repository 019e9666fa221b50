"""Idempotent producers of a stream: recent message IDs of each producer, and the entries created for them.

A producer that gets no reply sends its message again with the same message ID; XADD then replies with the ID of the
existing entry.  A message ID is remembered for some seconds, and only a limited number per producer.  Finding and
recording one: O(1).
"""

from collections import OrderedDict
from typing import Final

from miniredis.datatypes.streams.stream_ids import SEQ_BITS

MAX_SECONDS: Final = 86_400
MAX_MESSAGES: Final = 10_000
#: The number of idle producers that are checked at each new message.  With 2, expired producers are removed faster than
#: new ones come.
CHECKED_AT_ONCE: Final = 2
PRODUCER_BYTES: Final = 600
MESSAGE_BYTES: Final = 250


class Producers:
    """Message IDs by producer; those of one producer are in the order in which they arrived."""

    def __init__(self, seconds: int, most: int) -> None:
        self.seconds: int = seconds
        self.most: int = most  # message IDs remembered per producer
        self.added: int = 0
        self.duplicates: int = 0
        # Producer -> message ID -> entry ID.  The producer that has been idle longest is first.
        self._messages: OrderedDict[bytes, OrderedDict[bytes, int]] = OrderedDict()
        self._bytes: int = 0  # memory of all producers and their messages

    def find(self, producer: bytes, message: bytes, now_ms: int) -> int:
        """The ID of the entry created for this message; 0 if the message is unknown or expired."""
        messages = self._messages.get(producer)
        if messages is None:
            return 0
        self._drop_expired(messages, now_ms)
        return messages.get(message, 0)

    def record(self, producer: bytes, message: bytes, entry_id: int, now_ms: int) -> None:
        """Record the entry created for a message."""
        for _ in range(CHECKED_AT_ONCE):
            self._drop_longest_idle(now_ms)
        self.added += 1
        self.load(producer, message, entry_id)

    def load(self, producer: bytes, message: bytes, entry_id: int) -> None:
        """Record the entry of a message that comes from a file.  Unlike `record`, this does not count the message."""
        messages = self._messages.get(producer)
        if messages is None:
            messages = OrderedDict()
            self._messages[producer] = messages
            self._bytes += PRODUCER_BYTES + len(producer)
        else:
            self._messages.move_to_end(producer)
        if message not in messages:
            self._bytes += MESSAGE_BYTES + len(message)
        messages[message] = entry_id
        while len(messages) > self.most:
            self._bytes -= MESSAGE_BYTES + len(messages.popitem(last=False)[0])

    def _drop_longest_idle(self, now_ms: int) -> None:
        """Forget the longest idle producer if all its messages have expired."""
        for producer, messages in self._messages.items():
            self._drop_expired(messages, now_ms)
            if not messages:
                del self._messages[producer]
                self._bytes -= PRODUCER_BYTES + len(producer)
            return

    def _drop_expired(self, messages: OrderedDict[bytes, int], now_ms: int) -> None:
        oldest_ms = now_ms - self.seconds * 1000
        while messages:
            message = next(iter(messages))
            if messages[message] >> SEQ_BITS > oldest_ms:
                return
            del messages[message]
            self._bytes -= MESSAGE_BYTES + len(message)

    def drop_all_expired(self, now_ms: int) -> None:
        """Forget all expired messages, and producers without any left.  O(n)."""
        for producer in list(self._messages):
            self._drop_expired(self._messages[producer], now_ms)
            if not self._messages[producer]:
                del self._messages[producer]
                self._bytes -= PRODUCER_BYTES + len(producer)

    def clear(self) -> None:
        self._messages.clear()
        self._bytes = 0

    def names(self) -> list[bytes]:
        return list(self._messages)

    def messages(self, producer: bytes) -> list[tuple[bytes, int]]:
        """Message IDs and their entries, oldest first."""
        return list(self._messages[producer].items())

    def count(self) -> int:
        """The number of message IDs of all producers."""
        return sum([len(messages) for messages in self._messages.values()])

    def copy(self) -> Producers:
        twin = Producers(self.seconds, self.most)
        twin._bytes = self._bytes
        twin.added = self.added
        twin.duplicates = self.duplicates
        for producer, messages in self._messages.items():
            twin._messages[producer] = messages.copy()
        return twin

    def memory(self) -> int:
        return 200 + self._bytes

    def _check(self) -> None:
        for messages in self._messages.values():
            assert 0 <= len(messages) <= self.most
        names = sum([PRODUCER_BYTES + len(producer) for producer in self._messages])
        texts = sum([len(message) for messages in self._messages.values() for message in messages])
        assert self._bytes == names + texts + self.count() * MESSAGE_BYTES
