"""Copies a coroutine's arguments when it is called, and not when it starts (R4980)."""

import asyncio
import functools
import inspect
import sys
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, TypeVar, cast

from ._question import ANYBODY

Method = TypeVar("Method", bound=Callable[..., Any])

_SCALARS = (str, int, float, type(None))


def copying(method: Method) -> Method:
    """Lets the caller reuse its objects before the coroutine runs, as with gather."""

    @functools.wraps(method)
    def call(self: Any, /, *args: Any, **options: Any) -> Any:
        with suppress(RecursionError):  # the method reports that this is not JSON
            args, options = _copy(args), _copy(options)
        return method(self, *args, **options)

    # A framework that takes it for a plain function would never await it.
    if sys.version_info >= (3, 12):
        inspect.markcoroutinefunction(call)
    else:
        vars(call)["_is_coroutine"] = vars(asyncio.coroutines)["_is_coroutine"]
    return cast(Method, call)


def _copy(value: Any) -> Any:
    # Mapping comes late, because its check is slow.
    if isinstance(value, _SCALARS) or value is ANYBODY:
        return value
    if isinstance(value, list):
        return [_copy(item) for item in value]
    if isinstance(value, tuple):
        return tuple([_copy(item) for item in value])
    if isinstance(value, (dict, Mapping)):
        return {name: _copy(member) for name, member in value.items()}
    return set(value) if isinstance(value, set) else value
