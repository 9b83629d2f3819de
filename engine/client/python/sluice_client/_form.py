"""The fields of a question, and the values that fit them (R5103). No I/O."""

import re
import sys
from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass
from typing import Literal, TypeGuard

from ._errors import require
from ._events import Event

MAX_EXACT = (1 << 53) - 1  # every reader of JSON agrees on the integers up to this
_MAX_FIELDS = 16
_MAX_STRING_BYTES = 4096
_BLANK = re.compile(r"[\s\ufeff]*")
_SURROGATE = re.compile(r"[\ud800-\udfff]")


@dataclass(frozen=True)
class Field:
    """A value that a person gives with an Allow.

    label is the id by default. default is the initial value, which the person still
    has to send. min and max are inclusive, and only for numbers.
    """

    id: str
    type: Literal["string", "number", "boolean"]
    _: KW_ONLY
    label: str = ""
    default: str | float | bool | None = None
    min: float | None = None
    max: float | None = None


def is_number(value: object) -> TypeGuard[float]:
    """Reports whether a value is a finite number. A bool is none."""
    if isinstance(value, bool) or not isinstance(value, (int, float)):
        return False
    return abs(value) <= sys.float_info.max


def form_data(fields: Sequence[Field]) -> Event:
    """Checks fields, and returns their members of a question's data."""
    is_list = isinstance(fields, Sequence) and all(isinstance(f, Field) for f in fields)
    require(is_list, "fields must be a list of Field")
    require(0 < len(fields) <= _MAX_FIELDS, f"a form has 1 to {_MAX_FIELDS} fields")
    data: Event = {"fields": [_field_data(field) for field in fields]}
    require(len({f.id for f in fields}) == len(fields), "a field is given twice")
    # Inside a field, a default would reach readers who may see only metadata.
    if defaults := {f.id: f.default for f in fields if f.default is not None}:
        data["context"] = {"defaults": defaults}
    return data


def _field_data(field: Field) -> Event:
    id = field.id
    require(isinstance(id, str) and id, "a field's id must be a non-empty string")
    is_known = field.type in ("string", "number", "boolean")
    require(is_known, f"the type of {id} must be string, number or boolean")
    require(isinstance(field.label, str), f"the label of {id} must be a string")
    data: Event = {"id": id, "type": field.type, "label": field.label or id}
    for name, bound in {"min": field.min, "max": field.max}.items():
        if bound is not None:
            require(field.type == "number", f"{id} is no number, so it has no {name}")
            require(is_number(bound), f"the {name} of {id} must be a finite number")
            data[name] = bound
    lowest, highest = _bounds(field)
    require(lowest <= highest, f"no number is within the min and max of {id}")
    if field.default is not None:
        fits = _fits(field, field.default)
        require(fits, f"the default of {id} must be {_wanted(field)}")
    return {**data, "required": True}


def misfit(fields: Sequence[Field], values: Event) -> str:
    """Returns why values do not fit, or "". It repeats none, as they are content."""
    for field in fields:
        if not _fits(field, values.get(field.id)):
            return f"{field.id} must be {_wanted(field)}"
    return "a value is for none of the fields" if len(values) > len(fields) else ""


def _fits(field: Field, value: object) -> bool:
    if field.type == "boolean":
        return isinstance(value, bool)
    if field.type == "string":
        if not isinstance(value, str) or _BLANK.fullmatch(value):
            return False
        return not _SURROGATE.search(value) and len(value.encode()) <= _MAX_STRING_BYTES
    lowest, highest = _bounds(field)
    return is_number(value) and lowest <= value <= highest


def _bounds(field: Field) -> tuple[float, float]:
    lowest = -MAX_EXACT if field.min is None else max(field.min, -MAX_EXACT)
    highest = MAX_EXACT if field.max is None else min(field.max, MAX_EXACT)
    return lowest, highest


def _wanted(field: Field) -> str:
    if field.type == "boolean":
        return "true or false"
    if field.type == "string":
        return f"a string that is not blank, of at most {_MAX_STRING_BYTES} bytes"
    lowest, highest = _bounds(field)
    return f"a number from {lowest:.16g} to {highest:.16g}"
