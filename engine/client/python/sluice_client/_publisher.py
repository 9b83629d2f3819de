"""The socket that publishes the outbox and receives commands (R2755, R2756).

The relay acknowledges no event, but its pong follows the errors of everything
sent before the ping. The events between two pings are a flight.
"""

import asyncio
import math
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple

from websockets.asyncio.client import ClientConnection
from websockets.exceptions import ConnectionClosed

from ._access import expiry_of
from ._errors import SluiceError, describe
from ._events import Event, decode, encode, string
from ._outbox import Outbox
from ._relay import Relay, explain, is_temporary
from ._waiting import Backoff

_MAX_FLIGHTS = 4
_MAX_BATCH = 1024
_SLOW_PONG_SECONDS = 2
_PING_DELAY_SECONDS = 0.1
_CAREFUL_SECONDS = 60
_SILENCE_SECONDS = 60  # the relay pings every 25 s

Receiver = Callable[[Event, str | bytes, str], None]  # a command, its text, its sender


async def publish(
    relay: Relay, outbox: Outbox, capabilities: Callable[[], Event], receive: Receiver
) -> None:
    """Connects again and again, until a failure is final or the task is cancelled."""
    pace = _Pace()
    try:
        while True:
            try:
                token = await relay.token(publishing=True)
                opening = relay.socket(token, "emitter", capabilities(), "publish")
                async with opening as socket:
                    await _Connection(relay, outbox, socket, pace).run(token, receive)
            except Exception as error:
                await outbox.attempts.failed(error)
    except SluiceError as error:
        if not outbox.waiting and not outbox.held and not relay.closed:
            relay.report(error)
        outbox.fail(error)
    except asyncio.CancelledError:
        if outbox and not relay.closed:  # the event loop is ending
            loss = f"the client was not closed; {outbox.unconfirmed()}"
            relay.report(SluiceError("usage", loss))
        raise


class _Pace:
    """After a temporary refusal, events go one by one so that none overtakes."""

    def __init__(self) -> None:
        self.backoff = Backoff()
        self.resume_at = 0.0
        self.careful_until = 0.0


class _Flight(NamedTuple):
    ping: int
    events: int
    sent_at: float


class _Connection:
    """One socket. Only _write sends, so that reading never waits for it (R730)."""

    def __init__(
        self, relay: Relay, outbox: Outbox, socket: ClientConnection, pace: _Pace
    ) -> None:
        self._relay = relay
        self._outbox = outbox
        self._socket = socket
        self._pace = pace
        self._frames: dict[str, Event] = {}  # to send; the latest of each type
        self._flights: deque[_Flight] = deque()
        self._errors: dict[str, Event] = {}  # since the last pong, by their cause
        self._pings = 0
        self._batch = 8  # small at first, so that a rate limit still shows progress
        self._unpinged = 0  # events written since the last ping
        self._ping_at = math.inf

    async def run(self, token: str, receive: Receiver) -> None:
        self._outbox.rewind()
        self._outbox.repeat_questions()
        tasks = [asyncio.create_task(self._write())]
        if self._relay.access.renews:
            tasks.append(asyncio.create_task(self._renew(token)))
        try:
            await self._read(receive)
        finally:
            for task in tasks:
                task.cancel()

    async def _write(self) -> None:
        with suppress(ConnectionClosed):  # the reader finds out why
            while True:
                step = self._next_step()
                if isinstance(step, bytes):
                    await self._socket.send(step, text=True)
                else:
                    await self._outbox.writable.wait(step)

    def _next_step(self) -> bytes | float:
        """Returns the next message, or how long to wait for one."""
        outbox = self._outbox
        now = time.monotonic()
        careful = now < self._pace.careful_until
        if self._frames:
            return encode(self._frames.popitem()[1])
        if now < self._pace.resume_at:
            return self._pace.resume_at - now
        if len(self._flights) >= (1 if careful else _MAX_FLIGHTS):
            return math.inf
        is_full = self._unpinged >= (1 if careful else self._batch)
        is_awaited = outbox.waiting and self._unpinged and not outbox.unwritten
        if is_full or is_awaited or now >= self._ping_at:
            self._pings += 1
            self._flights.append(_Flight(self._pings, self._unpinged, now))
            self._unpinged = 0
            self._ping_at = math.inf
            return encode({"type": "ping", "t": self._pings})
        if not outbox.unwritten:
            return self._ping_at - now
        outbox.written.append(outbox.unwritten.popleft())
        self._unpinged += 1
        self._ping_at = min(self._ping_at, now + _PING_DELAY_SECONDS)
        return outbox.written[-1].text

    def _send_frame(self, frame: Event) -> None:
        self._frames[frame["type"]] = frame
        self._outbox.writable.notify()

    async def _renew(self, token: str) -> None:
        """Replaces the token when half of its remaining life has passed (R2758)."""
        while expiry := expiry_of(token):
            await asyncio.sleep(max((expiry - time.time()) / 2, 1))
            try:
                renewed = await self._relay.token(publishing=True)
            except (OSError, SluiceError) as error:
                failure = f"cannot renew the token: {describe(error)}"
                self._relay.report(SluiceError("unauthorized", failure))
                continue
            if renewed != token:
                token = renewed
                self._send_frame({"type": "refresh", "id": "refresh", "token": token})

    async def _read(self, receive: Receiver) -> None:
        previous: Event = {}
        while True:
            text = await self._relay.within(_SILENCE_SECONDS, self._socket.recv())
            message = decode(text)
            type = string(message, "type")
            if "." in type:
                # Only the frame directly before a command names its sender (R1733).
                named = previous.get("type") == "sender"
                named = named and previous.get("id") == message.get("id")
                receive(message, text, string(previous, "grant") if named else "")
            elif type == "ping":
                self._outbox.attempts.succeeded()
                self._send_frame({"type": "pong", "t": message.get("t", 0)})
            elif type == "pong":
                self._confirm(message.get("t"))
            elif type == "error":
                self._note(message)
            previous = message

    def _note(self, error: Event) -> None:
        code = string(error, "code")
        if cause := string(error, "cause"):
            if len(self._errors) < _MAX_FLIGHTS * _MAX_BATCH:
                self._errors.setdefault(cause, error)
        elif code in ("bad-json", "invalid-event"):
            message = f"the relay refuses an event: {explain(error)}"
            self._outbox.refused(SluiceError("refused", message, code))
        else:
            kind = "unauthorized" if code == "unauthorized" else "refused"
            message = f"the relay reports {explain(error)}"
            self._relay.report(SluiceError(kind, message, code))

    def _confirm(self, ping: object) -> None:
        outbox = self._outbox
        errors = self._errors
        self._errors = {}
        outbox.attempts.succeeded()
        if not self._flights or self._flights[0].ping != ping:
            return  # its events are sent again
        flight = self._flights.popleft()
        outbox.writable.notify()
        for _ in range(flight.events):
            error = errors.pop(outbox.written[0].id, None)
            if error and is_temporary(error):
                self._start_over()
                return
            entry = outbox.settle()
            if error:
                message = f"the relay refuses {entry.type} {entry.id}: {explain(error)}"
                refusal = SluiceError("refused", message, string(error, "code"))
                outbox.refused(refusal, entry)
        self._pace.backoff.reset()
        if time.monotonic() - flight.sent_at > _SLOW_PONG_SECONDS:
            self._batch = max(self._batch // 2, 1)
        elif flight.events >= self._batch:
            self._batch = min(self._batch * 2, _MAX_BATCH)

    def _start_over(self) -> None:
        self._outbox.rewind()
        self._flights.clear()
        self._unpinged = 0
        self._ping_at = math.inf
        self._pace.resume_at = time.monotonic() + self._pace.backoff.next()
        self._pace.careful_until = time.monotonic() + _CAREFUL_SECONDS
