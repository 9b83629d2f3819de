"""Tests how programs end. They need a relay with a token: SLUICE_URL and AEP_TOKEN.

The suite in internal/test/clients covers what the three clients have in common.
"""

import asyncio
import os
import signal
import socket
import subprocess
import sys
import threading
import unittest
from collections.abc import Iterator
from contextlib import suppress
from itertools import product
from typing import Any
from unittest.mock import patch

from sluice_client import Command, SluiceError, blocking, connect
from sluice_client._tcp import _connect_to


def setUpModule() -> None:
    # The default address may be a relay that somebody is using.
    if not os.environ.get("SLUICE_URL"):
        raise RuntimeError("set SLUICE_URL to a relay that these tests may publish to")


def types_of(client: blocking.Client, session: str) -> Iterator[str]:
    for item in client.follow({"session": session}, cursor="start"):
        if item.event:
            yield item.event["type"]


def python(program: str) -> subprocess.Popen[str]:
    command = [sys.executable, "-X", "dev", "-c", program]
    return subprocess.Popen(command, stderr=subprocess.PIPE, text=True)


def errors_of(program: subprocess.Popen[str]) -> list[str]:
    """Waits for a program's end, and returns the lines of its standard error."""
    lines = program.communicate()[1].splitlines()
    # On a busy machine, asyncio's debug mode warns of slow steps.
    return [line for line in lines if not line.startswith("Executing <")]


class Blocking(unittest.TestCase):
    def setUp(self) -> None:
        self.client = blocking.connect()
        self.addCleanup(self.client.close)
        self.name = self.client.session().name

    def test_an_interrupt_withdraws_the_question(self) -> None:
        asker = python(f"""
import signal
from sluice_client.blocking import connect
signal.signal(signal.SIGINT, signal.default_int_handler)
with connect() as client:
    client.session({self.name!r}).ask("Deploy?")
""")
        types = types_of(self.client, self.name)
        self.assertEqual(next(types), "attention.requested")
        asker.send_signal(signal.SIGINT)
        errors = errors_of(asker)
        self.assertEqual(errors[-1:], ["KeyboardInterrupt"], errors)
        self.assertEqual(next(types), "attention.resolved")

    def test_a_program_that_forgets_to_close_still_publishes(self) -> None:
        program = python(f"""
from sluice_client.blocking import connect
connect().session({self.name!r}).emit("session.started")
""")
        self.assertEqual(errors_of(program), [])
        self.assertEqual(next(types_of(self.client, self.name)), "session.started")

    def test_a_handler_that_closes_its_client_is_acknowledged(self) -> None:
        threads = set(threading.enumerate())
        agent = blocking.connect(commands={"control.cancel": lambda _: agent.close()})
        agent.session(self.name).emit("session.started")
        (thread,) = set(threading.enumerate()) - threads
        agent.flush()
        reply = self.client.command(self.name, "control.cancel")
        self.assertEqual(reply["type"], "control.accepted")
        thread.join()

    def test_a_denial_is_false(self) -> None:
        def deny() -> None:
            item = next(self.client.follow({"session": self.name}, cursor="start"))
            data = {"answer": {"option": "deny"}}
            respond = "control.attention.respond"
            self.client.command(self.name, respond, data, question=item.event)

        person = threading.Thread(target=deny)
        person.start()
        self.assertFalse(self.client.session(self.name).ask("Deploy?"))
        person.join()


class Asyncio(unittest.IsolatedAsyncioTestCase):
    async def test_close_waits_for_the_handler_and_leaves_no_task(self) -> None:
        started, closing = asyncio.Event(), asyncio.Event()

        async def pause(command: Command) -> None:
            started.set()
            await closing.wait()
            await command.session.emit("progress.status")

        async with connect() as operator:
            async with connect(commands={"control.pause": pause}) as agent:
                session = agent.session()
                await session.emit("session.started")
                await agent.flush()
                reply = asyncio.create_task(
                    operator.command(session.name, "control.pause")
                )
                await started.wait()
                closing.set()  # the handler goes on only once close has begun
            self.assertEqual((await reply)["type"], "control.accepted")
        self.assertEqual(asyncio.all_tasks(), {asyncio.current_task()})

    async def test_close_leaves_no_socket_at_any_step_of_a_request(self) -> None:
        opened: list[socket.socket] = []

        async def connect_to(*arguments: Any) -> socket.socket:
            opened.append(await _connect_to(*arguments))
            return opened[-1]

        for steps, is_cancelled in product(range(1, 25), (False, True)):
            client = connect()
            with patch("sluice_client._tcp._connect_to", connect_to):
                request = asyncio.create_task(client.sessions())
                for _ in range(steps):
                    await asyncio.sleep(0)
                if is_cancelled:
                    request.cancel()
                await client.close()
                with suppress(SluiceError, asyncio.CancelledError):
                    await request
            for _ in range(5):  # the callbacks that close a socket are already due
                await asyncio.sleep(0)
            left = [each for each in opened if each.fileno() >= 0]
            self.assertEqual(left, [], f"closed after {steps} steps")
        self.assertTrue(opened)

    async def test_close_ends_although_a_task_goes_on_emitting(self) -> None:
        client = connect()
        session = client.session()

        async def chatter() -> None:
            while True:
                await session.emit("progress.status")
                await asyncio.sleep(0)

        await session.emit("session.started")
        task = asyncio.create_task(chatter())
        await asyncio.wait_for(client.close(), 60)
        with self.assertRaisesRegex(SluiceError, "the client is closed"):
            await task

    async def test_a_cancelled_handler_rejects_its_command(self) -> None:
        def pause(_: Command) -> None:
            raise asyncio.CancelledError

        async with connect(commands={"control.pause": pause}) as client:
            session = client.session()
            await session.emit("session.started")
            with self.assertRaisesRegex(SluiceError, "handler was cancelled"):
                await client.command(session.name, "control.pause")

    def test_a_loop_that_ends_without_close_reports_the_loss(self) -> None:
        program = python("""
import asyncio, sluice_client
asyncio.run(sluice_client.connect().session().emit("session.started"))
""")
        self.assertIn("1 event is not confirmed", program.communicate()[1])
