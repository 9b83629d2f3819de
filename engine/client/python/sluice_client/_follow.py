"""Follows events as a server-sent stream, which has a cursor for each (R2763)."""

import math
import zlib
from collections import OrderedDict, deque
from collections.abc import AsyncGenerator, Iterator, Mapping
from contextlib import AsyncExitStack
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode

from ._attempts import Attempts
from ._errors import SluiceError, require
from ._events import decode, encode, identity, string
from ._http import Body, StatusError
from ._relay import MAX_MESSAGE_BYTES, Relay, patience_for, seconds_in
from ._waiting import ClockJumped, sleep_unless_clock_jumps

_MAX_REMEMBERED = 16_384  # more than any publisher resends
_INFLATE_BYTES = 64 << 10
_SILENCE_SECONDS = 75  # unless it confirms a heartbeat, a relay pings every 25 s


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
            elif line.startswith(b": open"):
                self._fields[b"open"] = b""
            elif name in (b"event", b"data", b"id", b"retry"):
                self._fields[name] = value.removeprefix(b" ")
        self._line += rest
        if len(self._line) > MAX_MESSAGE_BYTES:
            raise SluiceError("refused", "the stream has a message of over 16 MiB")


class _Inflated:
    """The text of a body in gzip, in pieces of bounded size."""

    def __init__(self, body: Body) -> None:
        self._body = body
        self._gzip = zlib.decompressobj(zlib.MAX_WBITS | 16)

    async def read(self) -> bytes:
        """Returns the next bytes, or none at the end."""
        data = self._gzip.unconsumed_tail
        while not (text := self._gzip.decompress(data, _INFLATE_BYTES)):
            if self._gzip.eof:
                break
            data = await self._body.read()
            if not data:
                break
        return text


class _Stream:
    """The blocks of one response."""

    def __init__(self, relay: Relay, attempts: Attempts, body: Body) -> None:
        heartbeat_ms = body.headers.get("sluice-heartbeat-ms")
        self._patience = patience_for(heartbeat_ms, _SILENCE_SECONDS)
        self._relay = relay
        self._attempts = attempts
        self._body = body
        is_gzip = body.headers.get("content-encoding") == "gzip"
        self._text = _Inflated(body) if is_gzip else body
        self._blocks = Blocks()
        self._ready: deque[dict[bytes, bytes]] = deque()

    async def begin(self) -> None:
        """Raises an error for a page, and for the empty stream of a refusal (R3363)."""
        if not self._body.headers.get("content-type", "").startswith(
            "text/event-stream"
        ):
            raise ConnectionError("the answer is not a stream of events")
        block = await self.take()
        while block.keys() <= {b"retry"}:
            block = await self.take()
        self._ready.appendleft(block)

    async def take(self) -> dict[bytes, bytes]:
        while not self._ready:
            data = await self._relay.listen(self._patience, self._text.read())
            if not data:
                raise ConnectionError("the stream has ended")
            self._ready.extend(self._blocks.feed(data))
        block = self._ready.popleft()
        # The opening block's wait is for EventSource, which has no back-off.
        if b"retry" in block and b"open" not in block:
            self._attempts.asked_wait = seconds_in(block[b"retry"].decode("latin-1"))
        return block


class Follower:
    """One follow, over as many requests as it takes."""

    def __init__(
        self,
        relay: Relay,
        filter: Mapping[str, Any] | None,
        cursor: str,
        delay: float | None,
        show_fleet: bool,
        compress: bool,
    ) -> None:
        require(isinstance(cursor, str), "the cursor must be a string")
        self._relay = relay
        self._cursor = cursor or "now"
        self._show_fleet = show_fleet
        self._query: dict[str, str | bytes] = {"heartbeat_ms": str(relay.heartbeat_ms)}
        self._attempts = Attempts(relay)
        self._seen: OrderedDict[bytes, None] = OrderedDict()
        if filter is not None:
            require(isinstance(filter, Mapping), "the filter must be a mapping")
            self._query["filter"] = encode(dict(filter))
        if delay is not None:
            require(0 <= delay < math.inf, "delay must be a time in seconds")
            self._query["delay"] = f"{round(delay * 1000)}ms"
        if show_fleet:
            self._query["show_fleet"] = "1"
        if compress:
            self._query["compress"] = "1"

    async def items(self) -> AsyncGenerator[Item, None]:
        relay = self._relay
        limit = relay.timeout
        failure: Exception | None = None
        while not relay.closed:
            async with AsyncExitStack() as stack:
                try:
                    stream = await relay.within(limit, self._open(stack, failure))
                except TimeoutError:
                    raise self._attempts.error() from None
                except SluiceError:
                    if relay.closed:
                        return
                    raise
                limit = math.inf  # only the first stream has a time limit
                try:
                    while not relay.closed:
                        if item := self._item_in(await stream.take()):
                            yield item
                except ClockJumped:
                    failure = None
                except Exception as error:
                    failure = error

    async def _open(self, stack: AsyncExitStack, failure: Exception | None) -> _Stream:
        """Retries until a stream opens, and leaves closing it to the stack."""
        target = "/stream?" + urlencode({"cursor": self._cursor, **self._query})
        attempts = self._attempts
        while True:
            if failure:
                await attempts.failed(failure)
            try:
                request = self._relay.get(target, "text/event-stream")
                body = await stack.enter_async_context(request)
                stack.enter_context(self._relay.running(_fail_at_jump(body)))
                stream = _Stream(self._relay, attempts, body)
                await stream.begin()
                if self._show_fleet:
                    _require_fleets(body, attempts)
            except StatusError as error:
                if error.status == 400 and not attempts.is_outage(error):
                    raise SluiceError("refused", str(error), "invalid-filter") from None
                failure = error
            except Exception as error:
                await stack.aclose()
                failure = error
            else:
                self._relay.has_worked = True
                attempts.succeeded()
                return stream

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


async def _fail_at_jump(body: Body) -> None:
    """Ends a stream when the clock jumps, even while the caller asks for no item."""
    await sleep_unless_clock_jumps(math.inf)
    body.fail(ClockJumped("the clock has jumped"))


def _require_fleets(body: Body, attempts: Attempts) -> None:
    """Rejects a relay that would pass on the fleets that publishers claim (R2808)."""
    if body.headers.get("sluice-show-fleet") == "1":
        return
    cause = "the relay is too old to name each event's fleet"
    if attempts.has_worked:  # an upgrade may not have reached every node
        raise ConnectionError(cause)
    raise SluiceError("refused", cause, "unsupported")
