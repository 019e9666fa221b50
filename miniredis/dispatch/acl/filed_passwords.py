"""How a user is stored whose passwords come from files, wholly or in part.

The path of a file stays in the user's line, whatever commands do.  A container's secret changes only at its next start,
so a command may withdraw a password that the file still has.  The line then gets the rule `withdrawn=OLD,NEW,...` with
hashes: as long as a file has the old password, the new ones count in its place.  Any other content ends that.
The server that loads such content takes the new ones out of the stored rule, or the old content would bring them back.
"""

from typing import Final

from miniredis.dispatch.acl.acl_users import hash_password

#: Rules of files only.  In ACL SETUSER the first would let clients test guesses about the server's files.
PASSWORD_FILE: Final = b"password-file="
WITHDRAWN: Final = b"withdrawn="


class FiledPasswords:
    """The password files of one user.  All passwords are hashes."""

    def __init__(self) -> None:
        #: By path: the password that the file had when it was last read.
        self.present: dict[bytes, bytes] = {}
        #: All passwords that were ever read from these files.
        self.seen: set[bytes] = set()
        #: The passwords that the user's line has beside the files.
        self.fixed: set[bytes] = set()
        #: The passwords that the user has had, or that its line has withdrawn.
        self.earlier: set[bytes] = set()

    def note(self, path: bytes, hashed: bytes) -> None:
        self.present[path] = hashed
        self.seen.add(hashed)

    def resolve(self, words: list[bytes]) -> list[bytes]:
        """The rules of a line as ACL SETUSER takes them; `note` has got the line's files."""
        replacements: dict[bytes, list[bytes]] = {}
        for word in words:
            if word.startswith(WITHDRAWN):
                hashes = word[len(WITHDRAWN) :].split(b",")
                replacements[hashes[0]] = hashes[1:]
        rules: list[bytes] = []
        for word in words:
            if word.lower().startswith(PASSWORD_FILE):
                hashed = self.present[word[len(PASSWORD_FILE) :]]
                self.earlier.add(hashed)
                rules += [b"#" + each for each in replacements.get(hashed, [hashed])]
            elif not word.startswith(WITHDRAWN):
                rules.append(word)
                if word.startswith((b">", b"#")):
                    self.fixed.add(hash_password(word[1:]) if word.startswith(b">") else word[1:])
        return rules

    def without_retired(self, word: bytes) -> bytes:
        """A word of the user's line; a rule `withdrawn=` loses the new passwords that the files have since retired."""
        if not word.startswith(WITHDRAWN):
            return word
        old, *successors = word[len(WITHDRAWN) :].split(b",")
        present = self.present.values()
        return WITHDRAWN + b",".join([old, *[each for each in successors if old in present or each in present]])

    def withdrawn(self, passwords: list[bytes]) -> list[bytes]:
        """What the files still have, although the user with these passwords has lost it."""
        return sorted({each for each in self.present.values() if each in self.earlier and each not in passwords})

    def stored_rules(self, passwords: list[bytes]) -> list[bytes]:
        """The rules that stand for these passwords of the user."""
        rules = [PASSWORD_FILE + path for path in self.present]
        others = [each for each in passwords if each not in self.seen]
        withdrawn = self.withdrawn(passwords)
        is_replaced = len(withdrawn) > 0 or not any(each in self.seen for each in passwords)
        if is_replaced:
            successors = [each for each in passwords if each not in self.fixed and each not in self.present.values()]
            rules += [WITHDRAWN + b",".join([old, *successors]) for old in withdrawn]
            others = [each for each in others if each in self.fixed]
        return rules + [b"#" + each for each in others]
