"""Waiting with a time limit, and between attempts."""

import asyncio
import math
import random
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

_TICK_SECONDS = 1
_JUMP_SECONDS = 3
_GRACE_SECONDS = 0.1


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
    """Waits until work is done or a moving deadline has passed. Raises ClockJumped."""
    while not work.done():
        left = deadline() - time.monotonic()
        # A process that was busy must read what has arrived before it gives up.
        step = min(left, _TICK_SECONDS) if left > 0 else _GRACE_SECONDS
        expected = time.time() + step  # the monotonic clock may stand still in sleep
        await asyncio.wait([work], timeout=step)
        if not work.done() and abs(time.time() - expected) > _JUMP_SECONDS:
            raise ClockJumped("the clock has jumped")
        if left <= 0 and deadline() <= time.monotonic():
            return


async def sleep_unless_clock_jumps(seconds: float) -> None:
    end = time.monotonic() + seconds
    while (step := min(end - time.monotonic(), _TICK_SECONDS)) > 0:
        expected = time.time() + step
        await asyncio.sleep(step)
        if abs(time.time() - expected) > _JUMP_SECONDS:
            return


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
