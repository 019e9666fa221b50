"""The logins of the console.

    logged out --AUTH succeeds--> logged in --logout, 12 hours without a request, or server stop--> logged out

A login also ends when one of its users loses a password, gets its first one, or is disabled or deleted.

A login is identified by a random cookie, which scripts cannot read and other sites cannot make a browser send.  Its
password stays in memory, as in any client, because each connection of the page authenticates with it.  It is never
written to disk.
"""

import hmac
import secrets
from collections.abc import Callable
from typing import Final

IDLE_S: Final = 12 * 3600
#: The maximum number of logins; a new one replaces the one that was unused for the longest time.
MAX_LOGINS: Final = 256
#: Failed logins of one address within a minute, after which it has to wait.
MAX_FAILURES: Final = 10
FAILURE_WINDOW_S: Final = 60
MAX_ADDRESSES: Final = 1024


class Login:
    """The login of one browser.  `token` proves that a request comes from our own page."""

    def __init__(self, user: str, password: str | None, now_s: float) -> None:
        self.user = user
        #: None for the default user without a password.
        self.password = password
        #: The users that its connections have had: AUTH at the command line adds one.
        self.users = {user.encode()}
        self.cookie = secrets.token_urlsafe(32)
        self.token = secrets.token_urlsafe(32)
        self.seen_s = now_s
        #: Called when the login ends.
        self.on_end: list[Callable[[], None]] = []

    def has_token(self, given: str) -> bool:
        return hmac.compare_digest(self.token.encode(), given.encode("utf-8", "replace"))


class Logins:
    """All logins of one console."""

    def __init__(self, now_s: Callable[[], float]) -> None:
        self._now_s = now_s
        self._by_cookie: dict[str, Login] = {}
        self._failures: dict[str, list[float]] = {}

    def begin(self, user: str, password: str | None) -> Login:
        """Create a login; the caller has checked the password."""
        now_s = self._now_s()
        for old in [each for each in self._by_cookie.values() if now_s - each.seen_s > IDLE_S]:
            self.end(old)
        while len(self._by_cookie) >= MAX_LOGINS:
            self.end(min(self._by_cookie.values(), key=lambda each: each.seen_s))
        login = Login(user, password, now_s)
        self._by_cookie[login.cookie] = login
        return login

    def find(self, cookie: str) -> Login | None:
        """The login with this cookie, or None."""
        login = self._by_cookie.get(cookie)
        if login is None:
            return None
        now_s = self._now_s()
        if now_s - login.seen_s > IDLE_S:
            self.end(login)
            return None
        login.seen_s = now_s
        return login

    def end(self, login: Login) -> None:
        self._by_cookie.pop(login.cookie, None)
        login.password = None
        while login.on_end:
            login.on_end.pop(0)()

    def of_user(self, name: bytes) -> list[Login]:
        return [login for login in self._by_cookie.values() if name in login.users]

    def end_all(self) -> None:
        for login in list(self._by_cookie.values()):
            self.end(login)

    def __len__(self) -> int:
        return len(self._by_cookie)

    # -- limit for guessing passwords

    def must_wait(self, address: str) -> bool:
        """Whether too many logins from this address have failed recently."""
        now_s = self._now_s()
        recent = [when_s for when_s in self._failures.get(address, []) if now_s - when_s < FAILURE_WINDOW_S]
        if recent:
            self._failures[address] = recent
        else:
            self._failures.pop(address, None)
        return len(recent) >= MAX_FAILURES

    def note_failure(self, address: str) -> None:
        while len(self._failures) >= MAX_ADDRESSES:
            del self._failures[next(iter(self._failures))]
        self._failures.setdefault(address, []).append(self._now_s())
