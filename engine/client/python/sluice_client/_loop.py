"""The thread on which the blocking client runs the asyncio client."""

from __future__ import annotations

import asyncio
import os
import sys
import threading
import weakref
from collections.abc import Awaitable, Callable, Coroutine
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from typing import Any, TypeVar

from ._errors import SluiceError, require
from ._outbox import MustWait, Outbox

_T = TypeVar("_T")

# These versions start no thread once the main one has ended, as in atexit.
_NEEDS_THREAD_EARLY = (3, 12) <= sys.version_info < (3, 12, 3)


class Loop:
    """An event loop on a thread of its own, which the first work starts.

    Where that may be too late to start a thread, an idle one waits for the work.
    """

    def __init__(self, outbox: Outbox) -> None:
        self.is_stopped = False
        self._outbox = outbox
        self._process = 0  # of the first work
        self._lock = threading.RLock()  # no work arrives after the stop
        self._stop = asyncio.Event()
        self._thread: threading.Thread | None = None
        self._thread_process = 0
        self._wake = threading.Event()  # ends the thread's wait for the first work
        self._started: Future[asyncio.AbstractEventLoop] = Future()
        if _NEEDS_THREAD_EARLY:
            _early_loops.add(self)
            self.start_idle_thread()

    def start_idle_thread(self) -> None:
        if not self._process and not self.is_stopped:
            with suppress(RuntimeError):  # the first call tries again, and raises it
                self._start_thread()

    def is_inherited(self) -> bool:
        """Reports whether the thread runs in a parent of this process."""
        return self._process not in (0, os.getpid())

    def start(self, work: Callable[[], Awaitable[_T]]) -> Future[_T]:
        async def run() -> _T:
            return await work()

        return self._submit(lambda loop: asyncio.run_coroutine_threadsafe(run(), loop))

    def _submit(self, schedule: Callable[[asyncio.AbstractEventLoop], _T]) -> _T:
        message = "the client was used in the parent: connect again after a fork"
        require(not self.is_inherited(), message)
        self._process = os.getpid()  # first, because a child may inherit the lock held
        with self._lock:
            require(not self.is_stopped, "the client is closed")
            if not self._started.done():
                self._start_thread()
                self._wake.set()
            return schedule(self._started.result())

    def _start_thread(self) -> None:
        """Starts the thread, unless this process has it."""
        if self._thread_process == os.getpid():
            return
        self._wake = threading.Event()
        thread = threading.Thread(target=self._run, name="sluice_client", daemon=True)
        thread.start()
        self._thread = thread
        self._thread_process = os.getpid()

    def _run(self) -> None:
        async def serve() -> None:
            self._started.set_result(asyncio.get_running_loop())
            await self._stop.wait()

        self._wake.wait()
        if self.is_stopped:
            return
        try:
            asyncio.run(serve())
        except RuntimeError:
            # To clean up, asyncio starts a thread, which it may not get at the exit.
            if not self.is_stopped:
                raise

    def _require_other_thread(self) -> None:
        elsewhere = threading.current_thread() is not self._thread
        require(elsewhere, "on_problem cannot call the client")

    def call(self, work: Callable[[], Awaitable[_T]]) -> _T:
        self._require_other_thread()
        result = self.start(work)
        try:
            return result.result()
        except CancelledError:
            raise SluiceError("usage", "the client is closed") from None
        finally:
            result.cancel()  # after KeyboardInterrupt, this withdraws a question

    def call_plain(self, function: Callable[[], _T]) -> _T:
        """Is like call, but needs no task. What the function wakes has a turn first."""
        results: list[_T] = []
        errors: list[BaseException] = []
        done = threading.Lock()
        done.acquire()

        def run(loop: asyncio.AbstractEventLoop) -> None:
            try:
                results.append(function())
            except BaseException as error:
                errors.append(error)
            loop.call_soon(done.release)

        self._require_other_thread()
        self._submit(lambda loop: loop.call_soon_threadsafe(run, loop))
        done.acquire()
        if errors:
            raise errors.pop()
        return results[0]

    def publish(self, work: Callable[[], Coroutine[Any, Any, _T]]) -> _T:
        """Is a cheaper call for work that Outbox.write_through can run.

        The caller's own thread must not run it: a signal's handler could interrupt it
        anywhere, and then raise or call the client.
        """
        with suppress(MustWait):
            return self.call_plain(lambda: self._outbox.write_through(work()))
        return self.call(work)

    def stop_if_unused(self) -> bool:
        """Reports whether there was no work, and then accepts none."""
        with self._lock:
            if self._wake.is_set():
                return False
            self.is_stopped = True
            self._wake.set()
            return True

    def stop(self) -> None:
        with self._lock:
            self.is_stopped = True
            self._started.result().call_soon_threadsafe(self._stop.set)
        if self._thread:
            self._thread.join(1)  # a name lookup cannot be interrupted


_early_loops: weakref.WeakSet[Loop] = weakref.WeakSet()


def _restart_idle_threads() -> None:
    for loop in _early_loops:
        loop.start_idle_thread()


if hasattr(os, "register_at_fork"):  # Windows has no fork
    os.register_at_fork(after_in_child=_restart_idle_threads)
