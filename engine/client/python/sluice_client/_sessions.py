"""The sessions of a client, and its claims on them (R2755)."""

import time
from collections import OrderedDict

from ._asking import Asking
from ._errors import SluiceError
from ._events import Event, encode, string
from ._outbox import Outbox
from ._relay import Relay
from ._session import Session

_MAX_SESSIONS = 10_000  # as many as a connection can claim (R146)
_MAX_CLAIM_BYTES = 48 << 10  # a hello has at most 64 KiB (R332)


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
