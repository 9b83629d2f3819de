"""Receives commands, acts on each once, and acknowledges it (R2759)."""

import asyncio
import inspect
from collections import OrderedDict, deque
from collections.abc import Callable, Mapping, Sequence
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any, Generic, NamedTuple, TypeVar

from ._asking import Asking
from ._errors import SluiceError, describe
from ._events import CANCEL, RESPOND, Event, child, identity, repeats_a_name, string
from ._guard import guarded
from ._open_run import OpenRun
from ._question import Rejection
from ._session import Session
from ._sessions import Sessions

_MAX_REMEMBERED = 4096
_MAX_WAITING = 64
_MAX_ID_LENGTH = 4096  # the acknowledgement repeats the id
_MAX_DETAIL_LENGTH = 500

S = TypeVar("S")


@dataclass(frozen=True)
class BaseCommand(Generic[S]):
    event: dict[str, Any]
    by: str
    session: S


class Command(BaseCommand[Session]):
    """A command's event, the grant that sent it or "", and its target session."""


Handler = Callable[[Command], object]  # an awaitable result is awaited


@dataclass
class _Job:
    """A command as it came, whatever its handler does to the event."""

    command: Command
    id: str
    type: str
    key: bytes
    is_acknowledged: bool = False
    runs: Sequence[OpenRun] = ()  # that a Stop is for


class _Acknowledgement(NamedTuple):
    session: str
    id: str
    type: str
    text: bytes


_handling: ContextVar[_Job | None] = ContextVar("handling", default=None)


def _stopped_run(command: Event) -> str:
    """Returns the run that a command stops, if it is a Stop for one run."""
    is_for_run = child(command, "data").get("scope") == "run"
    return string(command, "run") if is_for_run and command["type"] == CANCEL else ""


def _spares(stop: Event, other: str) -> bool:
    """Reports whether a Stop is for one run, and other names another (R3401)."""
    run = _stopped_run(stop)
    return run != "" and other not in ("", run)


class Inbox:
    """Runs handlers one at a time. Answers to questions do not wait for them."""

    def __init__(
        self, sessions: Sessions[Session], handlers: Mapping[str, Handler]
    ) -> None:
        self.accepts = list(dict.fromkeys([RESPOND, CANCEL, *handlers]))
        self.ends_sessions = CANCEL in handlers
        self._sessions = sessions
        self._guard = sessions.relay.guard
        self._handlers = dict(handlers)
        # Each command's acknowledgement, or None while it waits for its handler.
        self._seen: OrderedDict[bytes, _Acknowledgement | None] = OrderedDict()
        self._jobs: deque[_Job] = deque()
        self._current: _Job | None = None
        self._worker: asyncio.Task[None] | None = None

    def receive(self, event: Event, text: str | bytes, by: str) -> None:
        """Acts on a command. The sender of one that is dropped retries it."""
        sessions = self._sessions
        id, key = string(event, "id"), identity(event)
        name = string(event, "session")
        is_usable = name and 0 < len(id) <= _MAX_ID_LENGTH
        if not is_usable or not sessions.outbox.has_reserve():
            return
        if key in self._seen:
            if known := self._seen[key]:
                sessions.add(*known)
            return
        if sessions.is_closing:
            return
        session = sessions.latest(name)
        if session is None:
            # Its epoch is forgotten, and a new one would outrank the next worker's.
            sessions.outbox.add_release(name)
            return
        job = _Job(Command(event, by, session), id, event["type"], key)
        try:
            self._dispatch(job, text)
        except Rejection as rejection:
            self._acknowledge(job, rejection)

    def _dispatch(self, job: _Job, text: str | bytes) -> None:
        command = job.command
        if not self._sessions.is_open(command.session.name):
            raise Rejection("refused", "the agent has released the session", "released")
        questions = self._sessions.asking.get(command.session.name, {})
        asking = None
        if job.type == RESPOND:
            asking = questions.get(string(command.event, "subject"))
        if asking:
            asking.question.check_sender(command.by)
        if repeats_a_name(text):
            raise Rejection("invalid", "the command repeats a member's name")
        if asking:
            self._answer(job, asking)
            return
        if job.type == CANCEL:
            stop, runs = command.event, self._sessions.runs(command.session.name)
            job.runs = [run for run in runs if not _spares(stop, run.id)]
            stopped = [q for q in questions.values() if not _spares(stop, q.run)]
            # Only while no question is open can a handler refuse (R5100).
            is_asking = stopped or any(run.waits or run.pending for run in job.runs)
            if is_asking or (job.runs and CANCEL not in self._handlers):
                self._stop(job, stopped)
        if job.type in self._handlers:
            self._enqueue(job)
        elif job.type == RESPOND:
            raise Rejection("invalid", "no such question is open")
        elif not job.is_acknowledged:
            if _stopped_run(command.event) and command.session._has_run:
                raise Rejection("refused", "the run has ended")
            raise Rejection("unsupported", "the agent has no handler for this command")

    def _answer(self, job: _Job, asking: Asking) -> None:
        answer = asking.question.answer_in(job.command.event, job.command.by)
        if answer is None:
            self._stop(job, [asking])
        else:
            self._acknowledge(job)
            asking.answered(answer, job.command.event)

    @guarded
    def _stop(self, job: _Job, questions: list[Asking]) -> None:
        self._acknowledge(job)
        by = job.command.by
        order = {"cause": job.id, "sluiceby": by}
        for asking in questions:
            why = SluiceError("cancelled", f"{by or 'somebody'} stopped the question")
            asking.dismiss(why, **order)
        for run in job.runs:
            self._sessions.stop_run(run, f"{by or 'somebody'} stopped the run", order)

    def _enqueue(self, job: _Job) -> None:
        # A cancel that has stopped a question is acknowledged, so nobody retries it.
        if len(self._jobs) >= _MAX_WAITING * (2 if job.is_acknowledged else 1):
            return
        self._seen.setdefault(job.key)
        self._jobs.append(job)
        if self._worker is None or self._worker.done():
            self._worker = asyncio.create_task(self._work())

    async def _work(self) -> None:
        while self._jobs:
            job = self._current = self._jobs.popleft()
            # In a task of its own, a handler's CancelledError is not taken for ours.
            handler = asyncio.create_task(self._handle(job))
            try:
                await asyncio.wait([handler])
            finally:
                handler.cancel()
                self._current = None
            if handler.cancelled():
                self._acknowledge(
                    job, Rejection("refused", "the handler was cancelled")
                )

    async def _handle(self, job: _Job) -> None:
        _handling.set(job)
        try:
            result = self._handlers[job.type](job.command)
            if inspect.isawaitable(result):
                await result
        except Exception as error:
            if job.is_acknowledged:  # too late to tell the sender
                failure = f"the handler of {job.type} failed: {describe(error)}"
                self._sessions.relay.report(SluiceError("rejected", failure))
            self._acknowledge(job, Rejection("refused", describe(error)))
        else:
            self._acknowledge(job)
            if job.runs:
                self._stop(job, [])

    @guarded
    def _acknowledge(self, job: _Job, rejection: Rejection | None = None) -> None:
        if job.is_acknowledged or self._sessions.relay.closed:
            return
        job.is_acknowledged = True
        session = job.command.session
        order = {"cause": job.id, "sluiceby": job.command.by}
        if rejection:
            detail = str(rejection)[:_MAX_DETAIL_LENGTH]
            data = {"reason": rejection.reason, "detail": detail}
            order |= {"severity": "warning", "sluicereason": rejection.cause}
            entry = session._record("control.rejected", data, **order)
        else:
            entry = session._record("control.accepted", None, **order)
        self._seen[job.key] = _Acknowledgement(
            session.name, entry.id, entry.type, entry.text
        )
        self._seen.move_to_end(job.key)
        while len(self._seen) > _MAX_REMEMBERED:
            del self._seen[next(key for key, ack in self._seen.items() if ack)]

    async def close(self, patience: float) -> None:
        """Lets the running handler finish, so that its command is acknowledged."""
        job = self._current
        self._jobs.clear()
        if job and job is _handling.get():  # the handler itself closes the client
            self._acknowledge(job)
        elif self._worker and not self._worker.done():  # or its loop may be closed
            try:
                await asyncio.wait([self._worker], timeout=patience)
            finally:
                self._worker.cancel()
