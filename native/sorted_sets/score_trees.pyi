"""The interface of score_trees.c."""

from miniredis.datatypes.sorted_sets.score_pairs import PairsInPython

class Pairs(PairsInPython): ...
