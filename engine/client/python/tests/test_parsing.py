"""Tests the parsers, also with random input. They need no relay."""

import asyncio
import base64
import hashlib
import json
import random
import time
import unittest
from contextlib import suppress
from email.utils import formatdate

from sluice_client import SluiceError
from sluice_client._access import _login_in, expiry_of, normal_address
from sluice_client._events import decode, digest
from sluice_client._http import StatusError, read_head
from sluice_client._stream import Blocks


def mutations(text: bytes) -> list[bytes]:
    """Returns damaged copies of a text, the same in each run."""
    chance = random.Random(text)
    copies = []
    for _ in range(1000):
        copy = bytearray(text)
        for _ in range(chance.randint(1, 3)):
            at = chance.randrange(len(copy))
            pieces = [b"", chance.randbytes(1), bytes(chance.choices(text, k=2))]
            copy[at : at + chance.randint(0, 3)] = chance.choice(pieces)
        copies.append(bytes(copy))
    return copies


class Digests(unittest.TestCase):
    def check(self, text: str, canonical: str) -> None:
        want = hashlib.sha256(canonical.encode()).hexdigest()
        self.assertEqual(digest(decode(text)), want, text[:80])

    def test_numbers_are_spelled_as_in_javascript(self) -> None:
        for given, want in {
            "1.0": "1",
            "-0.0": "0",
            "4.50": "4.5",
            "1e16": "10000000000000000",
            "1e21": "1e+21",
            "1e-6": "0.000001",
            "-1.5e-7": "-1.5e-7",
            "5e-324": "5e-324",
            "9007199254740993": "9007199254740992",
            "123456789012345678901": "123456789012345680000",
            "1e400": "null",
            "9" * 400: "null",
            "9" * 5000: "null",
        }.items():
            self.check(f'{{"n": {given}}}', f'{{"n":{want}}}')

    def test_names_are_sorted_as_utf16(self) -> None:
        self.check('{"\ufb33":1,"😀":[true,null]}', '{"😀":[true,null],"\ufb33":1}')

    def test_only_controls_and_lone_surrogates_are_escaped(self) -> None:
        self.check(r'{"s":"\u00e9\/\u001F\n\uD800"}', r'{"s":"é/\u001f\n\ud800"}')


class Streams(unittest.IsolatedAsyncioTestCase):
    RESPONSE = (
        b"HTTP/1.1 200 OK\r\ntransfer-encoding: Chunked\r\n\r\n"
        b"f\r\n: open\nid: a\n\nd\r\n"
        b"1D;x=y\r\nata: {}\r\nid: b\r\n\r\ndata: torn\n\r\n0\r\n\r\n"
    )

    async def read(self, first: bytes, rest: bytes) -> list[dict[bytes, bytes]]:
        reader = asyncio.StreamReader()
        reader.feed_data(first)
        asyncio.get_running_loop().call_soon(reader.feed_data, rest)
        asyncio.get_running_loop().call_soon(reader.feed_eof)
        body, blocks = await read_head(reader), Blocks()
        found: list[dict[bytes, bytes]] = []
        while data := await body.read():
            found += blocks.feed(data)
        return found

    async def test_a_response_may_be_split_anywhere(self) -> None:
        want = [{b"open": b"", b"id": b"a"}, {b"data": b"{}", b"id": b"b"}]
        for at in range(len(self.RESPONSE)):
            got = await self.read(self.RESPONSE[:at], self.RESPONSE[at:])
            self.assertEqual(got, want, at)

    async def test_a_damaged_response_is_a_failed_connection(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        for response in mutations(self.RESPONSE):
            with suppress(ConnectionError, EOFError, StatusError):
                blocks = await self.read(response, b"")
                self.assertLessEqual(len(blocks), response.count(b"\n"), response)

    def test_retry_after_is_seconds_or_a_date(self) -> None:
        def wait(text: str) -> float:
            return StatusError(503, {"retry-after": text}, b"").retry_after

        self.assertEqual(wait("7"), 7)
        self.assertGreater(wait(formatdate(time.time() + 3600, usegmt=True)), 1800)
        past = "Sun, 06 Nov 1994 08:49:37 GMT"
        for text in ("", "-1", "nan", "²", past):
            self.assertEqual(wait(text), 0, text)
        for damaged in mutations(past.encode()):
            self.assertGreaterEqual(wait(damaged.decode("latin-1")), 0, damaged)

    def test_a_line_is_bounded(self) -> None:
        blocks = Blocks()
        with self.assertRaisesRegex(SluiceError, "16 MiB"):
            for _ in range(17):
                list(blocks.feed(b"x" * (1 << 20)))


class Credentials(unittest.TestCase):
    URL = "https://relay.example.com"

    def invitation(self) -> str:
        login = {"url": self.URL, "token": "SECRET", "adapter_token": "SECRET2"}
        encoded = base64.urlsafe_b64encode(json.dumps(login).encode()).decode()
        return "sluice_invitation_" + encoded.rstrip("=")

    def test_an_invitation_is_found_in_a_wrapped_message(self) -> None:
        text = self.invitation()
        for ending in ("", "a", "ab", "abc", "Best wishes"):
            login = _login_in(f"Hello,\n> {text[:9]}\n> {text[9:]}\n{ending}", "")
            self.assertEqual(login["adapter_token"], "SECRET2")

    def test_a_damaged_invitation_is_not_quoted_and_stays_at_its_address(self) -> None:
        for text in mutations(self.invitation().encode()):
            try:
                login = _login_in(text.decode("latin-1"), self.URL)
            except SluiceError as error:
                self.assertEqual(error.kind, "usage")
                self.assertNotIn("SECRET", str(error))
                self.assertNotIn(text[-20:].decode("latin-1"), str(error))
            else:
                self.assertEqual(login.get("url", self.URL), self.URL)

    def test_an_address_has_one_spelling_that_fits_in_a_request(self) -> None:
        self.assertEqual(normal_address("https://Relay.Example.com:443/"), self.URL)
        for text in mutations(b"http://[::1]:8787/a%20b/"):
            with suppress(SluiceError):
                address = normal_address(text.decode("latin-1"))
                self.assertEqual(normal_address(address), address)
                self.assertRegex(address, r"^[!-~]+$")

    def test_only_a_signed_token_has_an_expiry(self) -> None:
        token = b"e30." + base64.urlsafe_b64encode(b'{"exp":1700000000}') + b".c2ln"
        self.assertEqual(expiry_of(token.decode()), 1700000000)
        self.assertIsNone(expiry_of("a.b.c"))
        for text in mutations(token):
            self.assertGreater(expiry_of(text.decode("latin-1")) or 1, 0)
