"""Passwords from files: they are used, and never copied."""

import pytest

from app.configured import Installation
from app.configured import site as site
from miniredis.app.programs.local_cluster import access_of, node_config
from miniredis.app.programs.options import start_or_exit
from miniredis.config.directives import all_directives
from miniredis.dispatch.acl.acl_users import hash_password
from miniredis.testing import MiniRedis

DIRECTIVES = [each.name for each in all_directives() if each.is_password and each.used]
SENTINEL = "sentinel monitor one 127.0.0.1 1 2\n"


def has_copy(text: str, password: str = "s3cret") -> bool:
    return password in text or hash_password(password.encode()).decode() in text


def test_each_password_directive_reads_its_file_and_is_not_rewritten(site: Installation) -> None:
    assert {"requirepass", "masterauth", "cluster-secret", "tls-key-file-pass"} <= set(DIRECTIVES)
    site.write(main="user other on\n", secret="s3cret\n")
    config = site.start(*[word for name in DIRECTIVES for word in (f"--{name}-file", "secret")]).config
    assert {config.text(name) for name in DIRECTIVES} == {b"s3cret"}
    site.store("ACL SETUSER default -flushall")
    assert not has_copy(site.read())
    site.write(secret="next")
    site.start()
    assert site.accepted("default", "s3cret", "next") == ["next"]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("end", ["", "\n", "\r\n", "\n \n"])
def test_marks_and_line_ends_are_no_part_of_the_password(site: Installation, encoding: str, end: str) -> None:
    (site.folder / "secret").write_bytes(f' pä"ss #word{end}'.encode(encoding))
    assert start_or_exit(["--requirepass-file", "secret"], "x").config.string("requirepass") == ' pä"ss #word'


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("requirepass-file missing", "'missing' cannot be read: No such file"),
        ("masterauth-file .", "'.' cannot be read"),
        ("requirepass-file empty", "'empty' is empty"),
        ("requirepass-file lines", "'lines' has several lines"),
        ("requirepass word\nrequirepass-file secret", "Both requirepass and requirepass-file"),
        ("user shop on password-file=empty", "'empty' is empty"),
        ("sentinel sentinel-pass-file missing", "'missing' cannot be read"),
        ("sentinel auth-pass-file other secret", "No such master"),
        (SENTINEL + "sentinel auth-pass one word\nsentinel auth-pass-file one secret", "Both auth-pass and"),
    ],
)
def test_an_unusable_file_stops_the_start(
    site: Installation, capsys: pytest.CaptureFixture[str], text: str, cause: str
) -> None:
    site.write(main=text, secret="s3cret", empty="\n", lines="s3cret\nmore\n")
    with pytest.raises(SystemExit):
        site.start(*["--sentinel"] * text.startswith("sentinel"))
    message = capsys.readouterr().err
    assert cause in message and not has_copy(message)


@pytest.mark.parametrize(("file", "command"), [("main", "CONFIG REWRITE"), ("users", "ACL SAVE")])
def test_a_user_keeps_its_password_file_when_the_password_changes(site: Installation, file: str, command: str) -> None:
    site.write(secret="s3cret\n", **{"main": "aclfile users\n", file: "user shop on password-file=secret +get\n"})
    site.start()
    assert site.accepted("shop", "s3cret", "") == ["s3cret"]
    site.run(command)
    assert "sanitize-payload password-file=secret" in site.read(file) and not has_copy(site.read(file))
    site.write(secret="second")
    site.run("ACL SETUSER shop resetpass >second")
    site.run(command)
    site.write(secret="third")
    site.start()
    assert site.accepted("shop", "s3cret", "second", "third") == ["third"]


def test_a_second_password_does_not_pin_that_of_requirepass_file(site: Installation) -> None:
    site.write(main="requirepass-file secret\n", secret="s3cret")
    site.start()
    site.store("ACL SETUSER default >second")
    assert not has_copy(site.read())
    site.write(secret="third")
    site.start()
    assert site.accepted("default", "s3cret", "second", "third") == ["second", "third"]


def test_a_stored_password_in_place_of_requirepass_file_is_a_problem_and_no_failed_start(site: Installation) -> None:
    site.write(main="requirepass-file secret\n", secret="s3cret")
    site.start()
    site.store("ACL SETUSER default resetpass >second")
    assert [each.kind.name for each in site.start().engine.problems.listed()] == ["password_file_ignored"]
    assert site.accepted("default", "s3cret", "second") == ["second"]


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    ("texts", "user", "change"),
    [
        ({"main": "user shop on password-file=secret"}, "shop", "ACL SETUSER shop >second <s3cret"),
        (
            {"main": "aclfile users", "users": "user shop on password-file=secret"},
            "shop",
            "ACL SETUSER shop reset on >second",
        ),
        (
            {"main": "include users", "users": "user shop on password-file=secret"},
            "shop",
            "ACL SETUSER shop >second <s3cret",
        ),
        ({"main": "user default on password-file=secret ~* &* +@all"}, "default", "CONFIG SET requirepass second"),
        (
            {"main": "aclfile users", "users": "user default on password-file=secret"},
            "default",
            "CONFIG SET requirepass second",
        ),
        ({"main": "requirepass-file secret"}, "default", "CONFIG SET requirepass second"),
    ],
)
@pytest.mark.parametrize("in_file", ["s3cret", "second"], ids=["command first", "file first"])
def test_a_withdrawn_password_never_logs_in_and_the_file_still_counts(
    site: Installation, texts: dict[str, str], user: str, change: str, in_file: str
) -> None:
    site.write(secret="s3cret", **texts)
    site.start()
    site.write(secret=in_file)
    site.run(change)
    for content, accepted in ((in_file, "second"), (in_file, "second"), ("second", "second"), ("third", "third")):
        site.run("CONFIG REWRITE")
        site.run("ACL SAVE")
        stored = "".join(map(site.read, texts))
        assert "second" not in stored and "s3cret" not in stored
        assert site.read("secret") != "second" or not has_copy(stored, "second")
        site.write(secret=content)
        site.start()
        assert site.accepted(user, "s3cret", "second", "third") == [accepted]
    assert site.problems() == []


def test_a_password_beside_the_file_outlasts_a_change_of_the_other(site: Installation) -> None:
    site.write(main="user shop on >fixed password-file=secret", secret="s3cret")
    site.start()
    site.store("ACL SETUSER shop >second <s3cret")
    site.write(secret="third")
    site.start()
    assert site.accepted("shop", "fixed", "s3cret", "second", "third") == ["fixed", "third"]


def test_clients_cannot_name_a_password_file(site: Installation) -> None:
    site.write(main="", secret="s3cret")
    site.start()
    assert "Syntax error" in str(site.run("ACL SETUSER shop password-file=secret"))
    assert "immutable" in str(site.run("CONFIG SET masterauth-file secret"))


def test_a_sentinel_saves_the_names_of_its_password_files(site: Installation) -> None:
    site.write(main=SENTINEL + "sentinel auth-pass-file one secret\nsentinel sentinel-pass-file secret\n")
    for password in ("s3cret", "second"):
        site.write(secret=password)
        service = site.start("--sentinel").server.sentinel
        assert service.sentinel.password == service.sentinel.primaries["one"].settings.password == password.encode()
        service.save()
        assert "myid" in site.read() and not has_copy(site.read(), password)


@pytest.mark.parametrize("words", [["--requirepass-file", "secret"], ["--user", "default", "password-file=secret"]])
def test_the_nodes_of_a_local_cluster_get_the_path(site: Installation, words: list[str]) -> None:
    site.write(secret="s3cret")
    config = start_or_exit(words, "x").config
    text = node_config(config).decode()
    assert text.count("secret") == text.count(site.folder.name) == 2 and "masterauth-file" in text
    assert not has_copy(text) and access_of(config).login == [b"s3cret"]


def test_a_server_for_tests_reads_password_files(site: Installation) -> None:
    site.write(secret="s3cret")
    with MiniRedis("thread", requirepass_file=str(site.folder / "secret")) as server:
        assert server.password == "s3cret"


@pytest.mark.parametrize(
    "texts",
    [
        {"main": "requirepass-file secret"},
        {"main": "aclfile users", "users": "user default on password-file=secret"},
    ],
)
def test_a_withdrawn_password_that_returns_to_its_file_revives_no_other(
    site: Installation, texts: dict[str, str]
) -> None:
    site.write(secret="s3cret", **texts)
    site.start()
    for request in ("CONFIG SET requirepass second", "CONFIG REWRITE", "ACL SAVE"):
        site.run(request)
    for content, accepted in (("second", "second"), ("s3cret", "second"), ("third", "third"), ("s3cret", "")):
        site.write(secret=content)
        site.run("ACL LOAD") if "users" in texts else site.start()
        assert site.accepted("default", "s3cret", "second", "third", "any") == accepted.split()
    site.start()
    assert site.accepted("default", "s3cret", "second", "third", "any") == []
    site.write(secret="third")
    site.start()
    assert site.accepted("default", "s3cret", "second", "third") == ["third"] and site.problems() == []
