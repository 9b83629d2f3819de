"""Tests addresses, certificates and signs of life. They need openssl, but no relay."""

import asyncio
import os
import socket
import ssl
import subprocess
import tempfile
import unittest
from typing import Any
from unittest.mock import patch

from websockets.asyncio.server import ServerConnection, serve

from sluice_client import connect
from sluice_client._access import Access
from sluice_client._dialer import Dialer
from sluice_client._tcp import _interleave


def entry_for(address: Any) -> Any:
    """Returns an address as getaddrinfo does."""
    return socket.AF_INET, socket.SOCK_STREAM, 0, "", address


def silent_address(test: unittest.TestCase) -> Any:
    """Returns a listener whose queue is full, so that the kernel drops each SYN."""
    listener = socket.create_server(("127.0.0.1", 0), backlog=0)
    test.addCleanup(listener.close)
    for _ in range(3):
        filler = socket.socket()
        test.addCleanup(filler.close)
        filler.setblocking(False)
        filler.connect_ex(listener.getsockname())
    return entry_for(listener.getsockname())


class Addresses(unittest.IsolatedAsyncioTestCase):  # R4450
    def setUp(self) -> None:
        listener = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(listener.close)
        self.open = entry_for(listener.getsockname())
        unused = socket.socket()
        self.addCleanup(unused.close)
        unused.bind(("127.0.0.1", 0))
        self.refusing = entry_for(unused.getsockname())

    async def dial(self, *addresses: Any) -> Any:
        loop = asyncio.get_running_loop()
        with (
            patch.object(loop, "getaddrinfo", return_value=addresses),
            await Dialer("http://localhost").dial() as connection,
        ):
            return entry_for(connection.getpeername())

    async def test_a_silent_address_is_passed_and_given_up(self) -> None:
        self.assertEqual(await self.dial(silent_address(self), self.open), self.open)
        others = asyncio.all_tasks() - {asyncio.current_task()}
        await asyncio.wait_for(asyncio.gather(*others, return_exceptions=True), 30)

    async def test_a_refusal_starts_the_next_attempt_at_once(self) -> None:
        with patch("sluice_client._tcp._STAGGER_SECONDS", 3600):
            self.assertEqual(await self.dial(self.refusing, self.open), self.open)

    async def test_an_error_names_each_address(self) -> None:
        port = self.refusing[-1][1]
        with self.assertRaisesRegex(ConnectionError, f"{port}.*{port}"):
            await self.dial(self.refusing, self.refusing)

    def test_the_families_take_turns(self) -> None:
        self.assertEqual(
            _interleave(["6a", "6b", "6c", "4a"]), ["6a", "4a", "6b", "6c"]
        )


# Like those of a proxy that inspects TLS, these lack the identifiers of their keys.
MAKE_CERTIFICATES = """
cat >config <<END
[ca]
default_ca = own
[own]
database = index
serial = serial
new_certs_dir = .
default_md = sha256
unique_subject = no
policy = names
[names]
commonName = supplied
[authority]
basicConstraints = CA:TRUE
[leaf]
subjectAltName = IP:127.0.0.1
authorityKeyIdentifier = none
subjectKeyIdentifier = none
[other]
subjectAltName = DNS:other.invalid
END
touch index
echo 01 >serial
request() {
    openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
        -subj /CN=$1 -keyout $1.key -out $1.csr
}
sign() {
    openssl ca -batch -config config -startdate 20200101000000Z "$@"
}
for name in ca stranger; do
    request $name
    sign -selfsign -keyfile $name.key -in $name.csr -extensions authority -days 2 -out $name.pem
done
request relay
leaf="-in relay.csr -cert ca.pem -keyfile ca.key"
sign $leaf -extensions leaf -days 2 -out good.pem
sign $leaf -extensions other -days 2 -out misnamed.pem
sign $leaf -extensions leaf -enddate 20200102000000Z -out expired.pem
"""


def strict_context() -> ssl.SSLContext:
    """Returns the default context of Python 3.13 on any version."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_STRICT | ssl.VERIFY_X509_PARTIAL_CHAIN
    return context


class Certificates(unittest.IsolatedAsyncioTestCase):  # R4451
    directory: str

    @classmethod
    def setUpClass(cls) -> None:
        directory = tempfile.TemporaryDirectory()
        cls.addClassCleanup(directory.cleanup)
        cls.directory = directory.name
        command = ["sh", "-ec", MAKE_CERTIFICATES]
        subprocess.run(command, cwd=cls.directory, check=True, capture_output=True)

    def context(self, authority: str = "ca") -> ssl.SSLContext:
        with (
            patch.dict(os.environ, SLUICE_CA_FILE=f"{self.directory}/{authority}.pem"),
            patch("ssl.create_default_context", strict_context),
        ):
            context = Access("https://127.0.0.1", "t").tls
        assert context
        return context

    async def shake_hands(self, certificate: str, context: ssl.SSLContext) -> None:
        asyncio.get_running_loop().set_debug(False)  # or it logs each refusal
        theirs = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        theirs.load_cert_chain(
            f"{self.directory}/{certificate}.pem", f"{self.directory}/relay.key"
        )
        server = await asyncio.start_server(
            lambda _, writer: writer.transport.abort(), "127.0.0.1", 0, ssl=theirs
        )
        self.addCleanup(server.close)
        address = server.sockets[0].getsockname()
        _, writer = await asyncio.open_connection(*address, ssl=context)
        writer.transport.abort()

    async def test_an_inspecting_proxys_certificate_is_accepted(self) -> None:
        await self.shake_hands("good", self.context())
        strict = strict_context()
        strict.load_verify_locations(f"{self.directory}/ca.pem")
        with self.assertRaises(ssl.SSLCertVerificationError):
            await self.shake_hands("good", strict)

    async def test_bad_certificates_are_refused(self) -> None:
        for certificate, authority, cause in [
            ("misnamed", "ca", "mismatch"),
            ("expired", "ca", "has expired"),
            ("good", "stranger", "unable to get local issuer"),
        ]:
            with self.assertRaisesRegex(ssl.SSLCertVerificationError, cause):
                await self.shake_hands(certificate, self.context(authority))

    def test_no_other_flag_changes(self) -> None:
        changed = self.context().verify_flags ^ strict_context().verify_flags
        self.assertEqual(changed, ssl.VERIFY_X509_STRICT)


class SignsOfLife(unittest.IsolatedAsyncioTestCase):
    async def is_heard(self, *reads: bytes) -> bool:
        """Reports whether the last of these reads ends a silence."""

        async def idle(connection: ServerConnection) -> None:
            await connection.wait_closed()

        async with serve(idle, "127.0.0.1", 0) as server:
            port = next(iter(server.sockets)).getsockname()[1]
            relay = connect(f"http://127.0.0.1:{port}", "t")._relay
            wire = await relay._open_websocket("")
            for data in reads:
                wire.heard_at = 0
                wire.data_received(data)
            wire.transport.abort()
            return wire.heard_at > 0

    async def test_a_gateways_pings_end_no_silence(self) -> None:
        ping = b"\x89\x7d" + bytes(125)
        self.assertFalse(await self.is_heard(ping))
        self.assertFalse(await self.is_heard(ping * 2))
        self.assertFalse(await self.is_heard(b"\x89\x00" * 100))
        self.assertFalse(await self.is_heard(ping[:100], ping[100:] + ping[:-1]))

    async def test_a_part_of_a_message_ends_a_silence(self) -> None:
        start = b"\x81\x7e\x10\x00" + b" " * 200
        self.assertTrue(await self.is_heard(start))
        self.assertTrue(await self.is_heard(start, b" "))
        self.assertTrue(await self.is_heard(b"\x01\x01{\x89\x00"))
