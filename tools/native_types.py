"""A plugin for mypy: the type of `from_native(module, name, twin)` is that of the name in the C stub, or of the twin.

So mypy checks both against the declared type of the result.  No annotation can say that: it depends on two strings.
"""

import re
from collections.abc import Callable
from pathlib import Path

from mypy.build import PRI_MED
from mypy.nodes import GDEF, MypyFile, NameExpr, StrExpr
from mypy.plugin import FunctionContext, Plugin
from mypy.types import Type, UnionType

ROOT = Path(__file__).resolve().parents[1]
STUBS = {path.stem: f"native.{path.parent.name}.{path.stem}" for path in ROOT.glob("native/*/*.pyi")}


class NativeTypes(Plugin):
    def get_additional_deps(self, file: MypyFile) -> list[tuple[int, str, int]]:
        """A module depends on the stubs that it names."""
        if not file.fullname.startswith("miniredis.") or not file.path.endswith(".py"):
            return []
        named = re.findall(r'from_native\(\s*"(\w+)"', Path(file.path).read_text("utf-8"))
        return [(PRI_MED, STUBS[module], -1) for module in sorted(STUBS.keys() & named)]

    def get_function_hook(self, fullname: str) -> Callable[[FunctionContext], Type] | None:
        return self._result if fullname == "miniredis.native.from_native" else None

    def _result(self, call: FunctionContext) -> Type:
        match call.args:
            case [[StrExpr(value=module)], [StrExpr(value=name)], [_]] if module in STUBS:
                found = self.lookup_fully_qualified(f"{STUBS[module]}.{name}")
                if found is not None:
                    in_c = NameExpr(name)
                    in_c.node, in_c.kind = found.node, GDEF
                    return UnionType.make_union([call.api.get_expression_type(in_c), call.arg_types[2][0]])
        call.api.fail("from_native needs the literal names of a C stub and of something in it", call.context)
        return call.default_return_type


def plugin(version: str) -> type[Plugin]:
    return NativeTypes
