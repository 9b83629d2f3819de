"""The thread on which the blocking client runs the asyncio client."""

from __future__ import annotations

import asyncio
import os
import sys
import threading
import time
import weakref
from collections import deque
from collections.abc import Awaitable, Callable
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from multiprocessing import parent_process
from typing import TypeVar

from ._errors import SluiceError, require
from ._outbox import MIN_EVENT_BYTES, Outbox
from ._turns import EARLY_WRITES, PAUSE_SECONDS

_T = TypeVar("_T")

_MAX_HANDED_BYTES = 256 << 10

_IMPORTING_PROCESS = os.getpid()
_PF_FORKNOEXEC = 0x40  # the process was forked, and has not called exec since

# These versions start no thread once the main one has ended, as in atexit.
_NEEDS_THREAD_EARLY = (3, 12) <= sys.version_info < (3, 12, 3)


class Loop:
    """An event loop on a thread of its own, which the first work starts.

    Where that may be too late to start a thread, an idle one waits for the work.
    """

    def __init__(self, outbox: Outbox) -> None:
        self.is_stopped = False
        self._outbox = outbox
        # What queues each event, and its bytes.
        self._handed: deque[tuple[Callable[[], None], int]] = deque()
        self._handed_bytes = 0  # ever; guarded by _lock
        self._taken_bytes = 0  # ever; owned by the loop
        self._is_take_due = False
        self._published_at = 0.0
        self._in_burst = 0  # calls of publish since its last pause
        self._is_closing = False
        self._is_in_worker = False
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
            self._take_handed()
            return await work()

        message = "the client was used in the parent: connect again after a fork"
        require(not self.is_inherited(), message)
        self._process = os.getpid()  # first, because a child may inherit the lock held
        with self._lock:
            require(not self.is_stopped, "the client is closed")
            if not self._started.done():
                self._is_in_worker = _may_be_worker()
                self._start_thread()
                self._wake.set()
            loop = self._started.result()
            return asyncio.run_coroutine_threadsafe(run(), loop)

    def publish(
        self,
        work: Callable[[], Awaitable[object]],
        queue: Callable[[], None],
        size: int,
        joined: int = 0,
    ) -> None:
        """Calls work, or within a burst hands over queue, which does the same at once.

        The first events after a pause wait for the loop to write them, because the
        caller may next end the process, or keep all other threads from running.
        In a worker process all events wait.
        """
        if time.monotonic() - self._published_at >= PAUSE_SECONDS:
            self._in_burst = 0
        self._in_burst += 1
        must_wait = self._is_in_worker or self._in_burst <= EARLY_WRITES
        if must_wait or not self._hand_over(queue, size, joined):
            self.call(work)
        self._published_at = time.monotonic()

    def _hand_over(self, queue: Callable[[], None], size: int, joined: int) -> bool:
        """Has the loop queue an event, without waiting for that. Later work follows it.

        joined is the bytes of earlier text that needs room together with it.
        Returns False if the event might have to wait or might fail.
        The caller never holds the client's guard, so neither KeyboardInterrupt nor a
        signal's handler that calls the client can find the queue half changed.
        """
        size = max(size, MIN_EVENT_BYTES)
        if self._process != os.getpid() or threading.current_thread() is self._thread:
            return False
        with self._lock:
            waiting = self._handed_bytes - self._taken_bytes + size
            has_room = self._outbox.has_room(waiting + joined)
            if self._is_closing or waiting > _MAX_HANDED_BYTES or not has_room:
                return False
            self._handed_bytes += size
            self._handed.append((queue, size))
            if not self._is_take_due:
                self._schedule_take()
        return True

    def _schedule_take(self) -> None:
        try:
            self._is_take_due = True
            self._started.result().call_soon_threadsafe(self._take_handed)
        except BaseException:  # the program may go on after KeyboardInterrupt
            self._is_take_due = False
            raise

    def _take_handed(self) -> None:
        self._is_take_due = False
        if self._handed:
            self._outbox.guard.call(self._queue_handed)

    def _queue_handed(self) -> None:
        for _ in range(len(self._handed)):
            queue, size = self._handed.popleft()
            queue()
            self._taken_bytes += size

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

    def call(self, work: Callable[[], Awaitable[_T]]) -> _T:
        elsewhere = threading.current_thread() is not self._thread
        require(elsewhere, "on_problem cannot call the client")
        result = self.start(work)
        try:
            return result.result()
        except CancelledError:
            raise SluiceError("usage", "the client is closed") from None
        finally:
            result.cancel()  # after KeyboardInterrupt, this withdraws a question

    def stop_if_unused(self) -> bool:
        """Ends _hand_over. Reports whether there was no work, and then accepts none."""
        with self._lock:
            self._is_closing = True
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


def _may_be_worker() -> bool:
    """Reports whether this may be a child of fork or of multiprocessing.

    Those usually end without atexit, so nothing would send what was handed over.
    """
    if os.getpid() != _IMPORTING_PROCESS or parent_process() is not None:
        return True
    # Only Linux tells of a fork before the import: see "flags" in proc_pid_stat(5).
    try:
        with open("/proc/self/stat", "rb") as stat:
            after_name = stat.read().rpartition(b")")[2]
        return bool(int(after_name.split()[6]) & _PF_FORKNOEXEC)
    except (OSError, IndexError, ValueError):
        return hasattr(os, "fork")


_early_loops: weakref.WeakSet[Loop] = weakref.WeakSet()


def _restart_idle_threads() -> None:
    for loop in _early_loops:
        loop.start_idle_thread()


if hasattr(os, "register_at_fork"):  # Windows has no fork
    os.register_at_fork(after_in_child=_restart_idle_threads)
