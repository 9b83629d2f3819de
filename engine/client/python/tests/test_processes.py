"""Tests forks and further event loops. They need SLUICE_URL and AEP_TOKEN."""

import os
import subprocess
import sys
import unittest

from sluice_client import blocking
from sluice_client._events import new_id

PRELUDE = """
import asyncio, os, sys
from sluice_client import SluiceError, blocking, connect

def in_child(work):
    if os.fork() == 0:
        try:
            work()
        except SluiceError as error:
            print(error.kind, error)
        sys.exit()
    assert os.wait()[1] == 0

async def job(name):
    await client.session(name).emit("session.started")
    await client.flush()
"""


def setUpModule() -> None:
    # The default address may be a relay that somebody is using.
    if not os.environ.get("SLUICE_URL"):
        raise RuntimeError("set SLUICE_URL to a relay that these tests may publish to")


class Processes(unittest.TestCase):
    def run_program(self, program: str, *sessions: str) -> str:
        """Returns a program's output, and checks which sessions the relay has."""
        agent = new_id()
        text = f"{PRELUDE}\nagent = {agent!r}\n{program}"
        command = [sys.executable, "-W", "ignore", "-c", text]
        done = subprocess.run(
            command, capture_output=True, text=True, timeout=60, check=False
        )
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        found = []
        with blocking.connect(agent=agent) as client:
            last = client.session().emit("session.started")
            client.flush()
            for item in client.follow({"agent": agent}, cursor="start"):
                assert item.event
                if item.event["id"] == last:
                    break
                found.append(item.event["session"].removeprefix(agent))
        self.assertCountEqual(found, sessions)
        return done.stdout

    def test_a_later_loop_goes_on_publishing(self) -> None:
        program = """
client = connect(agent=agent, on_problem=lambda _: None)
asyncio.run(job(agent + "first"))
asyncio.run(client.session(agent + "left").emit("session.started"))
asyncio.run(job(agent + "third"))
asyncio.run(client.session(agent + "last").emit("session.started"))
asyncio.run(client.close())
"""
        self.run_program(program, "first", "left", "third", "last")

    def test_a_second_loop_beside_the_first_gets_an_error(self) -> None:
        program = """
client = connect(agent=agent)
first = asyncio.new_event_loop()
first.run_until_complete(job(agent + "first"))
try:
    asyncio.run(job(agent + "second"))
except SluiceError as error:
    print(error.kind, error)
first.run_until_complete(client.close())
"""
        self.assertRegex(self.run_program(program, "first"), "^usage .*another event")

    def test_a_child_cannot_publish_what_its_parent_has_queued(self) -> None:
        program = """
client = connect(agent=agent, on_problem=lambda _: None)
asyncio.run(job(agent + "parent"))
asyncio.run(client.session(agent + "queued").emit("session.started"))
in_child(lambda: asyncio.run(job(agent + "child")))
in_child(lambda: asyncio.run(client.flush()))
in_child(lambda: asyncio.run(client.close()))
"""
        output = self.run_program(program, "parent")
        self.assertRegex(output, "^(usage .*after a fork\n){2}$")

    def test_an_unused_client_works_in_each_child(self) -> None:
        program = """
client = connect(agent=agent)
plain = blocking.connect(agent=agent)
for name in "ab":
    in_child(lambda: asyncio.run(job(agent + name)))
for name in "cd":
    in_child(lambda: (plain.session(agent + name).emit("session.started"), plain.flush()))
plain.session(agent + "parent").emit("session.started")
plain.close()
"""
        self.run_program(program, "a", "b", "c", "d", "parent")

    def test_a_used_blocking_client_fails_only_in_the_child(self) -> None:
        program = """
plain = blocking.connect(agent=agent)
plain.session(agent + "before").emit("session.started")
in_child(lambda: plain.session(agent + "child"))
plain.session(agent + "after").emit("session.started")
plain.close()
"""
        output = self.run_program(program, "before", "after")
        self.assertRegex(output, "^usage .*after a fork\n$")
