"""One response of server-sent events, read as blocks."""

import time
import zlib

from ._errors import SluiceError
from ._http import Body
from ._relay import MAX_MESSAGE_BYTES, patience_for
from ._waiting import ClockJumped, running_time, tick

_INFLATE_BYTES = 64 << 10
_SILENCE_SECONDS = 75  # unless it confirms a heartbeat, a relay pings every 25 s
_GRACE_SECONDS = 0.1
_FIELDS = frozenset((b"event", b"data", b"id", b"retry"))

Block = dict[bytes, bytes]


class Blocks:
    """Splits a stream into blocks. The relay writes each field once, on one line."""

    def __init__(self) -> None:
        self._line = bytearray()
        self._fields: Block = {}

    def feed(self, data: bytes) -> list[Block]:
        """Returns the blocks that data completes."""
        *lines, rest = data.split(b"\n")
        if lines and self._line:
            lines[0] = b"".join((self._line, lines[0]))
            self._line.clear()
        self._line += rest
        if len(self._line) > MAX_MESSAGE_BYTES:
            raise SluiceError("refused", "the stream has a message of over 16 MiB")
        if b"\r" in data or (lines and lines[0].endswith(b"\r")):
            lines = [line.removesuffix(b"\r") for line in lines]
        blocks = []
        for line in lines:
            if not line:
                blocks.append(self._fields)
                self._fields = {}
                continue
            name, _, value = line.partition(b":")
            if name in _FIELDS:
                self._fields[name] = value.removeprefix(b" ")
            elif line.startswith(b": open"):
                self._fields[b"open"] = b""
        return blocks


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


class Stream:
    """The blocks of one response. Run watch_silence beside its reads."""

    def __init__(self, body: Body) -> None:
        heartbeat_ms = body.headers.get("sluice-heartbeat-ms")
        self._patience = patience_for(heartbeat_ms, _SILENCE_SECONDS)
        self._body = body
        is_gzip = body.headers.get("content-encoding") == "gzip"
        self._text = _Inflated(body) if is_gzip else body
        self._blocks = Blocks()
        self._is_reading = False
        # Since when reads have waited in vain, also those that were cancelled.
        self._silent_since: float | None = None

    async def read(self) -> list[Block]:
        """Returns the blocks that one read completes. Cancelling it loses nothing."""
        if self._silent_since is None:
            self._silent_since = time.monotonic()
        self._is_reading = True
        try:
            data = await self._text.read()
        finally:
            self._is_reading = False
        if not data:
            raise ConnectionError("the stream has ended")
        self._silent_since = None
        return self._blocks.feed(data)

    async def watch_silence(self) -> None:
        """Fails a read that waits too long, and any read after a jump of the clock.

        One task for the whole stream costs far less than a timer for each read.
        """
        try:
            while True:
                left = self._patience_left()
                # A process that was busy must read what has arrived before it gives up.
                await tick(left if left > 0 else _GRACE_SECONDS)
                if left <= 0 and self._patience_left() <= 0 and self._is_reading:
                    break
        except ClockJumped as jump:
            self._body.fail(jump)
        else:
            self._body.fail(TimeoutError(f"no answer within {self._patience:.3g} s"))

    def _patience_left(self) -> float:
        if self._silent_since is None:
            return self._patience
        return self._patience - running_time(self._silent_since)
