"""Deployment files: systemd units, Dockerfile, compose files, log rotation, and the project's workflows.

tests/system runs systemd's own check of the units and the steps of the Dockerfile.
"""

import json
import os
import re
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from miniredis import __version__
from miniredis.config.arguments import parse_arguments
from miniredis.config.config import Config
from miniredis.config.reader import read_lines
from requirements import SETUP, supported_pythons

ROOT = Path(__file__).resolve().parent.parent
DEPLOY = ROOT / "deploy"
SERVICES = sorted(DEPLOY.glob("*.service"))
COMPOSE = sorted(DEPLOY.glob("compose-*.yaml"))
WORKFLOWS = sorted((ROOT / ".github" / "workflows").glob("*.yml"))

#: Restrictions for a service that only listens and keeps files in a folder of its own.
HARDENED = {
    "NoNewPrivileges": "yes",
    "CapabilityBoundingSet": "",
    "LockPersonality": "yes",
    "MemoryDenyWriteExecute": "yes",
    "PrivateDevices": "yes",
    "PrivateTmp": "yes",
    "ProtectClock": "yes",
    "ProtectControlGroups": "yes",
    "ProtectHome": "yes",
    "ProtectKernelLogs": "yes",
    "ProtectKernelModules": "yes",
    "ProtectKernelTunables": "yes",
    "ProtectSystem": "strict",
    "RestrictNamespaces": "yes",
    "RestrictRealtime": "yes",
    "RestrictSUIDSGID": "yes",
    "RestrictAddressFamilies": "AF_INET AF_INET6 AF_UNIX",
    "SystemCallArchitectures": "native",
}


def unit(path: Path) -> dict[str, dict[str, list[str]]]:
    """Section -> key -> all values of the key."""
    sections: dict[str, dict[str, list[str]]] = {}
    for line in path.read_text().splitlines():
        if line.startswith("["):
            section = sections.setdefault(line.strip("[]"), {})
        elif line and not line.startswith("#"):
            name, _, value = line.partition("=")
            section.setdefault(name, []).append(value)
    return sections


# -- systemd


@pytest.mark.parametrize("path", SERVICES, ids=lambda path: path.name)
def test_services_notify_systemd_and_have_a_watchdog(path: Path) -> None:
    service = unit(path)["Service"]
    assert service["Type"] == ["notify"]
    assert int(service["WatchdogSec"][0]) > 0
    assert service["ExecReload"] == ["/bin/kill -HUP $MAINPID"]
    assert service["Restart"] == ["on-failure"]


@pytest.mark.parametrize("path", SERVICES, ids=lambda path: path.name)
def test_services_run_with_restricted_permissions(path: Path) -> None:
    service = unit(path)["Service"]
    assert {name: service.get(name, [None])[0] for name in HARDENED} == HARDENED
    assert service["DynamicUser"] == ["yes"]
    assert (service["StateDirectoryMode"], service["UMask"]) == (["0700"], ["0077"])
    assert service["SystemCallFilter"][0] == "@system-service"


@pytest.mark.parametrize("path", SERVICES, ids=lambda path: path.name)
def test_services_start_an_installed_program_with_valid_options(path: Path) -> None:
    program, *words = unit(path)["Service"]["ExecStart"][0].split()
    assert Path(program).name in console_scripts()
    asked = parse_arguments(words, program.endswith("sentinel"))
    config = asked.configuration(b"", b"", lambda pattern: [], lambda folder: None)
    assert config.text("supervised") == b"systemd"
    assert not config.flag("daemonize")


def test_the_server_service_can_read_meminfo() -> None:
    service = unit(DEPLOY / "miniredis.service")["Service"]
    assert "ProcSubset" not in service, "it hides /proc/meminfo, which is read before each snapshot"


def test_the_socket_unit_passes_sockets_with_the_expected_name() -> None:
    listening = unit(DEPLOY / "miniredis.socket")["Socket"]
    assert listening["FileDescriptorName"] == ["redis"]
    assert all(address.endswith(":6379") for address in listening["ListenStream"])


def console_scripts() -> set[str]:
    return {
        line.split("=")[0].strip() for line in SETUP["options.entry_points"]["console_scripts"].strip().splitlines()
    }


def test_logrotate_sends_sigusr1_to_each_service() -> None:
    text = (DEPLOY / "logrotate").read_text()
    assert "--signal=USR1" in text
    assert "nocreate" in text
    assert text.count("{") == text.count("}") == 1
    assert set(re.findall(r"[\w-]+\.service", text)) == {path.name for path in SERVICES}


# -- Docker


def docker_steps() -> list[tuple[str, str]]:
    """(INSTRUCTION, words), continued lines joined."""
    text = re.sub(r"(?m)^#.*\n", "", (ROOT / "Dockerfile").read_text()).replace("\\\n", " ")
    return [(line.split(None, 1)[0], line.split(None, 1)[1].strip()) for line in text.splitlines() if line.strip()]


def test_the_dockerfile_follows_common_practice() -> None:
    steps = docker_steps()
    by_name: dict[str, list[str]] = {}
    for name, words in steps:
        by_name.setdefault(name, []).append(words)
    assert "ADD" not in by_name
    for image in by_name["FROM"]:
        tag = image.split()[0].partition(":")[2]
        assert tag and tag != "latest", image
    for words in by_name["RUN"]:
        if "apt-get install" in words:
            assert "--no-install-recommends" in words
            assert "rm -rf /var/lib/apt/lists" in words
        if "pip " in words:
            assert "--no-cache-dir" in words
        assert "sudo" not in words
    for name in ("CMD", "ENTRYPOINT"):
        (words,) = by_name[name]
        assert isinstance(json.loads(words), list), "the exec form passes signals on"
    assert by_name["USER"] == ["miniredis"]
    assert all(path.startswith("/") for path in by_name["WORKDIR"])
    assert by_name["STOPSIGNAL"] == ["SIGTERM"]
    (check,) = by_name["HEALTHCHECK"]
    assert "import socket" in json.loads(check.partition("CMD")[2])[2]
    assert steps.index(("USER", "miniredis")) > max(at for at, (name, _) in enumerate(steps) if name == "RUN")


def test_files_copied_by_the_dockerfile_exist() -> None:
    for name, words in docker_steps():
        if name == "COPY" and not words.startswith("--from"):
            *sources, _ = words.split()
            assert all((ROOT / source).exists() for source in sources), words


def test_the_dockerfile_starts_an_installed_program() -> None:
    steps = dict(docker_steps())
    (script,) = json.loads(steps["ENTRYPOINT"])
    assert ("COPY", f"deploy/{script} /usr/local/bin/") in docker_steps()
    assert os.access(DEPLOY / script, os.X_OK)
    assert json.loads(steps["CMD"])[0] in console_scripts()


@pytest.mark.parametrize(
    ("given", "started"),
    [
        (["miniredis-server"], []),
        (["--requirepass", "two words"], ["--requirepass", "two words"]),
        (["redis-server", "--save", ""], ["--save", ""]),
        (["plain.conf", "--port", "7"], ["plain.conf", "--port", "7"]),
        (["miniredis-server", "plain.conf"], ["plain.conf"]),
        (["--version"], ["--version"]),
        (["valkey-server", "", "--port", "7"], ["--port", "7"]),
        (["-", "--port", "7"], ["-", "--port", "7"]),
    ],
)
def test_arguments_of_the_image_are_passed_to_the_server(tmp_path: Path, given: list[str], started: list[str]) -> None:
    server = tmp_path / "miniredis-server"
    server.write_text('#!/bin/sh\nfor word; do printf "%s\\n" "$word"; done\n')
    server.chmod(0o755)
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    command = ["sh", str(DEPLOY / "docker-entrypoint.sh"), *given]
    done = subprocess.run(command, env=environment, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout == "".join(f"{word}\n" for word in started)


@pytest.mark.parametrize("name", ["redis-server", "redis-sentinel", "valkey-server", "valkey-sentinel"])
def test_the_image_has_the_names_of_the_programs_of_redis(tmp_path: Path, name: str) -> None:
    assert name in dict(docker_steps())["RUN"].replace(";", " ").split()
    (tmp_path / name).symlink_to(DEPLOY / "docker-entrypoint.sh")
    ours = tmp_path / f"miniredis-{name.partition('-')[2]}"
    ours.write_text('#!/bin/sh\necho "$1"\n')
    ours.chmod(0o755)
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    assert subprocess.check_output(["sh", "-c", f"{name} my.conf"], env=environment, cwd=tmp_path) == b"my.conf\n"


def test_another_program_can_be_run_in_the_image() -> None:
    command = ["sh", str(DEPLOY / "docker-entrypoint.sh"), "echo", "miniredis-server"]
    assert subprocess.run(command, capture_output=True, text=True, check=True).stdout == "miniredis-server\n"


@pytest.mark.parametrize("path", COMPOSE, ids=lambda path: path.name)
def test_compose_files_refer_to_defined_volumes_networks_and_services(path: Path) -> None:
    project = yaml.safe_load(path.read_text())
    for name, service in project["services"].items():
        assert service.get("image"), name
        for mount in service.get("volumes", []):
            assert mount.partition(":")[0] in project["volumes"], name
        for network in service.get("networks", []):
            assert network in project["networks"], name
        for other in service.get("depends_on", {}):
            assert other in project["services"], name
        build = service.get("build")
        assert build is None or (path.parent / build["context"] / "Dockerfile").exists()


@pytest.mark.parametrize("path", COMPOSE, ids=lambda path: path.name)
def test_compose_files_use_valid_server_options(path: Path) -> None:
    for service in yaml.safe_load(path.read_text())["services"].values():
        if service["image"] == "miniredis" and "entrypoint" not in service:
            asked = parse_arguments([str(word) for word in service.get("command", [])])
            asked.configuration(b"", b"", lambda pattern: [], lambda folder: None)


@pytest.mark.parametrize("path", COMPOSE, ids=lambda path: path.name)
def test_compose_files_build_the_image_once_and_never_pull_it(path: Path) -> None:
    ours = [each for each in yaml.safe_load(path.read_text())["services"].values() if each["image"] == "miniredis"]
    others = 1 if path.name == "compose-password.yaml" else 5
    assert [("build" in each, each["pull_policy"]) for each in ours] == [(True, "build")] + [(False, "never")] * others


def test_password_files_of_a_compose_file_are_secrets_of_their_services() -> None:
    project = yaml.safe_load((DEPLOY / "compose-password.yaml").read_text())
    for service in project["services"].values():
        paths = {line.words[0].decode() for line in parse_arguments(service["command"]).lines if "-file" in line.name}
        assert paths == {f"/run/secrets/{name}" for name in service["secrets"] if name in project["secrets"]} != set()


@pytest.mark.parametrize("name", ["primary", "replica-1", "sentinel-1"])
def test_each_service_of_the_sentinel_example_has_the_password(tmp_path: Path, name: str) -> None:
    service = yaml.safe_load((DEPLOY / "compose-sentinel.yaml").read_text())["services"][name]
    *shell, script = service["entrypoint"]
    # Compose makes one dollar sign of two.  The file is printed instead of being served.
    script = re.sub(r"exec \S+", "cat", script.replace("$$", "$").replace("/data", str(tmp_path)))
    text = subprocess.check_output([*shell, script], env={**os.environ, **service.get("environment", {})})
    config = Config(sentinel=name.startswith("sentinel"))
    config.load(read_lines(text))
    secret = b"/run/secrets/" + service["secrets"][0].encode()
    assert config.flag("protected-mode") and config.text("requirepass-file") == secret
    if config.sentinel:
        assert [b"auth-pass-file", b"mymaster", secret] in config.lines("sentinel")
    else:
        assert config.text("masterauth-file") == secret
        assert config.render("replicaof") == (b"" if name == "primary" else b"primary 6379")


def test_compose_files_have_six_cluster_nodes_and_three_sentinels() -> None:
    cluster = yaml.safe_load((DEPLOY / "compose-cluster.yaml").read_text())["services"]
    addresses = [
        service["networks"]["cluster"]["ipv4_address"] for name, service in cluster.items() if name != "create"
    ]
    assert len(set(addresses)) == 6
    assert all(address in cluster["create"]["command"][2] for address in addresses)
    watched = yaml.safe_load((DEPLOY / "compose-sentinel.yaml").read_text())["services"]
    sentinels = [service for name, service in watched.items() if name.startswith("sentinel")]
    assert len(sentinels) == 3
    for service, config in ((sentinels[0], Config(sentinel=True)), (watched["replica-1"], Config())):
        for line in service["entrypoint"][2].split("<<END\n")[1].split("END\n")[0].splitlines():
            assert config.find(line.split()[0]), line


# -- workflows


@pytest.mark.parametrize("path", WORKFLOWS, ids=lambda path: path.name)
def test_workflows_are_well_formed(path: Path) -> None:
    workflow: dict[Any, Any] = yaml.safe_load(path.read_text())
    # YAML 1.1 reads the word `on` as true.
    assert workflow.get("on") or workflow.get(True)
    assert workflow["permissions"] == {"contents": "read"}, "jobs that need more say so themselves"
    for name, job in workflow["jobs"].items():
        assert job["runs-on"], name
        assert 0 < job["timeout-minutes"] <= 120, name
        for needed in [job["needs"]] if isinstance(job.get("needs"), str) else job.get("needs", []):
            assert needed in workflow["jobs"], name
        for step in job["steps"]:
            assert ("uses" in step) != ("run" in step), (name, step)
            if "uses" in step:
                assert re.fullmatch(r"[\w.-]+/[\w./-]+@(v\d[\w.]*|release/v1|[0-9a-f]{40})", step["uses"]), step["uses"]


@pytest.mark.parametrize("path", WORKFLOWS, ids=lambda path: path.name)
def test_workflows_call_existing_make_targets(path: Path) -> None:
    targets = set(re.findall(r"^([a-z-]+):", (ROOT / "Makefile").read_text(), re.MULTILINE))
    for job in yaml.safe_load(path.read_text())["jobs"].values():
        for step in job["steps"]:
            for target in re.findall(r"\bmake ([a-z-]+)", step.get("run", "")):
                assert target in targets


def test_ci_tests_every_python_compiled_and_pure_on_both_systems() -> None:
    matrix = yaml.safe_load((ROOT / ".github/workflows/ci.yml").read_text())["jobs"]["builds"]["strategy"]["matrix"]
    assert set(matrix["python"]) == set(supported_pythons())
    assert set(matrix["compile"]) == {"0", "1"}
    assert {each.split("-")[0] for each in matrix["os"]} == {"ubuntu", "macos"}


def test_releases_are_published_without_a_stored_secret() -> None:
    workflow = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())
    publish = workflow["jobs"]["publish"]
    assert publish["permissions"] == {"id-token": "write"}
    assert publish["environment"]
    assert any(step.get("uses", "").startswith("pypa/gh-action-pypi-publish@") for step in publish["steps"])
    assert "secrets." not in (ROOT / ".github/workflows/release.yml").read_text()
    assert set(publish["needs"]) == {"sdist", "wheels"}


def test_the_package_version_is_defined_in_one_place() -> None:
    assert SETUP["metadata"]["version"] == "attr: miniredis.__version__"
    version = re.search('__version__ = "([^"]+)"', (ROOT / "miniredis/__init__.py").read_text())
    assert version
    assert version[1] not in (ROOT / "pyproject.toml").read_text()


def test_the_manual_lists_this_release() -> None:
    listed = re.findall(r"^(\d+\.\d+\.\d+) +\d+\b", (ROOT / "docs/upgrading.rst").read_text(), re.MULTILINE)
    assert listed[-1] == __version__


def test_only_setup_cfg_has_the_name_of_the_distribution() -> None:
    """The name on PyPI may have to differ from that of the package."""
    uses = r"(pip|uv tool|pipx) install '?miniredis|miniredis\[[a-z]+\]|pypi.org/p[a-z]*/miniredis|version\(.miniredis"
    found = subprocess.run(["git", "grep", "-nE", uses, "--", ":!tests/released"], cwd=ROOT, capture_output=True)
    assert (found.returncode, found.stdout) == (1, b"")


def test_the_changelog_has_each_release() -> None:
    listed = re.findall(r"^(\d+\.\d+\.\d+) +\d+\b", (ROOT / "docs/upgrading.rst").read_text(), re.MULTILINE)
    assert re.findall(r"^(.+)\n-+$", (ROOT / "CHANGELOG.rst").read_text(), re.MULTILINE) == listed[::-1]
