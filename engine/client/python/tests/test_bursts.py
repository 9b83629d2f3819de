"""Tests that a blocking call leaves nothing behind it (R2755). They need no relay."""

import asyncio
import json
import sys
import unittest
from contextlib import suppress

from websockets.asyncio.server import ServerConnection, serve
from websockets.exceptions import ConnectionClosed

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
