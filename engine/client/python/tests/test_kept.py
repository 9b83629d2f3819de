"""Tests kept questions against a scripted server (R5070, R5072, R5074, R5103)."""

import asyncio
import json
import threading
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from sluice_client import Field, SluiceError, connect


class Kept(unittest.TestCase):
    def setUp(self) -> None:
        requests: list[dict[str, Any]] = []
        closes = threading.Semaphore(0)

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self) -> None:
                size = int(self.headers["Content-Length"])
                request = json.loads(self.rfile.read(size))
                requests.append({**request, "port": self.client_address[1]})
                body = b'{"state":"answered","answer":{"option":"allow"}}'
                head = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
                self.wfile.write(head + b"%x\r\n%s\r\n0\r\n\r\n" % (len(body), body))

            def finish(self) -> None:
                super().finish()
                closes.release()

        server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.requests = requests
        self.closes = closes
        self.client = connect(f"http://127.0.0.1:{server.server_port}", "t")
        self.session = self.client.session("s")

    def test_a_connection_serves_its_loop_and_ends_with_it(self) -> None:
        async def ask_twice() -> None:
            for key in "ab":
                self.assertTrue(await self.session.ask("Pay?", key=key))

        for _ in range(2):
            asyncio.run(ask_twice())
            self.assertTrue(self.closes.acquire(timeout=60))
            self.assertEqual(self.requests[-1]["port"], self.requests[-2]["port"])
        self.assertFalse(self.client._relay._pool._idle)

    def test_the_names_are_copied_at_once(self) -> None:
        names = ["ada"]
        asking = self.session.ask("Pay?", key="k", from_=names)
        names[0] = "bob"
        asyncio.run(asking)
        self.assertEqual(self.requests[0]["from"], ["ada"])

    def test_an_allow_without_fitting_values_is_not_returned(self) -> None:
        asking = self.session.ask("Pay?", key="k", fields=[Field("euros", "number")])
        with self.assertRaisesRegex(SluiceError, "euros must be a number"):
            asyncio.run(asking)

    def test_a_failed_lookup_of_the_key_asks_nothing(self) -> None:
        missing: Any = None
        with self.assertRaisesRegex(SluiceError, "key must be"):
            asyncio.run(self.session.ask("Pay?", key=missing))
        self.assertFalse(self.requests)
