"""A run between its start and its one end (R5100)."""

from collections.abc import Callable, Iterator

from ._base_session import BaseSession
from ._errors import SluiceError, describe
from ._events import Event, new_id

_MAX_MESSAGE_LENGTH = 2000
_MAX_PENDING = 10_000  # as many as a fleet may have open (R5024)
_MAX_WITHDRAWALS = 16  # of those, at a time

Ending = tuple[str, Event, dict[str, str]]  # an event's type, data and attributes


class OpenRun:
    """What the client knows of a run. Use it under the client's guard.

    interrupt tells the work that the run is cancelled, and must not block.
    """

    def __init__(self, session: BaseSession, interrupt: Callable[[], None]) -> None:
        self.id = new_id()
        self.session = session
        self.has_ended = False
        self.why_cancelled = ""
        self.is_abandoned = False  # cancelled by its own client, and not by a Stop
        # Each ends a wait for a kept question, and with True the question too.
        self.waits: set[Callable[[bool], None]] = set()
        # The keys of its latest questions that have returned pending, oldest first.
        self.pending: dict[str, None] = {}
        self._withdraw: Callable[[Iterator[str]], None] = lambda _: None
        self._interrupt = interrupt
        self._cancellation: Ending | None = None

    def check(self) -> None:
        """Raises "cancelled" once the run is cancelled or has ended."""
        if self.why_cancelled or self.has_ended:
            raise SluiceError("cancelled", self.why_cancelled or "the run has ended")

    def cancel(self, why: str, by: str, order: dict[str, str]) -> None:
        """Interrupts the work, once. order names the command that has caused this."""
        if self.why_cancelled or self.has_ended:
            return
        self.why_cancelled = why
        self.is_abandoned = by == "shutdown"
        self._cancellation = "run.cancelled", {"by": by}, order
        self._interrupt()
        self.end_waits(withdraws=not self.is_abandoned)
        if not self.is_abandoned:
            keys = iter(list(self.pending))
            for _ in range(min(len(self.pending), _MAX_WITHDRAWALS)):
                self._withdraw(keys)

    def note_pending(self, key: str, withdraw: Callable[[Iterator[str]], None]) -> None:
        """withdraw begins a task that withdraws one key after another."""
        self._withdraw = withdraw
        self.pending.pop(key, None)
        self.pending[key] = None
        if len(self.pending) > _MAX_PENDING:
            del self.pending[next(iter(self.pending))]

    def end_waits(self, withdraws: bool) -> None:
        while self.waits:
            self.waits.pop()(withdraws)

    def ending(self, error: BaseException | None) -> Ending:
        """Returns the end of the run if its work returns, or raises an error."""
        if self._cancellation:
            return self._cancellation
        if error is None:
            return "run.finished", {}, {}
        if not isinstance(error, Exception):  # a cancellation, an interrupt or an exit
            return "run.cancelled", {"by": "shutdown"}, {}
        if _is_pending(error):
            return "run.finished", {"summary": "Waits for an answer."}, {}
        message = describe(error)[:_MAX_MESSAGE_LENGTH]
        details = {"type": type(error).__name__, "message": message}
        data = {"reason": "error", "error": details}
        return "run.failed", data, {"severity": "error"}


def _is_pending(error: BaseException) -> bool:
    """Reports whether an error, or each one of a TaskGroup, is "pending"."""
    members = getattr(error, "exceptions", None)  # Python 3.10 has no ExceptionGroup
    if members and isinstance(members, tuple):
        return all(map(_is_pending, members))
    return isinstance(error, SluiceError) and error.kind == "pending"
