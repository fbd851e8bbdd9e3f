"""Validates decoded JSON against a type annotation, and builds the value that the annotation describes."""

from __future__ import annotations

import dataclasses
import json
import logging
import sys
from collections import abc, deque
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import partial
from pathlib import Path, PurePath
from typing import Any, Callable, Literal, get_args, get_origin, get_type_hints
from uuid import UUID

from . import models
from .errors import Reject
from .reports import encode
from .round_trip import UNIONS, Change, union_members, worst_change

log = logging.getLogger("fairlead_client")

MAX_ISSUES = 10  # of a pydantic model, in one error

Reader = Callable[[Any, str], Any]
"""Takes decoded JSON and the path of its field, such as ``.pages.0``. Returns the typed value, or raises a ValueError with the path."""


class Schema:
    """A type as JSON. Creating a schema raises a TypeError if the type is not supported."""

    def __init__(self, annotation: Any) -> None:
        self._read = _reader(annotation, {})
        self._members = union_members(annotation)

    def read(self, value: Any) -> Any:
        """Return decoded JSON as the type, or raise a ValueError that names the field."""
        return self._read(value, "")

    def write(self, value: Any) -> str:
        """Return a payload as JSON, or raise a ValueError that names the field that is invalid or would be lost."""
        text, change = self._write(value)
        if change and change.is_loss:
            raise _invalid(change.path, change.problem)
        return text

    def write_result(self, value: Any, name: str, *, reject_loss: bool = False) -> str:
        """Return the result of finished work as JSON, or raise a ValueError if it is invalid. A change is only logged, under ``name``.

        With ``reject_loss``, a loss raises :class:`Reject` instead. A handler must not go on with it, and a retry would repeat the work.
        """
        text, change = self._write(value)
        if change and change.is_loss and reject_loss:
            raise Reject(f"{name} does not read back as it was: {_invalid(change.path, change.problem)}")
        if change:
            log.warning("%s is stored, but does not read back as it was: %s", name, _invalid(change.path, change.problem))
        return text

    def _write(self, value: Any) -> tuple[str, Change | None]:
        text = _json_of(value)
        arrived = self.read(json.loads(text))
        try:
            return text, worst_change(value, arrived, self._members, _json_of, lambda other: self.read(json.loads(other)))
        except Exception:  # a comparison runs the application's code, and its failure shows no loss
            return text, None


def _json_of(value: Any) -> str:
    return encode("it", value, sys.maxsize, bytes_as_text=False, by_alias=True)


def _whole(number: float) -> int:
    if number != int(number):
        raise ValueError("it has a fraction")
    return int(number)


# For each simple type, the types of JSON that can stand for it, and the conversion.
_SCALARS: dict[Any, tuple[tuple[type, ...], Callable[[Any], Any]]] = {
    type(None): ((type(None),), lambda _: None),
    bool: ((bool,), bool),
    int: ((int, float), _whole),
    float: ((int, float), float),
    str: ((str,), str),
    Decimal: ((str, int, float), lambda number: Decimal(str(number))),
    UUID: ((str,), UUID),
    Path: ((str,), Path),
    PurePath: ((str,), PurePath),
    date: ((str,), date.fromisoformat),
    datetime: ((str,), datetime.fromisoformat),
    time: ((str,), time.fromisoformat),
    timedelta: ((int, float), lambda seconds: timedelta(seconds=seconds)),
}
_COLLECTIONS: dict[Any, type] = {list: list, tuple: tuple, set: set, frozenset: frozenset, deque: deque, abc.Sequence: list, abc.Set: set}
_JSON_NAMES = {type(None): "null", bool: "a boolean", int: "a number", float: "a number", str: "a string", list: "an array", dict: "an object"}


def _reader(annotation: Any, records: dict[Any, Reader]) -> Reader:
    """Return the reader of a type. ``records`` has the classes that were already seen, so that a class can contain itself."""
    origin: Any = type(None) if annotation is None else get_origin(annotation) or annotation
    args = get_args(annotation)
    if origin in (Any, object):
        return lambda value, _: value
    if origin is Literal:
        return partial(_read_choice, args)
    if origin in UNIONS:
        return partial(_read_union, {arg: _reader(arg, records) for arg in args})
    if hasattr(origin, "__supertype__"):  # NewType
        return _reader(origin.__supertype__, records)
    if isinstance(origin, type):
        if models.is_model(annotation):
            return partial(_read_model, models.validator(annotation))
        if origin in _SCALARS:
            return partial(_read_scalar, origin)
        if issubclass(origin, Enum):
            return partial(_read_choice, tuple(origin))
        if origin is tuple and args and args[-1] is not ...:
            return partial(_read_tuple, [_reader(arg, records) for arg in args])
        if origin in _COLLECTIONS:
            return partial(_read_collection, _COLLECTIONS[origin], _reader(args[0] if args else Any, records))
        if origin in (dict, abc.Mapping):
            key, item = args or (Any, Any)
            return partial(_read_mapping, _reader(key, records), _reader(item, records))
        if dataclasses.is_dataclass(origin):
            return records.get(origin) or _dataclass_reader(origin, records)
    raise TypeError(f"{annotation!r} is not a supported type: use a dataclass, a pydantic 2 model, or a type such as str or list[int]")


def _dataclass_reader(cls: Any, records: dict[Any, Reader]) -> Reader:
    readers: dict[str, Reader] = {}
    records[cls] = partial(_read_dataclass, cls, readers)
    try:
        annotations = get_type_hints(cls)
    except NameError as problem:
        raise TypeError(f"the annotations of {cls.__name__} cannot be resolved: {problem}; define that type first, at module level") from None
    for field in dataclasses.fields(cls):
        try:
            readers[field.name] = _reader(annotations[field.name], records)
        except TypeError as problem:
            raise TypeError(f"{cls.__name__}.{field.name}: {problem}") from None
    return records[cls]


def _invalid(path: str, problem: object) -> ValueError:
    return ValueError(f"{path[1:]}: {problem}" if path else str(problem))


def _expect(accepted: tuple[type, ...], value: Any, path: str) -> None:
    if type(value) not in accepted:  # isinstance would take True for a number
        raise _invalid(path, f"expected {_JSON_NAMES[accepted[0]]}, got {_JSON_NAMES.get(type(value), type(value).__name__)}")


def _read_scalar(cls: type, value: Any, path: str) -> Any:
    accepted, convert = _SCALARS[cls]
    _expect(accepted, value, path)
    try:
        return convert(value)
    except (ValueError, ArithmeticError):
        raise _invalid(path, f"not a valid {cls.__name__}") from None


def _read_choice(choices: tuple[Any, ...], value: Any, path: str) -> Any:
    allowed = [choice.value if isinstance(choice, Enum) else choice for choice in choices]
    for choice, plain in zip(choices, allowed, strict=True):
        if plain == value and isinstance(plain, bool) == isinstance(value, bool):
            return choice
    raise _invalid(path, f"expected one of {allowed}")


def _read_union(readers: dict[Any, Reader], value: Any, path: str) -> Any:
    if type(value) in readers:
        return value
    matches, problems = [], []
    for read in readers.values():
        try:
            matches.append(read(value, path))
        except ValueError as problem:
            problems.append(str(problem))
    if not matches:
        raise ValueError("; or ".join(problems))
    # Unknown fields are ignored, so several classes can match. The first one that keeps the most fields wins.
    return max(matches, key=lambda match: sum(hasattr(match, name) for name in value)) if isinstance(value, dict) else matches[0]


def _read_tuple(readers: list[Reader], value: Any, path: str) -> Any:
    _expect((list,), value, path)
    if len(value) != len(readers):
        raise _invalid(path, f"expected {len(readers)} items, got {len(value)}")
    return tuple(read(value[index], f"{path}.{index}") for index, read in enumerate(readers))


def _read_collection(cls: type, read: Reader, value: Any, path: str) -> Any:
    _expect((list,), value, path)
    return cls(read(item, f"{path}.{index}") for index, item in enumerate(value))


def _read_mapping(read_key: Reader, read: Reader, value: Any, path: str) -> Any:
    _expect((dict,), value, path)
    return {_read_key(read_key, key, f"{path}.{key}"): read(item, f"{path}.{key}") for key, item in value.items()}


def _read_key(read: Reader, key: str, path: str) -> Any:
    """Read the key of an object, where JSON writes even a number as a string."""
    try:
        return read(key, path)
    except ValueError as problem:
        try:
            return read(json.loads(key), path)
        except ValueError:
            raise problem from None


def _read_dataclass(cls: Any, readers: dict[str, Reader], value: Any, path: str) -> Any:
    _expect((dict,), value, path)
    arguments: dict[str, Any] = {}
    attributes: dict[str, Any] = {}
    for field in dataclasses.fields(cls):
        if field.name in value:
            (arguments if field.init else attributes)[field.name] = readers[field.name](value[field.name], f"{path}.{field.name}")
        elif field.init and field.default is dataclasses.MISSING and field.default_factory is dataclasses.MISSING:
            raise _invalid(f"{path}.{field.name}", "the field is required")
    try:
        made = cls(**arguments)
    except ValueError as problem:  # from __post_init__
        raise _invalid(path, problem) from None
    for name, attribute in attributes.items():
        object.__setattr__(made, name, attribute)  # the class may be frozen
    return made


def _read_model(validate: Callable[[Any], Any], value: Any, path: str) -> Any:
    try:
        return validate(value)
    except ValueError as problem:
        if not hasattr(problem, "errors"):
            raise
        # Pydantic's own text has several lines, and would copy the payload into logs.
        issues = [_invalid(".".join([path, *map(str, issue["loc"])]), issue["msg"]) for issue in problem.errors()[:MAX_ISSUES]]
        raise ValueError("; ".join(map(str, issues))) from None
