"""A run as the block that does its work (R5100)."""

from __future__ import annotations

import asyncio
import sys
from abc import abstractmethod
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, NoReturn, TypedDict, final

from ._attributes import Attributes
from ._base_session import BaseSession
from ._copying import copying
from ._errors import SluiceError, require
from ._events import Event
from ._form import Field
from ._guard import guarded
from ._open_run import OpenRun
from ._question import Answer
from ._sessions import Sessions
from ._usage import USAGE, usage_data
from ._waiting import is_current
from ._writer import ReplyWriter

if TYPE_CHECKING:
    from typing_extensions import Unpack


class AskOptions(TypedDict, total=False):
    """The options of Session.ask, without run."""

    options: Sequence[str]
    text: bool
    fields: Sequence[Field] | None
    labels: Mapping[str, str] | None
    from_: Sequence[str]
    addressed: bool | None
    digest_optional: bool
    capture: str
    timeout: float | None
    step: str
    cause: str
    key: str
    wait: bool
    repeatable: bool


class RunSession(BaseSession):
    """The part of a session that a run uses. Session implements it, and needs Run."""

    _sessions: Sessions[Any]

    @abstractmethod
    def reply(
        self,
        id: str | None = None,
        *,
        join: float = 0.1,
        **attributes: str | int | bool,
    ) -> ReplyWriter:
        """Begins a message."""

    @abstractmethod
    async def _ask_within(
        self, run: OpenRun, prompt: str, options: AskOptions
    ) -> Answer:
        """Asks a question whose wait ends with the run, also if it has a key."""

    @abstractmethod
    async def _emit(
        self,
        type: str,
        data: Mapping[str, Any] | None,
        attributes: Attributes,
        begins: OpenRun | None = None,
        is_checked: bool = False,
    ) -> str:
        """Is emit without its copy and its guard.

        begins is open once the event is queued. is_checked skips the check of usage.
        """

    @abstractmethod
    def _emit_now(self, type: str, data: Event, attributes: Attributes) -> None:
        """Is like _emit, but fails instead of waiting for room."""


@final
class Run:
    """One run of a session. Get it from Session.run, and enter it with "async with".

    Stop cancels the task that has entered the block, and the block then raises
    "cancelled", whatever its body does. So do close and the session's end or release.
    Any other cancellation is passed on, also if it coincides with a Stop. Only Python
    3.10 cannot tell those two apart, and raises "cancelled".
    """

    def __init__(
        self,
        session: RunSession,
        prompt: str,
        on_stop: Callable[[], None] | None = None,
    ) -> None:
        require(isinstance(prompt, str), "the prompt must be a string")
        self._session = session
        self._sessions = session._sessions
        self._guard = self._sessions.relay.guard
        self._prompt = prompt
        self._open = OpenRun(session, on_stop or self._interrupt_soon)
        self._is_used = False
        self._task: asyncio.Task[Any] | None = None  # while it is in the block
        self._earlier_cancellations = 0
        self._has_interrupted = False

    async def __aenter__(self) -> Run:
        self._use()
        self._task = asyncio.current_task()
        if sys.version_info >= (3, 11) and self._task:
            self._earlier_cancellations = self._task.cancelling()
        try:
            await self._start()
        except BaseException as error:
            self._leave(error)  # the start may be in the queue
            raise
        return self

    async def __aexit__(
        self, _type: object, error: BaseException | None, _traceback: object
    ) -> None:
        self._leave(error)

    @property
    def id(self) -> str:
        """The attribute run of its events."""
        return self._open.id

    @copying
    @guarded
    async def emit(
        self,
        type: str,
        data: Mapping[str, Any] | None = None,
        **attributes: str | int | bool,
    ) -> str:
        """Is Session.emit for an event of this run."""
        attributes["run"] = self._open.id
        return await self._session._emit(type, data, attributes)

    def reply(
        self,
        id: str | None = None,
        *,
        join: float = 0.1,
        **attributes: str | int | bool,
    ) -> ReplyWriter:
        """Is Session.reply for a message of this run, whose end aborts it."""
        attributes["run"] = self._open.id
        return self._session.reply(id, join=join, **attributes)

    @copying
    @guarded
    async def ask(self, prompt: str, **options: Unpack[AskOptions]) -> Answer:
        """Is Session.ask for a question of this run.

        A Stop of the run withdraws the question, also one with a key, and the latest
        10,000 that have raised "pending". A Stop of the question for which it waits
        cancels the run. After a Stop, it raises "cancelled".
        """
        run = self._open
        run.check()
        try:
            answer = await self._session._ask_within(run, prompt, options)
        except SluiceError as error:
            # A framework would show this error to its model, and go on.
            if error.kind == "cancelled" and error.reason == "withdrawn":
                self._sessions.stop_run(run, "the run's question was withdrawn", {})
            raise
        run.check()
        return answer

    @guarded
    def usage(
        self,
        *,
        model: str | None = None,
        input_tokens: int | None = None,
        output_tokens: int | None = None,
        cost: float | None = None,
        currency: str | None = None,
        **unknown: NoReturn,
    ) -> None:
        """Adds tokens and cost to the run's. A cost needs a currency, such as "USD".

        It does not wait, so callbacks can call it. If the queue is 256 KiB over its
        limit, it raises "full".
        """
        data = usage_data(model, input_tokens, output_tokens, cost, currency, unknown)
        self._session._emit_now(USAGE, data, {"run": self.id, "capture": "metadata"})

    def _use(self) -> None:
        require(not self._is_used, "a run can be entered only once")
        self._is_used = True

    @guarded
    async def _start(self) -> None:
        data = {"trigger": "user"}
        if self._prompt:
            data["prompt"] = self._prompt
        await self._session._emit("run.started", data, {"run": self.id}, self._open)

    @guarded
    async def _report(self, usage: Event) -> None:
        """Is like usage, but waits for room."""
        attributes = {"run": self.id, "capture": "metadata"}
        await self._session._emit(USAGE, usage, attributes, is_checked=True)

    @guarded
    def _end(self, error: BaseException | None) -> None:
        if self._sessions.is_running(self._open):
            outbox = self._sessions.outbox
            self._sessions.end_run(self._open, error)
            with suppress(SluiceError):  # the work's outcome counts, and close tells
                outbox.home.enter()
                outbox.turns.write_early()

    def _raise_if_cancelled(self, error: BaseException | None) -> None:
        if self._open.why_cancelled:
            raise SluiceError("cancelled", self._open.why_cancelled) from error

    def _leave(self, error: BaseException | None) -> None:
        """Ends the block. It never yields, so no interruption can arrive after it."""
        task, self._task = self._task, None
        is_ours = self._has_interrupted
        if sys.version_info >= (3, 11) and task and is_ours:
            is_ours = task.uncancel() <= self._earlier_cancellations
        self._end(error)
        is_interruption = is_ours and isinstance(error, asyncio.CancelledError)
        if error is None or isinstance(error, Exception) or is_interruption:
            self._raise_if_cancelled(error)

    def _interrupt_soon(self) -> None:
        """Cancels the task in a callback of its loop, when it is suspended."""
        task = self._task
        if task is None:
            return
        # Its own call of close must go on to deliver the events.
        is_caller = is_current(task.get_loop()) and asyncio.current_task() is task
        if is_caller and self._open.is_abandoned:
            return
        with suppress(RuntimeError):  # its loop is closed
            task.get_loop().call_soon_threadsafe(self._interrupt)

    def _interrupt(self) -> None:
        if self._task:
            self._has_interrupted = self._task.cancel()
