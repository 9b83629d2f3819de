"""Tests that a call copies its arguments at once (R4980). They need no relay."""

import asyncio
import unittest
from typing import Any
from unittest.mock import AsyncMock, create_autospec, patch

from sluice_client import Session, SluiceError, connect
from sluice_client._command import Delivery
from sluice_client._question import ANYBODY


class Copying(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        self.client = connect("https://relay.example", "t")
        self.addAsyncCleanup(self.client.close)

    async def test_gathered_commands_keep_their_own_answers(self) -> None:
        async def run(delivery: Delivery) -> dict[str, Any]:
            return delivery._event

        data = {"answer": {"option": ""}}
        calls = []
        for option in ("deny", "allow"):
            data["answer"]["option"] = option
            calls.append(self.client.command("s", "control.attention.respond", data))
        with patch.object(Delivery, "run", run):
            sent = await asyncio.gather(*calls)
        options = [event["data"]["answer"]["option"] for event in sent]
        self.assertEqual(options, ["deny", "allow"])

    async def test_a_question_keeps_its_names(self) -> None:
        names: list[str] = []
        asking = self.client.session("s").ask("Pay?", from_=names)
        names.append("bob")
        with self.assertRaisesRegex(SluiceError, "from_ is empty"):
            await asking
        # The default passes that check, and the next one fails.
        with self.assertRaisesRegex(SluiceError, "capture"):
            await self.client.session("s").ask("Pay?", from_=ANYBODY, capture="")

    async def test_a_cycle_is_a_usage_error(self) -> None:
        data: dict[str, Any] = {}
        data["self"] = data
        with self.assertRaisesRegex(SluiceError, "JSON"):
            await self.client.command("s", "control.pause", data)

    def test_a_copying_method_passes_for_a_coroutine_function(self) -> None:
        # A framework that takes it for a plain function never awaits it.
        session = create_autospec(Session, instance=True)
        self.assertIsInstance(session.emit, AsyncMock)
        self.assertNotIsInstance(session.reply, AsyncMock)
