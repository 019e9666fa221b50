"""Tells whether a tracer or a mock has replaced a method that a shortcut would not call."""

import sys
from functools import cache
from operator import attrgetter
from types import FunctionType, SimpleNamespace
from typing import Any, ClassVar, Final

LIBRARIES: Final = ("redis.", "valkey.")
#: Those of an object with `__slots__`, which cannot be patched.
NO_ATTRIBUTES: Final[dict[str, object]] = {}
#: A class, and names of methods with blanks between them.
type Part = tuple[Any, str]


class Originals:
    """Some methods of some classes.  Names that a version of the library lacks are left out."""

    def __init__(self, *parts: Part) -> None:
        found: dict[tuple[type, str], None] = {}
        for kind, names in parts:
            for name in [each for each in names.split() if getattr(kind, each, None)]:
                found[kind, name] = None
                # A method of our mixins hides the library's, which a test may patch.
                library = library_class(kind)
                if any(name in vars(each) for each in kind.__mro__[: kind.__mro__.index(library)]):
                    found[library, name] = None
        self._names = tuple({name for _, name in found})
        self.classes = SimpleNamespace(**{f"class{id(kind)}": kind for kind, _ in found})
        #: Reads all methods from `classes` in one call.
        self.read = attrgetter(*[f"class{id(kind)}.{name}" for kind, name in found])
        #: The methods when they were last found to be the original ones.
        self.methods: object = None

    def hold(self, *instances: object) -> bool:
        """False while one of the methods is replaced, in its class or in one of these objects."""
        methods = self.read(self.classes)
        if methods != self.methods:
            if not all(map(is_original, methods)):
                return False
            self.methods = methods
        for instance in instances:
            if not getattr(instance, "__dict__", NO_ATTRIBUTES).keys().isdisjoint(self._names):
                return False
        return True


def is_original(method: object) -> bool:
    """A wrapper can copy the name and the module of a function, but not its globals."""
    module = method.__globals__.get("__name__", "") if type(method) is FunctionType else ""
    return bool(module.startswith((*LIBRARIES, "miniredis.")))


@cache
def library_class(kind: type) -> Any:
    """The nearest base that the client library defines; the class itself if there is none."""
    return next((each for each in kind.__mro__ if each.__module__.startswith(LIBRARIES)), kind)


@cache
def originals_of(*parts: Part) -> Originals:
    return Originals(*parts)


def parts_of_parser(kind: type) -> list[Part]:
    library = library_class(kind).__module__.partition(".")[0]
    module = sys.modules.get(f"{library}._parsers.base")
    return [(kind, "read_response _read_response"), (getattr(module, "Encoder", None), "decode")]


class Call:
    """Shared by a connection, its packer and its parser, so that one check serves a whole call of a client."""

    def __init__(self) -> None:
        #: Set from that check to the end of the call.
        self.is_checked = False
        #: For client.py: all that such a call leaves out with this parser, and the number of attributes at the check.
        self.originals: Originals | None = None
        self.parser: object = None
        self.attributes = 0


class WatchedConnection:
    """Mixin for a library's connection with shortcuts.  Each has its `Originals`."""

    #: The methods that are not called while a command is sent and its reply is read.
    _exchange_methods: ClassVar[str] = ""
    encoder: Any
    _parser: Any

    def __init__(self, **options: Any) -> None:
        self._call = Call()
        super().__init__(**options)
        self._encoding: list[Part] = [
            (type(self.encoder), "encode"),
            (type(getattr(self, "_command_packer", None)), "pack"),
        ]

    def _checking_parts(self) -> list[Part]:
        """What a pool leaves out for an idle connection."""
        checks = "connect connect_check_health can_read can_read_destructive should_reconnect re_auth"
        return [(type(self), checks), (type(self._parser), "can_read can_read_destructive")]

    def _exchange_parts(self) -> list[Part]:
        return [(type(self), self._exchange_methods), *self._encoding, *parts_of_parser(type(self._parser))]
