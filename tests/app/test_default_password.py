"""No ACL file and no `user` line cancels the password of the default user."""

import pytest

from app.configured import Installation
from app.configured import site as site
from miniredis.config.values import Refused
from miniredis.dispatch.acl.acl_users import hash_password

WEB = "user web on >other ~* +@all\n"
OPEN = "user default on nopass ~* &* +@all\n"
PASSWORDS = pytest.mark.parametrize("password", ["requirepass s3cret\n", "requirepass-file secret\n"])
MODES = pytest.mark.parametrize("mode", [[], ["--sentinel"]], ids=["server", "sentinel"])


def accepted(site: Installation) -> list[str]:
    return site.accepted("default", "s3cret", "second", "any")


@PASSWORDS
@MODES
def test_an_acl_file_without_the_default_user_keeps_requirepass(
    site: Installation, password: str, mode: list[str]
) -> None:
    site.write(main=password + "aclfile users\n", users=WEB, secret="s3cret")
    site.start(*mode)
    assert accepted(site) == ["s3cret"] and site.problems() == []
    site.write(users=WEB + "user more on\n")
    site.run("ACL LOAD")
    assert site.run("ACL USERS") == [b"default", b"more", b"web"]
    assert accepted(site) == ["s3cret"]
    assert not site.started[-1].engine.acl.has_unstored_changes()


@pytest.mark.parametrize(
    ("change", "passwords"),
    [
        ("CONFIG SET requirepass second", ["second"]),
        ("ACL SETUSER default >s3cret >second", ["s3cret", "second"]),
        ("ACL SETUSER default off", []),
    ],
)
def test_acl_load_does_not_open_what_a_command_has_closed(
    site: Installation, change: str, passwords: list[str]
) -> None:
    site.write(main="aclfile users\n", users=WEB)
    site.start()
    site.run(change)
    site.run("ACL LOAD")
    assert accepted(site) == passwords
    site.write(users=OPEN)  # this line is explicit, so only requirepass outranks it
    site.run("ACL LOAD")
    assert accepted(site) == (passwords if "requirepass" in change else ["s3cret", "second", "any"])


def test_a_default_user_that_has_left_the_file_stays_and_is_not_stored(site: Installation) -> None:
    lines = "role kept +get\nrole gone +set\nuser default on >s3cret ~* role=kept,gone\n"
    site.write(main="aclfile users\n", users=lines)
    acl = site.start().engine.acl
    site.write(users="role kept +del\n")
    site.run("ACL LOAD")
    assert accepted(site) == ["s3cret"] and acl.default.roles == [acl.roles[b"kept"]]
    assert acl.has_unstored_changes()


@pytest.mark.parametrize("users", [WEB, OPEN])
def test_acl_load_does_not_make_acl_save_copy_the_password_of_a_file(site: Installation, users: str) -> None:
    site.write(main="requirepass-file secret\naclfile users\n", users=users, secret="s3cret")
    site.start()
    site.run("ACL LOAD")
    site.run("ACL SAVE")
    assert "password-file=secret" in site.read("users")
    assert hash_password(b"s3cret").decode() not in site.read("users")


@PASSWORDS
@MODES
@pytest.mark.parametrize("source", ["aclfile users\n", "include users\n", OPEN])
def test_requirepass_outranks_nopass(site: Installation, password: str, mode: list[str], source: str) -> None:
    site.write(main=source + password, users=OPEN, secret="s3cret")
    site.start(*mode)
    assert accepted(site) == ["s3cret"] and site.problems() == []


def test_a_password_that_is_added_after_acl_save_is_not_cancelled(site: Installation) -> None:
    site.write(main="aclfile users\n", users=WEB)
    site.start()
    site.run("ACL SAVE")
    site.start("--requirepass", "s3cret")
    assert accepted(site) == ["s3cret"]


def test_nopass_by_a_command_ends_requirepass(site: Installation) -> None:
    site.write(main="requirepass s3cret\n")
    site.start()
    site.store("ACL SETUSER default nopass")
    site.run("CONFIG SET requirepass s3cret")
    assert accepted(site) == ["s3cret"]
    site.start()
    assert "any" in accepted(site)


def test_a_failed_config_set_leaves_the_passwords_alone(site: Installation) -> None:
    def refuse() -> None:
        raise Refused(b"not now")

    site.write(main="user default on >s3cret ~* +@all\n")
    site.start().config.on_change("hz", refuse)
    assert "not now" in str(site.run("CONFIG SET requirepass second hz 20"))
    assert accepted(site) == ["s3cret"]
