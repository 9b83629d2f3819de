"""The order in which queued events are written. No I/O."""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Iterator
from dataclasses import dataclass, field

# Somebody is waiting for each of these.
URGENT_TYPES = frozenset(
    {
        "attention.requested",
        "attention.answered",
        "attention.resolved",
        "attention.timeout",
        "control.accepted",
        "control.rejected",
    }
)


@dataclass(eq=False, slots=True)
class Entry:
    """A queued event, or the release of a session."""

    number: int
    session: str
    id: str
    type: str
    text: bytes
    is_urgent: bool
    queued_at: float
    queued: bool = True
    claims: bool = False  # its session was not claimed before
    is_repeated: bool = False  # a question that the relay has confirmed before
    too_large: int = 0  # closes with 1009 while it was the only unconfirmed entry
    next: Entry | None = field(default=None, repr=False)  # of its session, in a Backlog


class Backlog:
    """The entries that are not written yet. Those of one session stay in order.

    Repeated questions go first. Then come the sessions with an urgent entry, up to
    that entry. They take turns, so that none waits for the backlog of another.
    Everything else goes in the order of arrival.
    """

    def __init__(self) -> None:
        self._repeated: deque[Entry] = deque()
        # Every other entry is among the arrivals, and in the linked list of its session.
        # A deque for each of thousands of sessions would cost more than their events.
        self._arrivals: OrderedDict[Entry, None] = OrderedDict()
        self._first: dict[str, Entry] = {}
        self._last: dict[str, Entry] = {}
        # The number of urgent entries of each session that has any, the next first.
        self.urgent: OrderedDict[str, int] = OrderedDict()

    def __len__(self) -> int:
        return len(self._repeated) + len(self._arrivals)

    def __iter__(self) -> Iterator[Entry]:
        yield from self._repeated
        yield from self._arrivals

    def append(self, entry: Entry) -> None:
        self._enter(entry)
        if last := self._last.get(entry.session):
            last.next = entry
        else:
            self._first[entry.session] = entry
        self._last[entry.session] = entry

    def put_back(self, entry: Entry) -> None:
        """Adds an entry before all others of its session."""
        if entry.is_repeated:
            self._repeated.appendleft(entry)
            return
        self._enter(entry)
        entry.next = self._first.get(entry.session)
        self._first[entry.session] = entry
        self._last.setdefault(entry.session, entry)
        self._arrivals.move_to_end(entry, last=False)

    def peek(self) -> Entry | None:
        """Returns the entry to write next."""
        if self._repeated:
            return self._repeated[0]
        if self.urgent:
            return self._first[next(iter(self.urgent))]
        return next(iter(self._arrivals), None)

    def take(self, entry: Entry) -> None:
        """Removes the entry that peek has just returned."""
        if entry.is_repeated:
            self._repeated.popleft()
            return
        name = entry.session
        del self._arrivals[entry]
        if entry.next:
            self._first[name] = entry.next
            entry.next = None
        else:
            del self._first[name]
            del self._last[name]
        if self.urgent:
            left = self.urgent.pop(name) - entry.is_urgent
            if left:
                self.urgent[name] = left

    def _enter(self, entry: Entry) -> None:
        self._arrivals[entry] = None
        if entry.is_urgent:
            self.urgent[entry.session] = self.urgent.get(entry.session, 0) + 1
