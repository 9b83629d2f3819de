"""The events that the relay has not confirmed, and who waits for them (R2754)."""

import asyncio
import math
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from ._attempts import Attempts
from ._errors import Report, SluiceError, require
from ._events import encode
from ._relay import Relay
from ._waiting import Signal

RELEASE = "release"
_MAX_EVENT_BYTES = 1 << 20  # what every relay takes on a socket (R332)
_MIN_EVENT_BYTES = 256  # stands for the cost of an entry
_RESERVE_BYTES = 1 << 20  # for acknowledgements and the outcomes of questions


@dataclass(eq=False, slots=True)
class Entry:
    """A queued event, or the release of a session."""

    number: int
    id: str
    type: str
    text: bytes
    queued: bool = True
    claims: bool = False  # its session was not claimed before
    is_repeated: bool = False  # a question that the relay has confirmed before
    too_large: int = 0  # closes with 1009 while it alone was in flight


@dataclass(eq=False)
class _Refusals:
    """The refusals that one flush will raise."""

    last: float = math.inf  # the number of the last entry that it waits for
    first: SluiceError | None = None
    count: int = 0

    def add(self, error: SluiceError | None, count: int = 1) -> None:
        self.first = self.first or error
        self.count += count


class Outbox:
    """A bounded queue. The events in written precede those in unwritten."""

    def __init__(self, relay: Relay, max_bytes: int, start: Callable[[], None]) -> None:
        self.unwritten: deque[Entry] = deque()
        self.written: deque[Entry] = deque()  # on the current connection
        # Open questions, which each connection repeats, and whom to tell of a refusal.
        self.held: dict[Entry, Report] = {}
        self.attempts = Attempts(relay)
        self.writable = Signal()  # the writer has something to do
        self.asked = Signal()  # held has grown
        self.waiting = 0  # callers that wait for a confirmation
        self.failure: SluiceError | None = None  # final
        self.obstacle = ""  # the temporary refusal of the oldest event
        self.is_sealed = False  # callers may add nothing more
        self.max_event_bytes = min(max_bytes, _MAX_EVENT_BYTES)

        self._relay = relay
        self._max_bytes = max_bytes
        self._start = start
        self._bytes = 0
        self._added = 0  # the number of the last entry
        self._settled = 0  # entries up to this number are confirmed or refused
        self._progress_at = 0.0
        self._changed = Signal()
        self._turn = asyncio.Lock()  # keeps the callers that wait for room in order
        self._releases = 0  # among the entries
        self._flushes: set[_Refusals] = set()  # that are waiting
        self._next_flush = _Refusals()

    def __len__(self) -> int:
        """Counts the events, without the releases."""
        return len(self.written) + len(self.unwritten) - self._releases

    def outage(self) -> SluiceError:
        """Returns the error of a call that has waited in vain."""
        return self.attempts.error(self.obstacle)

    def unconfirmed(self) -> str:
        events = "1 event is" if len(self) == 1 else f"{len(self)} events are"
        return f"{events} not confirmed"

    async def make_room(self, size: int) -> None:
        """Returns when an event fits. Call add before the next await."""
        require(not self.is_sealed, "the client is closed")
        limit = self.max_event_bytes
        require(size <= limit, f"the event has {size} bytes, and the limit is {limit}")
        room = max(self._max_bytes - max(size, _MIN_EVENT_BYTES), 0)
        since = time.monotonic()
        async with self._turn:
            if self._added % 256 == 255:  # a loop of emits must not starve the socket
                await asyncio.sleep(0)
            fits = await self.until(lambda: self._bytes <= room, since)
        self.check()
        if not fits:
            cause = self.outage()
            raise SluiceError(
                "full", f"the queue is full: {self.unconfirmed()}; {cause}"
            )

    def has_reserve(self) -> bool:
        return self._bytes < self._max_bytes + _RESERVE_BYTES

    def add(self, id: str, type: str, text: bytes) -> Entry:
        self._added += 1
        entry = Entry(self._added, id, type, text)
        self._bytes += max(len(text), _MIN_EVENT_BYTES)
        self.unwritten.append(entry)
        self._start()
        self.writable.notify()
        return entry

    def add_release(self, session: str) -> None:
        self._releases += 1
        self.add("", RELEASE, encode({"type": RELEASE, "session": session}))

    def hold(self, entry: Entry, on_refusal: Report) -> None:
        """Repeats a question on each connection."""
        self.held[entry] = on_refusal
        self.asked.notify()

    def let_go(self, entry: Entry) -> None:
        """Stops repeating a question."""
        del self.held[entry]
        self._changed.notify()

    def rewind(self) -> None:
        """Makes the events that were written, but not confirmed, due again."""
        self.unwritten.extendleft(reversed(self.written))
        self.written.clear()

    def repeat_questions(self) -> None:
        """Puts the open questions first, because the relay may have lost them."""
        for entry in reversed(self.held):
            if not entry.queued:
                entry.queued = True
                entry.is_repeated = True
                self._bytes += max(len(entry.text), _MIN_EVENT_BYTES)
                self.unwritten.appendleft(entry)

    def settle(self) -> Entry:
        """Removes the oldest written event."""
        entry = self.written.popleft()
        entry.queued = False
        if entry.type == RELEASE:
            self._releases -= 1
        self.obstacle = ""
        self._bytes -= max(len(entry.text), _MIN_EVENT_BYTES)
        self._settled = max(self._settled, entry.number)
        self._progress_at = time.monotonic()
        self._changed.notify()
        return entry

    def refused(self, error: SluiceError, entry: Entry | None = None) -> None:
        """Fails each flush that waits for an event, or else the next (R3361)."""
        number = entry.number if entry else self._settled + 1
        waiting = [flush for flush in self._flushes if number <= flush.last]
        for flush in waiting or [self._next_flush]:
            flush.add(error)
        self._relay.report(error)
        if entry is not None and entry in self.held:
            self.held[entry](error)

    def fail(self, error: SluiceError) -> None:
        """Fails all waiting and later calls."""
        self.failure = self.failure or error
        for tell in list(self.held.values()):
            tell(error)
        self._changed.notify()

    def check(self) -> None:
        if self.failure:
            # Raising one object again and again would grow its traceback.
            raise SluiceError(*self.failure.args)

    async def until(
        self, done: Callable[[], bool], since: float, patience: float | None = None
    ) -> bool:
        """Waits for done, and gives up if the relay confirms nothing for too long."""
        patience = patience or self._relay.timeout
        while not done():
            self.check()
            left = max(since, self._progress_at) + patience - time.monotonic()
            if left <= 0:
                return False
            self.waiting += 1
            self.writable.notify()
            try:
                await self._changed.wait(left)
            finally:
                self.waiting -= 1
        return True

    async def flush(self, patience: float | None = None) -> None:
        refusals = self._next_flush
        self._next_flush = _Refusals()
        self._flushes.add(refusals)
        try:
            await self._await_confirmation(refusals, patience)
        except BaseException:  # this caller does not learn of them
            self._next_flush.add(refusals.first, refusals.count)
            raise
        finally:
            self._flushes.remove(refusals)
        if first := refusals.first:
            more = f" (and {refusals.count - 1} more)" if refusals.count > 1 else ""
            raise SluiceError("refused", f"{first}{more}", first.reason)

    async def _await_confirmation(
        self, flush: _Refusals, patience: float | None
    ) -> None:
        def done() -> bool:
            # Closing the socket releases all sessions anyway.
            return self._settled >= flush.last or (self.is_sealed and not self)

        since = time.monotonic()
        async with self._turn:  # includes the events that wait for room
            flush.last = self._added
        try:
            if not await self.until(done, since, patience):
                raise self.outage()
            self.check()
        except SluiceError as error:
            message = f"{error}; {self.unconfirmed()}"
            raise SluiceError(error.kind, message, error.reason) from None
