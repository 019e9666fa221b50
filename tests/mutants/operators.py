"""The kinds of change that make a mutant or a plant.  Most are Cosmic Ray's."""

import re

import parso
from cosmic_ray.operators.operator import Operator
from cosmic_ray.operators.provider import OperatorProvider

#: Of the replacements of one operator by every other, only the likely mistakes: most of the rest are type errors.
OPERATORS = re.compile(
    r"AddNot|Replace(True|False|And|Or|Break|Continue)With.*|NumberReplacer|ZeroIterationForLoop|.*_Delete_(Not|USub)"
    r"|.*_(Add_Sub|Sub_Add|Sub_BitAnd|Mul_FloorDiv|FloorDiv_Mul|BitAnd_BitOr|BitOr_BitAnd|LShift_RShift|RShift_LShift)"
    r"|.*_(Eq_NotEq|NotEq_Eq|Is_IsNot|IsNot_Is|Lt_LtE|LtE_Lt|Gt_GtE|GtE_Gt|Lt_Gt|Gt_Lt|LtE_GtE|GtE_LtE)"
)


class DropCheck(Operator):
    """Makes the condition of an `if` false, as if the check had been forgotten."""

    def mutation_positions(self, node):
        if node.type == "if_stmt":
            yield node.children[1].start_pos, node.children[1].end_pos

    def mutate(self, node, index):
        node.children[1] = parso.parse(" False")
        return node

    @classmethod
    def examples(cls):
        return ()


class DropStatement(Operator):
    """Leaves out a call, or an assignment to an attribute or an item, as if that step had been forgotten."""

    def mutation_positions(self, node):
        first = node.children[0] if node.type == "simple_stmt" else None
        if first and "atom_expr" in (first.type, first.type == "expr_stmt" and first.children[0].type):
            yield first.start_pos, first.end_pos

    def mutate(self, node, index):
        node.children[0] = parso.parse(node.get_first_leaf().prefix + "pass")
        return node

    @classmethod
    def examples(cls):
        return ()


def likely_mistakes() -> list[Operator]:
    provider = OperatorProvider()
    return [provider[name]() for name in provider if OPERATORS.fullmatch(name)]
