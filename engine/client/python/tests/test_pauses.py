"""Tests blocked loops, full queues and interrupts. They need SLUICE_URL and AEP_TOKEN."""

import asyncio
import os
import time
import unittest
from collections.abc import AsyncIterator
from contextlib import suppress
from unittest.mock import patch

from test_flow import confirm_next, let_tasks_run

from sluice_client import Client, SluiceError, blocking, connect
from sluice_client._loop import Loop
from sluice_client._waiting import watch
from sluice_client._wire import Wire


def setUpModule() -> None:
    # The default address may be a relay that somebody is using.
    if not os.environ.get("SLUICE_URL"):
        raise RuntimeError("set SLUICE_URL to a relay that these tests may publish to")


def block(seconds: float) -> None:
    time.sleep(seconds)


class Unconnected(unittest.IsolatedAsyncioTestCase):
    """Its clients publish nothing. The tests confirm their events."""

    def setUp(self) -> None:
        publishing = patch.object(Client, "_publish")
        publishing.start()
        self.addCleanup(publishing.stop)

    async def test_a_blocked_loop_does_not_count_as_silence(self) -> None:  # R4092
        client = connect(timeout=30)
        await client.session().emit("progress.status")
        work: asyncio.Future[None] = asyncio.Future()
        silent_at = time.monotonic() + 30
        waits = [
            asyncio.create_task(client.flush()),
            asyncio.create_task(client._relay.within(30, work)),
            asyncio.create_task(watch(work, lambda: silent_at)),
        ]
        never: asyncio.Future[None] = asyncio.Future()
        command = asyncio.create_task(client._relay.at_most(30, never))
        await let_tasks_run()
        monotonic = time.monotonic
        with (
            patch("time.monotonic", lambda: monotonic() + 35),
            patch("sluice_client._waiting._stalls._spans", []),
        ):
            with self.assertRaises(TimeoutError):
                await command
            await asyncio.sleep(0.15)
            self.assertFalse(any(wait.done() for wait in waits))
            confirm_next(client._outbox)
            work.set_result(None)
            await asyncio.gather(*waits)

    async def test_a_call_that_is_cancelled_as_it_yields_queues_nothing(self) -> None:
        client = connect()
        session = client.session()

        async def agent() -> None:
            await session.emit("tool.requested")
            block(0.06)
            asyncio.get_running_loop().call_soon(task.cancel)
            await session.emit("tool.completed")

        task = asyncio.create_task(agent())
        with self.assertRaises(asyncio.CancelledError):
            await task
        self.assertEqual(len(client._outbox), 1)

    async def test_only_a_pipe_waits_if_a_full_queue_fails(self) -> None:  # R2754
        client = connect(max_pending=2000, timeout=3600, fail_when_full=True)
        session = client.session()

        async def pieces() -> AsyncIterator[str]:
            yield "x" * 1000

        with suppress(SluiceError):
            while True:
                await session.emit("progress.status")
        piping = asyncio.create_task(session.reply().pipe(pieces()))
        await let_tasks_run()
        reply = session.reply()
        for call in (session.emit("progress.status"), reply.write("x" * 1000)):
            with self.assertRaisesRegex(SluiceError, "the queue is full"):
                await call
        await reply.end()
        self.assertFalse(piping.done())
        while client._outbox:
            confirm_next(client._outbox)
        await piping

    @patch("sluice_client._client._QUICK_CLOSE_SECONDS", 0.05)
    async def test_only_an_interrupt_ends_a_close_that_advances(self) -> None:  # R4092
        for error in (KeyboardInterrupt, asyncio.CancelledError, ValueError):
            problems: list[SluiceError] = []
            client = connect(on_problem=problems.append)
            await client.session().emit("progress.status")
            client._outbox.progress.at += 3600
            closing = asyncio.create_task(client.__aexit__(error))
            if error is ValueError:
                await asyncio.sleep(0.1)
                confirm_next(client._outbox)
            await closing
            has_lost = "1 event is not confirmed" in "".join(map(str, problems))
            self.assertEqual(has_lost, error is not ValueError, error)


class Connected(unittest.IsolatedAsyncioTestCase):
    async def test_events_leave_before_a_blocking_step(self) -> None:  # R2755
        async with connect() as client:
            session = client.session()
            await session.emit("session.started")
            await client.flush()
            for _ in range(3):
                block(0.06)
                await session.emit("tool.completed")
                await session.emit("tool.requested")
                self.assertEqual(len(client._outbox.unwritten), 0)

    @patch("sluice_client._waiting._stalls._spans", [])
    async def test_long_steps_are_not_taken_for_a_slow_link(self) -> None:  # R2755
        problems: list[SluiceError] = []
        monotonic = time.monotonic
        skipped = 0
        with patch("time.monotonic", lambda: monotonic() + skipped):
            async with connect(on_problem=problems.append) as client:
                session = client.session()
                await session.emit("session.started")
                await client.flush()
                for _ in range(5):
                    await session.emit("tool.requested")
                    self.assertEqual(len(client._outbox.unwritten), 0)
                    block(0.02)  # a pong arrives
                    skipped += 6
                    await session.emit("tool.completed")
        self.assertEqual(problems, [])

    @patch("sluice_client._turns._OPENING_SECONDS", 3600)
    async def test_events_leave_once_a_call_has_opened_the_socket(self) -> None:
        async with connect() as client:
            session = client.session()
            await session.emit("tool.requested")
            block(0.06)
            await session.emit("tool.completed")
            self.assertEqual(len(client._outbox.unwritten), 0)

    async def test_a_socket_with_room_is_written_without_waiting(self) -> None:
        async with connect() as client:
            session = client.session()
            await session.emit("session.started")
            await client.flush()
            with patch.object(
                Wire, "send", autospec=True, side_effect=Wire.send
            ) as send:
                await session.emit("progress.status")
                await let_tasks_run()
            send.assert_not_called()

    async def test_calls_do_not_write_to_a_broken_socket(self) -> None:
        async with connect(on_problem=lambda _: None) as client:
            session = client.session()
            with patch.object(
                Wire, "write_all", autospec=True, side_effect=Wire.write_all
            ) as write_all:
                await session.emit("session.started")
                await client.flush()
            wire = write_all.call_args.args[0]
            block(0.06)
            wire.transport.abort()  # the connection learns of it in the next turn
            with patch.object(wire.transport, "write") as write:
                await session.emit("tool.completed")
            write.assert_not_called()


@patch("sluice_client._loop._may_be_worker", lambda: False)
class Blocking(unittest.TestCase):
    def test_events_after_a_pause_leave_before_emit_returns(self) -> None:  # R2755
        with blocking.connect() as client:
            session = client.session()
            for _ in range(20):
                session.emit("progress.status")
            client.flush()
            block(0.06)
            with patch.object(Loop, "_schedule_take"):  # as if the process ended next
                session.emit("tool.completed")
                session.emit("tool.requested")
            self.assertFalse(client._loop._handed)
            self.assertEqual(len(client._inner._outbox.unwritten), 0)

    @patch("sluice_client._loop.EARLY_WRITES", 0)
    def test_emit_and_write_keep_their_order_without_waiting(self) -> None:
        with blocking.connect() as client:
            session = client.session()
            reply = session.reply(run="r")
            with patch.object(Loop, "call", side_effect=AssertionError):
                for _ in range(50):
                    reply.write("word")
                    session.emit("progress.status")
            session.emit("run.finished", run="r")
            with self.assertRaisesRegex(SluiceError, "aborted"):
                reply.write("late")
            items = client.follow({"session": session.name}, cursor="start")
            for type in ["x.sluice.message.delta", "progress.status"] * 50:
                self.assertEqual((next(items).event or {})["type"], type)

    @patch("sluice_client._loop.EARLY_WRITES", 0)
    def test_events_on_their_way_to_the_queue_take_room(self) -> None:  # R2754
        with patch.object(Client, "_publish"):
            client = blocking.connect(max_pending=10_000, fail_when_full=True)
            session = client.session()
            with self.assertRaisesRegex(SluiceError, "the queue is full"):
                while True:
                    session.emit("progress.status")
        outbox = client._inner._outbox
        self.assertLessEqual(outbox._bytes, 10_000)
        while outbox:
            confirm_next(outbox)
        client.close()

    @patch("sluice_client._loop.EARLY_WRITES", 0)
    def test_writes_on_their_way_take_the_room_of_their_pieces(self) -> None:  # R2754
        with patch.object(Client, "_publish"), patch.object(Loop, "_schedule_take"):
            client = blocking.connect(max_pending=10_000, fail_when_full=True)
            reply = client.session().reply(join=0, note="x" * 1000)
            with self.assertRaisesRegex(SluiceError, "the queue is full"):
                while True:
                    reply.write("word")
        outbox = client._inner._outbox
        self.assertLess(outbox._bytes, 12_000)  # the last piece may exceed the limit
        reply.end()
        while outbox:
            confirm_next(outbox)
        client.close()
