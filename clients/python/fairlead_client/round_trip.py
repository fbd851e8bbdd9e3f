"""Compares a typed value with what its JSON reads back as.

Most changes lose nothing: a date in a union with str arrives as text, and a validator may stamp the time. A change is a loss if it
masks a secret, turns a model into another, merges two keys, or applies a conversion for the second time.
"""

from __future__ import annotations

import dataclasses
import sys
import types
from collections import Counter, deque
from collections.abc import Callable, Iterator, Mapping, Set
from enum import Enum
from functools import lru_cache
from itertools import chain
from pathlib import PurePath
from typing import Any, NamedTuple, Union, get_args, get_origin, get_type_hints
from uuid import UUID

from .reports import encode

UNIONS = (Union, getattr(types, "UnionType", Union))

_COLLECTIONS = (list, tuple, deque, Set)
_CHANGED = "it arrives with another value"
_TWICE = "it is converted twice: make its validator, serializer or __post_init__ leave its own result unchanged"
_MASKED = "the secret arrives as asterisks: exclude the field, or give it a serializer that reveals the secret"

# A salted hash or a ciphertext differs each time, as a stamp does. But it has more characters than a time or an id.
_MAX_STAMP = 56

Members = frozenset[type]
"""The classes that are members of a union anywhere in a field's annotation."""


class Change(NamedTuple):
    """One difference between a value and what it reads back as."""

    path: str
    problem: str  # it never quotes a value, which may be a secret
    is_loss: bool = False
    may_be_stamp: bool = True


Changes = Iterator[Change]


def union_members(annotation: Any) -> Members:
    members: set[type] = set()
    pending, seen = [(annotation, False)], []
    while pending:
        part, in_union = entry = pending.pop()
        if entry in seen:  # an alias can contain itself
            continue
        seen.append(entry)
        if hasattr(part, "__metadata__"):  # Annotated
            pending.append((part.__origin__, in_union))
        elif type(part).__name__ == "TypeAliasType":
            pending.append((part.__value__, in_union))
        elif origin := get_origin(part):
            pending += [(argument, origin in UNIONS) for argument in get_args(part)]
        elif in_union and isinstance(part, type):
            members.add(part)
    return frozenset(members)


def worst_change(sent: Any, arrived: Any, members: Members, write: Callable[[Any], Any], read: Callable[[Any], Any]) -> Change | None:
    """Return the first loss, or else the first change that is no stamp. ``write`` gives a value's JSON, and ``read`` reverses that."""
    found = list(changes(sent, arrived, members))
    if found and write(sent) == write(arrived):  # a serializer has rounded the value on purpose
        found = [change for change in found if change.problem != _CHANGED]
    if any(change.problem == _CHANGED for change in found):
        try:
            unstable = {change.path for change in changes(arrived, read(write(arrived)), members)}
        except ValueError:  # the type refuses what one more conversion gives
            unstable = {change.path for change in found}
        # A conversion gives the same result for the same input. This trip comes last, so it sees any tick that the other one saw.
        stamps = {change.path for change in changes(arrived, read(write(sent)), members) if change.may_be_stamp}
        found = [
            Change(change.path, _TWICE, is_loss=True) if change.problem == _CHANGED and change.path in unstable else change
            for change in found
            if change.problem != _CHANGED or change.path not in stamps
        ]
    return max(found, key=lambda change: change.is_loss) if found else None


def changes(sent: Any, arrived: Any, members: Members, path: str = "") -> Changes:
    """Yield the differences that matter between a value and what it reads back as."""
    if isinstance(sent, Mapping) and isinstance(arrived, Mapping):
        yield from _mapping_changes(sent, arrived, members, path)
    elif isinstance(sent, _COLLECTIONS) and isinstance(arrived, _COLLECTIONS):
        yield from _collection_changes(sent, arrived, members, path)
    elif hasattr(sent, "get_secret_value"):
        if sent != arrived and sent.get_secret_value() != arrived:
            yield Change(path, _MASKED, is_loss=True)
    elif isinstance(sent, (int, float)) and isinstance(arrived, (int, float)):
        if sent != arrived and repr(sent) != repr(arrived):  # NaN is not equal to itself
            yield Change(path, _CHANGED)
    elif (fields := _fields(sent.__class__)) is not None and isinstance(arrived, Mapping):
        yield from _masked_secrets({name: getattr(sent, name, None) for name in fields} | _extras(sent), arrived, path)
    elif _becomes_other_member(sent, arrived, members):
        problem = f"this {type(sent).__name__} arrives as {type(arrived).__name__}"
        if all(isinstance(value, Enum) or _fields(value.__class__) is not None for value in (sent, arrived)):
            yield Change(path, f"{problem}: give the members of its union different JSON, for example with a Literal field", is_loss=True)
        else:
            yield Change(path, problem)
    elif (fields := _fields(arrived.__class__)) is not None:
        for name, own_members in fields.items():
            if name in (_fields(sent.__class__) or ()):
                yield from changes(getattr(sent, name, None), getattr(arrived, name, None), own_members, f"{path}.{name}")
        yield from _masked_secrets(_extras(sent), _extras(arrived), path)
    elif type(sent) is type(arrived) and not _same(sent, arrived):
        yield Change(path, _CHANGED, may_be_stamp=not isinstance(arrived, (str, bytes)) or len(arrived) <= _MAX_STAMP)


def _extras(value: object) -> dict[str, Any]:
    return getattr(value, "__pydantic_extra__", None) or {}


def _masked_secrets(sent: Mapping[str, Any], arrived: Mapping[Any, Any], path: str) -> Changes:
    """Yield the lost secrets among fields that arrive as plain JSON."""
    for name in filter(arrived.__contains__, sent):
        yield from (change for change in changes(sent[name], arrived[name], frozenset(), f"{path}.{name}") if change.problem == _MASKED)


def _becomes_other_member(sent: Any, arrived: Any, members: Members) -> bool:
    for text, other in (sent, arrived), (arrived, sent):
        if type(text) is str and isinstance(other, (PurePath, UUID)):  # such a union offers two spellings of one thing
            return False
    declared = next((cls for cls in type(sent).__mro__ if cls in members), None)
    return declared is not None and type(arrived) not in (declared, type(sent)) and (sent == arrived) is not True


def _same(sent: Any, arrived: Any) -> bool:
    """Compare two values of one class. Equality is not enough: arrays lack it, and so do times in the hour that a time zone repeats."""
    if (sent == arrived) is True:
        return True
    try:
        return encode("it", sent, sys.maxsize) == encode("it", arrived, sys.maxsize)
    except ValueError:  # only a model's own serializer knows this class
        return True


def _mapping_changes(sent: Mapping[Any, Any], arrived: Mapping[Any, Any], members: Members, path: str) -> Changes:
    if len(arrived) <= len(set(map(str, sent))) < len(sent):
        yield Change(path, f"its {len(sent)} items arrive as {len(arrived)}, because JSON writes each key as text", is_loss=True)
    elif len(sent) != len(arrived):
        yield Change(path, _CHANGED)
    for key, key_in_place in zip(sent, arrived, strict=False):
        arrived_key = key if key in arrived else key_in_place
        yield from changes(key, arrived_key, members, f"{path}.{key}")
        yield from changes(sent[key], arrived[arrived_key], members, f"{path}.{key}")


def _collection_changes(sent: Any, arrived: Any, members: Members, path: str) -> Changes:
    if isinstance(arrived, Set):
        for item in sent - arrived if isinstance(sent, Set) else ():
            if all(any(changes(item, other, members)) for other in arrived):
                yield from changes(item, next(iter(arrived), None), members, path)
        return
    if len(sent) != len(arrived):
        yield Change(path, _CHANGED)
    if all(type(item) in (str, int) for item in chain(sent, arrived)) and Counter(sent) == Counter(arrived):
        return  # a validator that removes duplicates through a set can change the order
    for index, (item, other) in enumerate(zip(sent, arrived, strict=False)):
        yield from changes(item, other, members, f"{path}.{index}")


@lru_cache(maxsize=1024)
def _fields(cls: Any) -> dict[str, Members] | None:
    """Return the fields that a model or a dataclass sends, or None for any other class."""
    model_fields = getattr(cls, "model_fields", getattr(cls, "__pydantic_fields__", None))
    if model_fields is not None:
        return {name: union_members(field.annotation) for name, field in model_fields.items() if not _is_excluded(field)}
    if not dataclasses.is_dataclass(cls):
        return None
    try:
        hints = get_type_hints(cls, include_extras=True)
    except NameError:  # inside a model, pydantic also resolves local names
        hints = {}
    return {
        field.name: union_members(hints.get(field.name))
        for field in dataclasses.fields(cls)
        if not field.name.startswith("_") and not any(map(_is_excluded, (field.default, *getattr(hints.get(field.name), "__metadata__", ()))))
    }


def _is_excluded(field: object) -> bool:
    return getattr(field, "exclude", None) is True or callable(getattr(field, "exclude_if", None))
