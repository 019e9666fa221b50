"""Write the exact versions that `make` and the tests install: `make pins` raises them to the newest.

`tests/constraints.txt` is for everything the Makefile installs.  Packages that build on Redis cannot all be installed
together, so the environment of each has its own file in `tests/system/clients/`; those for node share one lock file.
"""

import subprocess
import sys
from pathlib import Path

from requirements import TO_BUILD, all_requirements, supported_pythons

ROOT = Path(__file__).resolve().parent.parent
CONSTRAINTS = ROOT / "tests" / "constraints.txt"
CLIENTS = ROOT / "tests" / "system" / "clients"
#: The environment of a system test -> the packages in it.
ENVIRONMENTS = {
    "applications": ["django", "fastapi", "gunicorn", "pydocket", "uvicorn"],
    "arq": ["arq"],
    "caches": ["dogpile.cache", "cashews[redis]"],
    "celery": ["celery[redis]"],
    "channels-redis": ["channels-redis[cryptography]"],
    "django-redis": ["django-redis"],
    "dramatiq": ["dramatiq[redis]"],
    "fakeredis": ["fakeredis[lua]"],
    "fastapi": ["fastapi", "httpx", "pytest-asyncio", "redis"],
    "freezegun": ["freezegun", "time-machine", "gevent", "eventlet", "pytest-asyncio"],
    "huey": ["huey", "redis"],
    "langgraph": ["langgraph-checkpoint-redis", "langchain-redis", "langgraph"],
    "limits": ["limits[redis]"],
    "llama-index": ["llama-index-vector-stores-redis", "llama-index-storage-docstore-redis"],
    "mem0": ["mem0ai", "redis<6", "redisvl<0.6"],
    "pandas": ["pandas", "pyarrow"],
    "redis": ["redis"],
    "redis-5": ["redis<6"],
    "redis-6": ["redis<7"],
    "redis-7": ["redis<8"],
    "redis-om": ["redis-om"],
    "redisvl": ["redisvl"],
    "rq": ["rq"],
    "url-users": ["saq[redis]", "aiocache[redis]"],
    "valkey-glide": ["valkey-glide"],
    "walrus": ["walrus"],
    "web-servers": ["gunicorn", "uwsgi", "gevent"],
}
NODE = ["bullmq", "ioredis"]
#: uv prefers one version for all platforms, which would be the last one for macOS on x86-64.
NEWER_ELSEWHERE = 'cryptography>=49; sys_platform != "darwin" or platform_machine != "x86_64"'


def pin(wanted: list[str], target: Path) -> None:
    """Pin the newest versions that can be installed together on every supported Python.

    Markers show where versions differ.
    """
    head = f"# Written by `make pins`: {', '.join(wanted) if len(wanted) < 3 else 'everything that make installs'}.\n"
    command = [sys.executable, "-m", "uv", "pip", "compile", "--universal", "--python-version", supported_pythons()[0]]
    command += ["--upgrade", "--quiet", "--no-header", "--no-annotate", "-"]
    done = subprocess.run(command, input="\n".join(wanted), stdout=subprocess.PIPE, text=True, check=True, cwd=ROOT)
    target.write_text(head + done.stdout)


def pin_node() -> None:
    command = ["npm", "install", "--package-lock-only", "--omit-lockfile-registry-resolved", "--save-exact", "--silent"]
    subprocess.run([*command, *(f"{name}@latest" for name in NODE)], check=True, cwd=CLIENTS)


if __name__ == "__main__":
    pin([*all_requirements(), *TO_BUILD, NEWER_ELSEWHERE, "pip", "wheel"], CONSTRAINTS)
    for name, wanted in ENVIRONMENTS.items():
        pin(wanted, CLIENTS / f"{name}.txt")
    pin_node()
