"""ACL roles."""

import hiredis
import pytest

from miniredis.app.users import load_users
from miniredis.config.reader import ConfigError

from commands.conftest import CommandServer


@pytest.fixture
def server():
    server = CommandServer()
    admin = server.client()
    assert admin.run("ACL SETROLE reader ~app:* +@read (+info)") == b"+OK\r\n"
    assert admin.run("ACL SETUSER alice on >pw ~own:* +set role=reader") == b"+OK\r\n"
    return server


def ask(server, command):
    reader = hiredis.Reader(encoding="ascii")
    reader.feed(server.client().run(command))
    return reader.gets()


def alice(server):
    client = server.client()
    client.run("AUTH alice pw")
    return client


def test_a_user_may_do_what_one_of_its_roles_allows(server):
    user = alice(server)
    allowed = [not user.run(each).startswith(b"-NOPERM") for each in ("GET app:1", "SET own:1 v", "SET app:1 v")]
    assert allowed == [True, True, False]
    ask(server, "ACL SETROLE reader +set")
    assert user.run("SET app:1 v") == b"+OK\r\n"
    ask(server, "ACL SETUSER alice resetroles")
    assert user.run("GET app:1").startswith(b"-NOPERM")


def test_a_role_that_loses_rights_restricts_connected_clients(server):
    ask(server, "ACL SETROLE reader clearselectors allkeys allchannels +@all")
    user, subscriber = alice(server), alice(server)
    subscriber.run("SUBSCRIBE news")
    ask(server, "ACL SETROLE reader resetchannels -get")
    assert user.run("GET app:1").startswith(b"-NOPERM")
    assert subscriber.closed_by_server


def test_roles_are_listed_and_deleted_when_nobody_has_them(server):
    info = ["commands", "-@all +info", "keys", "", "channels", "", "databases", "alldbs"]
    root = ["commands", "-@all +@read", "keys", "~app:*", "channels", "", "databases", "alldbs"]
    assert ask(server, "ACL GETROLE reader") == [*root, "selectors", [info], "users", ["alice"]]
    assert ask(server, "ACL GETROLE none") is None
    assert ask(server, "ACL GETUSER alice")[-2:] == ["roles", ["reader"]]
    assert "is assigned to one or more users" in str(ask(server, "ACL DELROLE reader"))
    assert ask(server, "ACL ROLES") == ["reader"]
    ask(server, "ACL SETUSER alice reset")
    assert ask(server, "ACL DELROLE reader none") == 1


@pytest.mark.parametrize(
    ("command", "problem"),
    [
        ("ACL SETROLE reader +del on", "modifier 'on': Syntax error"),
        ("ACL SETROLE reader +del >secret", "modifier '>(redacted)'"),
        ("ACL SETROLE reader +del role=reader", "Syntax error"),
        ("ACL SETROLE a,b", "Role names can't"),
        ("ACL SETUSER alice +del role=reader,none", "role does not exist"),
    ],
)
def test_a_wrong_rule_changes_nothing(server, command, problem):
    before = ask(server, "ACL LIST")
    assert problem in str(ask(server, command))
    assert ask(server, "ACL LIST") == before


def test_roles_survive_an_acl_file_and_a_configuration(server):
    lines = ask(server, "ACL LIST")
    from_file, from_config = CommandServer(), CommandServer()
    from_file.engine.acl.load_text("\n".join(reversed(lines)).encode())
    from_config.engine.config.assign_lines("role", server.engine.acl.role_lines())
    from_config.engine.config.assign_lines("user", server.engine.acl.config_lines())
    load_users(from_config.engine.acl, from_config.engine.config)
    for other in (from_file, from_config):
        assert ask(other, "ACL LIST") == lines
        assert alice(other).run("GET app:1") == b"$-1\r\n"
    from_config.engine.config.assign_lines("role", [[b"bad", b"+nothing"]])
    with pytest.raises(ConfigError, match="role 'bad'"):
        load_users(from_config.engine.acl, from_config.engine.config)
