"""A question from its event to its outcome (R2760)."""

from __future__ import annotations

import time

from ._backlog import Entry
from ._base_session import BaseSession
from ._errors import SluiceError
from ._events import Event, encode, string
from ._outbox import Outbox
from ._question import Answer, Question
from ._waiting import Signal

# attention.answered repeats the answer's text, and must fit in an event (R3366).
_MAX_COPY_BYTES = 800 << 10
_EXCERPT_LENGTH = 1 << 16


class Asking:
    """An open question. It is in open_questions, by session and id, until it ends."""

    def __init__(
        self,
        session: BaseSession,
        outbox: Outbox,
        open_questions: dict[str, dict[str, Asking]],
        question: Question,
        entry: Entry,
        run: str,
    ) -> None:
        self.question = question
        self.session = session
        self.run = run
        self._outbox = outbox
        self._open_questions = open_questions
        self._entry = entry
        self._asked_at = time.monotonic()
        self._outcome: Answer | SluiceError | None = None
        self._closed = Signal()
        self._open_questions.setdefault(session.name, {})[entry.id] = self
        self._outbox.hold(entry, self._refused)

    async def wait(self, timeout: float) -> Answer:
        outbox = self._outbox
        expires_at = self._asked_at + timeout

        def is_past_the_queue() -> bool:
            # Behind a backlog that advances, a question expires. In an outage it does not.
            has_expired = outbox.progress.at >= expires_at
            return has_expired or self._outcome is not None or not self._entry.queued

        try:
            if not await outbox.until(is_past_the_queue, self._asked_at):
                self.dismiss(outbox.outage())
            while self._outcome is None and (left := expires_at - time.monotonic()) > 0:
                await outbox.home.wait(self._closed, left)
        except BaseException:
            self.dismiss(SluiceError("cancelled", "the question was withdrawn"))
            raise
        if isinstance(self._outcome, Answer):
            return self._outcome
        if self._outcome is not None:
            raise self._outcome
        data = {"after_ms": self._age_ms()}
        self._record("attention.timeout", data, severity="warning")
        error = SluiceError("timeout", f"nobody answered within {timeout:g} s")
        self._close(error)
        raise error

    def answered(self, answer: Answer, command: Event) -> None:
        given = {"option": answer.option, "text": answer.text, "values": answer.values}
        if len(encode(answer.text)) > _MAX_COPY_BYTES:
            given["text"] = answer.text[:_EXCERPT_LENGTH] + "…"
        data = {
            "answer": {name: value for name, value in given.items() if value},
            "by": answer.by or string(command, "agent")[:256],
            "via": "control",
        }
        order = {"cause": command["id"], "sluiceby": answer.by}
        # The asker has vouched only for its own text.
        capture = "full" if answer.text or answer.values else self.question.capture
        self._record("attention.answered", data, capture=capture, **order)
        self._resolve("answered", answer, order)

    def dismiss(self, why: SluiceError, **order: str) -> None:
        if self._outcome is None:
            self._resolve("dismissed", why, order)

    def _refused(self, why: SluiceError) -> None:
        if self._entry.is_repeated and why.reason == "limit-exceeded":
            self.dismiss(why)  # the relay may still list it (R3364)
        else:
            self._close(why)

    def _resolve(
        self, resolution: str, outcome: Answer | SluiceError, order: dict[str, str]
    ) -> None:
        data = {"resolution": resolution, "latency_ms": self._age_ms()}
        self._record("attention.resolved", data, severity="notice", **order)
        self._close(outcome)

    def _record(self, type: str, data: Event, **attributes: str) -> None:
        id = self._entry.id
        usual = {"subject": id, "cause": id, "capture": "metadata", "run": self.run}
        self.session._record(type, data, **(usual | attributes))

    def _close(self, outcome: Answer | SluiceError) -> None:
        self._outcome = outcome
        others = self._open_questions[self.session.name]
        del others[self._entry.id]
        if not others:
            del self._open_questions[self.session.name]
        self._outbox.let_go(self._entry)
        self._closed.notify()

    def _age_ms(self) -> int:
        return round((time.monotonic() - self._asked_at) * 1000)
