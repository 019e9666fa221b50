"""Notices that the server's copy of miniredis was removed: it imports much of its code only at the first use."""

import os
import sys
from collections.abc import Callable

from miniredis.embedded.channel import ROOT


def has_package(root: str) -> bool:
    return bool(root) and os.path.isfile(os.path.join(root, "miniredis", "__init__.py"))


class InstallWatch:
    """The last of the import hooks, which is asked only for modules that no other has found.

    `on_lack` is called, in any thread, when `lacks_code` becomes true.
    """

    def __init__(self, on_lack: Callable[[], object]) -> None:
        self._on_lack = on_lack
        #: Whether an import has failed since the package was removed.
        self.lacks_code = False
        if has_package(ROOT):  # else it is in an archive
            sys.meta_path.append(self)

    def find_spec(self, fullname: str, path: object, target: object = None) -> None:
        if not self.lacks_code and not has_package(ROOT):
            self.lacks_code = True
            self._on_lack()
