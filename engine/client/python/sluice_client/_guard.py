"""Lets event loops on several threads share one client.

The client's code assumes that nothing else runs between two awaits. To keep that true
across threads, a guarded coroutine holds the client's lock from each await to the
next, but never while it waits.

Handing the call to the publisher's loop would not do: that loop is often blocked,
waiting for the very thread that calls.
"""

import functools
import inspect
import os
import threading
import types
from collections.abc import Callable, Coroutine, Generator
from typing import Any, TypeVar, cast

T = TypeVar("T")
Method = TypeVar("Method", bound=Callable[..., Any])


class _Lock:
    def __init__(self) -> None:
        self.mutex = threading.RLock()
        self.deferred: list[Callable[[], None]] | None = None  # None while it is free


class Guard:
    """The lock for a client's queue, sessions, questions and replies."""

    def __init__(self) -> None:
        # By process, because a child of fork may inherit a lock that is held.
        self._locks: dict[int, _Lock] = {}

    def _lock(self) -> _Lock:
        process = os.getpid()
        return self._locks.get(process) or self._locks.setdefault(process, _Lock())

    def call(self, function: Callable[..., T], *args: Any) -> T:
        """Calls a function with the lock held."""
        lock = self._lock()
        deferred: list[Callable[[], None]] = []
        try:
            with lock.mutex:
                if lock.deferred is not None:  # this thread holds it already
                    return function(*args)
                try:
                    lock.deferred = deferred
                    return function(*args)
                finally:
                    lock.deferred = None
        finally:
            for callback in deferred:
                callback()

    def call_outside(self, callback: Callable[[], None]) -> None:
        """Calls the program's own code once this thread has released the lock.

        That code may wait for a thread that is calling the client.
        """
        lock = self._lock()
        with lock.mutex:
            if lock.deferred is not None:
                lock.deferred.append(callback)
                return
        callback()

    @types.coroutine
    def run(self, work: Coroutine[Any, Any, T]) -> Generator[Any, None, T]:
        """Is like "await work", but holds the lock for each step."""
        error: BaseException | None = None
        while True:
            try:
                if error is None:
                    awaited = self.call(work.send, None)
                else:
                    awaited = self.call(work.throw, error)
                error = None
                yield awaited
            except StopIteration as end:
                return cast(T, end.value)
            except GeneratorExit:  # the garbage collector must not wait for a lock
                work.close()
                raise
            except BaseException as thrown:
                if inspect.getcoroutinestate(work) == inspect.CORO_CLOSED:
                    error = None  # or the traceback would refer to itself
                    raise
                # A cancellation, or an exit in on_problem or in a signal's handler.
                error = thrown


def guarded(method: Method) -> Method:
    """Runs a method under its object's _guard."""

    async def run(self: Any, /, *args: Any, **options: Any) -> Any:
        return await self._guard.run(method(self, *args, **options))

    def call(self: Any, /, *args: Any, **options: Any) -> Any:
        return self._guard.call(functools.partial(method, self, *args, **options))

    wrapper = run if inspect.iscoroutinefunction(method) else call
    return cast(Method, functools.wraps(method)(wrapper))
