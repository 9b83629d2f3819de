"""Tests the waits between connections. They need no relay."""

import unittest
from unittest.mock import patch

from sluice_client import connect
from sluice_client._http import StatusError


class Waits(unittest.IsolatedAsyncioTestCase):
    async def test_a_long_retry_after_keeps_its_random_part(self) -> None:  # R3343
        client = connect("http://relay.invalid", "t", on_problem=lambda _: None)
        error = StatusError(503, {"retry-after": "3600"}, b"")
        with patch("random.uniform", max), patch("asyncio.sleep") as sleep:
            await client._outbox.attempts.failed(error)
        sleep.assert_awaited_once_with(45)
