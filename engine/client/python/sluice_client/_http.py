"""Reads HTTP responses."""

import asyncio
import re
import time
from collections.abc import Mapping
from contextlib import suppress
from email.utils import mktime_tz, parsedate_tz

from ._events import Event, decode, string
from ._waiting import Progress

_READ_BYTES = 64 << 10
_CHUNK_HEAD = re.compile(rb"(?:\r\n)?([0-9A-Fa-f]+)[^\n]*\n")


class StatusError(Exception):
    """The relay, or a proxy, has answered with another status than expected."""

    def __init__(self, status: int, headers: Mapping[str, str], body: bytes) -> None:
        answer = decode(body)
        detail = string(answer, "detail") or body.decode(errors="replace").strip()
        self.status = status
        self.target = headers.get("location", "").partition("?")[0][:200]
        self.retry_after = _seconds_until(headers.get("retry-after", ""))
        self.code = string(answer, "error")
        self.is_held = status == 503 and body.startswith(b"held: ")  # R5029
        self.is_from_relay = _is_from_relay(status, headers, answer)
        super().__init__(f"the relay answered {status} {detail[:500]}".strip())


def _is_from_relay(status: int, headers: Mapping[str, str], answer: Event) -> bool:
    """Recognizes the two forms of the relay's own refusals (R3363)."""
    if status in (401, 403) and string(answer, "error") and string(answer, "detail"):
        return True
    is_text = headers.get("content-type") == "text/plain; charset=utf-8"
    is_public = headers.get("access-control-allow-origin") == "*"
    return status in (400, 403, 426) and is_text and is_public


def _seconds_until(retry_after: str) -> float:
    """Reads a number of seconds or a date. Anything else is 0."""
    if retry_after.isdecimal():
        return float(retry_after)
    with suppress(ValueError, OverflowError, IndexError):
        if date := parsedate_tz(retry_after):
            return max(mktime_tz(date) - time.time(), 0)
    return 0


class Body:
    """The body of an HTTP response. Only read takes from the connection."""

    def __init__(self, reader: asyncio.StreamReader, head: bytes) -> None:
        fields = [line.partition(":") for line in head.decode("latin-1").split("\r\n")]
        self.headers = {name.lower(): value.strip() for name, _, value in fields}
        self._reader = reader
        self._chunked = self.headers.get("transfer-encoding", "").lower() == "chunked"
        self._left = 0  # bytes of the current chunk
        self._rest = b""  # the incomplete head of the next chunk
        self._has_ended = False

    async def read(self) -> bytes:
        """Returns the next bytes, or none at the end. A cancelled read loses nothing."""
        if not self._chunked:  # a length or a close ends it
            return await self._reader.read(_READ_BYTES)
        while not self._has_ended:
            is_damaged = self._rest.count(b"\n") > 1 or len(self._rest) > _READ_BYTES
            data = b"" if is_damaged else await self._reader.read(_READ_BYTES)
            if not data and self._left:
                break
            if not data:
                raise ConnectionError("the response ended early")
            if text := self._join_chunks(self._rest + data):
                return text
        return b""

    def _join_chunks(self, data: bytes) -> bytes:
        """Returns the text of all chunks in data. The relay makes one for each event."""
        pieces = []
        at = 0
        while at < len(data) and not self._has_ended:
            if self._left == 0:
                head = _CHUNK_HEAD.match(data, at)
                if not head:
                    break
                at = head.end()
                self._left = int(head[1], 16)
                self._has_ended = self._left == 0
            piece = data[at : at + self._left]
            pieces.append(piece)
            at += len(piece)
            self._left -= len(piece)
        self._rest = data[at:]
        return b"".join(pieces)

    def frees_connection(self, size: int) -> bool:
        """Reports whether another request can follow, after size bytes were read."""
        if "close" in self.headers.get("connection", "").lower():
            return False
        if self._chunked:
            return self._has_ended and self._rest == b"\r\n"
        return self.headers.get("content-length") == str(size)

    def fail(self, error: Exception) -> None:
        """Makes the current or the next read raise an error."""
        self._reader.set_exception(error)

    async def read_all(self, limit: int, progress: Progress | None = None) -> bytes:
        text = bytearray()
        length = self.headers.get("content-length", "")
        if length.isdecimal():  # a proxy may leave the connection open
            limit = int(min(float(length), limit))
        while len(text) < limit and (data := await self.read()):
            text += data
            if progress:
                progress.reach(len(text))
        return bytes(text)


async def read_head(reader: asyncio.StreamReader) -> Body:
    head = await reader.readuntil(b"\r\n\r\n")
    status = re.match(rb"HTTP/1\.[01] (\d{3})", head)
    if not status:
        raise ConnectionError("the answer is not HTTP")
    body = Body(reader, head)
    if status[1] != b"200":
        raise StatusError(
            int(status[1]), body.headers, await body.read_all(_READ_BYTES)
        )
    return body
