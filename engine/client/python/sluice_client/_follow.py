"""Follows events as a server-sent stream, which has a cursor for each (R2763)."""

import math
import re
import time
from collections import OrderedDict
from collections.abc import AsyncGenerator, Iterator, Mapping
from contextlib import AsyncExitStack
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode

from ._attempts import Attempts
from ._errors import SluiceError, require
from ._events import decode, encode, identity, string
from ._relay import MAX_MESSAGE_BYTES, Body, Relay, StatusError

_MAX_REMEMBERED = 16_384  # more than any publisher resends
_SILENCE_SECONDS = 75  # the relay pings every 25 s


@dataclass(frozen=True)
class Item:
    """An event, or the reason for a gap. To resume after it, pass its cursor.

    With show_fleet, an event has its fleet, which no publisher can forge.
    """

    event: dict[str, Any] | None
    gap: str | None
    cursor: str
    fleet: str | None = None


class Blocks:
    """Splits a stream into blocks. The relay writes each field once, on one line."""

    def __init__(self) -> None:
        self._line = bytearray()
        self._fields: dict[bytes, bytes] = {}

    def feed(self, data: bytes) -> Iterator[dict[bytes, bytes]]:
        """Yields the blocks that data completes."""
        *ends, rest = data.split(b"\n")
        for end in ends:
            line = b"".join((self._line, end)).removesuffix(b"\r")
            self._line.clear()
            name, _, value = line.partition(b":")
            if not line:
                yield self._fields
                self._fields = {}
            elif name in (b"event", b"data", b"id"):
                self._fields[name] = value.removeprefix(b" ")
        self._line += rest
        if len(self._line) > MAX_MESSAGE_BYTES:
            raise SluiceError("refused", "the stream has a message of over 16 MiB")


class Follower:
    """One follow, over as many requests as it takes."""

    def __init__(
        self,
        relay: Relay,
        filter: Mapping[str, Any] | None,
        cursor: str,
        delay: float | None,
        show_fleet: bool,
    ) -> None:
        require(isinstance(cursor, str), "the cursor must be a string")
        self._relay = relay
        self._cursor = cursor or "now"
        self._show_fleet = show_fleet
        self._query: dict[str, str | bytes] = {}
        self._seen: OrderedDict[bytes, None] = OrderedDict()
        if filter is not None:
            require(isinstance(filter, Mapping), "the filter must be a mapping")
            self._query["filter"] = encode(dict(filter))
        if delay is not None:
            require(0 <= delay < math.inf, "delay must be a time in seconds")
            self._query["delay"] = f"{round(delay * 1000)}ms"
        if show_fleet:
            self._query["show_fleet"] = "1"

    async def items(self) -> AsyncGenerator[Item, None]:
        relay = self._relay
        attempts = Attempts(relay)
        give_up_at = time.monotonic() + relay.timeout
        while not relay.closed:
            try:
                async with AsyncExitStack() as stack:
                    # Only the first stream has a time limit.
                    left = (
                        math.inf
                        if attempts.has_worked
                        else give_up_at - time.monotonic()
                    )
                    body = await relay.within(left, self._open(stack, attempts))
                    if self._show_fleet:
                        _require_fleets(body, attempts)
                    blocks = Blocks()
                    while data := await relay.within(_SILENCE_SECONDS, body.read()):
                        attempts.succeeded()
                        for block in blocks.feed(data):
                            if item := self._item_in(block):
                                yield item
                                relay.require_open()
                    raise ConnectionError("the stream has ended")
            except Exception as error:
                try:
                    if not attempts.has_worked and time.monotonic() >= give_up_at:
                        raise attempts.unreachable() from None
                    await attempts.failed(error)
                except SluiceError:
                    if not relay.closed:
                        raise

    async def _open(self, stack: AsyncExitStack, attempts: Attempts) -> Body:
        """Retries until a stream opens, and leaves closing it to the stack."""
        target = "/stream?" + urlencode({"cursor": self._cursor, **self._query})
        while True:
            try:
                request = self._relay.get(target, "text/event-stream")
                return await stack.enter_async_context(request)
            except Exception as error:
                if isinstance(error, StatusError) and error.status == 400:
                    raise SluiceError("refused", str(error), "invalid-filter") from None
                await attempts.failed(error)

    def _item_in(self, block: dict[bytes, bytes]) -> Item | None:
        self._cursor = block.get(b"id", b"").decode(errors="replace") or self._cursor
        name, text = block.get(b"event"), block.get(b"data")
        if text is None or name not in (None, b"gap"):
            return None
        message = decode(text)
        if name or not message:  # an event may be nested too deeply for Python
            return Item(None, string(message, "reason") or "damaged", self._cursor)
        fleet = string(message, "sluicefleet") if self._show_fleet else ""
        key = identity(message, fleet)
        if key in self._seen:
            return None
        self._seen[key] = None
        if len(self._seen) > _MAX_REMEMBERED:
            self._seen.popitem(last=False)
        return Item(message, None, self._cursor, fleet or None)


def _require_fleets(body: Body, attempts: Attempts) -> None:
    """Rejects a relay that would pass on the fleets that publishers claim (R2808)."""
    if re.search(rb"(?im)^sluice-show-fleet:[ \t]*1[ \t]*\r$", body.head):
        return
    cause = "the relay is too old to name each event's fleet"
    if attempts.has_worked:  # an upgrade may not have reached every node
        raise ConnectionError(cause)
    raise SluiceError("refused", cause, "unsupported")
