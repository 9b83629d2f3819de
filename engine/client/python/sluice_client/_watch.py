"""Watches the rows of sessions (R4760)."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode

from ._errors import require
from ._events import Event, decode, string
from ._http import Body
from ._reader import Reader, require_stream
from ._relay import Relay
from ._stream import Block, Stream

_ATTRIBUTES = ("state", "agent", "project", "host", "person")  # R1122

RowFilter = Mapping[str, str | Sequence[str]]
_Key = tuple[str, str]


@dataclass(frozen=True)
class Update:
    """The current rows by (fleet, session), and what has changed since the last update.

    rows is the watch's own dictionary, which the next read changes. Its fleet is ""
    where the relay names none. outdated is the relay's reason why rows may be old or
    missing, or "".
    """

    rows: dict[tuple[str, str], dict[str, Any]]
    changed: list[dict[str, Any]]
    removed: list[dict[str, Any]]
    outdated: str


class Table:
    """Applies a watch's frames (R1121). No I/O."""

    def __init__(self) -> None:
        self._rows: dict[_Key, Event] = {}
        self._outdated = ""
        self._snapshot: dict[_Key, Event] | None = None  # an unfinished one
        # Since the last update:
        self._changed: dict[_Key, Event] = {}
        self._removed: dict[_Key, Event] = {}
        self._added: set[_Key] = set()  # those of _changed that the caller lacks
        self._has_snapshot = False

    def apply(self, frame: Event) -> None:
        type = frame.get("type")
        key = string(frame, "fleet"), string(frame, "session")
        if type == "snapshot":
            self._snapshot = {}
            self._outdated = string(frame, "outdated")
        elif self._snapshot is None:
            if type == "row":
                self._put(key, frame)
            elif type == "row.removed":
                self._remove(key)
        elif type == "row":
            self._snapshot[key] = frame
        elif type == "row.removed":
            self._snapshot.pop(key, None)
        elif type == "snapshot.end":
            self._replace_all(self._snapshot)

    def update(self) -> Update | None:
        """Returns what has changed since the last update, but not within a snapshot."""
        has_news = self._has_snapshot or self._changed or self._removed
        if self._snapshot is not None or not has_news:
            return None
        changed = list(self._changed.values())
        removed = list(self._removed.values())
        self._changed.clear()
        self._removed.clear()
        self._added.clear()
        self._has_snapshot = False
        return Update(self._rows, changed, removed, self._outdated)

    def _replace_all(self, rows: dict[_Key, Event]) -> None:
        for key in [key for key in self._rows if key not in rows]:
            self._remove(key)
        for key, row in rows.items():
            self._put(key, row)
        self._snapshot = None
        self._has_snapshot = True

    def _put(self, key: _Key, row: Event) -> None:
        if key in self._removed:
            del self._removed[key]
        elif key not in self._rows:
            self._added.add(key)
        self._rows[key] = row
        self._changed[key] = row

    def _remove(self, key: _Key) -> None:
        row = self._rows.pop(key, None)
        self._changed.pop(key, None)
        if key in self._added:
            self._added.remove(key)
        elif row is not None:
            self._removed[key] = row


class Watcher(Reader[Update]):
    """One watch, over as many requests as it takes. Each begins with a snapshot."""

    def __init__(self, relay: Relay, filter: RowFilter | None) -> None:
        super().__init__(relay)
        self._table = Table()
        self._query = [("watch", "1"), ("heartbeat_ms", str(relay.heartbeat_ms))]
        if filter is not None:
            self._query += _parameters(filter)

    def _target(self) -> str:
        return "/sessions?" + urlencode(self._query, errors="replace")

    async def _begin(self, body: Body, stream: Stream) -> list[Block]:
        # A relay from before watches ignores the parameter, and lists its sessions.
        if body.headers.get("content-type", "").startswith("application/json"):
            raise self._unsupported("the relay is too old to watch sessions")
        require_stream(body)
        while True:
            blocks = await self._read_from(stream)
            for at, block in enumerate(blocks):
                if _frame_in(block).get("type") == "snapshot":
                    return blocks[at:]

    def _take(self) -> Update | None:
        while self._ready:
            self._table.apply(_frame_in(self._ready.popleft()))
        return self._table.update()


def _frame_in(block: Block) -> Event:
    return {} if b"event" in block else decode(block.get(b"data", b""))


def _parameters(filter: RowFilter) -> list[tuple[str, str]]:
    require(isinstance(filter, Mapping), "the filter must be a mapping")
    parameters = []
    for name, given in filter.items():
        known = ", ".join(_ATTRIBUTES)
        require(
            name in _ATTRIBUTES, f"a watch cannot filter by {name}, only by {known}"
        )
        values = [given] if isinstance(given, str) else given
        message = f"{name} must be a string, or a list of at least one"
        require(isinstance(values, Sequence) and values, message)
        require(all(isinstance(value, str) for value in values), message)
        parameters += [(name, value) for value in values]
    return parameters
