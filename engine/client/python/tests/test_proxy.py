"""Tests proxies. They need SLUICE_URL and AEP_TOKEN.

No name is looked up: only the tests' own proxy knows relay.invalid.
"""

import asyncio
import base64
import logging
import os
import socket
import unittest
from contextlib import closing, suppress
from typing import Any
from unittest.mock import patch
from urllib.parse import urlsplit

from test_dialing import silent_address
from test_parsing import mutations

from sluice_client import Client, SluiceError, connect
from sluice_client._access import _is_private
from sluice_client._dialer import Dialer, Proxy, _await_tunnel, parse_proxy, proxy_for
from sluice_client._errors import warn_once


def setUpModule() -> None:
    # The default address may be a relay that somebody is using.
    if not os.environ.get("SLUICE_URL"):
        raise RuntimeError("set SLUICE_URL to a relay that these tests may publish to")


class Variables(unittest.TestCase):
    def test_exceptions(self) -> None:
        for host, exceptions, is_direct in [
            ("relay.invalid", "", False),
            ("relay.invalid", "a.invalid,*", True),
            ("relay.invalid", "a.invalid, RELAY.invalid", True),
            ("relay.invalid", ".invalid", True),
            ("relay.invalid", "*.invalid", True),
            ("relay.invalid", "lay.invalid,.,", False),
            ("relay.invalid", "relay.invalid:443", True),
            ("relay.invalid", "relay.invalid:80", False),
            ("192.0.2.7", "192.0.2.0/24", True),
            ("192.0.2.7", "192.0.2.8,2001:db8::/32", False),
            ("2001:db8::1", "[2001:db8::1]:443", True),
        ]:
            variables = {"HTTPS_PROXY": "proxy.invalid:3128", "NO_PROXY": exceptions}
            with self.subTest(host=host, exceptions=exceptions):
                with patch.dict(os.environ, variables, clear=True):
                    proxy = proxy_for("https", host, 443)
                    self.assertIsNone(proxy_for("http", host, 80))
                self.assertEqual(proxy is None, is_direct)

    def test_this_machine_has_no_proxy(self) -> None:
        own = """localhost LOCALHOST. app.localhost 127.0.0.2 127.0.0.1. 127.1 0.0.0.0 0
            ::1 :: 0:0::0 ::ffff:127.0.0.1 ::FFFF:7f00:2 ::ffff:0.0.0.0"""
        others = """notlocalhost localhost.invalid 127.0.0.1.invalid 0.0.0.1 ::2
            ::ffff:192.0.2.7"""
        variables = patch.dict(os.environ, {"http_proxy": "proxy.invalid"}, clear=True)
        with variables, patch("socket.getaddrinfo", side_effect=AssertionError):
            hosts = f"{own} {others}".split()
            direct = [host for host in hosts if not proxy_for("http", host, 80)]
        self.assertEqual(direct, own.split())

    def test_a_saved_token_is_not_sent_to_all_of_those(self) -> None:  # R2752
        for host in ("app.localhost", "0.0.0.0", "[::]"):
            self.assertFalse(_is_private(f"http://{host}"), host)

    def test_only_a_host_is_shown(self) -> None:
        for text in [
            "http://ann:secret",
            "http://ann%3Asecret%40proxy.invalid:3128",
            "proxy.invalid;password=secret",
            "ann secret proxy.invalid:3128",
            "http://[ann:secret]:3128",
            "http://DOMAIN\\ann:secret#1@proxy.invalid:3128",
            "http://proxy.invalid:3128/?password=secret",
        ]:
            self.assertNotIn("secret", str(parse_proxy(text)))

    def test_a_password_is_never_taken_for_the_address(self) -> None:
        proxy = parse_proxy("http://ann:123/4#%41@@proxy.invalid:3128/")
        self.assertEqual(proxy, Proxy("http", "proxy.invalid", 3128, b"ann:123/4#A@"))
        self.assertNotIn("123", f"{proxy} {proxy!r}")

    def test_damaged_variables_raise_nothing(self) -> None:
        texts = mutations(b"http://ann:secret@[2001:db8::1]:3128")
        for text, exceptions in zip(texts, mutations(b"[::2]:80,.a,192.0.2.0/24")):
            variables = {"https": os.fsdecode(text), "no": os.fsdecode(exceptions)}
            with patch("sluice_client._dialer.getproxies_environment", variables.copy):
                proxy = proxy_for("https", "relay.invalid", 443)
            if b"secret@" in text:
                self.assertNotIn("secret", str(proxy))


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        while data := await reader.read(1 << 16):
            writer.write(data)
    writer.close()


class Tunnels(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        self.relay = urlsplit(os.environ["SLUICE_URL"])
        self.requests: list[bytes] = []  # to the proxy
        self.tunnelled: list[bytes] = []  # the first request in each tunnel
        self.page = b""  # that the proxy sends in the relay's place
        self.direct_after_probe = ""
        server = await asyncio.start_server(self.serve, "127.0.0.1", 0)
        self.addCleanup(server.close)
        self.address = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        self.direct = "unknown"
        lookup = patch.object(asyncio.get_running_loop(), "getaddrinfo", self.look_up)
        lookup.start()
        self.addCleanup(lookup.stop)
        warn_once.cache_clear()
        log = patch.object(logging.getLogger("sluice_client"), "warning")
        self.warning = log.start()
        self.addCleanup(log.stop)

    async def look_up(self, host: str, port: int, **options: Any) -> list[Any]:
        if host == "proxy.invalid":
            return [
                silent_address(self),
                *socket.getaddrinfo("127.0.0.1", port, **options),
            ]
        if self.direct == "silent":
            await asyncio.Event().wait()
        if self.direct == "unknown":
            raise socket.gaierror(f"{host} is unknown")
        return socket.getaddrinfo(self.relay.hostname, port, **options)

    async def serve(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        head = await reader.readuntil(b"\r\n\r\n")
        self.requests.append(head)
        if base64.b64encode(b"ann:secret") not in head:
            writer.write(b"HTTP/1.1 407 wrong is wrong\r\n\r\n")
            writer.close()
            return
        writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
        with suppress(asyncio.CancelledError, EOFError), closing(writer):
            request = await reader.readuntil(b"\r\n\r\n")
            self.tunnelled.append(request)
            self.direct = self.direct_after_probe or self.direct
            if self.page:
                writer.write(self.page)
                return
            back, on = await asyncio.open_connection(
                self.relay.hostname, self.relay.port
            )
            on.write(request)
            await asyncio.gather(copy(reader, on), copy(back, writer))

    def connect(self, password: str, path: str = "", **options: Any) -> Client:
        variables = {"http_proxy": f"http://ann:{password}@{self.address}"}
        with patch.dict(os.environ, variables, no_proxy=""):
            return connect(f"http://relay.invalid:{self.relay.port}{path}", **options)

    def dialer(self, path: str = "") -> Dialer:
        return self.connect("secret", path)._relay.dialer

    def tokens_seen(self) -> list[bool]:
        return [b"Authorization" in request for request in self.tunnelled]

    async def use_everything(self) -> None:
        commands = {"control.pause": lambda _: None}
        async with self.connect("secret", commands=commands) as client:
            session = client.session()
            id = await session.emit("session.started")
            await client.flush()
            items = client.follow({"session": session.name}, cursor="start")
            event = (await anext(items)).event
            await items.aclose()
            self.assertEqual(event and event["id"], id)
            await client.command(session.name, "control.pause")

    async def test_an_unknown_name_goes_through_the_proxy(self) -> None:
        await self.use_everything()
        self.assertEqual(self.tokens_seen(), [False, True] * 3)
        line = f"CONNECT relay.invalid:{self.relay.port} HTTP/1.1\r\n"
        self.assertTrue(self.requests[0].startswith(line.encode()))

    async def test_a_token_through_the_proxy_warns_once(self) -> None:  # R4453
        async def publish(client: Client) -> None:
            await client.session().emit("session.started")

        for use in (publish, Client.sessions):
            warn_once.cache_clear()
            self.warning.reset_mock()
            problems: list[SluiceError] = []
            for _ in range(2):
                async with self.connect("secret", on_problem=problems.append) as client:
                    await use(client)
            self.warning.assert_called_once_with(
                f"the proxy {self.address} can read the token that goes through it: "
                "use https, or list relay.invalid in NO_PROXY if it needs no proxy"
            )
            self.assertEqual(problems, [])

    async def test_a_proxy_that_reads_no_token_is_no_reason_to_warn(self) -> None:
        variables = dict.fromkeys(
            ("http_proxy", "https_proxy"), f"ann:secret@{self.address}"
        )
        for scheme, token in (("http", ""), ("https", "t")):
            with patch.dict(os.environ, variables, no_proxy=""):
                relay = connect(f"{scheme}://relay.invalid:{self.relay.port}")._relay
            (await relay.dialer.dial()).close()
            relay._warn_of_proxy(token)
            self.assertIsNotNone(relay.dialer.through)
        self.warning.assert_not_called()

    async def test_a_silent_direct_way_goes_through_the_proxy(self) -> None:
        self.direct = "silent"
        with patch("sluice_client._dialer._HEAD_START_SECONDS", 0):
            await self.use_everything()
        self.assertEqual(self.tokens_seen(), [False, True] * 3)

    async def test_a_direct_way_is_preferred(self) -> None:
        self.direct = "open"
        with patch("sluice_client._dialer._HEAD_START_SECONDS", 60):
            await self.use_everything()
        self.assertEqual(self.requests, [])
        self.warning.assert_not_called()

    async def test_a_relay_that_has_restarted_is_reached_directly(self) -> None:
        self.direct_after_probe = "open"
        with patch("sluice_client._dialer._HEAD_START_SECONDS", 60):
            await self.use_everything()
        self.assertEqual(len(self.requests), 1)
        self.assertEqual(self.tokens_seen(), [False])

    async def test_the_next_connection_tries_the_direct_way_first(self) -> None:
        dialer = self.dialer()
        (await dialer.dial()).close()
        self.assertIsNotNone(dialer.through)
        self.direct = "open"
        with patch("sluice_client._dialer._SHORT_HEAD_START_SECONDS", 60):
            (await dialer.dial()).close()
        self.assertIsNone(dialer.through)
        self.assertEqual(len(self.requests), 2)

    async def test_only_the_relays_answer_opens_the_way(self) -> None:
        for self.page in [
            b"HTTP/1.1 200 OK\r\n\r\n<html>Log in, ann:secret</html>",
            b'HTTP/1.1 200 OK\r\n\r\n{"ok":1}',
            b'HTTP/1.1 503 ann:secret\r\n\r\n{"ok":true,"detail":"ann:secret"}',
            b"HTTP/1.1 302 Found\r\nLocation: /ann:secret\r\n\r\n",
            b"HTTP/1.1 401 No\r\n\r\n<form>Log in, ann:secret</form>",
            b"HTTP/1.1 401 No\r\nWWW-Authenticate: NTLM\r\n\r\n",
            b'HTTP/1.1 403 No\r\n\r\n{"error":"blocked","detail":"ann:secret"}',
            b"HTTP/1.1 426 No\r\n\r\n",
            b"ann:secret",
        ]:
            with self.assertRaisesRegex(ConnectionError, "GET /healthz") as caught:
                await self.dialer().dial()
            self.assertNotIn("secret", str(caught.exception))
        self.assertNotIn(True, self.tokens_seen())

    async def test_the_probe_keeps_the_path_prefix(self) -> None:
        self.page = b'HTTP/1.1 200 OK\r\n\r\n{"ok":true,"sessions":0}'
        (await self.dialer("/relay/").dial()).close()
        self.assertRegex(self.tunnelled[0], b"^GET /relay/healthz ")

    async def test_the_proxys_silent_address_is_passed(self) -> None:  # R4450
        self.address = self.address.replace("127.0.0.1", "proxy.invalid")
        dialer = self.dialer()
        (await dialer.dial()).close()
        self.assertIsNotNone(dialer.through)

    async def test_an_error_names_the_proxy_but_not_its_password(self) -> None:
        problems: asyncio.Queue[SluiceError] = asyncio.Queue()
        async with self.connect("wrong", on_problem=problems.put_nowait) as client:
            listing = asyncio.create_task(client.sessions())
            problem = await problems.get()
            listing.cancel()
        self.assertEqual(problem.kind, "unreachable")
        self.assertIn(f"the proxy {self.address}: it answered 407", str(problem))
        self.assertNotIn("wrong", str(problem))

    async def test_a_damaged_answer_is_a_connection_error(self) -> None:
        for answer in mutations(b"HTTP/1.1 200 OK\r\nVia: proxy\r\n\r\n"):
            ours, theirs = socket.socketpair()
            with theirs:
                theirs.sendall(answer)
            with ours, suppress(ConnectionError):
                ours.setblocking(False)
                await _await_tunnel(ours)
                self.assertRegex(answer, rb"^HTTP/1\.[01] 2")
