"""setup.cfg lists everything that `pip install .` must install, and nothing else."""

import ast
import sys
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name
from setuptools import find_namespace_packages

from requirements import SETUP, TO_BUILD, all_requirements, requirements
from syntax_trees import nodes_of, tree_of

ROOT = Path(__file__).resolve().parent.parent

#: The import names of requirements, where they differ.
IMPORTED_AS = {
    "Twisted": {"twisted", "zope", "wsproto"},
    "pyOpenSSL": {"OpenSSL"},
    "service-identity": {"service_identity"},
    "prometheus_client": {"prometheus_client"},
    "PyStemmer": {"Stemmer"},
}
#: Requirements that our code does not import, with the reason.
NEVER_IMPORTED = {
    "service-identity": "Twisted checks host names with it",
    "pyOpenSSL": "Twisted's TLS stands on it",
    "mypy_extensions": "compiled modules may ask for its types",
}
#: Libraries that are used only if they are installed.
OPTIONAL = {
    "celery": "it is taught the URLs of databases, in applications that have it",
    "kombu": "the part of Celery that reads the URL of a broker",
    "pytest": "it loads our plugin, never the other way round",
    "uwsgidecorators": "a part of uWSGI, which is imported only in its processes",
    "valkey": "for FakeValkey: whoever asks for it has the library",
}


def imported_from_elsewhere() -> set[str]:
    """Top-level names of the libraries that the package imports."""
    found = set()
    for path in (ROOT / "miniredis").rglob("*.py"):
        for node in nodes_of(tree_of(path)):
            if isinstance(node, ast.Import):
                found |= {alias.name.split(".")[0] for alias in node.names}
            elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
                found.add(node.module.split(".")[0])
            elif isinstance(node, ast.Call) and getattr(node.func, "id", "") == "import_module":
                found |= {str(name.value).split(".")[0] for name in node.args if isinstance(name, ast.Constant)}
    return found - set(sys.stdlib_module_names) - {"miniredis", "_typeshed"} - set(OPTIONAL)


def test_the_packages_are_ours_and_the_plugin_of_twisted() -> None:
    patterns = {name: text.split(", ") for name, text in SETUP["options.packages.find"].items()}
    found = [ROOT / name.replace(".", "/") for name in find_namespace_packages(ROOT, **patterns)]
    # A deleted package leaves its folder of cached code behind.
    with_code = {folder for folder in found if any(folder.glob("*.py"))}
    assert with_code == {path.parent for top in ("miniredis", "twisted") for path in (ROOT / top).rglob("*.py")}
    assert not [*(ROOT / "twisted").rglob("__init__.py")]


def test_every_data_file_is_in_the_package() -> None:
    patterns = SETUP["options.package_data"]
    shipped = {
        path
        for package, globs in patterns.items()
        for pattern in globs.replace(",", "\n").split()
        for path in (ROOT / package.replace(".", "/")).glob(pattern)
    }
    skipped = {".py", ".pyc", ".so"}
    there = {path for path in (ROOT / "miniredis").rglob("*") if path.is_file() and path.suffix not in skipped}
    assert there - shipped == set()


def test_requirements_equal_the_imported_libraries() -> None:
    required = [Requirement(line).name for line in requirements([])]
    imports = {name: IMPORTED_AS.get(name, {name.replace("-", "_")}) for name in required}
    imported = imported_from_elsewhere()
    assert imported - set().union(*imports.values()) == set(), "imported, not required"
    unused = [name for name in required if not imports[name] & imported and name not in NEVER_IMPORTED]
    assert unused == [], "required, not imported"


def test_every_requirement_is_pinned_for_tests() -> None:
    """`make pins` writes these versions, which setup.cfg must allow."""
    pins: dict[str, list[str]] = {}
    for line in (ROOT / "tests" / "constraints.txt").read_text().splitlines():
        if not line.startswith("#"):
            name, _, version = line.partition(";")[0].strip().partition("==")
            pins.setdefault(name, []).append(version)
    wanted = map(Requirement, [*all_requirements(), *TO_BUILD])
    wrong = [
        str(each)
        for each in wanted
        # A requirement with a marker is only about some of the pins.
        if not (any if each.marker else all)(
            map(each.specifier.contains, pins.get(canonicalize_name(each.name), ["0"]))
        )
    ]
    assert wrong == []


def test_every_requirement_has_a_minimum_version() -> None:
    assert [line for line in all_requirements() if ">=" not in line] == []
