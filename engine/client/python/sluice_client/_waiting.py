"""Waiting with a time limit, and between attempts."""

import asyncio
import math
import random


class Signal:
    """Wakes the tasks that wait for a change. They check their condition again."""

    def __init__(self) -> None:
        self._waiters: dict[asyncio.Future[None], None] = {}

    def notify(self) -> None:
        for waiter in self._waiters:
            _wake(waiter)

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
            del self._waiters[waiter]


def _wake(waiter: asyncio.Future[None]) -> None:
    if not waiter.done():
        waiter.set_result(None)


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
