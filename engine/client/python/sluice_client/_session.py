"""Sessions: numbering their events, and their open questions (R2753, R2760)."""

from __future__ import annotations

import time
from collections import OrderedDict
from collections.abc import Mapping, Sequence
from typing import Any

from ._errors import SluiceError, require
from ._events import Event, encode, is_command, new_event, source_of, string
from ._outbox import Entry, Outbox
from ._question import Answer, Question
from ._relay import Relay
from ._waiting import Signal

_MAX_SESSIONS = 10_000  # as many as a connection can claim (R146)
_MAX_CLAIM_BYTES = 48 << 10  # a hello has at most 64 KiB (R332)
_MAX_QUESTIONS = 32
_SEQ_BYTES = 27  # room for seq, which is added last


def check_type(type: object) -> None:
    require(isinstance(type, str) and "." in type, "an event's type must have a dot")
    require(not is_command(type), f"{type} is a command: send it with command()")


class Session:
    """Publishes the events of one session. Get it from Client.session."""

    def __init__(self, sessions: Sessions, name: str, shared: bool) -> None:
        agent = sessions.relay.agent
        self._sessions = sessions
        self._name = name
        self._origin: Event = {"source": source_of(agent, name), "agent": agent}
        self._origin |= {"session": name, "epoch": sessions.next_epoch()}
        if not shared:
            self._origin["sluiceexclusive"] = True
        self._seq = 0
        self._is_borrowed = False  # another emitter owns seq, so it stands still
        self._is_claimed = False
        self._has_ended = False

    @property
    def name(self) -> str:
        return self._name

    async def emit(
        self,
        type: str,
        data: Mapping[str, Any] | None = None,
        **attributes: str | int | bool,
    ) -> str:
        """Queues an event and returns its id. Waits while the queue is full.

        attributes are further members of the envelope, such as run or capture.
        Nothing is redacted, so capture is "full" by default if there is data.
        """
        self._sessions.relay.require_open()
        check_type(type)
        event = new_event(self._origin, type, data, attributes)
        text = encode(event)
        await self._sessions.outbox.make_room(len(text) + _SEQ_BYTES)
        return self._add(event, text).id

    async def ask(
        self,
        prompt: str,
        *,
        options: Sequence[str] = (),
        text: bool = False,
        from_: Sequence[str] = (),
        capture: str = "full",
        timeout: float = 3600,
    ) -> Answer:
        """Asks a person for permission, for one of the options, or for text.

        from_ names the only grants that may answer. A reader whose ceiling is
        below capture does not see the prompt. Cancelling withdraws the question.
        """
        sessions = self._sessions
        sessions.relay.require_open()
        question = Question(
            sessions.relay.agent,
            prompt,
            options=options,
            text=text,
            people=from_,
            capture=capture,
            timeout=timeout,
        )
        sessions.relay.require_token()
        attributes = {"severity": "notice", "capture": capture}
        event = new_event(
            self._origin, "attention.requested", question.data, attributes
        )
        encoded = encode(event)
        await sessions.outbox.make_room(len(encoded) + _SEQ_BYTES)
        if sessions.is_closing:
            raise SluiceError("cancelled", "the client is closing")
        has_room = len(sessions.questions(self._name)) < _MAX_QUESTIONS
        require(has_room, f"the session has {_MAX_QUESTIONS} open questions")
        return await Asking(self, question, self._add(event, encoded)).wait(timeout)

    def _record(self, type: str, data: Event | None, **attributes: str) -> Entry:
        """Queues an event of the client's own, without waiting for room."""
        present = {name: value for name, value in attributes.items() if value}
        event = new_event(self._origin, type, data, present)
        return self._add(event, encode(event))

    def _add(self, event: Event, text: bytes) -> Entry:
        """Gives an event its seq as it enters the queue, so that both orders agree."""
        self._sessions.note(self, event["type"])
        text = b'%s,"seq":%d}' % (text[:-1], self._seq)
        if not self._is_borrowed:
            self._seq += 1
        return self._sessions.outbox.add(event["id"], event["type"], text)


class Asking:
    """An open question."""

    def __init__(self, session: Session, question: Question, entry: Entry) -> None:
        self.question = question
        self._session = session
        self._sessions = session._sessions
        self._entry = entry
        self._asked_at = time.monotonic()
        self._outcome: Answer | SluiceError | None = None
        self._closed = Signal()
        self._sessions.asking.setdefault(session.name, {})[entry.id] = self
        self._sessions.outbox.held[entry] = self._close

    async def wait(self, timeout: float) -> Answer:
        outbox = self._sessions.outbox
        try:
            # A question that nobody could see does not time out.
            if not await outbox.until(self._is_settled, self._asked_at):
                self.dismiss(outbox.attempts.unreachable())
            if self._outcome is None:
                await self._closed.wait(self._asked_at + timeout - time.monotonic())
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
        given = {"option": answer.option, "text": answer.text}
        data = {
            "answer": {name: value for name, value in given.items() if value},
            "by": answer.by or string(command, "agent")[:256],
            "via": "control",
        }
        order = {"cause": command["id"], "sluiceby": answer.by}
        self._record("attention.answered", data, capture=self.question.capture, **order)
        self._resolve("answered", answer, order)

    def dismiss(self, why: SluiceError, **order: str) -> None:
        if self._outcome is None:
            self._resolve("dismissed", why, order)

    def _resolve(
        self, resolution: str, outcome: Answer | SluiceError, order: dict[str, str]
    ) -> None:
        data = {"resolution": resolution, "latency_ms": self._age_ms()}
        self._record("attention.resolved", data, severity="notice", **order)
        self._close(outcome)

    def _record(self, type: str, data: Event, **attributes: str) -> None:
        id = self._entry.id
        usual = {"subject": id, "cause": id, "capture": "metadata"}
        self._session._record(type, data, **(usual | attributes))

    def _close(self, outcome: Answer | SluiceError) -> None:
        self._outcome = outcome
        others = self._sessions.asking[self._session.name]
        del others[self._entry.id]
        if not others:
            del self._sessions.asking[self._session.name]
        self._sessions.outbox.release(self._entry)
        self._closed.notify()

    def _is_settled(self) -> bool:
        return self._outcome is not None or not self._entry.queued

    def _age_ms(self) -> int:
        return round((time.monotonic() - self._asked_at) * 1000)


class Sessions:
    """The sessions that a client remembers."""

    def __init__(self, relay: Relay, outbox: Outbox) -> None:
        self.relay = relay
        self.outbox = outbox
        self.asking: dict[str, dict[str, Asking]] = {}  # by session and id
        self.is_closing = False
        self._known: OrderedDict[str, Session] = OrderedDict()  # the last used last
        self._epoch = 0

    def next_epoch(self) -> int:
        self._epoch = max(self._epoch + 1, time.time_ns() // 1_000_000)
        return self._epoch

    def questions(self, name: str) -> list[Asking]:
        return list(self.asking.get(name, {}).values())

    def open(self, name: str, shared: bool) -> Session:
        session = self._known.get(name)
        if session is None or session._has_ended or session._is_borrowed:
            session = Session(self, name, shared)
        return self._remember(session)

    def target_of(self, command: Event) -> Session:
        name = string(command, "session")
        return self._known.get(name) or self.open(name, shared=True)

    def note(self, session: Session, type: str) -> None:
        """Is called just before an event of a session enters the queue."""
        if type == "session.ended":
            for asking in self.questions(session.name):
                asking.dismiss(SluiceError("cancelled", "the session has ended"))
            session._has_ended = True
        session._is_claimed = True
        known = self._known.get(session.name, session)
        self._remember(known if session._has_ended else session)

    def note_finished(self, event: Event) -> None:
        """Is like note, for an event whose position another emitter has chosen."""
        name, seq = string(event, "session"), event.get("seq")
        if not name or not isinstance(seq, int):
            return  # it claims nothing
        session = self._known.get(name)
        if session is None or session._has_ended:
            session = self.open(name, shared=True)
            session._is_borrowed = True
        self.note(session, event["type"])
        if session._is_borrowed:
            session._origin["epoch"] = event.get("epoch", 0)
            session._seq = seq

    def claims(self) -> list[str]:
        """Returns the open sessions that fit in a hello, the last used first."""
        names = []
        room = _MAX_CLAIM_BYTES
        for name, session in reversed(self._known.items()):
            if session._is_claimed and not session._has_ended:
                room -= len(encode(name)) + 1
                if room < 0:
                    break
                names.append(name)
        return names

    def _remember(self, session: Session) -> Session:
        self._known[session.name] = session
        self._known.move_to_end(session.name)
        if len(self._known) > _MAX_SESSIONS:
            oldest = next(
                n for n in self._known if n not in self.asking or n == session.name
            )
            del self._known[oldest]
        return session
