"""Opens TCP connections to the relay, directly or through an HTTP proxy."""

import asyncio
import base64
import ipaddress
import re
import socket
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import unquote_to_bytes, urlsplit
from urllib.request import getproxies_environment

from ._errors import describe

_CONNECT_SECONDS = 10
_HEAD_START_SECONDS = 2  # of the direct attempt
_SHORT_HEAD_START_SECONDS = 0.3  # if the last connection has needed the proxy
_MAX_HEAD_BYTES = 16 << 10


@dataclass(frozen=True)
class Proxy:
    """The value of a proxy variable. Without a host, it is not a valid address."""

    scheme: str = ""
    host: str = ""
    port: int = 0
    credentials: bytes = field(default=b"", repr=False)

    def __str__(self) -> str:
        where = _authority(self.host, self.port) if self.host else "in the environment"
        return f"the proxy {where}"


def parse_proxy(text: str) -> Proxy:
    """Reads [scheme://][user:password@]host[:port]."""
    prefix = re.match(r"([A-Za-z][A-Za-z0-9]*)://", text)
    scheme = prefix[1].lower() if prefix else "http"
    # urlsplit would take a part of a password with "/" or "#" for the host and port.
    user, _, address = text[prefix.end() if prefix else 0 :].rpartition("@")
    try:
        parts = urlsplit(f"//{address}")
        port = parts.port or (443 if scheme == "https" else 80)
    except ValueError:
        return Proxy()
    if user and ":" not in user:
        user += ":"
    credentials = unquote_to_bytes(user.encode(errors="surrogateescape"))
    return Proxy(scheme, parts.hostname or "", port, credentials)


def proxy_for(scheme: str, host: str, port: int) -> Proxy | None:
    """Returns the proxy that the environment names for a relay."""
    variables = getproxies_environment()
    text = variables.get(scheme, "").strip()
    exceptions = variables.get("no", "").lower().replace(",", " ").split()
    exceptions += ["localhost", "127.0.0.0/8", "::1", "::ffff:127.0.0.0/104"]
    if not text or any(_matches(each, host, port) for each in exceptions):
        return None
    return parse_proxy(text)


def _matches(pattern: str, host: str, port: int) -> bool:
    """Reports whether an item of NO_PROXY names a host, its domain or its network."""
    if pattern == "*":
        return True
    name = pattern
    if with_port := re.fullmatch(r"(\[.*\]|[^:]*):([0-9]{1,5})", pattern):
        if int(with_port[2]) != port:
            return False
        name = with_port[1]
    with suppress(ValueError):
        network = ipaddress.ip_network(name.strip("[]"), strict=False)
        return ipaddress.ip_address(host) in network
    domain = name.lstrip("*").strip(".")
    return domain != "" and f".{host.rstrip('.')}".endswith(f".{domain}")


class Dialer:
    """Connects to one relay.

    The direct way has a head start, because a proxy that is set for other programs
    may not reach the relay. That attempt goes on while the proxy is tried.
    """

    def __init__(self, url: str) -> None:
        parts = urlsplit(url)
        self.host = parts.hostname or ""
        self._port = parts.port or (443 if parts.scheme == "https" else 80)
        self._proxy = proxy_for(parts.scheme, self.host, self._port)
        self.through: Proxy | None = None  # of the last attempt, if it has connected

    async def dial(self) -> socket.socket:
        """Returns a connection to the relay, without TLS yet."""
        attempts = [asyncio.create_task(_connect(self.host, self._port))]
        winner = None
        try:
            winner = await self._race(attempts)
            self.through = None if winner is attempts[0] else self._proxy
            return winner.result()
        finally:
            for attempt in attempts:
                if attempt is not winner:
                    attempt.add_done_callback(_discard)
                    attempt.cancel()

    async def _race(
        self, attempts: list[asyncio.Task[socket.socket]]
    ) -> asyncio.Task[socket.socket]:
        """Adds the proxy's attempt if it is needed, and returns the first success."""
        direct = attempts[0]
        if self._proxy:
            wait = _SHORT_HEAD_START_SECONDS if self.through else _HEAD_START_SECONDS
            await asyncio.wait([direct], timeout=wait)
            if not _has_connected(direct):
                attempts.append(asyncio.create_task(self._tunnel(self._proxy)))
        loop = asyncio.get_running_loop()
        deadline = loop.time() + _CONNECT_SECONDS
        while not (winner := next(filter(_has_connected, attempts), None)):
            running = [attempt for attempt in attempts if not attempt.done()]
            left = deadline - loop.time()
            if not running or left <= 0:
                self.through = None
                causes = [_failure_of(attempt) for attempt in attempts]
                raise ConnectionError(f"; through {self._proxy}: ".join(causes))
            await asyncio.wait(running, timeout=left, return_when="FIRST_COMPLETED")
        return winner

    async def _tunnel(self, proxy: Proxy) -> socket.socket:
        """Opens a tunnel with CONNECT (RFC 9110, section 9.3.6)."""
        if not proxy.host:
            raise ConnectionError("its address is not valid")
        if proxy.scheme != "http":
            raise ConnectionError("its address must start with http://")
        target = _authority(self.host, self._port)
        lines = [f"CONNECT {target} HTTP/1.1", f"Host: {target}"]
        if proxy.credentials:
            encoded = base64.b64encode(proxy.credentials).decode()
            lines.append(f"Proxy-Authorization: Basic {encoded}")
        request = "\r\n".join([*lines, "", ""]).encode()
        connection = await _connect(proxy.host, proxy.port)
        try:
            await asyncio.get_running_loop().sock_sendall(connection, request)
            await _await_tunnel(connection)
        except BaseException:
            connection.close()
            raise
        return connection


async def _await_tunnel(connection: socket.socket) -> None:
    """Reads the answer to CONNECT. Errors quote none of it: it may echo a password."""
    loop = asyncio.get_running_loop()
    head = b""
    # The relay never speaks first, so this reads nothing of the tunnel.
    while b"\r\n\r\n" not in head and len(head) < _MAX_HEAD_BYTES:
        data = await loop.sock_recv(connection, _MAX_HEAD_BYTES)
        if not data:
            raise ConnectionError("it has closed the connection")
        head += data
    status = re.match(rb"HTTP/1\.[01] (\d{3}).*?\r\n\r\n", head, re.DOTALL)
    if not status:
        raise ConnectionError("its answer is not HTTP")
    if not status[1].startswith(b"2"):
        raise ConnectionError(f"it answered {status[1].decode()}")


async def _connect(host: str, port: int) -> socket.socket:
    """Tries each address of a host in turn."""
    loop = asyncio.get_running_loop()
    failures = []
    for family, type, protocol, _, address in await _resolve(host, port):
        connection = None
        try:
            connection = socket.socket(family, type, protocol)
            connection.setblocking(False)
            await loop.sock_connect(connection, address)
            return connection
        except BaseException as error:
            if connection:
                connection.close()
            if not isinstance(error, OSError):
                raise
            failures.append(describe(error))
    raise ConnectionError(", ".join(failures))


async def _resolve(host: str, port: int) -> list[Any]:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        loop = asyncio.get_running_loop()
        return await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    # A lookup needs a thread, which a program that is exiting cannot start.
    return socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)


def _has_connected(attempt: asyncio.Task[socket.socket]) -> bool:
    return attempt.done() and not attempt.cancelled() and not attempt.exception()


def _failure_of(attempt: asyncio.Task[socket.socket]) -> str:
    error = attempt.exception() if attempt.done() else None
    return describe(error) if error else f"no answer within {_CONNECT_SECONDS} s"


def _discard(attempt: asyncio.Task[socket.socket]) -> None:
    if _has_connected(attempt):
        attempt.result().close()


def _authority(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
