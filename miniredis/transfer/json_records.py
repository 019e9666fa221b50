"""Reads and writes records as JSON, with the digits of each number unchanged."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from itertools import islice
from typing import Final

from miniredis.transfer.cells import Number
from miniredis.transfer.report import Findings, TransferError
from miniredis.transfer.text_file import TextFile

Record = dict[str, object]
#: The limit of JSON documents in the server.
MAX_DEPTH: Final = 128
#: NaN and Infinity are not JSON, but Python writes them for missing numbers.
_DECODER: Final = json.JSONDecoder(parse_float=Number, parse_int=Number, parse_constant=lambda name: None)
_BETWEEN_RECORDS: Final = re.compile(r"[\s,]*")


def parse_json(text: str) -> object:
    return _DECODER.decode(text)


def to_json(value: object) -> str:
    if isinstance(value, Number):
        return str(value)
    if isinstance(value, dict):
        return "{" + ",".join([f"{to_json(name)}:{to_json(each)}" for name, each in value.items()]) + "}"
    if isinstance(value, list):
        return "[" + ",".join(map(to_json, value)) + "]"
    return json.dumps(value, ensure_ascii=False)


def to_text(value: object) -> str:
    """A value for a field of a hash or a cell."""
    return str(value) if isinstance(value, str) else to_json(value)


def flattened(record: Record, path: str = "") -> Record:
    """The values that are not null, those of nested objects under names such as `address.city`."""
    flat: Record = {}
    for name, value in record.items():
        if isinstance(value, dict) and value:
            flat |= flattened(value, f"{path}{name}.")
        elif value is not None:
            flat[path + name] = value
    return flat


def _lines(file: TextFile) -> Iterator[str]:
    """Comments, and the fences of text that was copied from Markdown, become empty lines."""
    return ("\n" if line.startswith(("#", "//", "```")) else line for line in file.lines())


def _first_lines(file: TextFile) -> list[str]:
    return list(islice(filter(None, map(str.strip, _lines(file))), 2))


def is_json(file: TextFile) -> bool:
    return re.match(r'\[?\s*\{\s*["}]|\[\s*[]{]', "".join(line[:100] for line in _first_lines(file))) is not None


def json_records(file: TextFile, skipped: Findings) -> Iterator[tuple[int, Record]]:
    """The objects of JSON Lines, of one array, or that follow each other with line breaks inside, with their lines."""
    first = _first_lines(file)[0]
    is_by_line = first.startswith("{") and first.rstrip(",").endswith("}")
    for line, value in _values_of_lines(file, skipped) if is_by_line else _values_of_text("".join(_lines(file))):
        if not isinstance(value, dict):
            skipped.add("not an object", f"line {line}")
        elif _is_deeper(value, MAX_DEPTH):
            skipped.add(f"nested more than {MAX_DEPTH} levels deep", f"line {line}")
        else:
            yield line, value


def _is_deeper(value: object, levels: int) -> bool:
    children = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    return any(levels == 0 or _is_deeper(each, levels - 1) for each in children if isinstance(each, dict | list))


def _values_of_lines(file: TextFile, skipped: Findings) -> Iterator[tuple[int, object]]:
    for line, text in enumerate(_lines(file), 1):
        if text := text.strip().rstrip(","):
            try:
                yield line, parse_json(text)
            except (json.JSONDecodeError, RecursionError) as problem:
                skipped.add(f"not JSON: {getattr(problem, 'msg', 'nested too deeply')}", f"line {line}")


def _values_of_text(text: str) -> Iterator[tuple[int, object]]:
    text = text.rstrip()
    at, end = len(text) - len(text.lstrip()), len(text)
    if text.startswith("[", at):
        if not text.endswith("]"):
            raise TransferError("the array of records is not closed; is the file complete?")
        at, end = at + 1, end - 1
    line, counted = 1, 0
    while (gap := _BETWEEN_RECORDS.match(text, at, end)) and gap.end() < end:
        line, counted = line + text.count("\n", counted, gap.end()), gap.end()
        try:
            value, at = _DECODER.raw_decode(text, gap.end())
        except json.JSONDecodeError as problem:
            raise TransferError(f"line {problem.lineno} is not JSON: {problem.msg}") from None
        except RecursionError:
            raise TransferError(f"the record in line {line} is nested too deeply") from None
        yield line, value
