"""Tests that a blocking call leaves nothing behind it (R2755). They need no relay."""

import asyncio
import json
import queue
import sys
import threading
import unittest
from contextlib import suppress
from typing import Any
from unittest.mock import patch

from websockets.asyncio.server import ServerConnection, serve
from websockets.exceptions import ConnectionClosed
from websockets.sync import server as threaded

from sluice_client import _publisher, _window, blocking
from sluice_client._loop import Loop

BURST = 30  # of small events, which fit into the first window of R4091

PROGRAM = """
import ctypes, os, signal, sys
from sluice_client import _publisher, blocking

_publisher._MAX_BATCHES = 100  # no pong comes, and a slow machine makes many batches
session = blocking.connect(sys.argv[1], "t").session("s")
session.emit("session.started")
reply = session.reply(join=0)
input()  # the socket is open
for _ in range({count}):
    {call}
{end}
"""

CALLS = {"emit": "session.emit('progress.status')", "write": "reply.write('word')"}
ENDS = {
    "a signal": "os.kill(os.getpid(), signal.SIGKILL)",
    "exec": "os.execv('/bin/sh', ['sh', '-c', ''])",
    "_exit": "os._exit(0)",
    "a call that keeps the GIL": "ctypes.PyDLL(None).pause()",
}


@unittest.skipIf(sys.platform == "win32", "the programs use POSIX calls")
class Bursts(unittest.IsolatedAsyncioTestCase):
    async def test_a_burst_has_left_whatever_the_program_does_next(self) -> None:
        for call, code in CALLS.items():
            for end, ending in ENDS.items():
                with self.subTest(call=call, end=end):
                    program = PROGRAM.format(count=BURST, call=code, end=ending)
                    self.assertEqual(
                        await self.burst_of(program), [*range(1, BURST + 1)]
                    )

    async def burst_of(self, program: str) -> list[int]:
        """Runs a program, and returns the seq of each event that follows the first."""
        arrived: asyncio.Queue[int] = asyncio.Queue()

        # It sends no pong: one that is unread at the end would reset the connection.
        async def relay(socket: ServerConnection) -> None:
            await socket.recv()
            await socket.send('{"type":"hello"}')
            with suppress(ConnectionClosed):
                async for text in socket:
                    if "seq" in (message := json.loads(text)):
                        arrived.put_nowait(message["seq"])

        burst: list[int] = []
        async with serve(relay, "127.0.0.1", 0, ping_interval=None) as server:
            url = f"http://127.0.0.1:{next(iter(server.sockets)).getsockname()[1]}"
            child = await asyncio.create_subprocess_exec(
                sys.executable, "-c", program, url, stdin=asyncio.subprocess.PIPE
            )
            assert child.stdin
            with suppress(asyncio.TimeoutError):
                await asyncio.wait_for(arrived.get(), 60)
                child.stdin.write(b"\n")
                while len(burst) < BURST:
                    burst.append(await asyncio.wait_for(arrived.get(), 20))
            with suppress(ProcessLookupError):
                child.kill()
            await child.wait()
        return burst


class WritingThrough(unittest.TestCase):
    def begin(self, **options: Any) -> None:
        """Opens a session whose writer is idle, on a relay that confirms every ping."""
        self.arrived: queue.Queue[dict[str, Any]] = queue.Queue()

        def relay(socket: threaded.ServerConnection) -> None:
            socket.recv()
            socket.send('{"type":"hello"}')
            with suppress(ConnectionClosed):
                for text in socket:
                    self.arrived.put(message := json.loads(text))
                    if message["type"] == "ping":
                        socket.send(json.dumps({"type": "pong", "t": message["t"]}))

        server = threaded.serve(relay, "127.0.0.1", 0)
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        url = f"http://127.0.0.1:{server.socket.getsockname()[1]}"
        self.client = blocking.connect(url, "t", **options)
        self.addCleanup(self.client.close)
        self.session = self.client.session()
        self.session.emit("session.started")
        self.client.flush()
        self.assertEqual(self.types(2), ["session.started", "ping"])

    def types(self, count: int) -> list[str]:
        return [self.arrived.get(timeout=20)["type"] for _ in range(count)]

    def test_a_burst_needs_no_task_and_wakes_the_writer_once(self) -> None:
        self.begin()
        writable = self.client._inner._outbox.writable
        with (
            patch.object(_publisher, "_PING_DELAY_SECONDS", 3600),
            patch.object(Loop, "start", side_effect=AssertionError),
            patch.object(writable, "notify", wraps=writable.notify) as notify,
        ):
            for _ in range(5):
                self.session.emit("progress.status")
            self.assertEqual(self.types(5), ["progress.status"] * 5)
        self.assertEqual(notify.call_count, 1)

    def test_a_lone_event_gets_its_ping(self) -> None:
        self.begin()
        self.session.emit("progress.status")
        self.assertEqual(self.types(2), ["progress.status", "ping"])

    def test_what_needs_several_writes_has_left_too(self) -> None:
        with (
            patch.object(_window, "_FIRST_BYTES", 1 << 20),
            patch.object(_publisher, "_PING_DELAY_SECONDS", 3600),
        ):
            self.begin()
            self.session.emit("progress.status")  # the writer now has a timer
            self.session.emit("session.ended", {"text": "x" * _publisher._WRITE_BYTES})
            self.assertEqual(len(self.client._inner._outbox.unwritten), 0)
            self.assertEqual(
                self.types(3), ["progress.status", "session.ended", "release"]
            )

    def test_a_call_that_waits_for_room_queues_its_event_once(self) -> None:  # R2754
        self.begin(max_pending=1000)
        sent = [self.session.emit("progress.status") for _ in range(20)]
        self.client.flush()
        events = [each for each in self.arrived.queue if "seq" in each]
        self.assertEqual(
            [(e["seq"], e["id"]) for e in events], list(enumerate(sent, 1))
        )
