"""Tests what only Python's writer of text does. The client only queues."""

import asyncio
import unittest
from collections.abc import AsyncIterator
from unittest.mock import patch

from sluice_client import Client, connect
from sluice_client._events import decode


class Writing(unittest.IsolatedAsyncioTestCase):
    async def test_a_cancelled_pipe_aborts_and_splits_no_character(self) -> None:
        with patch.object(Client, "_start_publishing"):
            client = connect("http://relay.invalid", "t")

        async def pieces() -> AsyncIterator[str]:
            yield "a\ud83d"
            yield "\ude00\ud83d"
            piping.cancel()
            await asyncio.Event().wait()

        piping = asyncio.create_task(client.session("s").reply(join=0).pipe(pieces()))
        with self.assertRaises(asyncio.CancelledError):
            await piping
        data = [decode(entry.text)["data"] for entry in client._outbox.unwritten]
        self.assertEqual([d["text"] for d in data], ["a", "😀", "\ufffd", "a😀\ufffd"])
        self.assertTrue(data[-1]["aborted"])
