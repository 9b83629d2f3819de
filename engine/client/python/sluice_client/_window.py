"""Bounds the unconfirmed bytes of a connection by time. No I/O."""

from collections import deque
from typing import NamedTuple

_FIRST_BYTES = 16 << 10
_QUEUE_SECONDS = 1
_PINGS_PER_WINDOW = 4


class _Transfer(NamedTuple):
    """Confirmed bytes, and the time in which the link has carried them."""

    size: int
    start: float
    end: float


class Window:
    """Allows as many bytes in flight as the relay has confirmed in about a second.

    A question cannot pass what is already written, so this bounds its wait. While the
    link has room, each confirmed byte lets two more go, and the window nearly doubles
    with each round trip.
    """

    def __init__(self, round_trip: float) -> None:
        self.in_flight = 0  # bytes
        self._round_trip = round_trip  # the shortest so far
        self._transfers: deque[_Transfer] = deque()  # that have ended lately
        self._total = 0  # their bytes
        self._confirmed_at = 0.0
        # The window after a pause. Under a low rate limit, even 16 KiB take long.
        self._floor = _FIRST_BYTES
        self._limit = _FIRST_BYTES

    def has_room(self) -> bool:
        """Reports whether one more event of any size may be written."""
        return self.in_flight < self._limit

    def needs_ping(self, unpinged_bytes: int) -> bool:
        """Reports whether a ping is due, so that confirmations keep coming."""
        return (
            unpinged_bytes * _PINGS_PER_WINDOW > self._limit
            or self.in_flight >= self._limit
        )

    def update(self, now: float) -> None:
        """Forgets old confirmations. Call it before each batch."""
        self._limit = max(self._recent(now), self._floor, 1)

    def confirm(self, size: int, written_at: float, now: float) -> None:
        """Takes the pong for some bytes, the first of which left at written_at."""
        self.in_flight -= size
        self._round_trip = min(self._round_trip, now - written_at)
        self._transfers.append(
            _Transfer(size, max(written_at, self._confirmed_at), now)
        )
        self._total += size
        self._confirmed_at = now
        recent = self._recent(now)
        if now - written_at > self._period():
            self._floor = min(self._floor, recent)
        else:
            self._floor = min(self._floor + size, _FIRST_BYTES)
        self.update(now)

    def _recent(self, now: float) -> int:
        """Returns the confirmed bytes of the last period."""
        since = now - self._period()
        while self._transfers and self._transfers[0].end <= since:
            self._total -= self._transfers.popleft().size
        if not self._transfers or self._transfers[0].start >= since:
            return self._total
        # Of a large event on a slow link, only a part has arrived within the period.
        size, start, end = self._transfers[0]
        return self._total - int(size * (since - start) / (end - start))

    def _period(self) -> float:
        # Without the round trip, the window of a very far link could never grow.
        return _QUEUE_SECONDS + self._round_trip
