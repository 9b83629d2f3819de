"""Opens TCP connections to the relay, directly or through an HTTP proxy."""

import asyncio
import base64
import ipaddress
import os
import re
import socket
from contextlib import suppress
from dataclasses import dataclass, field
from urllib.parse import unquote_to_bytes, urlsplit
from urllib.request import getproxies_environment

from ._errors import describe
from ._tcp import Race, connect

_CONNECT_SECONDS = 10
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
        host = parts.hostname or ""
        # Messages show the host. Other text in its place may hold a password.
        if not re.fullmatch(r"[\w.-]+", host):
            ipaddress.IPv6Address(host)
    except ValueError:
        return Proxy()
    if user and ":" not in user:
        user += ":"
    credentials = unquote_to_bytes(user.encode(errors="surrogateescape"))
    return Proxy(scheme, host, port, credentials)


def proxy_for(scheme: str, host: str, port: int) -> Proxy | None:
    """Returns the proxy through which a relay is reached."""
    if scheme == "http" and os.environ.get("SLUICE_PLAIN_PROXY") != "1":
        return None  # it would read the token (R4453)
    return _named_proxy(scheme, host, port)


def _named_proxy(scheme: str, host: str, port: int) -> Proxy | None:
    """Returns the proxy that the environment names for an address."""
    variables = getproxies_environment()
    text = variables.get(scheme, "").strip()
    exceptions = variables.get("no", "").lower().replace(",", " ").split()
    if not text or _is_this_machine(host):
        return None
    if any(_matches(each, host, port) for each in exceptions):
        return None
    return parse_proxy(text)


def _is_this_machine(host: str) -> bool:
    """Reports, without a lookup, whether a proxy would take a host for itself.

    This is too generous to decide where a saved token may go (R2752).
    """
    name = host.lower().removesuffix(".")
    if name == "localhost" or name.endswith(".localhost"):
        return True
    with suppress(OSError, ValueError):  # the system also reads short forms, as 127.1
        name = socket.inet_ntoa(socket.inet_aton(name))
    try:
        address = ipaddress.ip_address(name)
    except ValueError:
        return False
    address = getattr(address, "ipv4_mapped", None) or address
    return address.is_loopback or address.is_unspecified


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
    """Connects to one relay, always by the same way."""

    def __init__(self, url: str) -> None:
        parts = urlsplit(url)
        self.host = parts.hostname or ""
        self._port = parts.port or (443 if parts.scheme == "https" else 80)
        self.proxy = proxy_for(parts.scheme, self.host, self._port)
        self.advice = ""  # how to take the other way (R4102)
        if self.proxy:
            self.advice = "to bypass the proxy, list the host in NO_PROXY"
        elif _named_proxy(parts.scheme, self.host, self._port):
            self.advice = (
                "to reach a plain http relay through HTTP_PROXY, "
                "set SLUICE_PLAIN_PROXY=1, which lets the proxy read the token"
            )

    async def dial(self) -> socket.socket:
        """Returns a connection to the relay, without TLS yet."""
        with Race() as race:  # it closes a connection that opens too late
            attempt = race.start(self._open())
            if connection := await race.wait_for_all(_CONNECT_SECONDS):
                return connection
            if attempt.done() and (error := attempt.exception()):
                raise ConnectionError(describe(error))
            raise ConnectionError(f"no answer within {_CONNECT_SECONDS} s")

    async def _open(self) -> socket.socket:
        if self.proxy:
            return await self._tunnel(self.proxy)
        return await connect(self.host, self._port)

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
        connection = await connect(proxy.host, proxy.port)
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


def _authority(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
