"""The attributes that all events of a session have (R3400). No I/O."""

import re
from collections.abc import Mapping

from ._errors import require
from ._events import OWN_MEMBERS, encode

Attributes = Mapping[str, str | int | bool]

_MAX_BYTES = 8 << 10  # leaves an event room for its data
_NAME = re.compile("[a-z0-9]{1,20}")  # R111
_RESERVED = re.compile(
    f"{OWN_MEMBERS.pattern}|subject|run|step|cause|severity|capture|traceparent"
    "|sluice(board|by|digest|exclusive|fleet|holder|owner|reason)"
)


def check_attributes(attributes: Attributes) -> None:
    require(isinstance(attributes, Mapping), "attributes must be a mapping")
    for name, value in attributes.items():
        require(
            isinstance(name, str) and _NAME.fullmatch(name),
            f"an attribute's name has 1 to 20 lower-case letters or digits: {name!r}",
        )
        require(
            not _RESERVED.fullmatch(name),
            f"{name} is reserved: a session takes only extension attributes of your own",
        )
        require(
            isinstance(value, (str, int)),
            f"the attribute {name} must be a string, an integer or a boolean",
        )
    fits = len(encode(dict(attributes))) <= _MAX_BYTES
    require(fits, "a session's attributes exceed 8 KiB")


def check_agreement(fixed: Attributes, given: Attributes) -> None:
    """Refuses other values than the session's. As JSON, True differs from 1."""
    for name in fixed.keys() & given.keys():
        agrees = encode(fixed[name]) == encode(given[name])
        require(agrees, f"the session has another value for the attribute {name}")
