"""Questions that the relay keeps under a key (R5070 to R5074).

They need only requests, and claim no session.
"""

import asyncio
import math
import time
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from datetime import datetime
from functools import partial
from typing import Any, TypeVar
from urllib.parse import urlencode

from ._attempts import Attempts
from ._attributes import Attributes
from ._errors import SluiceError, require
from ._events import Event, child, decode, encode, new_id, string
from ._http import StatusError
from ._open_run import OpenRun
from ._question import Answer, Rejection, Wording
from ._relay import Relay
from ._waiting import call_on, is_current

T = TypeVar("T")

_MAX_TIMEOUT_SECONDS = 90 * 86400
_MAX_REQUEST_BYTES = 64 << 10
# How long the relay holds a request while nobody answers. Proxies allow 30 s or more.
_POLL_SECONDS = 20
# Spaces the requests to a server that has ended several in a row sooner than this.
_PACE_SECONDS = 0.25
_MAX_QUICK_POLLS = 4

# The kind, message and reason of the error for each state without an answer.
_ERRORS = {
    "open": ("pending", "nobody has answered yet; ask again later", "pending"),
    "taken": ("refused", "another call has taken the answer", "taken"),
    "differs": (
        "refused",
        (
            "the key belongs to another question, or from_ lacks its approver; "
            "ask under a new key"
        ),
        "differs",
    ),
    "void": (
        "refused",
        (
            "the question is void, after a deletion or a restored backup; "
            "ask under a new key"
        ),
        "void",
    ),
    "expired": ("timeout", "the question has expired", "expired"),
    "withdrawn": ("cancelled", "the question was withdrawn", "withdrawn"),
}

# The reply to a waiting call while the relay holds the answer back, which is no outage.
_HELD: Event = {"state": "open"}


class _NoKey(str):
    """Differs from "" and None, which a failed lookup of a key may return."""


NO_KEY: str = _NoKey()  # the default of key


class KeptQuestions:
    """A client's calls for kept questions. Use it under the client's guard."""

    def __init__(self, relay: Relay) -> None:
        self._relay = relay
        self._calls: set[asyncio.Future[Any]] = set()
        self._withdrawals: set[asyncio.Future[None]] = set()  # after a Stop
        self._withdrawn = 0  # by those
        self._is_closed = False

    async def ask(
        self,
        session: str,
        attributes: Attributes,
        key: str,
        wording: Wording,
        *,
        timeout: float | None,
        wait: bool,
        repeatable: bool,
        run: OpenRun | None,
    ) -> Answer:
        are_bools = isinstance(wait, bool) and isinstance(repeatable, bool)
        require(are_bools, "wait and repeatable must be bools")
        request: Event = {
            "session": session,
            "key": key,
            "agent": self._relay.agent,
            "data": wording.data,
            "capture": wording.capture,
            "attributes": dict(attributes),
            "taker": new_id(),
            "repeatable": repeatable,
        }
        if wording.people:
            request["from"] = wording.people
        if timeout is not None:
            is_valid = 0 < timeout <= _MAX_TIMEOUT_SECONDS
            require(is_valid, "timeout must be a positive time, up to 90 days")
            request["timeout_ms"] = math.ceil(timeout * 1000)
        self._check(key)
        size = len(_body_of(request, _POLL_SECONDS))
        require(size <= _MAX_REQUEST_BYTES, "a question with a key is over 64 KiB")

        call = _Call(self._relay, "POST", "/questions", request)
        work = call.outcome() if wait else call.state()
        reply = await self._run(work, run, partial(self._stop, call, session, [key]))
        state = string(reply, "state")
        if run and state == "open":
            run.note_pending(key, partial(self._stop, None, session))
        if state != "answered":
            unknown = ("refused", f"the question is {state}", state)
            raise SluiceError(*_ERRORS.get(state, unknown))
        if run:
            run.pending.pop(key, None)
        given, by = child(reply, "answer"), string(reply, "by")
        option, text = string(given, "option"), string(given, "text")
        try:
            answer = wording.answer_of(option, text, child(given, "values"), by)
        except Rejection as misfit:
            message = f"the relay's answer does not fit the form: {misfit}"
            raise SluiceError("refused", message, "invalid") from None
        if answer is None:
            message = f"the question was refused by {by or 'somebody'}"
            raise SluiceError("cancelled", message)
        return answer

    async def withdraw(self, session: str, key: str) -> str:
        self._check(key)
        return string(await self._run(self._delete(session, key)), "state")

    async def close(self) -> None:
        """Ends the calls, and leaves their questions as they are."""
        self._is_closed = True
        for call in self._calls:
            call_on(call.get_loop(), call.cancel)
        if ours := [call for call in self._calls if is_current(call.get_loop())]:
            await asyncio.wait(ours)

    async def finish_withdrawals(self, patience: float, limit: float) -> None:
        """Waits until the questions of stopped runs are withdrawn.

        It gives up after patience seconds without progress, or after limit in all.
        """
        ours = {w for w in self._withdrawals if is_current(w.get_loop())}
        end, before = time.monotonic() + limit, -1
        while ours and before < self._withdrawn and time.monotonic() < end:
            before = self._withdrawn
            timeout = min(patience, end - time.monotonic())
            _, ours = await asyncio.wait(ours, timeout=timeout)

    def _check(self, key: str) -> None:
        require(not self._is_closed, "the client is closed")
        require(isinstance(key, str) and key, "key must be a non-empty string")
        self._relay.require_token()

    async def _run(
        self,
        work: Awaitable[T],
        run: OpenRun | None = None,
        on_stop: Callable[[], None] = lambda: None,
    ) -> T:
        """Waits for work, until the client closes or the run is over."""

        def end_wait(is_stopped: bool) -> None:
            call_on(call.get_loop(), call.cancel)
            if is_stopped:
                on_stop()

        waits = run.waits if run else set()
        with self._relay.running(work) as call:
            self._calls.add(call)
            waits.add(end_wait)
            try:
                await asyncio.wait([call])
            finally:
                self._calls.discard(call)
                waits.discard(end_wait)
        if call.cancelled():
            if run:
                run.check()
            raise SluiceError("cancelled", "the client is closing")
        return call.result()

    async def _delete(self, session: str, key: str) -> Event:
        query = urlencode({"session": session, "key": key}, errors="surrogatepass")
        return await _Call(self._relay, "DELETE", f"/questions?{query}").state()

    async def _withdraw_for_good(
        self, call: "_Call | None", session: str, key: str
    ) -> None:
        try:
            await self._delete(session, key)
        except SluiceError as error:
            if error.reason != "unknown" or not call:
                raise
            # The first request may still arrive, and must find the question withdrawn.
            await call.state()
            await self._delete(session, key)

    def _stop(self, call: "_Call | None", session: str, keys: Iterable[str]) -> None:
        """Withdraws questions in a task of its own, as the caller's may end.

        It gives up at a failure that the other keys would meet too, such as an outage.
        call is the one that is still under way, if any.
        """

        async def withdraw() -> None:
            for key in keys:
                failure = f"the question {key} of a stopped run may still be open"
                try:
                    await self._withdraw_for_good(call, session, key)
                    self._withdrawn += 1
                except SluiceError as error:
                    message = f"{failure}: {error}"
                    self._relay.report(SluiceError(error.kind, message, error.reason))
                    if error.kind != "refused":
                        return
                except asyncio.CancelledError:
                    self._relay.report(SluiceError("unreachable", failure))
                    raise

        task = self._relay.start(withdraw())
        self._withdrawals.add(task)
        task.add_done_callback(self._withdrawals.discard)


def _body_of(request: Event, wait: int) -> bytes:
    return encode({**request, "wait_ms": wait * 1000})


class _Call:
    """The requests of one ask or withdraw."""

    def __init__(
        self, relay: Relay, method: str, target: str, request: Event | None = None
    ) -> None:
        self._relay = relay
        self._method = method
        self._target = target
        self._request = request
        self._attempts = Attempts(relay)
        self._waits = False

    async def state(self) -> Event:
        """Returns the relay's reply at once. An outage may last for the timeout."""
        try:
            return await self._relay.within(self._relay.timeout, self._repeat())
        except TimeoutError:
            raise self._attempts.error() from None

    async def outcome(self) -> Event:
        """Returns the first reply in which the question is not open.

        Once the expiry is known, an outage may last until then, and for the timeout.
        """
        self._waits = True
        reply = await self.state()
        quick_polls = 0
        expiry = 0.0
        while reply["state"] == "open":
            if reply is _HELD:
                await self._attempts.pause()
            elif quick_polls >= _MAX_QUICK_POLLS:
                await asyncio.sleep(_PACE_SECONDS)
            began = time.monotonic()
            expiry = _expiry_in(reply) or expiry
            reply = await self._attempt(0 if reply is _HELD else _POLL_SECONDS)
            while not reply and time.time() < expiry:
                reply = await self._attempt(0)  # shows at once that the relay is back
            reply = reply or await self.state()
            is_quick = time.monotonic() - began < _PACE_SECONDS
            quick_polls = quick_polls + 1 if is_quick else 0
        return reply

    async def _repeat(self) -> Event:
        while True:
            if reply := await self._attempt(0):
                return reply

    async def _attempt(self, wait: int) -> Event:
        """Returns the reply, or after a failure and its pause an empty one."""
        body = _body_of(self._request, wait) if self._request else b""
        try:
            text = await self._relay.exchange(self._method, self._target, body, wait)
            reply = decode(text)
            if not _is_whole(reply):
                raise ConnectionError("its answer is not the state of a question")
        except Exception as error:
            if self._waits and isinstance(error, StatusError) and error.is_held:
                self._attempts.note(error)
                return _HELD
            await self._attempts.failed(self._interpret(error))
            return {}
        self._relay.has_worked = True
        self._attempts.succeeded()
        return reply

    def _interpret(self, error: Exception) -> Exception:
        """Gives a status the meaning that it has on this route."""
        if not isinstance(error, StatusError):
            return error
        is_first = not (self._attempts.has_worked or self._attempts.has_failed())
        if error.status == 404 and not is_first:
            # A node that is not upgraded yet. Another may have handed out the answer.
            return ConnectionError(str(error))
        if error.status == 404:
            cause = f"the relay at {self._relay.access.url} keeps no questions"
            message = f"{cause}: upgrade it to Sluice 1.13 or later ({error})"
            return SluiceError("refused", message, "unsupported")
        if error.status == 409:
            reason = "unknown" if self._method == "DELETE" else ""
            return SluiceError("refused", str(error), reason)
        if error.status == 403 and error.is_from_relay and not error.code:
            # Such as another asker's key, which no renewal of the token mends.
            return SluiceError("unauthorized", str(error))
        return error


def _is_whole(reply: Event) -> bool:
    """Reports whether it has a state, and an answer if that state promises one."""
    state, answer = string(reply, "state"), child(reply, "answer")
    if state == "answered":
        return bool(string(answer, "option") or string(answer, "text"))
    return bool(state)


def _expiry_in(reply: Event) -> float:
    with suppress(ValueError):
        # It is in UTC. Python 3.10 reads neither "Z" nor every fraction.
        seconds = string(reply, "expires_at")[:19]
        return datetime.fromisoformat(f"{seconds}+00:00").timestamp()
    return 0
