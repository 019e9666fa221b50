"""The interface of id_maps.c."""

from miniredis.datatypes.streams.id_maps import IdMapInPython

class IdMap(IdMapInPython): ...
