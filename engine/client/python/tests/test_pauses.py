"""Tests blocked loops, full queues and interrupts. They need SLUICE_URL and AEP_TOKEN."""

import asyncio
import os
import time
import unittest
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Any
from unittest.mock import patch

from test_flow import confirm_next, let_tasks_run

from sluice_client import Client, SluiceError, blocking, connect
from sluice_client._events import decode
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

    async def test_a_call_that_is_cancelled_as_it_yields_has_queued(self) -> None:
        async def after_a_step(client: Client, name: str, before: int) -> None:
            session = client.session()
            reply = session.reply()
            for _ in range(before):
                await session.emit("tool.requested")
            if before == 1:
                block(0.06)
            asyncio.get_running_loop().call_soon(task.cancel)
            if name == "emit":
                await session.emit("run.finished")
            elif name == "send":
                await client.send({"id": "last", "type": "run.finished"})
            else:
                await reply.write("word")

        for name in ("emit", "send", "write"):
            for before in (1, 254):  # a slow step or a long burst makes a call yield
                with self.subTest(call=name, before=before):
                    client = connect()
                    task = asyncio.create_task(after_a_step(client, name, before))
                    with self.assertRaises(asyncio.CancelledError):
                        await task
                    self.assertEqual(len(client._outbox), before + 1)

    async def test_a_call_that_is_cancelled_in_line_queues_nothing(self) -> None:
        client = connect(max_pending=2000)
        session = client.session()
        await session.emit("tool.completed", {"text": "x" * 900})
        calls = [
            asyncio.create_task(session.emit("tool.completed", {"text": "x" * 900})),
            asyncio.create_task(client.send({"id": "it fits", "type": "x.y"})),
        ]
        await let_tasks_run()
        for call in calls:
            self.assertTrue(call.cancel())
        confirm_next(client._outbox)  # there is room when they learn of it
        await asyncio.wait(calls)
        self.assertEqual(len(client._outbox), 0)

    async def test_later_waits_for_a_handshake_follow_the_steps(self) -> None:  # R2755
        client = connect()
        session = client.session()
        turns = client._outbox.turns

        async def waits_after(*steps: float) -> list[float]:
            with patch.object(turns._opened, "wait") as wait:
                for seconds in steps:
                    clock.monotonic.return_value += seconds
                    await session.emit("tool.completed")
            return [round(call.args[0], 3) for call in wait.await_args_list]

        with patch("sluice_client._turns.time") as clock:
            clock.monotonic.return_value = 1.0
            await session.emit("session.started")
            for _ in range(2):
                turns.set_opening(True)
                self.assertEqual(await waits_after(0.1, 0.1, 0.1, 0.1), [0.25] * 4)
                self.assertEqual(await waits_after(0.1, 1, 60), [0.01, 0.1, 0.25])
                turns.set_opening(False)
                self.assertEqual(await waits_after(0.1, 60), [])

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


class BlockingReplies(unittest.TestCase):
    """Its clients publish nothing, and no timer of join ends by itself."""

    def begin(self, **options: Any) -> blocking.ReplyWriter:
        """Returns a reply whose first piece is queued, and whose timer runs."""
        publishing = patch.object(Client, "_publish")
        publishing.start()
        self.addCleanup(publishing.stop)
        self.client = blocking.connect(timeout=0.01, **options)
        self.addCleanup(self.close)
        self.session = self.client.session()
        reply = self.session.reply(join=3600, run="r")
        reply.write("a")
        reply.write("b")
        return reply

    def close(self) -> None:
        with self.assertRaisesRegex(SluiceError, "not confirmed"):
            self.client.close()

    def queued(self) -> list[str]:
        """Returns the text of each event in the queue, or else its type."""
        events = [decode(each.text) for each in self.client._inner._outbox.unwritten]
        return [each.get("data", {}).get("text", each["type"]) for each in events]

    def test_text_joins_without_a_change_of_threads(self) -> None:  # R3402
        reply = self.begin()
        with patch.object(Loop, "_submit", side_effect=AssertionError):
            for text in ["c"] * 1000 + ["\ud83d", "\ude00"]:
                reply.write(text)
        self.session.emit("run.finished", run="r")
        text = f"b{'c' * 1000}😀"
        self.assertEqual(self.queued(), ["a", text, f"a{text}", "run.finished"])
        with self.assertRaisesRegex(SluiceError, "aborted"):
            reply.write("late")

    def test_the_timer_sends_what_was_left_for_it(self) -> None:  # R3402
        reply = self.begin()
        reply.write("c")
        self.end_timer(reply)
        self.assertEqual(self.queued(), ["a", "bc"])

    def end_timer(self, reply: blocking.ReplyWriter) -> None:
        async def run() -> None:
            assert reply._inner._timer
            reply._inner._timer._run()

        self.client._loop.call(run)

    def test_text_that_just_misses_the_timer_gets_the_next(self) -> None:  # R3402
        reply = self.begin()

        def has_room(size: int) -> bool:
            self.end_timer(reply)
            return True

        with patch.object(self.client._inner._outbox, "has_room", has_room):
            reply.write("c")
        self.end_timer(reply)
        self.assertEqual(self.queued(), ["a", "b", "c"])

    def test_text_that_just_misses_the_end_is_refused(self) -> None:  # R3402
        reply = self.begin()

        def has_room(size: int) -> bool:
            reply.end()
            return True

        with (
            patch.object(self.client._inner._outbox, "has_room", has_room),
            self.assertRaises(SluiceError),
        ):
            reply.write("c")
        self.assertEqual(self.queued(), ["a", "b", "ab"])

    def test_a_full_piece_is_queued_before_write_returns(self) -> None:  # R3402
        reply = self.begin()
        for _ in range(32):
            reply.write("x" * 1024)
        self.assertEqual([len(text) for text in self.queued()], [1, 32 << 10, 1])

    def test_text_that_is_left_for_the_timer_takes_room(self) -> None:  # R2754
        reply = self.begin(max_pending=10_000, fail_when_full=True)
        taken = "ab"
        with self.assertRaisesRegex(SluiceError, "the queue is full"):
            while len(taken) < 10_000:
                reply.write("word")
                taken += "word"
        reply.end()
        self.assertEqual(self.queued(), ["a", taken[1:], taken])

    def test_a_piece_must_be_a_string(self) -> None:
        reply = self.begin()
        pieces: list[Any] = [None, b"c", 1]
        for piece in pieces:
            with self.assertRaisesRegex(SluiceError, "must be a string"):
                reply.write(piece)
