"""A session that gives a user random rules, and predicts what it may do by a plain reading of them."""

from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from hashlib import sha256

from simulation.session_client import ANY
from simulation.wire import LOST, Error

#: For each command: its categories, and the access that it needs to each of its keys.
COMMANDS = {
    "get": ("read string", ["R"]),
    "strlen": ("read string", [""]),
    "mget": ("read string", ["R", "R"]),
    "append": ("write string", ["W"]),
    "getdel": ("write string", ["RW"]),
    "copy": ("write keyspace", ["R", "W"]),
    "del": ("write keyspace", ["W", "W"]),
    "exists": ("read keyspace", ["", ""]),
    "publish": ("pubsub", []),
    "psubscribe": ("pubsub", []),
    "select": ("connection", []),
    "config|get": ("admin", []),
}
CATEGORIES = sorted({each for names, _ in COMMANDS.values() for each in names.split()})
NAMES, PATTERNS = ["x", "xy", "z"], ["x", "x*", "?", "z"]
PASSWORDS = ["one", "two"]
OK = b"OK"


@dataclass
class Selector:
    #: The allowed commands; `select|0` allows SELECT with that argument.
    commands: set = field(default_factory=set)
    #: For each pattern of keys, its letters of access.
    keys: dict = field(default_factory=dict)
    channels: set = field(default_factory=set)
    #: None for all.
    databases: set | None = None

    def change(self, chance, stem: str) -> list[str]:
        """Draw a change, make it, and return its rules."""
        luck, pattern, allows = chance.random(), stem + chance.choice(PATTERNS), chance.random() < 0.65
        if luck < 0.45:
            name = chance.choice([*COMMANDS, *[f"@{each}" for each in CATEGORIES], "@all", "@all", "config"])
            named = {
                command
                for command, (categories, _) in COMMANDS.items()
                if name in ("@all", command, command.split("|")[0]) or name[1:] in categories.split()
            }
            if name == "select" and allows and chance.random() < 0.5:
                self.commands.add("select|0")
                return ["+select|0"]
            self.commands -= named | ({"select|0"} if "select" in named else set())
            self.commands |= named if allows else set()
            return [f"{'+' if allows else '-'}{name}"]
        if luck < 0.75:
            if "*" in self.keys or chance.random() < 0.2:
                self.keys = {"*": "RW"} if allows else {}
                return ["allkeys" if allows else "resetkeys"]
            access = chance.choice(["R", "W", "RW"])
            self.keys[pattern] = self.keys.get(pattern, "") + access
            return [f"~{pattern}" if access == "RW" else f"%{access}~{pattern}"]
        if luck < 0.92:
            if "*" in self.channels or chance.random() < 0.3:
                self.channels = {"*"} if allows else set()
                return ["allchannels" if allows else "resetchannels"]
            self.channels.add(pattern)
            return [f"&{pattern}"]
        self.databases = chance.choice([None, {0}, {1}, {0, 1}])
        return ["alldbs" if self.databases is None else f"db={','.join(map(str, sorted(self.databases)))}"]

    def begin(self, chance, stem: str) -> list[str]:
        rules = ["resetchannels"]
        if chance.random() < 0.6:
            self.commands, self.keys[f"{stem}x*"] = {*COMMANDS}, "RW"
            access = self.keys[f"{stem}z"] = chance.choice(["R", "W"])
            rules += ["+@all", f"~{stem}x*", f"%{access}~{stem}z"]
        return rules + [rule for _ in range(4) for rule in self.change(chance, stem)]

    def allows_channel(self, name: str, is_pattern: bool) -> bool:
        return any(each in ("*", name) if is_pattern else fnmatchcase(name, each) for each in self.channels)

    def allows(self, command: str, words: list[str]) -> bool:
        """For a client in database 0."""
        accesses = COMMANDS[command][1]
        if not {command, f"{command}|{words[0]}"} & self.commands:
            return False
        if command in ("publish", "psubscribe"):
            return self.allows_channel(words[0], command == "psubscribe")
        if self.databases is not None and 0 not in self.databases and (accesses or command == "select"):
            return False
        return all(
            any(fnmatchcase(key, pattern) and {*access} <= {*given} for pattern, given in self.keys.items())
            for key, access in zip(words, accesses, strict=False)
        )


class Account:
    """A user and its role, on the server and in the model."""

    def __init__(self, client, chance, admin) -> None:
        self.client, self.chance, self.admin = client, chance, admin
        self.name, self.stem = client.name, client.key("own:").decode()
        self.own, self.role = [Selector()], Selector()
        self.has_role = False

    def selectors(self) -> list[Selector]:
        return self.own + [self.role] * self.has_role

    async def order(self, verb: str, rules: list[str], reply=OK) -> None:
        await self.client.expect(self.admin, (["ACL", verb, self.name, *rules], reply))

    async def begin(self) -> None:
        await self.order("SETROLE", ["-@all", "resetkeys", "alldbs", *self.role.begin(self.chance, self.stem)])
        await self.order("SETUSER", ["reset", "resetroles", "on", ">one", *self.own[0].begin(self.chance, self.stem)])

    async def change(self) -> None:
        chance, luck = self.chance, self.chance.random()
        if luck < 0.25:
            await self.order("SETUSER", self.own[0].change(chance, self.stem) + self.own[0].change(chance, self.stem))
        elif luck < 0.35:  # a bad rule undoes those before it
            bad = chance.choice(["+nosuch", "+@nosuch", "%X~key", "db=x", "(+get", "role=nosuch", "#00", "<nosuch"])
            await self.order("SETUSER", ["+@all", "allkeys", "off", bad], Error(b"ERR"))
        elif luck < 0.55:
            self.own.append(Selector())
            text = f"({' '.join(self.own[-1].begin(chance, self.stem))})"
            await self.order("SETUSER", chance.choice([[text], text.split()]))
        elif luck < 0.6:
            del self.own[1:]
            await self.order("SETUSER", ["clearselectors"])
        elif luck < 0.8 and self.has_role:
            await self.order("SETROLE", self.role.change(chance, self.stem) + self.role.change(chance, self.stem))
        elif luck < 0.85:
            self.has_role = not self.has_role
            await self.order("SETUSER", [f"role={self.name}" if self.has_role else "resetroles"])
        else:  # what ACL LIST shows gives the same rights again
            [lines] = await self.client.expect(self.admin, ("ACL LIST", ANY))
            [rules] = [line.decode().split()[2:] for line in lines if line.startswith(f"user {self.name} ".encode())]
            await self.order("SETUSER", ["reset", "resetroles", *rules])

    def call(self) -> tuple[list[str], object]:
        """A command with its reply."""
        chance = self.chance
        command = chance.choice([each for each in COMMANDS if each != "psubscribe"])
        others = {"publish": [self.stem + chance.choice(NAMES), "m"], "select": ["0"], "config|get": ["hz"]}
        words = others.get(command) or [self.stem + each for each in chance.sample(NAMES, len(COMMANDS[command][1]))]
        words += ["v"] * (command == "append")
        is_allowed = any(each.allows(command, words) for each in self.selectors())
        return [*command.upper().split("|"), *words], ANY if is_allowed else Error(b"NOPERM")


async def use_rights(client, chance) -> None:
    account, connection = Account(client, chance, await client.connect()), await client.connect()
    await account.begin()
    await client.expect(connection, (["AUTH", account.name, "one"], OK))
    for _ in range(3):
        await account.change()
        await client.expect(connection, *[account.call() for _ in range(5)])
    await chance.choice([_lose_channel, _change_passwords, _delete])(account, connection)


async def _lose_channel(account: Account, connection) -> None:
    """A subscriber is disconnected when it may no longer have a subscription."""
    client, pattern = account.client, account.stem + account.chance.choice(PATTERNS)
    is_allowed = any(each.allows("psubscribe", [pattern]) for each in account.selectors())
    await client.expect(connection, (["PSUBSCRIBE", pattern], ANY if is_allowed else Error(b"NOPERM")))
    account.own[0].channels = account.chance.choice([set(), {pattern}])
    await account.order("SETUSER", ["resetchannels", *[f"&{each}" for each in account.own[0].channels]])
    stays = not is_allowed or any(each.allows_channel(pattern, is_pattern=True) for each in account.selectors())
    await client.expect(connection, (["AUTH", account.name, "one"], OK if stays else LOST))


async def _change_passwords(account: Account, connection) -> None:
    hashed = sha256(b"two").hexdigest()
    rules, accepted = account.chance.choice(
        [
            *[([">two"], PASSWORDS), ([f"#{hashed}", "<one"], ["two"]), ([">two", f"!{hashed}"], ["one"])],
            *[(["off"], []), (["resetpass"], []), (["nopass"], PASSWORDS), (["nopass", ">two"], ["two"])],
        ]
    )
    await account.order("SETUSER", rules)
    steps = [(["AUTH", account.name, each], OK if each in accepted else Error(b"WRONGPASS")) for each in PASSWORDS]
    await account.client.expect(connection, *steps)


async def _delete(account: Account, connection) -> None:
    await account.order("DELUSER", [], 1)
    await account.client.expect(connection, ("HELLO", LOST))
    await account.client.expect(account.admin, (["AUTH", account.name, "one"], Error(b"WRONGPASS")))
