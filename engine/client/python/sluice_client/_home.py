"""The process and the event loop in which a client publishes."""

import asyncio
import os
from collections.abc import Callable, Coroutine

from ._errors import SluiceError, require


class Home:
    """Runs the publisher's task, which the first event starts.

    The end of asyncio.run cancels that task, and the next event loop gets a new one.
    A child of fork gets none: the queue, the sessions and the socket are its parent's.
    """

    def __init__(
        self, work: Callable[[], Coroutine[None, None, None]], moved: Callable[[], None]
    ) -> None:
        self._work = work
        self._moved = moved  # called when the task starts again on another loop
        self._task: asyncio.Task[None] | None = None
        self._process = 0

    def is_inherited(self) -> bool:
        """Reports whether the client has published in a parent of this process."""
        return self._task is not None and self._process != os.getpid()

    def check_process(self) -> None:
        if self.is_inherited():
            advice = "connect again after a fork"
            raise SluiceError(
                "usage", f"the client has published in the parent: {advice}"
            )

    def enter(self) -> None:
        """Moves the publisher, if there is one, to the running loop, or says why not."""
        if self._task is None:
            return
        self.check_process()
        if self._task.get_loop() is asyncio.get_running_loop():
            return
        message = "the client publishes on another event loop: connect once for each"
        require(self._task.done(), message)
        if self._task.cancelled():  # or else its failure was final
            self._task = asyncio.create_task(self._work())
            self._moved()

    def start(self) -> None:
        """Starts the first task, unless there is one."""
        if self._task is None:
            self._process = os.getpid()
            self._task = asyncio.create_task(self._work())

    def cancel(self) -> None:
        if self._task:
            self._task.cancel()

    async def join(self) -> None:
        if self._task and not self._task.done():
            await asyncio.wait([self._task])
