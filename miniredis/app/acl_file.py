"""The ACL file: users are stored there if the configuration sets `aclfile`."""

from contextlib import suppress

from miniredis.config.reader import ConfigError
from miniredis.config.saved_text import NotText, plain_text
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.file_claim import FileClaim
from miniredis.dispatch.acl.acl import AccessControl, AclError

BOTH = (
    b"Configuring Redis with users defined in redis.conf and at the same setting an ACL file path is invalid. This "
    b"setup is very likely to lead to configuration errors and security holes, please define either an ACL file or "
    b"declare users directly in your redis.conf, but not both."
)


def read_users(path: str) -> bytes:
    """The text of the file.  Raises `OSError`, and `AclError` if the file is not text."""
    try:
        with open(path, "rb") as file:
            return plain_text(file.read())
    except NotText as problem:
        raise AclError(f"The file '{path}' cannot be read: {problem}".encode("utf-8", "surrogateescape")) from problem


def passwords_in(rules: list[bytes]) -> set[bytes]:
    """The rules that have a password or its hash."""
    return {rule for rule in rules if rule.startswith((b">", b"#"))}


def _write_users(disk: Disk, path: str, text: bytes, claim: FileClaim | None) -> None:
    added = passwords_in(text.split())
    with suppress(OSError, AclError):
        added -= passwords_in(read_users(path).split())
    disk.save_state(path, text, is_private=bool(added), is_shared=True, claim=claim)


def keep_users_in_file(
    acl: AccessControl, path: str, has_user_lines: bool, disk: Disk | None = None, claim: FileClaim | None = None
) -> None:
    """Load the users from `path` and enable ACL LOAD and SAVE; do nothing if `path` is empty.  Raises `ConfigError`."""
    if not path:
        return
    if has_user_lines:
        raise ConfigError("", 0, b"", BOTH)
    acl.file_name = path.encode("utf-8", "surrogateescape")
    acl.read_file = lambda: read_users(path)
    acl.write_file = lambda text: _write_users(disk or Disk(), path, text, claim)
    try:
        acl.load_text(acl.read_file())
    except OSError as problem:
        reason = (problem.strerror or str(problem)).encode()
        raise ConfigError(
            "", 0, b"", b"Error loading ACLs, opening file '%s': %s" % (acl.file_name, reason)
        ) from problem
    except AclError as problem:
        raise ConfigError("", 0, b"", problem.message) from problem
