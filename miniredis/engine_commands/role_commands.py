"""ACL roles, as in Valkey 9.2: named sets of permissions, which users get with the rule `role=NAME`."""

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.dispatch.acl.acl_rules import RuleError
from miniredis.dispatch.acl.acl_users import Selector
from miniredis.dispatch.contexts import engine_of
from miniredis.engine_commands.acl_commands import ADMIN_ALWAYS, ON_ALL_NODES
from miniredis.resp.errors import error
from miniredis.resp.replies import OK, MapReply

group = CommandGroup("server")


@group.command(
    "ACL SETROLE",
    flags=ADMIN_ALWAYS,
    since="9.2.0",
    complexity="O(N) where N is the number of rules and clients.",
    summary="Creates or changes a role.",
    syntax="rolename [rule [rule ...]]",
    reply="status",
    tips=ON_ALL_NODES,
)
def acl_setrole(ctx: Context, argv: list[bytes]) -> object:
    try:
        engine_of(ctx).acl.set_role(argv[2], argv[3:])
    except RuleError as problem:
        modifier = b"Error in ACL SETROLE modifier '" + problem.rule + b"': " if problem.rule else b""
        raise error(modifier + problem.reason) from problem
    return OK


def _described(selector: Selector) -> list[object]:
    databases = b"alldbs" if selector.all_databases else selector.describe_databases()
    fields: list[object] = [b"commands", selector.describe_commands(), b"keys", selector.describe_keys()]
    return [*fields, b"channels", selector.describe_channels(), b"databases", databases]


@group.command(
    "ACL GETROLE",
    flags=ADMIN_ALWAYS,
    since="9.2.0",
    complexity="O(N) where N is the number of its rules and of all users.",
    summary="Returns the permissions of a role, and the users that have it.",
    syntax="rolename",
    reply="mapping-any?",
)
def acl_getrole(ctx: Context, argv: list[bytes]) -> object:
    acl = engine_of(ctx).acl
    role = acl.roles.get(argv[2])
    if role is None:
        return None
    selectors = [MapReply(_described(selector)) for selector in role.selectors[1:]]
    users = sorted(user.name for user in acl.holders_of(role))
    return MapReply([*_described(role.root), b"selectors", selectors, b"users", users])


@group.command(
    "ACL DELROLE",
    flags=ADMIN_ALWAYS,
    since="9.2.0",
    complexity="O(N) for each role, where N is the number of users.",
    summary="Deletes roles that no user has.",
    syntax="rolename [rolename ...]",
    reply="int",
    tips=ON_ALL_NODES,
)
def acl_delrole(ctx: Context, argv: list[bytes]) -> object:
    acl = engine_of(ctx).acl
    for name in argv[2:]:
        if name in acl.roles and acl.holders_of(acl.roles[name]):
            raise error(b"Role '" + name + b"' is assigned to one or more users. Remove it from them first.")
    return sum(acl.delete_role(name) for name in argv[2:])


@group.command(
    "ACL ROLES",
    flags=ADMIN_ALWAYS,
    since="9.2.0",
    complexity="O(N) where N is the number of roles.",
    summary="Lists the roles.",
    reply="texts",
)
def acl_roles(ctx: Context, argv: list[bytes]) -> object:
    return sorted(engine_of(ctx).acl.roles)
