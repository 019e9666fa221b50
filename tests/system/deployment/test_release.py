"""The commands of the release workflow, run in a copy of the checkout: a tag must give packages that install and work.

cibuildwheel needs Docker, so its two steps are run directly, with the settings that the workflow gives it.
"""

import os
import runpy
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from requirements import SETUP

ROOT = Path(__file__).resolve().parents[3]
VERSION = runpy.run_path(str(ROOT / "miniredis" / "__init__.py"))["__version__"]
JOBS = yaml.safe_load((ROOT / ".github" / "workflows" / "release.yml").read_text())["jobs"]

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(900)]


class Runner:
    """A checkout and a new environment, as a job of the workflow has them."""

    def __init__(self, folder):
        self.checkout = folder / "checkout"
        left_out = shutil.ignore_patterns(".*", "build", "dist", "*.egg-info", "__pycache__", "_build")
        shutil.copytree(ROOT, self.checkout, ignore=left_out)
        subprocess.run([sys.executable, "-m", "venv", folder / "venv"], check=True)
        self.environment = {
            **{name: value for name, value in os.environ.items() if not name.startswith(("PYTHONPATH", "MINIREDIS"))},
            "PATH": f"{folder / 'venv' / 'bin'}:{os.environ['PATH']}",
            "GITHUB_REF_NAME": f"v{VERSION}",
            "PIP_NO_COMPILE": "0",  # pip reads 0 as "compile = no", which saves half of its time
        }

    def run(self, command, **variables):
        done = subprocess.run(
            ["bash", "-e", "-c", command],
            cwd=self.checkout,
            env={**self.environment, **variables},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        assert done.returncode == 0, f"{command}\n{done.stdout[-4000:]}"
        return done.stdout


@pytest.fixture(scope="module")
def runner(tmp_path_factory):
    """After the job that builds the sdist and the pure wheel."""
    runner = Runner(tmp_path_factory.mktemp("release"))
    for step in JOBS["sdist"]["steps"]:
        if "run" in step:
            runner.run(step["run"], **step.get("env", {}))
    return runner


def test_the_first_job_builds_an_sdist_and_a_pure_wheel(runner):
    name = f"{SETUP['metadata']['name'].replace('-', '_')}-{VERSION}"
    built = sorted(path.name for path in (runner.checkout / "dist").iterdir())
    assert built == [f"{name}-py3-none-any.whl", f"{name}.tar.gz"]


def test_a_compiled_wheel_is_built_from_the_sdist_and_passes_the_workflows_test(runner):
    (settings,) = [step["env"] for step in JOBS["wheels"]["steps"] if "cibuildwheel" in step.get("uses", "")]
    assert settings["CIBW_BUILD_FRONTEND"] == "build"
    assert "CIBW_BEFORE_BUILD" not in settings
    runner.run("mkdir unpacked && tar -xzf dist/*.tar.gz -C unpacked --strip-components 1")
    for objects in (ROOT / "build").glob("temp.*/objects"):  # the same code need not be compiled twice
        shutil.copytree(objects, runner.checkout / "unpacked" / objects.relative_to(ROOT))
    variables = dict(word.split("=", 1) for word in shlex.split(settings["CIBW_ENVIRONMENT"]))
    runner.run("python -m build unpacked --wheel --outdir wheelhouse", **variables)
    runner.run("python -m pip install wheelhouse/*.whl")
    runner.run(settings["CIBW_TEST_COMMAND"].format(project=runner.checkout))
    assert "compiled" in runner.run("miniredis-server --version")
