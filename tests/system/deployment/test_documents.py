"""README, QUICKSTART and every page of the documentation, typed word for word by a newcomer.

Each page has an empty folder, which is HOME too, and an empty environment: PATH has the installed programs and the
system's.  A page that begins in a checkout begins in a copy of this one.  What a page needs besides the package it has
to install itself.

The page has a network of its own, so that its ports are free.  pip therefore takes packages from a folder, and models
are there already.
"""

import os
import pty
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

import reference_servers
from budget import nightly_except
from docs.blocks import PAGES, Block, blocks_of
from docs.models import MODEL_PACKAGES, downloaded_models
from docs.preparations import NOT_RUN
from docs.session import Session

from oracle.servers import die_with_parent
from system.conftest import ENVIRONMENT, ROOT
from system.environments import offline_pip
from system.networks import Networks

SYSTEM = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#: What a build leaves in a checkout, and what no newcomer has there.
LEFT_OUT = shutil.ignore_patterns("build", "dist", "_build", "reference", "*.egg-info", "__pycache__", ".*")


def to_run(path: Path) -> list[Block]:
    return [block for block in blocks_of(path) if (block.page, block.first_line) not in NOT_RUN]


RUN = [path for path in PAGES if any(block.language in ("python", "console") for block in to_run(path))]


class Newcomer(Session):
    """Types what stands there: no port is replaced, no program wrapped."""

    SECONDS = 900.0  # pip builds the package

    def __init__(self, folder: Path, network: Networks, downloads: dict[str, str]) -> None:
        self._network = network
        self._downloads = downloads
        super().__init__(folder)

    def _environment(self) -> dict[str, str]:
        return {
            "HOME": str(self.folder),
            "PATH": f"{self._programs()}:{ENVIRONMENT / 'bin'}:{SYSTEM}",
            # As terminals say them; "dumb" has no colours.
            "TERM": "dumb",
            "COLUMNS": "120",
            "MINIREDIS_COMPILE": "0",  # without the minutes of the compiler
            **self._downloads,
        }

    def _programs(self) -> Path:
        """An environment that has all of the installed one, and takes what the page installs."""
        subprocess.run([ENVIRONMENT / "bin" / "python", "-m", "venv", "--without-pip", self.bin], check=True)
        python = self.bin / "bin" / "python"
        ask = "import sysconfig; print(sysconfig.get_path('purelib'))"
        installed, own = (
            subprocess.run([each, "-c", ask], capture_output=True, text=True, check=True).stdout.strip()
            for each in (ENVIRONMENT / "bin" / "python", python)
        )
        Path(own, "installed.pth").write_text(installed + "\n")
        pip = self.bin / "bin" / "pip"
        pip.write_text(f"#!{python}\nimport sys\nfrom pip._internal.cli.main import main\nsys.exit(main())\n")
        pip.chmod(0o755)
        # The page about growing into a cluster starts Valkey.
        (self.bin / "bin" / "valkey-server").symlink_to(reference_servers.command("valkey")[0])
        return self.bin / "bin"

    def placed(self, text: str) -> str:
        return text

    def _words(self, script: str) -> list[str]:
        return [*self._network.prefix(1), *super()._words(script)]

    def _run(self, words: list[str], typed: str) -> tuple[int, str]:
        """On a terminal, for which redis-cli writes `(integer) 1`."""
        terminal, its_end = pty.openpty()
        process = subprocess.Popen(
            words,
            cwd=self.folder,
            env=self.env,
            stdin=subprocess.PIPE,
            stdout=its_end,
            stderr=its_end,
            preexec_fn=die_with_parent,
        )
        os.close(its_end)
        assert process.stdin
        process.stdin.write(typed.encode())
        process.stdin.close()
        shown = b""
        try:
            while piece := os.read(terminal, 65536):
                shown += piece
        except OSError:  # the last program has closed its end
            pass
        finally:
            os.close(terminal)
        return process.wait(self.SECONDS), shown.decode(errors="replace").replace("\r\n", "\n")


@pytest.fixture
def network() -> Iterator[Networks]:
    made = Networks(1)
    yield made
    made.remove()


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("path", nightly_except(RUN, ROOT / "README.rst"), ids=lambda path: path.name)
def test_a_page_works_as_typed(path: Path, tmp_path: Path, network: Networks) -> None:
    """CI runs the other pages from the source tree, in tests/docs."""
    if path.name == "README.rst":
        downloads = offline_pip()
    else:
        downloads = offline_pip("pytest", "redis", "valkey", *MODEL_PACKAGES) | {"HF_HOME": str(downloaded_models())}
    newcomer = Newcomer(tmp_path / "home", network, downloads)
    blocks = to_run(path)
    try:
        if any("make run" in block.text or "pip install ." in block.text for block in blocks):
            shutil.copytree(ROOT, newcomer.folder / "checkout", ignore=LEFT_OUT)
            newcomer.shown_by("cd checkout")
        newcomer.run_page(path.name, blocks)
    finally:
        newcomer.close()
