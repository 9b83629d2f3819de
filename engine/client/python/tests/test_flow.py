"""Tests what is written when, on a simulated clock. They need no relay."""

import asyncio
import random
import unittest
from collections import deque
from unittest.mock import patch

from sluice_client import Client, SluiceError, connect
from sluice_client._backlog import Backlog, Entry
from sluice_client._outbox import Outbox
from sluice_client._waiting import Progress
from sluice_client._window import Window


def entries(names: str) -> list[Entry]:
    """Returns an entry for each word. Its letter is its session, and "!" is urgent."""
    return [
        Entry(number, name[0], name, "x.y", b"", name.endswith("!"), 0)
        for number, name in enumerate(names.split(), 1)
    ]


def take(backlog: Backlog, count: int) -> list[Entry]:
    taken: list[Entry] = []
    while len(taken) < count and (entry := backlog.peek()):
        backlog.take(entry)
        taken.append(entry)
    return taken


class Order(unittest.TestCase):
    def test_urgent_sessions_take_turns_ahead_of_the_rest(self) -> None:
        backlog = Backlog()
        for entry in entries("a1 b1 b2 b3 a2 b4! c1 c2! b5 a3"):
            backlog.append(entry)
        order = " ".join(entry.id for entry in take(backlog, 10))
        self.assertEqual(order, "b1 c1 b2 c2! b3 b4! a1 a2 b5 a3")

    def test_each_session_stays_in_order_across_reconnects(self) -> None:
        chance = random.Random(1)
        words = (chance.choice("abc") + chance.choice("....!") for _ in range(2000))
        added = entries(" ".join(words))
        backlog = Backlog()
        confirmed: list[Entry] = []
        for entry in added:
            backlog.append(entry)
            written = take(backlog, chance.randrange(6))
            count = chance.randrange(2)
            confirmed += written[:count]
            for lost in reversed(written[count:]):
                backlog.put_back(lost)
        confirmed += take(backlog, len(added))
        self.assertNotEqual(confirmed, added)
        self.assertEqual(
            sorted(confirmed, key=lambda entry: entry.session),
            sorted(added, key=lambda entry: entry.session),
        )
        self.assertFalse(backlog.urgent)


def transfer(
    rate: float, round_trip: float, sizes: list[int]
) -> tuple[float, list[float]]:
    """Sends events over a link. Returns the time, and each one's wait behind others."""
    window = Window(round_trip)
    pongs: deque[tuple[int, float, float]] = deque()
    waits = []
    now = free_at = 0.0
    for size in sizes:
        window.update(now)
        while not window.has_room():
            confirmed, written_at, now = pongs.popleft()
            window.confirm(confirmed, written_at, now)
        waits.append(max(free_at - now, 0))
        free_at = max(free_at, now) + size / rate
        window.in_flight += size
        pongs.append((size, now, free_at + round_trip))
    return free_at, waits


class InFlight(unittest.TestCase):
    def test_a_slow_link_is_full_but_holds_only_a_second(self) -> None:
        sizes = [300] * 2000 + [1_000_000] + [300] * 5000
        seconds, waits = transfer(60_000, 0.1, sizes)
        self.assertLess(seconds, sum(sizes) / 60_000 * 1.05)
        self.assertLess(max(waits), 1.5)

    def test_a_far_link_is_soon_full(self) -> None:
        for round_trip in (0.15, 0.8, 2):
            seconds, _ = transfer(12e6, round_trip, [10_000] * 24_000)
            self.assertLess(seconds, 20 + 17 * round_trip)

    def test_a_low_rate_limit_shrinks_the_first_window(self) -> None:
        _, waits = transfer(600, 0.001, [300] * 200)
        self.assertLess(max(waits[100:]), 2)


class Advancing(unittest.TestCase):
    def test_a_retry_advances_only_beyond_the_earlier_attempts(self) -> None:
        progress = Progress()
        times = []
        for now, size in enumerate([10, 20, 10, 20, 30], 1):
            with patch("time.monotonic", return_value=now):
                progress.reach(size)
            times.append(progress.at)
        self.assertEqual(times, [1, 2, 2, 2, 5])


def confirm_next(outbox: Outbox) -> str:
    outbox.written += take(outbox.unwritten, 1)
    return outbox.settle().type


async def let_tasks_run() -> None:
    for _ in range(10):
        await asyncio.sleep(0)


class Queue(unittest.IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        publishing = patch.object(Client, "_publish")
        publishing.start()
        self.addCleanup(publishing.stop)
        self.client = connect("http://relay.invalid", "t", max_pending=2000)
        self.outbox = self.client._outbox

    async def test_a_question_that_passes_an_event_does_not_flush_it(self) -> None:
        await self.client.session("a").emit("x.acme.row")
        flushing = asyncio.create_task(self.client.flush())
        asking = asyncio.create_task(self.client.session("b").ask("Deploy?"))
        await let_tasks_run()
        self.assertEqual(confirm_next(self.outbox), "attention.requested")
        await let_tasks_run()
        self.assertFalse(flushing.done())
        confirm_next(self.outbox)
        await flushing
        asking.cancel()

    async def test_a_question_waits_for_room_only_behind_its_session(self) -> None:
        busy = self.client.session("a")
        tasks: list[asyncio.Task[object]] = []
        for _ in range(50):
            tasks.append(asyncio.create_task(busy.emit("x.acme.row")))
        for name in "ab":
            tasks.append(asyncio.create_task(self.client.session(name).ask("Deploy?")))
        types = []
        for _ in range(52):
            await let_tasks_run()
            types.append(confirm_next(self.outbox))
        question = ["attention.requested"]
        self.assertEqual(types, question + ["x.acme.row"] * 50 + question)
        for task in tasks:
            task.cancel()

    async def test_a_question_expires_behind_its_own_backlog(self) -> None:
        session = self.client.session("a")
        await session.emit("x.acme.row")
        asking = asyncio.create_task(session.ask("Deploy?", timeout=5))
        await let_tasks_run()
        with patch("time.monotonic", return_value=self.outbox.progress.at + 10):
            confirm_next(self.outbox)
            with self.assertRaisesRegex(SluiceError, "nobody answered"):
                await asking

    async def test_a_release_stays_with_a_late_acknowledgement(self) -> None:
        await self.client.session("a").emit("x.acme.row")
        session = self.client.session("b")
        await session.release()
        await session.emit("control.accepted")
        types = [confirm_next(self.outbox) for _ in range(3)]
        self.assertEqual(types, ["control.accepted", "release", "x.acme.row"])
