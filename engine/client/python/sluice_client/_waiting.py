"""Waiting with a time limit, and between attempts."""

import asyncio
import math
import random
import threading
import time
from collections import deque
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from functools import partial
from typing import Any

_TICK_SECONDS = 1
_JUMP_SECONDS = 3
_GRACE_SECONDS = 0.1
_STEP_SECONDS = 0.25  # of a time limit; at most this much of a stall goes unnoticed
_STALL_SECONDS = 0.1  # a wait that ends later than this was held up
_MAX_STALLS = 256


class _Stalls(threading.local):
    """The last times in which this thread's loop did not run, as its waits saw them."""

    def __init__(self) -> None:
        self._spans: deque[tuple[float, float]] = deque(maxlen=_MAX_STALLS)

    def note(self, due: float) -> None:
        """Notes the end of a wait that should have ended by due."""
        now = time.monotonic()
        start = max(due, self._spans[-1][1]) if self._spans else due
        if now - start > _STALL_SECONDS:
            self._spans.append((start, now))

    def seconds_since(self, moment: float) -> float:
        seconds = 0.0
        for start, end in reversed(self._spans):
            if end <= moment:
                break
            seconds += end - max(start, moment)
        return seconds


_stalls = _Stalls()


def running_time(since: float) -> float:
    """Returns the seconds since a monotonic time, less the stalls that step has seen."""
    return time.monotonic() - since - _stalls.seconds_since(since)


async def step(
    wait: Callable[[float], Awaitable[object]],
    seconds: float,
    longest: float = _STEP_SECONDS,
) -> None:
    """Waits for a part of a time limit, and notes if the loop was blocked meanwhile."""
    if seconds < math.inf:
        seconds = min(seconds, longest)
    due = time.monotonic() + seconds
    await wait(seconds)
    _stalls.note(due)


def any_of(
    work: Collection[asyncio.Future[Any]],
) -> Callable[[float], Awaitable[object]]:
    """Returns a wait for step that ends when some of the work is done."""
    return lambda limit: asyncio.wait(
        work, timeout=limit, return_when=asyncio.FIRST_COMPLETED
    )


def is_current(loop: asyncio.AbstractEventLoop) -> bool:
    """Reports whether the caller runs on a loop."""
    try:
        return asyncio.get_running_loop() is loop
    except RuntimeError:
        return False


def call_on(loop: asyncio.AbstractEventLoop, callback: Callable[[], object]) -> None:
    """Calls back on a loop: at once if it is the caller's, and never if it is closed."""
    if is_current(loop):
        callback()
    else:
        with suppress(RuntimeError):
            loop.call_soon_threadsafe(callback)


class Signal:
    """Wakes tasks on any loop that wait for a change. They check for it again."""

    def __init__(self) -> None:
        self._waiters: dict[asyncio.Future[None], None] = {}

    def notify(self) -> None:
        waiters, self._waiters = self._waiters, {}
        for waiter in waiters:
            call_on(waiter.get_loop(), partial(_wake, waiter))

    async def wait(self, seconds: float = math.inf) -> None:
        """Returns at the next notify, or when the time has passed."""
        loop = asyncio.get_running_loop()
        waiter: asyncio.Future[None] = loop.create_future()
        timer = loop.call_later(seconds, _wake, waiter)
        self._waiters[waiter] = None
        try:
            await waiter
        finally:
            timer.cancel()
            self._waiters.pop(waiter, None)


def _wake(waiter: asyncio.Future[None]) -> None:
    if not waiter.done():
        waiter.set_result(None)


class Progress:
    """When a transfer last advanced. A retry must get further than all before it."""

    def __init__(self) -> None:
        self.at = time.monotonic()
        self._furthest = 0

    def reach(self, size: int) -> None:
        """Notes how many bytes the current attempt has moved."""
        if size > self._furthest:
            self._furthest = size
            self.at = time.monotonic()

    def complete(self) -> None:
        """Notes the end of one transfer. The next counts its bytes from 0."""
        self._furthest = 0
        self.at = time.monotonic()


class ClockJumped(Exception):
    """The machine has probably slept, so its connections may be dead."""


async def watch(work: asyncio.Future[Any], deadline: Callable[[], float]) -> None:
    """Waits until work is done or a moving deadline has passed. Raises ClockJumped.

    Time in which the loop does not run postpones the deadline.
    """
    end = deadline()
    set_at = time.monotonic()  # or up to one step earlier than end was set
    while not work.done():
        began = time.monotonic()
        left = end - set_at - running_time(set_at)
        # A process that was busy must read what has arrived before it gives up.
        seconds = min(left, _TICK_SECONDS) if left > 0 else _GRACE_SECONDS
        expected = time.time() + seconds  # the monotonic clock may stand still in sleep
        await step(any_of([work]), seconds, _TICK_SECONDS)
        if not work.done() and abs(time.time() - expected) > _JUMP_SECONDS:
            raise ClockJumped("the clock has jumped")
        if deadline() != end:
            end = deadline()
            set_at = began
        elif left <= 0:
            return


async def tick(seconds: float) -> None:
    """Sleeps for a time, but for a second at most. Raises ClockJumped."""
    seconds = min(seconds, _TICK_SECONDS)
    expected = time.time() + seconds
    await step(asyncio.sleep, seconds, _TICK_SECONDS)
    if abs(time.time() - expected) > _JUMP_SECONDS:
        raise ClockJumped("the clock has jumped")


async def sleep_unless_clock_jumps(seconds: float) -> None:
    end = time.monotonic() + seconds
    with suppress(ClockJumped):
        while (left := end - time.monotonic()) > 0:
            await tick(left)


class Backoff:
    """Waits that double from 100 ms to 5 s, with jitter."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._longest = 0.1

    def next(self) -> float:
        seconds = self._longest * random.uniform(0.5, 1)
        self._longest = min(self._longest * 2, 5)
        return seconds
