"""The sessions of a client, and its claims on them (R2755)."""

from __future__ import annotations

import time
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass
from typing import Generic, TypeVar

from ._asking import Asking
from ._attributes import Attributes, check_agreement
from ._backlog import Entry
from ._base_session import BaseSession
from ._errors import SluiceError, require
from ._events import RUN_ENDS, Event, encode, string
from ._kept import KeptQuestions
from ._open_run import OpenRun
from ._outbox import Outbox
from ._relay import Relay
from ._usage import uncounted
from ._writer import Writers

_MAX_SESSIONS = 10_000  # as many as a connection can claim (R146)
_MAX_CLAIM_BYTES = 48 << 10  # a hello has at most 64 KiB (R332)

S = TypeVar("S", bound=BaseSession)


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


@dataclass(slots=True)
class _Record(Generic[S]):
    """What the client knows of one name."""

    session: S  # the latest object
    highest_epoch: int = -1
    begun_ms: int = 0  # the clock at the last automatic epoch
    is_claimed: bool = False  # once the relay has read the whole queue


class Sessions(Generic[S]):
    """The sessions that a client remembers.

    A name is open or released, never both. Only an open name is claimed or has
    questions. Any event claims its session, so a late one is followed by a release.
    """

    def __init__(
        self, relay: Relay, outbox: Outbox, new_session: Callable[[Sessions[S], str], S]
    ) -> None:
        self._new_session = new_session
        self.relay = relay
        self.outbox = outbox
        self.asking: dict[str, dict[str, Asking]] = {}  # by session and id
        self._runs: dict[str, dict[str, OpenRun]] = {}  # by session and id
        self._has_warned_of_usage = False
        self.kept = KeptQuestions(relay)
        self.writers = Writers()
        self.is_closing = False
        self._open: OrderedDict[str, _Record[S]] = OrderedDict()  # the last used last
        self._released: OrderedDict[str, _Record[S]] = OrderedDict()
        self._forgotten_epoch = 0  # the highest automatic one

    def questions(self, name: str) -> list[Asking]:
        return list(self.asking.get(name, {}).values())

    def runs(self, name: str) -> list[OpenRun]:
        return list(self._runs.get(name, {}).values())

    def is_running(self, run: OpenRun) -> bool:
        return run.id in self._runs.get(run.session.name, ())

    def is_open(self, name: str) -> bool:
        return name in self._open

    def latest(self, name: str) -> S | None:
        record = self._find(name)
        return record.session if record else None

    def open(
        self,
        name: str,
        shared: bool,
        epoch: int | None,
        source: str | None,
        attributes: Attributes | None,
    ) -> S:
        """Returns the open session of a name, or begins its next epoch."""
        record = self._find(name)
        if record and name in self._open and not record.session._has_ended:
            session = record.session
        else:
            session = self._new_session(self, name)
        record = record or _Record(session)
        if session._epoch is None:
            session._epoch = self._begin_epoch(record, epoch)
            if source:
                session._origin["source"] = source
            session._is_exclusive = not shared
            session._attributes = dict(attributes or {})
        elif attributes is not None:
            has_same_names = attributes.keys() == session._attributes.keys()
            require(has_same_names, f"{name} is open with other attributes")
            check_agreement(session._attributes, attributes)
        own_epoch, own_source = session._epoch, session._origin["source"]
        require(
            epoch in (None, own_epoch), f"{name} is open with the epoch {own_epoch}"
        )
        require(
            source in (None, own_source), f"{name} is open with the source {own_source}"
        )
        record.session = session
        self._keep_open(record)
        return session

    def resume(self, session: S, is_asking: bool = False) -> None:
        """Opens an ended or forgotten session again, unless it has a successor.

        A question needs the claim in any case.
        """
        if session.name in self._open:
            return
        record = self._find(session.name) or _Record(session, session._epoch or 0)
        if is_asking and session._has_ended and session._sent:
            # Readers would not list a question at the position of session.ended.
            session._sent = None
            if session._epoch is None:
                session._epoch = self._begin_epoch(record, None)
        if is_asking or record.session is session:
            record.session = session
            self._keep_open(record)

    def add(
        self, name: str, id: str, type: str, text: bytes, author: S | None = None
    ) -> Entry:
        """Queues an event, and then a release if the event is a late one."""
        self.writers.send_text(name)
        record = self._open.get(name)
        if record:
            self._open.move_to_end(name)
        else:
            self._make_room()  # for the moment in which the event holds a claim
        entry = self.outbox.add(name, id, type, text)
        if record and record.is_claimed:
            return entry
        entry.claims = True
        if record and (record.session is author or type == "attention.requested"):
            record.is_claimed = True
        else:
            self.outbox.add_release(name)
        return entry

    def add_finished(self, event: Event, text: bytes) -> None:
        """Queues an event whose position another emitter has chosen."""
        name, type = string(event, "session"), event["type"]
        epoch, seq = event.get("epoch", 0), event.get("seq")
        self.writers.send_text(name)
        self.note_run_end(event)
        if not name or not isinstance(seq, int) or not isinstance(epoch, int):
            self.outbox.add(name, event["id"], type, text)  # it claims nothing
            return
        if name in self._released and type.startswith("control."):
            self.add(name, event["id"], type, text)  # a late acknowledgement (R3352)
            return
        record = self._find(name) or _Record(self._new_session(self, name))
        session = record.session
        is_over = session._has_ended or name not in self._open
        if is_over and (session._is_released or session._seq > 0):
            session = record.session = self._new_session(self, name)
        self._keep_open(record)
        session._has_ended = type == "session.ended"
        if session._has_ended:
            self.withdraw(session, "the session has ended")
        session._sent = epoch, seq
        record.highest_epoch = max(record.highest_epoch, epoch)
        self.add(name, event["id"], type, text, session)
        if session._has_ended:
            self.release(session)

    def note_run_end(self, event: Event) -> None:
        """Ends a run's replies and questions, if the event is its end (R3401)."""
        if event["type"] in RUN_ENDS and string(event, "run"):
            self._close_run(string(event, "session"), event["run"])

    def check_usage(self, type: str, data: Event) -> None:
        """Reports the first event with usage that the relay would not count (R5102)."""
        if not self._has_warned_of_usage and (warning := uncounted(type, data)):
            self._has_warned_of_usage = True
            self.relay.report(SluiceError("usage", warning))

    def begin_run(self, run: OpenRun) -> None:
        self._runs.setdefault(run.session.name, {})[run.id] = run

    def stop_run(self, run: OpenRun, why: str, order: dict[str, str]) -> None:
        """Cancels a run and its questions. Its end follows when its work returns."""
        run.cancel(why, "control", order)
        self._dismiss_run(run.session.name, run.id, why, order)

    def end_run(self, run: OpenRun, error: BaseException | None = None) -> None:
        """Queues an open run's end, without waiting for room."""
        type, data, attributes = run.ending(error)
        self._close_run(run.session.name, run.id)
        run.session._record(type, data, run=run.id, **attributes)

    def abandon_all_runs(self, why: str) -> None:
        for name in list(self._runs):
            for run in self.runs(name):
                self._abandon(run, why)

    def _abandon(self, run: OpenRun, why: str) -> None:
        """Ends a run before its work, because the end could not be published later."""
        run.cancel(why, "shutdown", {})
        self.end_run(run)

    def _close_run(self, name: str, id: str) -> None:
        self.writers.abort(name, lambda writer: writer._run == id)
        self._dismiss_run(name, id, "the run has ended", {})
        if run := self._runs.get(name, {}).pop(id, None):
            run.has_ended = True
            run.end_waits(withdraws=False)
            if not self._runs[name]:
                del self._runs[name]

    def _dismiss_run(self, name: str, id: str, why: str, order: dict[str, str]) -> None:
        for asking in self.questions(name):
            if asking.run == id:
                asking.dismiss(SluiceError("cancelled", why), **order)

    def withdraw(self, session: S, why: str) -> None:
        """Ends a session's replies, questions and runs, but not its successor's."""
        is_latest = self.latest(session.name) is session
        self.writers.abort(session.name, lambda w: is_latest or w._session is session)
        for asking in self.questions(session.name):
            if is_latest or asking.session is session:
                asking.dismiss(SluiceError("cancelled", why))
        for run in self.runs(session.name):
            if is_latest or run.session is session:
                self._abandon(run, why)

    def withdraw_all(self, why: SluiceError) -> None:
        for name in list(self.asking):
            for asking in self.questions(name):
                asking.dismiss(SluiceError(*why.args))

    def release(self, session: S) -> None:
        """Gives up the claim, unless a successor has it. Withdraw questions first."""
        name = session.name
        record = self._open.get(name)
        if record is None or record.session is not session:
            return
        if record.is_claimed:
            record.is_claimed = False
            self.outbox.add_release(name)
        self._released[name] = self._open.pop(name)
        if len(self._released) > _MAX_SESSIONS:
            _, oldest = self._released.popitem(last=False)
            self._forgotten_epoch = max(self._forgotten_epoch, oldest.begun_ms)

    def claims(self) -> list[str]:
        """Returns the open sessions that fit in a hello, the last used first."""
        names = []
        room = _MAX_CLAIM_BYTES
        for name, record in reversed(self._open.items()):
            if record.is_claimed:
                room -= len(encode(name)) + 1
                if room < 0:
                    break
                names.append(name)
        return names

    def _find(self, name: str) -> _Record[S] | None:
        return self._open.get(name) or self._released.get(name)

    def _begin_epoch(self, record: _Record[S], epoch: int | None) -> int:
        last = record.highest_epoch
        if epoch is None:
            last = max(last, self._forgotten_epoch)
            if last == _now_ms():
                # An epoch ahead of the clock would outrank the next worker's.
                time.sleep(0.001)
            record.begun_ms = _now_ms()
            epoch = max(record.begun_ms, last + 1)
        require(epoch > last, f"epoch must be above {last}, which the session has used")
        record.highest_epoch = epoch
        return epoch

    def _keep_open(self, record: _Record[S]) -> None:
        name = record.session.name
        if name not in self._open:
            self._released.pop(name, None)
            self._make_room()
            self._open[name] = record
        self._open.move_to_end(name)

    def _make_room(self) -> None:
        """Releases the oldest idle session, before the relay drops a waiting one."""
        busy = len(self.asking) + len(self._runs)
        while len(self._open) >= max(_MAX_SESSIONS, busy + 1):
            name, record = next(iter(self._open.items()))
            if name in self.asking or name in self._runs:
                self._open.move_to_end(name)
            else:
                self.release(record.session)
