"""The static files of the console, read once at the start; no other file can be requested."""

import hashlib
import html
from pathlib import Path
from typing import Final

FOLDER: Final = Path(__file__).parent / "static"
TYPES: Final = {
    ".css": "text/css; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".svg": "image/svg+xml",
    ".html": "text/html; charset=utf-8",
}


class Asset:
    """One static file."""

    def __init__(self, path: Path) -> None:
        self.data = path.read_bytes()
        self.content_type = TYPES[path.suffix]
        self.etag = '"' + hashlib.sha256(self.data).hexdigest()[:20] + '"'


class Assets:
    """All static files by name.  Pages (.html) are templates, which are served under paths of their own."""

    def __init__(self) -> None:
        paths = (path for path in sorted(FOLDER.rglob("*")) if path.suffix in TYPES)
        self.files = {path.relative_to(FOLDER).as_posix(): Asset(path) for path in paths}

    def find(self, name: str) -> Asset | None:
        return None if name.endswith(".html") else self.files.get(name)

    def page(self, name: str, **values: str) -> bytes:
        """A page in which each `{{name}}` is replaced by its value, escaped for HTML."""
        text = self.files[name].data.decode()
        for key, value in values.items():
            text = text.replace("{{" + key + "}}", html.escape(value))
        return text.encode()
