"""Opens TCP connections to the relay, directly or through an HTTP proxy."""

import asyncio
import base64
import ipaddress
import re
import socket
from contextlib import suppress
from dataclasses import dataclass, field
from urllib.parse import unquote_to_bytes, urlsplit
from urllib.request import getproxies_environment

from ._errors import describe
from ._events import decode
from ._http import StatusError, read_head
from ._tcp import Attempt, Race, connect, has_succeeded

_CONNECT_SECONDS = 10  # for each step
_HEAD_START_SECONDS = 2  # of the direct attempt
_SHORT_HEAD_START_SECONDS = 0.3  # if the last connection has needed the proxy
_MAX_HEAD_BYTES = 16 << 10
_MAX_HEALTH_BYTES = 4 << 10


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
    """Returns the proxy that the environment names for a relay."""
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
    """Connects to one relay.

    The direct way has a head start, because a proxy that is set for other programs
    may not reach the relay. That attempt goes on while the proxy is tried.

    Without TLS, the proxy can read the token. A relay that restarts looks just like
    a firewall that refuses, so the relay must first answer through the proxy without
    a token, and the direct way must then fail once more. Each connection starts anew.
    """

    def __init__(self, url: str) -> None:
        self._url = urlsplit(url)
        self.host = self._url.hostname or ""
        self._port = self._url.port or (443 if self._url.scheme == "https" else 80)
        self._proxy = proxy_for(self._url.scheme, self.host, self._port)
        self.through: Proxy | None = None  # of the last attempt, if it has connected

    async def dial(self) -> socket.socket:
        """Returns a connection to the relay, without TLS yet."""
        with Race() as race:
            direct = race.start(connect(self.host, self._port))
            tunnel = None
            if self._proxy and await self._needs_proxy(race, self._proxy):
                tunnel = race.start(self._tunnel(self._proxy))
            connection = await race.wait_for_all(_CONNECT_SECONDS)
            self.through = self._proxy if tunnel and race.winner is tunnel else None
            if connection:
                return connection
            cause = _failure_of(direct)
            if self._proxy:
                cause += f"; through {self._proxy}: {_failure_of(race.attempts[-1])}"
            raise ConnectionError(cause)

    async def _needs_proxy(self, race: Race, proxy: Proxy) -> bool:
        """Gives the direct way its chances, and reports whether a tunnel is due."""
        head_start = _SHORT_HEAD_START_SECONDS if self.through else _HEAD_START_SECONDS
        if await race.wait_for_last(head_start):
            return False
        if self._url.scheme == "https":
            return True
        probe = race.start(self._probe(proxy))
        if await race.wait_for_last(_CONNECT_SECONDS) or not has_succeeded(probe):
            return False
        race.start(connect(self.host, self._port))
        return not await race.wait_for_last(head_start)

    async def _probe(self, proxy: Proxy) -> None:
        """Raises an error unless the relay or its gateway answers through the proxy."""
        doubts = []
        for path in ("/healthz", "/socket"):  # a gateway may hide or answer the first
            doubt = await self._doubt_about(proxy, path)
            if not doubt:
                return
            doubts.append(f"GET {path} got {doubt}")
        raise ConnectionError(", and ".join(doubts))

    async def _doubt_about(self, proxy: Proxy, path: str) -> str:
        """Asks without a token. Describes the answer if it may be the proxy's own."""
        reader, writer = await asyncio.open_connection(sock=await self._tunnel(proxy))
        lines = [f"GET {self._url.path}{path} HTTP/1.1", f"Host: {self._url.netloc}"]
        try:
            writer.write("\r\n".join([*lines, "Connection: close", "", ""]).encode())
            body = await read_head(reader)
            health = decode(await body.read_all(_MAX_HEALTH_BYTES))
        except StatusError as error:  # its page may be the proxy's, so quote none of it
            return "" if _shows_relay(error) else str(error.status)
        except EOFError:
            raise ConnectionError(f"GET {path} got no answer") from None
        finally:
            writer.transport.abort()
        return "" if health.get("ok") is True else "an answer that is not the relay's"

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


def _shows_relay(refusal: StatusError) -> bool:
    """Reports whether a refusal is the relay's or its gateway's (R4453).

    A proxy may send a 401 too, with a page or with another scheme's challenge.
    """
    if refusal.status == 401:
        unquoted = re.sub(r'"(\\.|[^"\\])*"?', "", refusal.challenges)
        return bool(re.search(r"(?i)(^|,)\s*bearer(?![\w-]|\s*=)", unquoted))
    return refusal.status == 426 and refusal.is_from_relay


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


def _failure_of(attempt: Attempt) -> str:
    error = attempt.exception() if attempt.done() else None
    return describe(error) if error else f"no answer within {_CONNECT_SECONDS} s"


def _authority(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
