"""Tests follow and watch against a scripted server. They need no relay."""

import asyncio
import json
import unittest
from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import Any
from unittest.mock import Mock, patch

from sluice_client import SluiceError, blocking, connect
from sluice_client._loop import Loop
from sluice_client._stream import Blocks
from sluice_client._watch import Table, Watcher


def chunk(text: str) -> bytes:
    return b"%x\r\n%s\r\n" % (len(text), text.encode())


def event(number: int) -> bytes:
    return chunk(f'id: c{number}\ndata: {{"source":"s","id":"e{number}"}}\n\n')


def frames(words: str) -> list[dict[str, Any]]:
    """Returns a frame for each word: "[" and "]" enclose a snapshot, "-a" removes a."""
    marks = {"[": "snapshot", "]": "snapshot.end"}
    found = []
    for word in words.split():
        type = marks.get(word, "row.removed" if word[0] == "-" else "row")
        found.append({"type": type, "session": word.lstrip("-")[0], "word": word})
    return found


def rows(words: str) -> bytes:
    return b"".join(chunk(f"data: {json.dumps(each)}\n\n") for each in frames(words))


class Request:
    def __init__(
        self, line: bytes, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self.line = line
        self.send = writer.write
        self.closed = reader.read


class Streams(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        self.requests: asyncio.Queue[Request] = asyncio.Queue()
        self.heartbeat_ms = 25_000
        server = await asyncio.start_server(self.serve, "127.0.0.1", 0)
        self.addCleanup(server.close)
        self.url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        self.client = connect(self.url, "t", on_problem=lambda _: None)
        self.addAsyncCleanup(self.client.close)

    async def serve(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self.addCleanup(writer.close)
        head = await reader.readuntil(b"\r\n\r\n")
        writer.write(
            b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n"
            b"Sluice-Heartbeat-Ms: %d\r\nTransfer-Encoding: chunked\r\n\r\n"
            % self.heartbeat_ms
        )
        writer.write(chunk(": open\nid: c0\n\n"))
        self.requests.put_nowait(Request(head, reader, writer))

    async def begin(self, items: AsyncGenerator[Any, None], first: bytes) -> Request:
        """Returns the request that has brought the first item."""
        reading = asyncio.ensure_future(anext(items))
        request = await self.requests.get()
        request.send(first)
        await reading
        return request

    async def time_out(self, items: AsyncGenerator[Any, None]) -> None:
        with self.assertRaises(asyncio.TimeoutError):
            await asyncio.wait_for(anext(items), 0.01)

    @patch("sluice_client._reader._LINGER_SECONDS", 3600)
    async def test_a_cancelled_read_keeps_half_an_event(self) -> None:  # R2763
        async with aclosing(self.client.follow()) as items:
            request = await self.begin(items, event(1) + event(2)[:20])
            await self.time_out(items)
            request.send(event(2)[20:])
            self.assertEqual((await anext(items)).cursor, "c2")
        await request.closed()
        self.assertIsNone(await anext(items, None))

    async def skip(self, seconds: float) -> None:
        loop = asyncio.get_running_loop()
        clock = loop.time
        with patch.object(loop, "time", lambda: clock() + seconds):
            await asyncio.sleep(0.001)  # all that is due by then runs first

    async def test_an_abandoned_follow_disconnects_soon(self) -> None:  # R2763
        items = self.client.follow()
        request = await self.begin(items, event(1))
        await self.time_out(items)
        await self.skip(2)
        await asyncio.wait_for(request.closed(), 10)

    async def test_a_polled_connection_outlasts_a_long_step(self) -> None:  # R2763
        items = self.client.follow()
        await self.begin(items, event(1))
        await self.time_out(items)
        await self.skip(20)
        request = await asyncio.wait_for(self.begin(items, event(2)), 10)
        await self.time_out(items)
        await self.skip(20)
        request.send(event(3))
        self.assertEqual((await asyncio.wait_for(anext(items), 10)).cursor, "c3")
        self.assertTrue(self.requests.empty())

    @patch("sluice_client._reader._LINGER_SECONDS", 0)
    async def test_a_read_after_the_connection_has_closed_resumes(self) -> None:
        items = self.client.follow()
        request = await self.begin(items, event(1))
        await self.time_out(items)
        await request.closed()
        reading = asyncio.ensure_future(anext(items))
        request = await self.requests.get()
        self.assertIn(b"cursor=c1", request.line)
        request.send(event(1) + event(2))
        self.assertEqual((await reading).cursor, "c2")

    @patch("sluice_client._reader._LINGER_SECONDS", 3600)
    async def test_short_reads_notice_a_silent_connection(self) -> None:  # R3340
        self.heartbeat_ms = 40
        items = self.client.follow()
        while self.requests.qsize() < 2:
            await self.time_out(items)

    async def test_a_dropped_follow_disconnects(self) -> None:
        request = await self.begin(self.client.follow(), event(1))
        await request.closed()

    async def test_an_exception_that_is_thrown_in_ends_the_follow(self) -> None:
        items = self.client.follow()
        request = await self.begin(items, event(1) + event(2))
        with self.assertRaises(KeyError):
            await items.athrow(KeyError())
        await request.closed()
        self.assertIsNone(await anext(items, None))

    @patch("sluice_client._reader._TURN_SECONDS", 0)
    async def test_items_that_have_arrived_let_other_tasks_run(self) -> None:
        items = self.client.follow()
        await self.begin(items, event(1) + event(2))
        other = asyncio.create_task(asyncio.Event().wait())
        other.cancel()
        await anext(items)
        self.assertTrue(other.done())

    async def test_a_blocking_follow_changes_threads_once_for_a_read(self) -> None:
        def read() -> None:
            with blocking.connect(self.url, "t") as client:
                for item in client.follow():
                    if item.cursor == "c200":
                        break

        with patch.object(Loop, "call", autospec=True, side_effect=Loop.call) as call:
            reading = asyncio.ensure_future(asyncio.to_thread(read))
            request = await self.requests.get()
            request.send(b"".join(map(event, range(1, 201))))
            await reading
        self.assertLess(call.call_count, 20)

    @patch("sluice_client._reader._LINGER_SECONDS", 3600)
    async def test_a_cancelled_watch_keeps_half_a_snapshot(self) -> None:  # R4760
        updates = self.client.watch({"state": ["idle", "waiting"]})
        request = await self.begin(updates, rows("[ a ]"))
        self.assertIn(b"state=idle&state=waiting", request.line)
        request.send(rows("[ b"))
        await self.time_out(updates)
        request.send(rows("c ]"))
        self.assertEqual(list((await anext(updates)).rows), [("", "b"), ("", "c")])

    async def test_a_cancelled_read_leaves_the_rows_alone(self) -> None:  # R4760
        updates = self.client.watch()
        request = await self.begin(updates, rows("[ a ]"))
        request.send(rows("b"))
        shown = (await anext(updates)).rows
        request.send(rows("-a c [ d"))
        await self.time_out(updates)
        self.assertEqual(list(shown), [("", "a"), ("", "b")])

    async def test_a_snapshot_does_not_hide_an_outage(self) -> None:  # R4760
        watcher = Watcher(self.client._relay, None)
        watcher._ready.extend(Blocks().feed(rows("[ a ]")))
        watcher.take()
        watcher._target()  # a reconnect begins
        watcher._interrupted()
        watcher._ready.extend(Blocks().feed(rows("[ b")))
        update = watcher.take()
        self.assertIn("is lost", update.outdated if update else "")

    async def test_only_a_backlog_holds_an_update_back(self) -> None:  # R4760
        watcher = Watcher(self.client._relay, None)
        watcher._stream = Mock()
        for frames_a_read, least, most in ((20, 990, 1010), (1, 1, 50)):
            read = Blocks().feed(rows("a " * frames_a_read))
            for ms in range(2000):
                watcher._ready.extend(read)
                with patch("time.monotonic", return_value=ms / 1000):
                    if watcher.take():
                        break
            self.assertTrue(least <= ms <= most, f"{frames_a_read} a read: {ms} ms")

    async def test_a_watch_checks_its_filter(self) -> None:  # R4760
        filters: list[Any] = [
            {"type": "a"},
            {"host": []},
            {"host": [1]},
            {"host": b"a"},
        ]
        for filter in filters:
            with self.assertRaises(SluiceError) as raised:
                self.client.watch(filter)
            self.assertEqual(raised.exception.kind, "usage")


class Updates(unittest.TestCase):
    def test_an_update_has_the_net_change(self) -> None:  # R4760
        for words, want in {
            "a2 a3": ("a3", ""),
            "c1 -c": None,
            "-x": None,
            "a2 -a": ("", "a2"),
            "-a a2": ("a2", ""),
            "-a a2 -a": ("", "a2"),
            "a2 [ b2": None,
            "[ ]": ("", "a1 b1"),
            "c1 [ d1 [ b1 ]": ("b1", "a1"),
            "[ c1 ] [ a1 ]": ("a1", "b1"),
        }.items():
            table = Table()
            for read in ("[ a1 b1 ]", words):
                for frame in frames(read):
                    table.apply(frame)
                update = table.update()
            lists = update and (update.changed, update.removed)
            got = lists and tuple(" ".join(r["word"] for r in each) for each in lists)
            self.assertEqual(got, want, words)
