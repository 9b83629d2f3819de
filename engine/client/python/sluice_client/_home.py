"""The process and the event loop in which a client publishes."""

import asyncio
import os
import threading
from collections.abc import Callable, Coroutine

from ._errors import SluiceError, require
from ._waiting import Signal, call_on, is_current

_ELSEWHERE = "the client publishes on another event loop: connect once for each"
_LOOK_SECONDS = 0.1  # how often a waiter on another loop looks for the publisher


class Home:
    """Runs the publisher's task, which the first event starts.

    The end of asyncio.run cancels that task, and the next event loop gets a new one.
    Until then, loops on other threads share it through the client's Guard.
    A child of fork gets none: the queue, the sessions and the socket are its parent's.
    """

    def __init__(
        self, work: Callable[[], Coroutine[None, None, None]], moved: Callable[[], None]
    ) -> None:
        self._work = work
        self._moved = moved  # called when the task starts again on another loop
        self._task: asyncio.Task[None] | None = None
        self._process = 0
        self._thread = threading.current_thread()  # that has started the task

    def is_inherited(self) -> bool:
        """Reports whether the client has published in a parent of this process."""
        return self._task is not None and self._process != os.getpid()

    def is_here(self) -> bool:
        """Reports whether the publisher's task is on the caller's loop."""
        return self._task is not None and is_current(self._task.get_loop())

    def check_process(self) -> None:
        if self.is_inherited():
            advice = "connect again after a fork"
            raise SluiceError(
                "usage", f"the client has published in the parent: {advice}"
            )

    def enter(self, may_share: bool = True) -> None:
        """Moves a publisher whose loop has ended to this one. Fails if it cannot run.

        Without may_share, it also fails if the publisher runs on another thread.
        """
        if self._task is None:
            return
        self.check_process()
        loop = self._task.get_loop()
        if is_current(loop):
            return
        # Look at the loop first: another thread may end the task and then its loop.
        can_run = may_share and self._can_run(loop)
        require(can_run or self._task.done(), _ELSEWHERE)
        if self._task.cancelled():  # or else it is alive, or its failure was final
            self._start_task()
            self._moved()

    def _can_run(self, loop: asyncio.AbstractEventLoop) -> bool:
        """Reports whether a loop can run while the caller's does."""
        if loop.is_running():
            return True
        is_other = self._thread is not threading.current_thread()
        return is_other and self._thread.is_alive() and not loop.is_closed()

    def start(self) -> None:
        """Starts the first task, unless there is one."""
        if self._task is None:
            self._process = os.getpid()
            self._start_task()

    def _start_task(self) -> None:
        self._thread = threading.current_thread()
        self._task = asyncio.create_task(self._work())

    def call(self, callback: Callable[[], object]) -> None:
        """Calls back on the publisher's loop, unless that has ended."""
        if self._task:
            call_on(self._task.get_loop(), callback)

    async def wait(self, signal: Signal, seconds: float) -> None:
        """Waits for the publisher's signal, or less. Check the condition again.

        A caller on another loop takes the publisher over if that loop ends.
        """
        self.enter()
        if self._task and not is_current(self._task.get_loop()):
            seconds = min(seconds, _LOOK_SECONDS)
        await signal.wait(seconds)

    def cancel(self) -> None:
        if self._task:
            self._task.cancel()

    async def join(self) -> None:
        if self._task and not self._task.done():
            await asyncio.wait([self._task])
