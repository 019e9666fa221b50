"""Access control: a server's users, the authentication of clients, and the permission check of each command.

Sessions of unrestricted users do not have GATE_ACL set, so their commands are not checked.  A change of a user takes
effect at once: the gates of its clients are updated, and clients are disconnected if their subscriptions are no longer
allowed or their user was deleted.

No file cancels `requirepass`.  A file that does not name the user `default` leaves that user as it is.  If its line has
`nopass`, as ACL SAVE and CONFIG REWRITE wrote before the password was set, the user keeps the password.
"""

import re
from collections.abc import Callable
from hmac import compare_digest
from typing import Final

from miniredis.commands.declaration import Command
from miniredis.config.config import Config
from miniredis.config.values import Refused
from miniredis.dispatch.acl.acl_log import AclLog
from miniredis.dispatch.acl.acl_rules import UNKNOWN, RuleError, apply_role_rules, apply_rules, has_blanks
from miniredis.dispatch.acl.acl_users import (
    ALLOWED,
    DENIED_CHANNEL,
    DENIED_COMMAND,
    DENIED_DATABASE,
    DENIED_KEY,
    REASON_BITS,
    REASON_MASK,
    KeyPattern,
    Selector,
    User,
    hash_password,
)
from miniredis.dispatch.acl.filed_passwords import PASSWORD_FILE, WITHDRAWN, FiledPasswords
from miniredis.dispatch.clients.clients import ClientTable, describe
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.gates import GATE_ACL, GATE_MULTI, GATE_NO_AUTH
from miniredis.dispatch.registry import CommandTable
from miniredis.dispatch.roles import ServerRole
from miniredis.dispatch.rules import Rule
from miniredis.resp.errors import ReplyError

DEFAULT: Final = b"default"
#: The user name with which one Redis 8 cluster node authenticates to another; no ACL user can have a space in its name.
NODE: Final = b"internal connection"
EVERYTHING: Final = [b"on", b"nopass", b"allkeys", b"allchannels", b"allcommands"]

REASONS: Final[dict[int, bytes]] = {
    DENIED_DATABASE: b"database",
    DENIED_COMMAND: b"command",
    DENIED_KEY: b"key",
    DENIED_CHANNEL: b"channel",
}
WITHIN_EXEC: Final[dict[int, bytes]] = {
    DENIED_DATABASE: b"no permission",
    DENIED_COMMAND: b"no permission to execute the command or subcommand",
    DENIED_KEY: b"no permission to touch the specified keys",
    DENIED_CHANNEL: b"no permission to access one of the channels used as arguments",
}
#: Redis 8's error texts for denied databases, keys and channels.
NO_ACCESS: Final[dict[int, bytes]] = {
    DENIED_DATABASE: b"No permissions to access database",
    DENIED_KEY: b"No permissions to access a key",
    DENIED_CHANNEL: b"No permissions to access a channel",
}


class AclError(Exception):
    """The users cannot be loaded.  `message` explains why; `at` is the index of the faulty line, or -1."""

    def __init__(self, message: bytes, at: int = -1) -> None:
        super().__init__(message.decode("utf-8", "replace"))
        self.message = message
        self.at = at


class AccessControl(Rule):
    """The users of one server."""

    def __init__(self, clients: ClientTable, commands: CommandTable, config: Config, role: ServerRole) -> None:
        self._clients = clients
        self._commands = commands
        self._config = config
        self._role = role
        self.log = AclLog()
        #: How often access was denied since the start, by reason; tls_cert counts certificates that name no user.
        self.denied: dict[bytes, int] = dict.fromkeys(
            (b"auth", b"command", b"key", b"channel", b"database", b"tls_cert"), 0
        )
        #: Whether new users may use all channels or none (acl-pubsub-default).
        self.all_channels = False
        self.users: dict[bytes, User] = {}
        self.roles: dict[bytes, User] = {}
        #: Functions that read and write the ACL file and may raise `OSError`; None if no ACL file is configured.
        self.read_file: Callable[[], bytes] | None = None
        self.write_file: Callable[[bytes], None] | None = None
        #: The name of the ACL file, for error messages.
        self.file_name = b""
        #: Returns the password in a file, or raises `Refused`.
        self.read_password: Callable[[bytes], bytes] | None = None
        #: Says why the server cannot have these users, before a change gives them to it; empty if it can.
        self.objection: Callable[[dict[bytes, User]], str] | None = None
        #: By name, for the users that have password files.
        self._password_files: dict[bytes, FiledPasswords] = {}
        #: Local addresses whose clients need not give `requirepass`: the sockets that only a folder's owner can reach.
        self.private_addresses: set[bytes] = set()
        #: Local addresses whose clients must first give a secret, whatever the users allow -> that secret.
        self.port_secrets: dict[bytes, bytes] = {}
        #: In the server of a folder, what `db.worker_url` appends to the default user's password; otherwise empty.
        self.worker_suffix = b""
        #: Called with the name of a user that has lost a password or the rule nopass, or was disabled or deleted.
        self.on_revoked: list[Callable[[bytes], None]] = []
        #: The IDs of other nodes' sessions that needed no proof, since their user may do everything.
        self.unproven_nodes: set[int] = set()
        #: What `describe` gave when the users were last loaded or stored.
        self._stored: list[bytes] = []
        #: Whether it gives something else now; None after a change of users.
        self._is_unstored: bool | None = False
        self.default: User = self._new_default()
        self.users[DEFAULT] = self.default

    def _new_default(self) -> User:
        user = User(DEFAULT, self._commands, all_channels=True)
        apply_rules(user, EVERYTHING, all_channels=True)
        return user

    # -- authentication

    def needs_authentication(self) -> bool:
        """Whether new clients must authenticate before they can run commands."""
        return not self.default.is_open()

    def user_for(self, name: bytes) -> User | None:
        """The user with this name, or None."""
        return self.users.get(name)

    def begin(self, session: Session) -> None:
        """Assign the default user to a new client, which is authenticated unless that user needs a password."""
        session.user = self.default
        session.has_worker_url = False
        session.user_name = DEFAULT
        session.is_authenticated = not self.must_log_in(session) or self._is_owner(session)
        self._set_gates(session)

    def must_log_in(self, session: Session) -> bool:
        """Whether the default user or the client's port needs a password."""
        return self.needs_authentication() or session.connection.local in self.port_secrets

    def _is_owner(self, session: Session) -> bool:
        """Such a client counts as having given `requirepass`, so ACL SETUSER can still shut it out."""
        connection = session.connection
        is_private = connection.is_unix and not connection.is_remote and connection.local in self.private_addresses
        return is_private and self.default.accepts(self._config.text("requirepass"))

    def log_in(self, session: Session, user: User) -> None:
        """Make the client an authenticated session of `user`."""
        session.user = user
        session.has_worker_url = False
        session.user_name = user.name
        session.is_authenticated = True
        self._set_gates(session)

    def authenticate(self, session: Session, name: bytes, password: bytes) -> bool:
        """Log the client in as user `name` if the password is right; return whether it was.  Failures go to ACL LOG."""
        suffix = self.worker_suffix
        has_suffix = len(suffix) > 0 and name in (DEFAULT, b"") and password.endswith(suffix)
        if not has_suffix or hash_password(password) in self.default.passwords:
            return self._authenticate(session, name, password)
        if not self._authenticate(session, name, password[: -len(suffix)]):
            return False
        session.has_worker_url = True
        return True

    def _authenticate(self, session: Session, name: bytes, password: bytes) -> bool:
        secret = self.port_secrets.get(session.connection.local)
        if secret is not None and name in (DEFAULT, b"") and compare_digest(secret, password):
            name = DEFAULT  # redis-cli 7.0 sends the empty name of a URL
            password = self._config.text("requirepass")  # so it is worth as much as access to a private address
        elif secret is not None and not session.is_authenticated:
            self._note(session, b"auth", self._context(session), b"AUTH", name)
            return False
        if name == NODE and self._is_node(password):
            session.user = None
            session.user_name = NODE
            session.is_authenticated = True
            self._set_gates(session)
            return True
        user = self.users.get(name)
        if user is None:
            hash_password(password)  # takes as long as for an existing user, so timing does not reveal names
        elif user.accepts(password):
            self.log_in(session, user)
            return True
        self._note(session, b"auth", self._context(session), b"AUTH", name)
        return False

    def _is_node(self, password: bytes) -> bool:
        """Whether `password` is the secret that the nodes of this cluster share."""
        secret = self._role.node_secret()
        return len(secret) > 0 and compare_digest(secret, password)

    def _set_gates(self, session: Session) -> None:
        # If the default user needs no password, unauthenticated clients may run commands.
        if session.is_authenticated or not self.must_log_in(session):
            session.gates &= ~GATE_NO_AUTH
            session.decoder.authenticated = True
        else:
            session.gates |= GATE_NO_AUTH
            session.decoder.authenticated = False
        if session.user is None or session.user.is_unrestricted():
            session.gates &= ~GATE_ACL
        else:
            session.gates |= GATE_ACL

    # -- permission checks

    def check(self, session: Session, command: Command, argv: list[bytes], database: int) -> int:
        """ALLOWED (0), or the denial: the reason, and above REASON_BITS the index of the denied argument.

        `database` is the current database; in a script, the one that the script selected.
        """
        if session.user is None:
            return ALLOWED
        return session.user.check(command, argv, database, len(self._clients.keyspace.databases))

    def apply(self, session: Session, command: Command, argv: list[bytes]) -> object:
        user = session.user
        if user is None or not user.selectors[0].plainly_allows(command, argv):
            self.demand(session, command, argv, session.context.db.index)
        return None

    def demand(self, session: Session, command: Command, argv: list[bytes], database: int) -> None:
        """Raise and log an error if the command is not allowed."""
        denial = self.check(session, command, argv, database)
        if denial != ALLOWED:
            raise self.refuse(session, command, argv, denial)

    def allows(self, session: Session, command: Command, argv: list[bytes], database: int) -> bool:
        """Whether the command is allowed; does not log a denial."""
        return self.check(session, command, argv, database) == ALLOWED

    # Some commands find their keys only while they run: those of an index, or series with a label.  As for declared
    # keys, one selector must allow both the running command and all of the keys.

    def allows_keys(self, session: Session, argv: list[bytes], keys: list[bytes], access: int) -> bool:
        """Whether the running command may have this access (READ and WRITE bits) to keys; does not log a denial."""
        return not session.gates & GATE_ACL or any(
            selector.all_keys or all(selector.allows_key(key, access) for key in keys)
            for selector in self._selectors_for(session, argv)
        )

    def admit_keys(self, session: Session, argv: list[bytes], keys: list[bytes], access: int) -> bool:
        """As `allows_keys`, but a denial is logged."""
        if self.allows_keys(session, argv, keys, access):
            return True
        denied = next((key for key in keys if not self.allows_keys(session, argv, [key], access)), b"".join(keys[:1]))
        self._note(session, b"key", self._context(session), denied, session.user_name)
        return False

    def admit_prefixes(self, session: Session, argv: list[bytes], prefixes: list[bytes], access: int) -> bool:
        """Whether the running command may access all keys of database 0 with these prefixes.  A denial is logged."""
        for selector in self._selectors_for(session, argv):
            if (selector.all_databases or 0 in selector.databases) and (
                selector.all_keys or all(selector.allows_prefix(prefix, access) for prefix in prefixes)
            ):
                return True
        shown = b" ".join([prefix + b"*" for prefix in prefixes])
        self._note(session, b"key", self._context(session), shown, session.user_name)
        return False

    def key_patterns_for(self, session: Session, argv: list[bytes]) -> list[KeyPattern] | None:
        """The patterns of all selectors that allow the running command; None if it may access every key."""
        if not session.gates & GATE_ACL:
            return None
        selectors = self._selectors_for(session, argv)
        if any(selector.all_keys for selector in selectors):
            return None
        return [pattern for selector in selectors for pattern in selector.key_patterns]

    def _selectors_for(self, session: Session, argv: list[bytes]) -> list[Selector]:
        """The selectors of a restricted user that allow the running command."""
        user, command = session.user, session.last_command
        assert user is not None
        assert command is not None
        database, count = session.context.db.index, len(self._clients.keyspace.databases)
        return [
            selector for selector in user.all_selectors() if selector.check(command, argv, database, count) == ALLOWED
        ]

    def refuse(self, session: Session, command: Command, argv: list[bytes], denial: int) -> ReplyError:
        """Log a denial and return the error to reply."""
        reason = denial & REASON_MASK
        context = self._context(session)
        position = denial >> REASON_BITS
        shown = argv[position] if position > 0 else command.full_name
        if not session.access_context:  # otherwise the client's own command is EXEC or a script
            session.last_command = command
        self._note(session, REASONS[reason], context, shown, session.user_name)
        if reason == DENIED_COMMAND:
            text = b"User " + session.user_name + b" has no permissions to run the '" + command.full_name + b"' command"
        else:
            text = NO_ACCESS[reason]
        if context == b"lua":
            return ReplyError(b"ERR ACL failure in script: " + text)
        if session.access_context == b"multi":
            return ReplyError(
                b"NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. "
                b"This command is no longer allowed for the following reason: " + WITHIN_EXEC[reason]
            )
        return ReplyError(b"NOPERM " + text)

    def _context(self, session: Session) -> bytes:
        if session.access_context:
            return session.access_context
        return b"multi" if session.gates & GATE_MULTI else b"toplevel"

    def _note(self, session: Session, reason: bytes, context: bytes, shown: bytes, name: bytes) -> None:
        self.denied[reason] += 1
        client = describe(session, self._clients)
        self.log.note(reason, context, shown, name, client, self._clients.keyspace.clock.now_ms)

    # -- changes of users

    def set_user(self, name: bytes, words: list[bytes]) -> None:
        """Create or change a user by applying all `words`, or none if one is invalid.  Raises `RuleError`."""
        known = self.users.get(name)
        changed = known.copy() if known is not None else User(name, self._commands, self.all_channels)
        apply_rules(changed, words, self.all_channels, self.roles)
        if self.objection is not None and (objection := self.objection(self.users | {name: changed})):
            raise RuleError(b"", objection.encode())
        self._is_unstored = None
        if known is None:
            self.users[name] = changed
        else:
            self._note_change(known)
            self._change(known, changed)
        if known is self.default and self.default.is_open():
            # Otherwise CONFIG REWRITE would store both, and CONFIG SET would take the old password for no change.
            self._config.assign("requirepass", b"")

    def _change(self, user: User, changed: User) -> None:
        """Give `user` the settings of `changed`, and apply them to its clients."""
        is_revoked = not changed.keeps_logins_of(user)
        user.take(changed)
        self._act_on_clients(user)
        if is_revoked:
            self._revoke(user.name)

    def _revoke(self, name: bytes) -> None:
        for call in self.on_revoked:
            call(name)

    def _note_change(self, user: User) -> None:
        if user.name in self._password_files:
            self._password_files[user.name].earlier.update(user.passwords)

    def set_role(self, name: bytes, words: list[bytes]) -> None:
        """As `set_user`, for a role."""
        known = self.roles.get(name)
        changed = known.copy() if known is not None else User(name, self._commands, self.all_channels)
        apply_role_rules(changed, words, self.all_channels)
        self._is_unstored = None
        if known is None:
            self.roles[name] = changed
        else:
            known.take(changed)
            for user in self.holders_of(known):
                self._act_on_clients(user)

    def delete_role(self, name: bytes) -> bool:
        """Return whether the role existed."""
        self._is_unstored = None
        return self.roles.pop(name, None) is not None

    def holders_of(self, role: User) -> list[User]:
        return [user for user in self.users.values() if role in user.roles]

    def rebuild_permissions(self) -> None:
        """Apply the rules of all users and roles again after commands were added or removed."""
        for user in [*self.users.values(), *self.roles.values()]:
            for selector in user.selectors:
                selector.rebuild()

    def delete_user(self, name: bytes) -> bool:
        """Delete a user and disconnect its clients; return whether it existed."""
        user = self.users.pop(name, None)
        if user is None:
            return False
        self._is_unstored = None
        self._password_files.pop(name, None)
        for session in list(self._clients.sessions.values()):
            if session.user is user:
                self._disconnect(session)
        self._revoke(name)
        return True

    def set_default_password(self, password: bytes) -> None:
        """Set the default user's password as `requirepass` does; an empty password means that none is needed."""
        self._note_change(self.default)
        self._is_unstored = None
        changed = self.default.copy()
        apply_rules(changed, [b"resetpass", b">" + password] if password else [b"nopass"], self.all_channels)
        self._change(self.default, changed)

    def _act_on_clients(self, user: User) -> None:
        """Update the gates of a changed user's clients; disconnect those whose subscriptions are no longer allowed."""
        for session in list(self._clients.sessions.values()):
            if session.user is user:
                self._set_gates(session)
                channels = [*session.channels, *session.shard_channels]
                if session.subscriptions() > 0 and not user.may_listen(channels, list(session.patterns)):
                    self._disconnect(session)
                elif session.gates & GATE_ACL and session.id in self.unproven_nodes:
                    self._disconnect(session)  # its next connection proves that it is a node's

    def _disconnect(self, session: Session) -> None:
        """Close a connection; the client whose command is running gets its reply first."""
        if session is self._clients.running:
            session.close_after_output()
        else:
            session.closing = True
            session.connection.close(abort=True)

    # -- rules as text

    def describe(self) -> list[bytes]:
        """One line for each role, then for each user, sorted by name."""
        return self._describe_roles() + _describe_users(self.users)

    def note_stored(self) -> None:
        """A restart would give the present users."""
        self._stored, self._is_unstored = self.describe(), False

    def has_unstored_changes(self) -> bool:
        if self._is_unstored is None:
            self._is_unstored = self.describe() != self._stored
        return self._is_unstored

    def _describe_roles(self) -> list[bytes]:
        return [b"role " + name + b" " + self.roles[name].describe_selectors() for name in sorted(self.roles)]

    def file_lines(self) -> list[bytes]:
        """The lines for ACL SAVE."""
        users = [self.stored_words(self.users[name]) for name in sorted(self.users)]
        return self._describe_roles() + [b" ".join([b"user", *words]) for words in users]

    def stored_words(self, user: User) -> list[bytes]:
        """The name and the rules of a user, with the paths of its password files in place of their hashes."""
        words = user.describe().split(b" ")
        files = self._files_now(user)
        if files is None:
            return [user.name, *words]
        flags = user.flags()
        return [user.name, *flags, *files.stored_rules(user.passwords), *words[len(flags) + len(user.passwords) :]]

    def _files_now(self, user: User) -> FiledPasswords | None:
        """The password files of a user, read again; None if it has none, or needs no password."""
        files = self._password_files.get(user.name)
        if files is None or user.no_password:
            return None
        for path in list(files.present):
            try:
                files.note(path, self._hash_in_file(path))
            except RuleError:
                continue  # the rule stays, and the next start names the cause
        return files

    def has_password_file(self, name: bytes) -> bool:
        return name in self._password_files and not self.users[name].no_password

    def has_withdrawn_password(self, user: User) -> bool:
        """Whether a file of the user still has a password that a command has withdrawn."""
        files = self._files_now(user)
        return files is not None and len(files.withdrawn(user.passwords)) > 0

    def without_retired_passwords(self, text: bytes) -> bytes:
        """The text from which the users were just loaded, without the passwords that their files have retired."""
        lines = text.split(b"\n")
        for at, line in enumerate(lines):
            words = line.split() if WITHDRAWN in line else []
            if len(words) > 2 and words[0].lower() == b"user" and (files := self._password_files.get(words[1])):
                lines[at] = b"".join([files.without_retired(each) for each in re.split(rb"(\s+)", line)])
        return b"\n".join(lines)

    def note_password_file(self, name: bytes, password: bytes, path: bytes) -> None:
        """If the user has this password, it came from a file."""
        hashed, passwords = hash_password(password), self.users[name].passwords
        if hashed in passwords:
            files = self._password_files.setdefault(name, FiledPasswords())
            files.note(path, hashed)
            files.fixed.update([each for each in passwords if each not in files.seen])

    def _hash_in_file(self, path: bytes) -> bytes:
        if self.read_password is None:
            raise RuleError(PASSWORD_FILE + path, b"This server reads no files")
        try:
            return hash_password(self.read_password(path))
        except Refused as refused:
            raise RuleError(PASSWORD_FILE + path, refused.reason) from refused

    def _with_passwords(self, words: list[bytes], known: dict[bytes, FiledPasswords]) -> list[bytes]:
        """The rules after the name in a line, with the passwords of their files.  Raises `RuleError`."""
        paths = [word[len(PASSWORD_FILE) :] for word in words[1:] if word.lower().startswith(PASSWORD_FILE)]
        if not paths:
            return words[1:]
        files = known.setdefault(words[0], FiledPasswords())
        for path in paths:
            files.note(path, self._hash_in_file(path))
        return files.resolve(words[1:])

    def user_of_line(self, words: list[bytes]) -> User:
        """A user that the server does not get, as a `user` line defines it.  Raises `RuleError`."""
        user = User(words[0], self._commands, self.all_channels)
        apply_rules(user, self._with_passwords(words, {}), self.all_channels, self.roles)
        return user

    def default_by_requirepass(self) -> User:
        """The default user as it is without a `user` line."""
        user = self._new_default()
        password = self._config.text("requirepass")
        if password:
            apply_rules(user, [b"resetpass", b">" + password], all_channels=True)
        return user

    def role_lines(self) -> list[list[bytes]]:
        """The `role` lines for CONFIG REWRITE: none if an ACL file is used."""
        return [line.split(b" ")[1:] for line in self._describe_roles() if self.read_file is None]

    def config_lines(self) -> list[list[bytes]]:
        """The `user` lines for CONFIG REWRITE: none if an ACL file is used or if `requirepass` describes all users."""
        if self.read_file is not None:
            return []
        is_plain = self.default.describe() == self.default_by_requirepass().describe()
        if len(self.users) == 1 and is_plain and not self.has_password_file(DEFAULT):
            return []
        return [self.stored_words(self.users[name]) for name in sorted(self.users)]

    def load_lines(self, lines: list[list[bytes]]) -> None:
        """Apply the `user` lines of a configuration file, each a name and its rules.  Raises `AclError`."""
        seen: set[bytes] = set()
        for at, words in enumerate(lines):
            name = words[0]
            if has_blanks(name):
                raise AclError(b"Usernames can't contain spaces or null characters", at)
            if name in seen:
                raise AclError(
                    b"Error in user declaration '" + name + b"': "
                    b"Duplicate user found. A user can only be defined once in config files",
                    at,
                )
            seen.add(name)
            user = self.users.setdefault(name, User(name, self._commands, self.all_channels))
            try:
                rules = self._with_passwords(words, self._password_files)
                apply_rules(user, [b"reset", *rules] if user is self.default else rules, self.all_channels, self.roles)
            except RuleError as problem:
                rule = b", rule '" + problem.rule + b"'" if problem.rule else b""
                raise AclError(
                    b"Error in declaration of user '" + name + b"'" + rule + b": " + problem.reason, at
                ) from (problem)
        self._keep_requirepass(self.default)

    def _keep_requirepass(self, default: User) -> bool:
        """Give a default user without a password that of `requirepass`; True if there is one."""
        password = self._config.text("requirepass") if default.no_password else b""
        if password:
            apply_rules(default, [b">" + password], self.all_channels)
        return len(password) > 0

    def load_text(self, text: bytes) -> None:
        """Replace the users by those of an ACL file's text.  If it has errors, raise `AclError` with all of them."""
        loaded: dict[bytes, User] = {}
        errors: list[bytes] = []
        roles: dict[bytes, User] = {}
        files: dict[bytes, FiledPasswords] = {}
        lines = list(enumerate(text.split(b"\n"), start=1))
        # Roles first, so that a user may name one of a later line.
        for number, raw in sorted(lines, key=lambda line: line[1].lstrip()[:4].lower() != b"role"):
            words = [word for word in raw.strip(b"\r\n").replace(b"\t", b" ").split(b" ") if word]
            place = self.file_name + b":%d" % number
            if not words or words[0].startswith(b"#"):
                continue
            is_role = words[0].lower() == b"role"
            if not (is_role or words[0].lower() == b"user") or len(words) < 2:
                odd = b"It has no-break spaces; type ordinary ones. " if b"\xc2\xa0" in raw else b""
                errors.append(place + b" should start with user keyword followed by the username. " + odd)
                continue
            name = words[1]
            if has_blanks(name):
                errors.append(place + b": username '" + name + b"' contains invalid characters. ")
                continue
            of_its_kind = roles if is_role else loaded
            if name in of_its_kind:
                errors.append(b"WARNING: Duplicate %b '%b' found on line %d. " % (words[0].lower(), name, number))
                continue
            user = User(name, self._commands, self.all_channels)
            of_its_kind[name] = user
            try:
                if is_role:
                    apply_role_rules(user, words[2:], self.all_channels)
                else:
                    apply_rules(user, self._with_passwords(words[1:], files), self.all_channels, roles)
            except RuleError as problem:
                if problem.reason.startswith(b"Unmatched"):
                    errors.append(place + b": Unmatched parenthesis in selector definition.")
                    continue
                # Show the rule only if its command or category is unknown: any other could be a mistyped password.
                operation = (
                    b"Error in applying operation '" + problem.rule + b"': " if problem.reason == UNKNOWN else b""
                )
                errors.append(place + b": " + operation + problem.reason + b". ")
        if self.objection is not None and (objection := self.objection({DEFAULT: self.default} | loaded)):
            errors.append(objection.encode() + b" ")
        if errors:
            raise AclError(
                b"".join(errors)
                + b"WARNING: ACL errors detected, no change to the previously active ACL rules was performed"
            )
        # A restart would give the default user of the file, or else that of requirepass.
        at_restart = {DEFAULT: self.default_by_requirepass(), **loaded}
        is_named = DEFAULT in loaded
        if not is_named:
            kept = loaded[DEFAULT] = self.default.copy()
            kept.roles = [roles[role.name] for role in kept.roles if role.name in roles]
        if (not is_named or self._keep_requirepass(loaded[DEFAULT])) and DEFAULT in self._password_files:
            files[DEFAULT] = self._password_files[DEFAULT]
        self.roles = roles
        self._replace_users(loaded)
        self._password_files = files
        self._stored, self._is_unstored = self._describe_roles() + _describe_users(at_restart), None

    def _replace_users(self, loaded: dict[bytes, User]) -> None:
        """Replace all users.  Clients keep their user by name; clients of deleted users are disconnected."""
        for name in list(self.users):
            if name not in loaded:
                self.delete_user(name)
        for name, user in loaded.items():
            known = self.users.get(name)
            if known is None:
                self.users[name] = user
            else:
                self._change(known, user)


def _describe_users(users: dict[bytes, User]) -> list[bytes]:
    return [b"user " + name + b" " + users[name].describe() for name in sorted(users)]
