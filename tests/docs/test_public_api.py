"""Examples and pages import only the public API."""

import ast

from docs.blocks import PAGES, ROOT, blocks_of
from miniredis.public import PUBLIC_MODULES

#: Its recipe is for a command of the server itself.
FOR_CONTRIBUTORS = "development.rst"


def internal_imports(program):
    public = {module.name: module.names() for module in PUBLIC_MODULES}
    found = []
    for node in ast.walk(compile(program, "", "exec", ast.PyCF_ONLY_AST | ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)):
        if isinstance(node, ast.Import):
            found += [each.name for each in node.names if each.name not in public]
        elif isinstance(node, ast.ImportFrom):
            names = [each.name for each in node.names if each.name not in public.get(node.module, [])]
            found += [f"{node.module}.{name}" for name in names]
    return [name for name in found if name.startswith("miniredis.") and name not in public]


def test_an_internal_import_is_found():
    program = "import miniredis.resp, os; from miniredis import open, REDIS; from miniredis.client.client import Client"
    assert internal_imports(program) == ["miniredis.resp", "miniredis.REDIS", "miniredis.client.client.Client"]


def test_examples_and_pages_import_only_the_public_api():
    programs = {str(path): path.read_text() for path in (ROOT / "examples").rglob("*.py")}
    blocks = [block for page in PAGES if page.name != FOR_CONTRIBUTORS for block in blocks_of(page)]
    programs |= {str(block): block.text for block in blocks if block.language == "python"}
    assert {place: names for place, program in programs.items() if (names := internal_imports(program))} == {}
