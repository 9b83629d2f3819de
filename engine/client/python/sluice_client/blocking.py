"""The client for programs without an event loop. Any thread may call it.

    with connect(agent="deployer") as sluice:
        answer = sluice.session("deploy-1").ask("Deploy to production?")

It runs the client of sluice_client, which describes each call, on a thread of
its own. Handlers and a token function run on further threads, and may block.
on_problem must neither block nor call the client, but it may be a coroutine function.

Its event loop starts with the first call. So a client that was only connected before
a fork works in each child, and one that was used fails there with "usage".

Close the client. If the program exits first, it tries for 5 seconds to deliver
what is left.
"""

from __future__ import annotations

import asyncio
import atexit
import contextvars
import inspect
import os
import sys
import threading
import weakref
from collections.abc import Awaitable, Callable, Generator, Iterable, Mapping, Sequence
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from datetime import datetime
from functools import partial
from typing import Any, TypeVar, final

import sluice_client as _async

from ._attributes import Attributes
from ._errors import SluiceError, require
from ._follow import Item
from ._inbox import BaseCommand
from ._listing import SessionList
from ._question import Answer

__all__ = ["Client", "Command", "ReplyWriter", "Session", "connect"]

_T = TypeVar("_T")

# These versions start no thread once the main one has ended, as in atexit.
_NEEDS_THREAD_EARLY = (3, 12) <= sys.version_info < (3, 12, 3)


def connect(
    url: str | None = None,
    token: str | Callable[[], str] | None = None,
    *,
    agent: str = "client",
    commands: Mapping[str, Callable[[Command], object]] | None = None,
    on_problem: Callable[[SluiceError], object] | None = None,
    max_pending: int = 8 << 20,
    timeout: float = 30,
    heartbeat: float = 5,
) -> Client:
    """Returns a client, which opens its connections when it needs them."""
    handlers = dict(commands or {})
    for type, handler in handlers.items():
        # It would run on the client's thread, where it could not call the client.
        is_plain = callable(handler) and not inspect.iscoroutinefunction(handler)
        require(is_plain, f"the handler of {type} must be a plain function")

    async def handle(command: _async.Command) -> None:
        ours = Command(command.event, command.by, client._wrap(command.session))
        result = await _on_thread(partial(handlers[command.event["type"]], ours))
        if inspect.isawaitable(result):  # as from a lambda around a coroutine function
            await result

    inner = _async.connect(
        url,
        partial(_get_token, token) if callable(token) else token,
        agent=agent,
        commands=dict.fromkeys(handlers, handle),
        on_problem=on_problem,
        max_pending=max_pending,
        timeout=timeout,
        heartbeat=heartbeat,
    )
    client = Client(inner)
    return client


async def _get_token(function: Callable[[], str]) -> str:
    try:
        result = _on_thread(function)
    except RuntimeError:  # the program is exiting, and gets no more threads
        return function()
    return await result


def _on_thread(function: Callable[[], _T]) -> Awaitable[_T]:
    """Is like asyncio.to_thread, but cannot keep the process alive."""
    result: Future[_T] = Future()

    def run() -> None:
        if result.set_running_or_notify_cancel():
            try:
                result.set_result(function())
            except Exception as error:
                result.set_exception(error)
            except BaseException as error:  # SystemExit would end the event loop
                result.set_exception(RuntimeError(repr(error)))

    context = contextvars.copy_context()
    threading.Thread(target=context.run, args=[run], daemon=True).start()
    return asyncio.wrap_future(result)


class _Loop:
    """An event loop on a thread of its own, which the first work starts.

    Where that may be too late to start a thread, an idle one waits for the work.
    """

    def __init__(self) -> None:
        self.is_stopped = False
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

        message = "the client was used in the parent: connect again after a fork"
        require(not self.is_inherited(), message)
        self._process = os.getpid()  # first, because a child may inherit the lock held
        with self._lock:
            require(not self.is_stopped, "the client is closed")
            if not self._started.done():
                self._start_thread()
                self._wake.set()
            loop = self._started.result()
            return asyncio.run_coroutine_threadsafe(run(), loop)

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


_early_loops: weakref.WeakSet[_Loop] = weakref.WeakSet()


def _restart_idle_threads() -> None:
    for loop in _early_loops:
        loop.start_idle_thread()


if hasattr(os, "register_at_fork"):  # Windows has no fork
    os.register_at_fork(after_in_child=_restart_idle_threads)


@final
class ReplyWriter:
    """Writes one message. "with" ends it, or aborts it after an exception."""

    def __init__(self, loop: _Loop, inner: _async.ReplyWriter) -> None:
        self._loop = loop
        self._inner = inner

    def __enter__(self) -> ReplyWriter:
        return self

    def __exit__(self, error_type: object, *_: object) -> None:
        if error_type is None:
            self.end()
        else:
            with suppress(SluiceError):  # the first error counts
                self.abort()

    @property
    def id(self) -> str:
        return self._inner.id

    def write(self, text: str) -> None:
        """Appends text. Blocks while the queue is full."""
        self._loop.call(lambda: self._inner.write(text))

    def end(self) -> None:
        """Publishes the whole text. Does nothing after end or an abort."""
        if not self._loop.is_stopped:
            self._loop.call(self._inner.end)

    def abort(self) -> None:
        """Is like end, but marks the text as aborted."""
        if not self._loop.is_stopped:
            self._loop.call(self._inner.abort)

    def pipe(self, pieces: Iterable[str]) -> None:
        """Writes all pieces and ends the reply. An exception aborts it."""
        with self:
            for text in pieces:
                self.write(text)


class Session:
    """Publishes the events of one session. Get it from Client.session."""

    def __init__(self, loop: _Loop, inner: _async.Session) -> None:
        self._loop = loop
        self._inner = inner

    @property
    def name(self) -> str:
        return self._inner.name

    def emit(
        self,
        type: str,
        data: Mapping[str, Any] | None = None,
        **attributes: str | int | bool,
    ) -> str:
        """Queues an event and returns its id. Blocks while the queue is full."""
        return self._loop.call(lambda: self._inner.emit(type, data, **attributes))

    def reply(
        self,
        id: str | None = None,
        *,
        join: float = 0.1,
        **attributes: str | int | bool,
    ) -> ReplyWriter:
        """Begins a message, whose text is published as it is written."""

        async def begin() -> _async.ReplyWriter:
            return self._inner.reply(id, join=join, **attributes)

        return ReplyWriter(self._loop, self._loop.call(begin))

    def release(self) -> None:
        """Ends open replies and questions, and lets another worker serve the session."""
        if not self._loop.is_stopped:
            self._loop.call(self._inner.release)

    def ask(
        self,
        prompt: str,
        *,
        options: Sequence[str] = (),
        text: bool = False,
        from_: Sequence[str] = (),
        addressed: bool = False,
        capture: str = "full",
        timeout: float = 3600,
        run: str = "",
        step: str = "",
        cause: str = "",
    ) -> Answer:
        """Asks a person. KeyboardInterrupt withdraws the question."""
        return self._loop.call(
            lambda: self._inner.ask(
                prompt,
                options=options,
                text=text,
                from_=from_,
                addressed=addressed,
                capture=capture,
                timeout=timeout,
                run=run,
                step=step,
                cause=cause,
            )
        )


class Command(BaseCommand[Session]):
    """A command's event, the grant that sent it or "", and its target session."""


@final
class Client:
    """A link to a relay. Get it from connect, and close it."""

    def __init__(self, inner: _async.Client) -> None:
        self._inner = inner
        self._loop = _Loop()
        self._closing = threading.Lock()  # taken for good by the first close
        self._sessions: weakref.WeakValueDictionary[_async.Session, Session]
        self._sessions = weakref.WeakValueDictionary()
        atexit.register(self._close_quickly)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, error_type: object, *_: object) -> None:
        if error_type is None:
            self.close()
        else:
            self._close_quickly()

    def session(
        self,
        name: str | None = None,
        *,
        shared: bool = False,
        epoch: int | None = None,
        source: str | None = None,
        attributes: Attributes | None = None,
    ) -> Session:
        """Returns the open session of this name, or a new one."""

        async def find() -> Session:
            return self._wrap(
                self._inner.session(
                    name,
                    shared=shared,
                    epoch=epoch,
                    source=source,
                    attributes=attributes,
                )
            )

        return self._loop.call(find)

    def sessions(
        self, filter: Mapping[str, Any] | None = None, *, since: datetime | None = None
    ) -> SessionList:
        """Lists up to 10,000 sessions with their open runs and questions."""
        return self._loop.call(lambda: self._inner.sessions(filter, since=since))

    def send(self, event: Mapping[str, Any] | str) -> None:
        """Queues a finished event unchanged, as the sink of another emitter."""
        self._loop.call(lambda: self._inner.send(event))

    def flush(self) -> None:
        """Returns when the relay has confirmed all earlier events."""
        self._loop.call(self._inner.flush)

    def command(
        self,
        session: str,
        type: str,
        data: Mapping[str, Any] | None = None,
        *,
        question: Mapping[str, Any] | None = None,
        id: str | None = None,
        timeout: float = 10,
        **attributes: str | int | bool,
    ) -> dict[str, Any]:
        """Sends a command, and returns the agent's control.accepted."""
        send = partial(self._inner.command, session, type, data)
        return self._loop.call(
            lambda: send(question=question, id=id, timeout=timeout, **attributes)
        )

    def follow(
        self,
        filter: Mapping[str, Any] | None = None,
        *,
        cursor: str = "now",
        delay: float | None = None,
        show_fleet: bool = False,
        compress: bool = False,
    ) -> Generator[Item, None, None]:
        """Yields events and gaps after a cursor, which may be "now" or "start"."""
        require(not self._loop.is_stopped, "the client is closed")
        items = self._inner.follow(
            filter, cursor=cursor, delay=delay, show_fleet=show_fleet, compress=compress
        )

        def read() -> Generator[Item, None, None]:
            try:
                while item := self._loop.call(lambda: anext(items, None)):
                    yield item
            except SluiceError:
                if not self._loop.is_stopped:
                    raise
            finally:
                # The garbage collector may run this on any thread: do not wait.
                with suppress(SluiceError):
                    self._loop.start(items.aclose)

        return read()

    def close(self) -> None:
        """Ends replies and questions, flushes, and disconnects even if that fails."""
        self._close(self._inner.close)

    def _close_quickly(self) -> None:
        self._close(self._inner._close_quickly)

    def _close(self, close: Callable[[], Awaitable[None]]) -> None:
        if self._loop.is_inherited():
            return
        if not self._closing.acquire(blocking=False):
            return
        atexit.unregister(self._close_quickly)
        if self._loop.stop_if_unused():
            return
        try:
            self._loop.call(close)
        finally:
            self._loop.stop()

    def _wrap(self, inner: _async.Session) -> Session:
        return self._sessions.setdefault(inner, Session(self._loop, inner))
