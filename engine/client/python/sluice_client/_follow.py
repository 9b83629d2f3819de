"""Follows events as a server-sent stream, which has a cursor for each (R2763)."""

import math
from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any
from urllib.parse import urlencode

from ._errors import require
from ._events import decode, encode, identity, string
from ._http import Body
from ._reader import Reader, require_stream
from ._recent import read_recent, recent_target
from ._relay import Relay
from ._stream import Block, Stream

_MAX_REMEMBERED = 16_384  # more than any publisher resends


@dataclass(frozen=True)
class Item:
    """An event, or the reason for a gap. To resume after it, pass its cursor.

    With show_fleet, an event has its fleet, which no publisher can forge.
    Of the recent events that last asks for, only the last has a cursor, and the others "".
    """

    event: dict[str, Any] | None
    gap: str | None
    cursor: str
    fleet: str | None = None


class Follower(Reader[Item]):
    """One follow, over as many requests as it takes."""

    def __init__(
        self,
        relay: Relay,
        filter: Mapping[str, Any] | None,
        cursor: str,
        last: int,
        fleet: str,
        delay: float | None,
        show_fleet: bool,
        compress: bool,
    ) -> None:
        require(isinstance(cursor, str), "the cursor must be a string")
        require(isinstance(fleet, str), 'fleet must be a name, such as "default"')
        require(show_fleet or not fleet, "fleet needs show_fleet")
        super().__init__(relay)
        self._only_fleet = fleet
        self._cursor = cursor or "now"
        self._show_fleet = show_fleet
        self._has_fleets = False  # the relay names them on this stream
        self._query: dict[str, str | bytes] = {"heartbeat_ms": str(relay.heartbeat_ms)}
        self._seen: set[bytes] = set()
        self._order: deque[bytes] = deque()  # the same, the oldest first
        if filter is not None:
            require(isinstance(filter, Mapping), "the filter must be a mapping")
            self._query["filter"] = encode(dict(filter))
        if delay is not None:
            require(0 <= delay < math.inf, "delay must be a time in seconds")
            self._query["delay"] = f"{round(delay * 1000)}ms"
        self._query["show_fleet"] = "1" if show_fleet else "auto"
        if compress:
            self._query["compress"] = "1"
        target = recent_target(filter, last, fleet)
        self._page_target = "" if cursor else target  # until the page has been read
        self._page_fleet = ""
        self._recent: deque[Item] = deque()

    async def _hold(self) -> None:
        """Reads the recent events in place of the first stream, if they are wanted."""
        if not self._page_target:
            await super()._hold()
            return
        page = await read_recent(self._relay, self._page_target)
        self._page_target = ""
        self._page_fleet = page.fleet
        self._cursor = page.cursor
        items = [Item(None, "other-fleets", "")] if page.has_other_fleets else []
        for event in page.events:
            if not event:
                items.append(Item(None, "damaged", ""))
            elif self._is_repeat(event, page.fleet):
                continue
            elif self._show_fleet:
                event["sluicefleet"] = page.fleet  # as on the stream (R2800)
                items.append(Item(event, None, "", page.fleet))
            else:
                items.append(Item(event, None, ""))
        if items:
            items[-1] = replace(items[-1], cursor=page.cursor)
        self._recent.extend(items)

    def _target(self) -> str:
        return "/stream?" + urlencode({"cursor": self._cursor, **self._query})

    async def _begin(self, body: Body, stream: Stream) -> list[Block]:
        require_stream(body)
        blocks: list[Block] = []
        # A refusal may be a stream that only says when to retry (R3363).
        while all(block.keys() <= {b"retry"} for block in blocks):
            blocks = await self._read_from(stream)
        self._has_fleets = body.headers.get("sluice-show-fleet") == "1"
        # A relay that does not confirm this would pass on the fleets that publishers claim (R2808).
        if self._show_fleet and not self._has_fleets:
            raise self._unsupported("this relay cannot name each event's fleet")
        return blocks

    def _take(self) -> Item | None:
        if self._recent:
            return self._recent.popleft()
        while self._ready:
            if item := self._item_in(self._ready.popleft()):
                return item
        return None

    def _item_in(self, block: Block) -> Item | None:
        self._cursor = block.get(b"id", b"").decode(errors="replace") or self._cursor
        name, text = block.get(b"event"), block.get(b"data")
        if text is None or name not in (None, b"gap"):
            return None
        message = decode(text)
        if name or not message:  # an event may be nested too deeply for Python
            return Item(None, string(message, "reason") or "damaged", self._cursor)
        fleet = string(message, "sluicefleet") if self._has_fleets else ""
        if self._only_fleet and fleet != self._only_fleet:
            return None
        if self._is_repeat(message, fleet):
            return None
        if self._show_fleet:
            return Item(message, None, self._cursor, fleet or None)
        if fleet:
            del message["sluicefleet"]
        return Item(message, None, self._cursor)

    def _is_repeat(self, event: dict[str, Any], fleet: str) -> bool:
        """Remembers an event, and reports whether it has come before (R4871)."""
        unnamed = " " + string(event, "session")  # no fleet has a space
        key = identity(event, fleet + unnamed)
        if key in self._seen or (fleet and identity(event, unnamed) in self._seen):
            return True
        # A page names its fleet even if the stream does not.
        may_be_recent = self._page_fleet and not fleet
        if may_be_recent and identity(event, self._page_fleet + unnamed) in self._seen:
            return True
        self._seen.add(key)
        self._order.append(key)
        if len(self._order) > _MAX_REMEMBERED:
            self._seen.remove(self._order.popleft())
        return False
