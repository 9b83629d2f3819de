"""Tests how runs meet tasks and threads (R5100). They need SLUICE_URL and AEP_TOKEN.

The suite in internal/test/clients covers what the three clients have in common.
"""

import asyncio
import os
import sys
import unittest
from collections.abc import AsyncIterator
from contextlib import aclosing, asynccontextmanager, suppress
from typing import Any

from sluice_client import Run, SluiceError, blocking, connect

_ENDS = ("run.finished", "run.failed", "run.cancelled")


def setUpModule() -> None:
    # The default address may be a relay that somebody is using.
    if not os.environ.get("SLUICE_URL"):
        raise RuntimeError("set SLUICE_URL to a relay that these tests may publish to")


async def forever() -> None:
    await asyncio.Event().wait()


class Tasks(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.client = connect()
        self.addAsyncCleanup(self.client.close)
        self.session = self.client.session()
        self.operator = blocking.connect()
        self.addCleanup(self.operator.close)

    async def stop(self) -> None:
        """Sends a Stop from another thread. It arrives during this call."""
        await self.client.flush()
        name = self.session.name
        send = asyncio.to_thread(
            self.operator.command, name, "control.cancel", timeout=60
        )
        sending = asyncio.ensure_future(send)
        self.addAsyncCleanup(asyncio.wait, [sending])
        await asyncio.shield(sending)

    async def first(self, *types: str) -> dict[str, Any]:
        async with connect() as reader:
            items = reader.follow({"session": self.session.name}, cursor="start")
            async with aclosing(items):
                async for item in items:
                    if item.event and item.event["type"] in types:
                        return item.event
        raise AssertionError("the stream has ended")

    async def assert_end(self, type: str, data: dict[str, str]) -> None:
        end = await self.first(*_ENDS)
        self.assertEqual((end["type"], end["data"]), (type, data))

    @asynccontextmanager
    async def stopped_run(self) -> AsyncIterator[Run]:
        """Expects "cancelled" of a run, and that its task can go on."""
        with self.assertRaises(SluiceError) as caught:
            async with self.session.run("p") as run:
                yield run
        self.assertEqual(caught.exception.kind, "cancelled")
        if sys.version_info >= (3, 11) and (task := asyncio.current_task()):
            self.assertEqual(task.cancelling(), 0)
        await self.assert_end("run.cancelled", {"by": "control"})

    async def test_stop_passes_except_exception(self) -> None:
        async with self.stopped_run():
            with suppress(Exception):
                await self.stop()
            await forever()

    async def test_a_swallowed_cancellation_still_cancels_the_run(self) -> None:
        async with self.stopped_run() as run:
            with suppress(asyncio.CancelledError):
                await self.stop()
                await forever()
            run.usage(input_tokens=1)
            with self.assertRaises(SluiceError) as asked:
                await run.ask("Go on?")
        self.assertEqual(asked.exception.kind, "cancelled")
        await self.first("x.sluice.usage.reported")

    async def test_another_cancellation_is_passed_on(self) -> None:
        async def work() -> None:
            async with self.session.run():
                await forever()

        task = asyncio.create_task(work())
        await self.first("run.started")
        task.cancel()
        await asyncio.wait([task])
        self.assertTrue(task.cancelled())
        await self.assert_end("run.cancelled", {"by": "shutdown"})

    async def test_stop_ends_nested_runs(self) -> None:
        async with self.stopped_run(), self.session.run():
            await self.stop()
            await forever()

    async def test_stop_reaches_a_loop_on_another_thread(self) -> None:
        async def work() -> None:
            async with self.stopped_run():
                await forever()

        await self.session.emit("session.started")
        working = asyncio.create_task(asyncio.to_thread(asyncio.run, work()))
        await self.first("run.started")
        await self.stop()
        await working

    async def test_close_in_the_block_delivers_the_end(self) -> None:
        with self.assertRaisesRegex(SluiceError, "the client is closing"):
            async with self.session.run():
                await self.client.close()
        await self.assert_end("run.cancelled", {"by": "shutdown"})

    async def test_a_run_is_entered_once(self) -> None:
        async with self.session.run() as run:
            with self.assertRaisesRegex(SluiceError, "only once"):
                await run.__aenter__()
        await self.assert_end("run.finished", {})

    async def test_a_callback_on_a_thread_reports_usage(self) -> None:
        async with self.session.run() as run:
            await asyncio.to_thread(lambda: run.usage(input_tokens=7))
        event = await self.first("x.sluice.usage.reported")
        self.assertEqual(event["data"], {"gen_ai.usage.input_tokens": 7})

    async def test_usage_is_bounded_and_the_end_needs_no_room(self) -> None:
        async with connect(max_pending=4096) as client:
            async with client.session(self.session.name).run() as run:
                with self.assertRaisesRegex(SluiceError, "the queue is full"):
                    for _ in range(2000):
                        run.usage(input_tokens=1)
            await client.flush()
        await self.assert_end("run.finished", {})

    if sys.version_info >= (3, 11):

        async def test_a_cancellation_beside_a_stop_is_passed_on(self) -> None:
            async def work() -> None:
                async with self.session.run():
                    try:
                        await forever()
                    finally:
                        task.cancel()
                        await forever()

            task = asyncio.create_task(work())
            await self.first("run.started")
            await self.stop()
            await asyncio.wait([task])
            self.assertTrue(task.cancelled())
            self.assertEqual(task.cancelling(), 1)
            await self.assert_end("run.cancelled", {"by": "control"})

        async def test_stop_passes_a_timeout_and_a_task_group(self) -> None:
            group = asyncio.TaskGroup()
            async with self.stopped_run() as run, asyncio.timeout(600), group:
                sibling = group.create_task(forever())
                group.create_task(run.ask("Pay?"))
                await self.first("attention.requested")
                await self.stop()
            self.assertTrue(sibling.cancelled())

        async def test_an_outer_timeout_stays_a_timeout(self) -> None:
            with self.assertRaises(TimeoutError):
                async with asyncio.timeout(0), self.session.run():
                    await forever()
            await self.assert_end("run.cancelled", {"by": "shutdown"})

        async def test_a_task_group_of_pending_questions_finishes(self) -> None:
            async def ask() -> None:
                raise SluiceError("pending", "nobody has answered yet")

            with self.assertRaisesRegex(Exception, "TaskGroup"):
                async with self.session.run(), asyncio.TaskGroup() as group:
                    group.create_task(ask())
            await self.assert_end("run.finished", {"summary": "Waits for an answer."})


class Threads(unittest.TestCase):
    def setUp(self) -> None:
        self.client = blocking.connect()
        self.addCleanup(self.client.close)
        self.session = self.client.session()

    def test_stop_sets_the_event_and_fails_later_questions(self) -> None:
        with self.assertRaises(SluiceError) as caught, self.session.run() as run:
            self.client.flush()
            was_stopped = run.stopped.is_set()
            self.client.command(self.session.name, "control.cancel", timeout=60)
            run.stopped.wait()
            with self.assertRaises(SluiceError) as asked:
                run.ask("Go on?")
        self.assertFalse(was_stopped)
        self.assertEqual(asked.exception.kind, "cancelled")
        self.assertEqual(caught.exception.kind, "cancelled")

    def test_an_interrupt_is_passed_on_after_a_release(self) -> None:
        with self.assertRaises(KeyboardInterrupt), self.session.run() as run:
            self.session.release()
            raise KeyboardInterrupt
        self.assertTrue(run.stopped.is_set())
