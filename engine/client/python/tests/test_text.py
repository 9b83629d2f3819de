"""Tests what only Python does with the text of replies. The client only queues."""

import asyncio
import unittest
from collections.abc import AsyncIterator
from unittest.mock import patch

from sluice_client import Client, Item, Replies, Reply, connect
from sluice_client._events import DELTA, REPLIED, decode


class Writing(unittest.IsolatedAsyncioTestCase):
    async def test_a_cancelled_pipe_aborts_and_splits_no_character(self) -> None:
        with patch.object(Client, "_publish"):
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


class Reading(unittest.TestCase):
    def test_an_emoji_between_two_pieces_is_joined(self) -> None:
        replies = Replies()

        def add(type: str, **data: object) -> Reply:
            event = {"type": type, "session": "s", "subject": "m", "data": data}
            (reply,) = replies.add(Item(event, None, ""))
            return reply

        pieces = ["a\ud83d", "", "\ude80b\udc00\ud83d", "c"]
        added = [add(DELTA, index=i, text=text).added for i, text in enumerate(pieces)]
        self.assertEqual(added, ["a", "", "🚀b\ufffd", "\ufffdc"])
        whole = add(REPLIED, text="a🚀b\udc00\ud83dcd", pieces=5)
        self.assertEqual((whole.text, whole.gap), ("a🚀b\ufffd\ufffdcd", False))
