"""CONFIG REWRITE leaves to included files what they say."""

import pytest

from app.configured import Installation
from app.configured import site as site

SHOP = "user shop on >{} ~* +@all\n"
PASSWORDS = pytest.mark.parametrize(
    ("user", "line"), [("shop", SHOP), ("default", "requirepass {}\n"), ("default", "user default on >{} ~* +@all\n")]
)


@PASSWORDS
@pytest.mark.parametrize("steps", ["rewrite edit", "edit rewrite", "edit rewrite rewrite", "restrict rewrite edit"])
def test_a_new_included_password_counts_after_a_rewrite(site: Installation, user: str, line: str, steps: str) -> None:
    site.write(main="include more\nuser own on\n", more=line.format("old"))
    site.start()
    for step in steps.split():
        if step == "edit":
            site.write(more=line.format("new"))
        else:
            site.run("CONFIG REWRITE" if step == "rewrite" else f"ACL SETUSER {user} -flushall")
    assert "Generated" in site.read() and site.problems() == []
    acl = site.start().engine.acl
    assert site.accepted(user, "old", "new") == ["new"]
    assert (b"-flushall" in acl.users[user.encode()].describe()) == ("restrict" in steps)


@PASSWORDS
def test_a_password_that_is_changed_in_both_places_is_not_pinned(site: Installation, user: str, line: str) -> None:
    site.write(main="include more\n", more=line.format("first"))
    site.start()
    site.store("CONFIG SET requirepass second" if "requirepass" in line else f"ACL SETUSER {user} resetpass >second")
    assert len(site.problems()) == 1
    site.start()
    assert site.accepted(user, "first", "second") == ["second"]
    site.write(more=line.format("second"))
    site.run("CONFIG REWRITE")
    assert site.problems() == []
    site.write(more=line.format("third"))
    site.run("CONFIG REWRITE")
    site.start()
    assert site.accepted(user, "first", "second", "third") == ["third"]


def test_lines_that_an_included_file_has_gained_or_lost_count_after_rewrites(site: Installation) -> None:
    site.write(main="include more\n", more="masterauth old\nhz 20\nuser gone on\nrole few +get\n")
    site.start()
    site.write(more="requirepass word\nuser added on\nhz 30\nrole few +set\n")
    for change in ("timeout 5", "timeout 6"):
        site.store(f"CONFIG SET {change}")
    engine = site.start().engine
    assert [engine.config.render(name) for name in ("masterauth", "hz", "timeout")] == [b"", b"30", b"6"]
    assert site.accepted("default", "word", "other") == ["word"]
    assert {name for name, user in engine.acl.users.items() if user.enabled} == {b"default", b"added"}
    assert b"+set" in engine.acl.roles[b"few"].describe()


def test_a_deleted_user_and_a_changed_role_stay_so(site: Installation) -> None:
    site.write(main="include more\n", more="user gone on\nrole few +get\n")
    site.start()
    for request in ("ACL DELUSER gone", "ACL SETROLE few +set", "CONFIG REWRITE", "CONFIG REWRITE"):
        site.run(request)
    acl = site.start().engine.acl
    assert not acl.users[b"gone"].enabled and b"+set" in acl.roles[b"few"].describe()


def test_a_file_that_the_command_line_includes_is_not_copied(site: Installation) -> None:
    site.write(main="", more="requirepass word\n" + SHOP.format("word"))
    site.start("--include", "more")
    site.run("CONFIG REWRITE")
    (site.folder / "more").unlink()
    site.store("CONFIG SET hz 20")
    assert "hz 20" in site.read() and "word" not in site.read() and "user" not in site.read()


def test_a_promotion_overrides_an_included_replicaof(site: Installation) -> None:
    site.write(main="include more\n", more="replicaof 127.0.0.1 1\n")
    site.start().config.assign("replicaof", b"no one")
    for _ in range(2):
        site.run("CONFIG REWRITE")
    assert site.start().config.words("replicaof") == []
    site.run("CONFIG REWRITE")
    assert site.read().count("replicaof no one") == 1


@pytest.mark.parametrize(
    ("text", "place"),
    [
        ("dir data\ninclude more\n", "data/more"),
        ("include more\ndir data\n", "more"),
        ("include mo*\ndir data\n", "more"),
    ],
)
def test_a_relative_include_is_found_at_the_start_and_by_a_rewrite(site: Installation, text: str, place: str) -> None:
    (site.folder / "data").mkdir()
    site.write(main=text, **{place: "hz 20\n"})
    assert site.start().config.int("hz") == 20
    site.run("CONFIG REWRITE")
    site.write(**{place: "hz 30\n"})
    assert site.problems() == []
    assert site.start().config.int("hz") == 30


def test_an_included_file_in_the_folder_of_the_start_comes_first_with_a_warning(site: Installation) -> None:
    (site.folder / "data").mkdir()
    site.write(main="dir data\ninclude more\n", more="hz 20\n", **{"data/more": "hz 30\n"})
    process = site.start()
    assert process.config.int("hz") == 20
    assert "more is not included" in process.start.warnings[0]


def test_a_sentinel_does_not_pin_an_included_password(site: Installation) -> None:
    site.write(main="sentinel monitor one 127.0.0.1 1 2\ninclude more\n", more="sentinel auth-pass one old\n")
    service = site.start("--sentinel").server.sentinel
    site.write(more="sentinel auth-pass one new\n")
    for epoch in (1, 2):
        service.sentinel.epoch = epoch
        service.save()
    assert "current-epoch 2" in site.read() and "auth-pass" not in site.read()


def test_an_overridden_password_is_a_problem_until_its_line_is_deleted(site: Installation) -> None:
    site.write(main="include more\n# Generated by CONFIG REWRITE\nrequirepass older\n", more="requirepass newer\n")
    site.start("--port", "0", "--save", "").privilegedStartService()
    assert site.problems() == ["password_overridden (requirepass)"]
    site.write(main="include more\n")
    site.start("--port", "0", "--save", "").privilegedStartService()
    assert (site.problems(), site.accepted("default", "older", "newer")) == ([], ["newer"])


def test_a_failed_rewrite_is_a_problem_until_one_succeeds(site: Installation) -> None:
    site.write(main="include more\n", more="")
    site.start()
    (site.folder / "more").unlink()
    assert "can't open config file" in str(site.run("CONFIG REWRITE"))
    assert site.problems() == ["config_not_saved"]
    site.write(more="")
    site.run("CONFIG REWRITE")
    assert site.problems() == []
