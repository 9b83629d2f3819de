"""Requests and WebSockets to the relay."""

import asyncio
import re
from collections.abc import AsyncIterator, Awaitable
from contextlib import asynccontextmanager, suppress
from typing import Any, TypeVar
from urllib.parse import urlsplit

from websockets.asyncio.client import ClientConnection, connect
from websockets.exceptions import InvalidStatus

from ._access import Access
from ._errors import Report, SluiceError, require
from ._events import HOST, Event, child, decode, encode, string

T = TypeVar("T")

MAX_MESSAGE_BYTES = 16 << 20
_OPENING_SECONDS = 10
_READ_BYTES = 64 << 10


class StatusError(Exception):
    """The relay, or a proxy, has answered with another status than expected."""

    def __init__(self, status: int, body: bytes, location: str) -> None:
        answer = decode(body)
        detail = string(answer, "detail") or body.decode(errors="replace").strip()
        self.status = status
        self.target = location.partition("?")[0][:200]  # of a redirect
        self.code = string(answer, "error")
        super().__init__(f"the relay answered {status} {detail[:500]}".strip())


class _ConnectWithoutRedirects(connect):
    """Keeps the token from following a redirect to another address (R2752)."""

    def process_redirect(self, exc: Exception) -> Exception:
        return exc


class Body:
    """The body of an HTTP response. Only read takes from the connection."""

    def __init__(self, reader: asyncio.StreamReader, head: bytes) -> None:
        self.head = head
        self._reader = reader
        self._chunked = re.search(rb"(?im)^transfer-encoding:\s*chunked", head)
        self._left = 0  # bytes of the current chunk

    async def read(self) -> bytes:
        """Returns the next bytes, or none at the end."""
        if not self._chunked:  # the request has asked to close the connection
            return await self._reader.read(_READ_BYTES)
        if self._left == 0:
            line = await self._reader.readline()
            if line == b"\r\n":  # the end of the previous chunk
                line = await self._reader.readline()
            size = re.match(rb"[0-9A-Fa-f]+", line)
            if not size:
                raise ConnectionError("the response ended early")
            self._left = int(size[0], 16)
        data = await self._reader.read(min(self._left, _READ_BYTES))
        self._left -= len(data)
        return data

    async def read_all(self, limit: int) -> bytes:
        text = bytearray()
        while len(text) < limit and (data := await self.read()):
            text += data
        return bytes(text)


class Relay:
    """What the connections of one client share."""

    def __init__(
        self, access: Access, agent: str, timeout: float, report: Report
    ) -> None:
        self.access = access
        self.agent = agent
        self.timeout = timeout
        self.report = report
        self.closed = False
        self._waits: set[asyncio.Future[Any]] = set()
        self._requests: set[asyncio.StreamWriter] = set()

    def require_open(self) -> None:
        require(not self.closed, "the client is closed")

    def require_token(self) -> None:
        if not self.access.has_token:
            advice = (
                'commands and answers need a token: set AEP_TOKEN, or "sluice login"'
            )
            raise SluiceError("unauthorized", advice)

    async def close(self) -> None:
        """Ends all requests and waits."""
        self.closed = True
        for request in self._requests:
            request.transport.abort()
        for wait in self._waits:
            wait.cancel()
        await asyncio.gather(*self._waits, return_exceptions=True)

    async def within(self, seconds: float, work: Awaitable[T]) -> T:
        """Awaits work until the time has passed or the client closes.

        Unlike asyncio.wait_for before Python 3.12, it never loses a cancellation.
        """
        task = asyncio.ensure_future(work)
        self._waits.add(task)
        try:
            self.require_open()
            await asyncio.wait([task], timeout=seconds)
            if not task.done():
                raise TimeoutError(f"no answer within {seconds:.3g} s")
            if task.cancelled():
                self.require_open()
            return task.result()
        finally:
            task.add_done_callback(self._forget)
            task.cancel()

    def _forget(self, task: asyncio.Future[Any]) -> None:
        self._waits.discard(task)
        if not task.cancelled():
            task.exception()  # or asyncio would log it

    async def token(self, publishing: bool = False) -> str:
        try:
            return await self.within(self.timeout, self.access.token(publishing))
        except TimeoutError:
            raise TimeoutError("the token function did not return in time") from None

    @asynccontextmanager
    async def get(self, target: str, accept: str) -> AsyncIterator[Body]:
        """Yields the body of a response with the status 200."""
        url = urlsplit(self.access.url)
        lines = [f"GET {url.path}{target} HTTP/1.1", f"Host: {url.netloc}"]
        lines += [f"Accept: {accept}", "Connection: close"]
        if token := await self.token():
            lines.append(f"Authorization: Bearer {token}")
        tls = self.access.tls
        port = url.port or (443 if tls else 80)
        dial = asyncio.open_connection(url.hostname, port, ssl=tls)
        reader, writer = await self.within(_OPENING_SECONDS, dial)
        self._requests.add(writer)
        try:
            writer.write("\r\n".join([*lines, "", ""]).encode())
            yield await self.within(_OPENING_SECONDS, _read_head(reader))
        finally:
            self._requests.discard(writer)
            writer.transport.abort()

    @asynccontextmanager
    async def socket(
        self, token: str, role: str, capabilities: Event, right: str
    ) -> AsyncIterator[ClientConnection]:
        """Yields a WebSocket after both hellos, if the token has the right."""
        try:
            socket = await _ConnectWithoutRedirects(
                self.access.url.replace("http", "ws", 1) + "/socket",
                additional_headers={"Authorization": f"Bearer {token}"}
                if token
                else {},
                ssl=self.access.tls,
                proxy=None,
                compression=None,
                open_timeout=_OPENING_SECONDS,
                ping_interval=None,  # a paused socket answers late (R730)
                max_size=MAX_MESSAGE_BYTES,
            )
        except InvalidStatus as error:
            body = bytes(error.response.body or b"")
            location = "".join(error.response.headers.get_all("Location")[:1])
            raise StatusError(error.response.status_code, body, location) from None
        try:
            hello: Event = {"type": "hello", "versions": ["0.1"], "role": role}
            hello["identity"] = {"agent": self.agent, "instance": HOST}
            await socket.send(
                encode({**hello, "capabilities": capabilities}), text=True
            )
            reply = decode(await self.within(_OPENING_SECONDS, socket.recv()))
            if reply.get("type") != "hello":
                raise ConnectionError(f"the relay refuses the hello: {explain(reply)}")
            rights = child(child(reply, "capabilities"), "experimental").get("may")
            if isinstance(rights, list) and right not in rights:
                lack = f"the token lacks the right {right}"
                raise SluiceError("unauthorized", lack, "unauthorized")
            yield socket
        finally:
            # A relay that does not read would hold up the closing handshake.
            timer = asyncio.get_running_loop().call_later(1, socket.transport.abort)
            with suppress(OSError):
                await socket.close()
            timer.cancel()


async def _read_head(reader: asyncio.StreamReader) -> Body:
    head = await reader.readuntil(b"\r\n\r\n")
    status = re.match(rb"HTTP/1\.[01] (\d{3})", head)
    if not status:
        raise ConnectionError("the answer is not HTTP")
    body = Body(reader, head)
    if status[1] != b"200":
        found = re.search(rb"(?im)^location: *(\S+)", head)
        location = found[1].decode(errors="replace") if found else ""
        raise StatusError(int(status[1]), await body.read_all(_READ_BYTES), location)
    return body


def explain(refusal: Event) -> str:
    """Returns the text of an error frame."""
    return f"{string(refusal, 'code')}: {string(refusal, 'detail')}".removesuffix(": ")


def is_temporary(refusal: Event) -> bool:
    """Reports whether an error frame names a rate, a queue or an outage (R2420)."""
    if refusal.get("code") == "limit-exceeded":
        return bool(re.search("per second|are waiting", string(refusal, "detail")))
    return refusal.get("code") == "unavailable"
