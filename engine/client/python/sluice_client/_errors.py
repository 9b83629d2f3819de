"""The one error that callers see, and how they learn of it outside a call."""

import asyncio
import inspect
import logging
from collections.abc import Callable

_MAX_CALLBACKS = 1 << 16  # more than a full queue of the default size has events
_log = logging.getLogger("sluice_client")


class SluiceError(Exception):
    """A failure of the client, the relay or the other party.

    kind is usage, unauthorized, unreachable, full, refused, rejected, unanswered,
    timeout, pending or cancelled. on_problem may also get slowed. reason is the relay's
    or the agent's code, or "".
    """

    def __init__(self, kind: str, message: str, reason: str = "") -> None:
        super().__init__(kind, message, reason)
        self.kind = kind
        self.reason = reason

    def __str__(self) -> str:
        # Others wrote part of the message, and it may end up in a terminal.
        return "".join(c if c.isprintable() else ascii(c)[1:-1] for c in self.args[1])


Report = Callable[[SluiceError], None]


class Reporter:
    """Calls on_problem and logs its failure, but never awaits it (R3362)."""

    def __init__(self, callback: Callable[[SluiceError], object] | None) -> None:
        self._callback = callback
        self._running: set[asyncio.Future[object]] = set()

    def __call__(self, problem: SluiceError) -> None:
        if self._callback is None or len(self._running) >= _MAX_CALLBACKS:
            _log.warning(problem)
            return
        try:
            result = self._callback(problem)
            if inspect.isawaitable(result):
                task = asyncio.ensure_future(result)
                self._running.add(task)
                task.add_done_callback(lambda done: self._finished(done, problem))
        except Exception:
            _log.exception("on_problem failed for: %s", problem)

    def _finished(self, task: asyncio.Future[object], problem: SluiceError) -> None:
        self._running.discard(task)
        if task.cancelled():  # the loop may have ended before the callback began
            _log.warning(problem)
        elif error := task.exception():
            _log.error("on_problem failed for: %s", problem, exc_info=error)


def require(condition: object, message: str) -> None:
    """Raises a usage error unless the condition holds."""
    if not condition:
        raise SluiceError("usage", message)


def describe(error: BaseException) -> str:
    return str(error) or type(error).__name__
