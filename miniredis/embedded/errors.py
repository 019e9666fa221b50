"""The exception of `miniredis.open`."""


class OpenError(Exception):
    """A database cannot be opened; the text names its folder and the cause."""

    def __init__(self, path: str, cause: str) -> None:
        super().__init__(path, cause)
        self.path = path
        self.cause = cause

    def __str__(self) -> str:
        return f"cannot open {self.path}: {self.cause}"


def cause_of(problem: OSError) -> str:
    """The system's text for an error, with the file if it names one."""
    text = problem.strerror or str(problem)
    return f"{text}: {problem.filename}" if problem.filename else text
