"""Pydantic 2 models and dataclasses as JSON. Pydantic is imported only if the program already uses it."""

from __future__ import annotations

import inspect
import json
from collections import deque
from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from importlib import import_module
from typing import Any, Callable


def is_model(cls: object) -> bool:
    return hasattr(cls, "__pydantic_validator__")


def validator(cls: object) -> Callable[[Any], Any]:
    """Return a function that makes a model from decoded JSON, or raises pydantic's ValidationError."""
    validate = import_module("pydantic").TypeAdapter(cls).validate_json  # a strict model accepts a date as text only from JSON
    # A step without a type stores the names of fields. Pydantic 2.11 and later can read those beside the aliases.
    options = {"by_alias": True, "by_name": True} if "by_name" in inspect.signature(validate).parameters else {}
    return lambda value: validate(json.dumps(value), **options)


def dump(model: Any) -> Any:
    """Return a model in the types of JSON, with each field under the name from which the model reads it."""
    adapter = import_module("pydantic").TypeAdapter(type(model))
    return _with_input_names(model, adapter.dump_python(model, mode="json", by_alias=True, round_trip=True, warnings=False))


def _with_input_names(value: Any, dumped: Any) -> Any:
    """Walk a value beside its dump, and replace serialization aliases, which a model does not read, with validation aliases."""
    if getattr(value, "__pydantic_root_model__", False):
        return _with_input_names(value.root, dumped)
    if isinstance(dumped, list) and isinstance(value, (list, tuple, set, frozenset, deque)) and len(value) == len(dumped):
        return list(map(_with_input_names, value, dumped))
    if not isinstance(dumped, dict):
        return dumped
    if is_model(type(value)):
        return _rename_fields(value, dumped)
    if is_dataclass(value):
        value = {field.name: getattr(value, field.name) for field in fields(value)}
    if isinstance(value, Mapping) and len(value) == len(dumped):
        return dict(zip(dumped, map(_with_input_names, value.values(), dumped.values()), strict=True))
    return dumped


def _rename_fields(model: Any, dumped: dict[str, Any]) -> dict[str, Any]:
    renamed: dict[str, Any] = {}
    for name, field in getattr(type(model), "__pydantic_fields__" if is_dataclass(model) else "model_fields").items():
        if (key := field.serialization_alias or name) in dumped:
            alias = field.validation_alias or name
            alias = getattr(alias, "choices", [alias])[0]  # AliasChoices
            _put(renamed, getattr(alias, "path", [alias]), _with_input_names(getattr(model, name), dumped.pop(key)))  # AliasPath
    return {**dumped, **renamed}


def _put(container: Any, path: list[str | int], value: Any) -> Any:
    """Return the container with a value at a path of keys and indexes. Missing containers are created."""
    if not path:
        return value
    step = path[0]
    if isinstance(step, str):
        container = {} if container is None else container
        container.setdefault(step, None)
    else:
        container = container or []
        container += [None] * (max(step + 1, -step) - len(container))
    container[step] = _put(container[step], path[1:], value)
    return container
