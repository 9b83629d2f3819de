"""Tests forks, threads and event loops. They need SLUICE_URL and AEP_TOKEN."""

import os
import subprocess
import sys
import unittest

from sluice_client import blocking
from sluice_client._events import new_id

PRELUDE = """
import asyncio, atexit, os, sys, threading
from concurrent.futures import ThreadPoolExecutor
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

def on_thread(work):
    return asyncio.to_thread(asyncio.run, work)
"""

# Any Python then behaves as 3.12.2 does, once at_exit's function runs.
NO_THREADS_AT_EXIT = """
sys.modules["sluice_client._loop"]._NEEDS_THREAD_EARLY = True

def refuse(thread):
    raise RuntimeError("can't create new thread at interpreter shutdown")

def at_exit(work):
    atexit.register(work)
    atexit.register(setattr, threading.Thread, "start", refuse)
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

    def test_an_event_after_ctrl_c_in_a_blocking_step_is_sent(self) -> None:  # R2755
        program = """
import signal, time

async def main():
    async with connect(agent=agent) as client:
        session = client.session(agent + "a")
        await session.emit("session.started")
        await client.flush()
        try:
            await session.emit("tool.requested")
            time.sleep(0.06)
            signal.raise_signal(signal.SIGINT)
        finally:
            await session.emit("tool.failed")
            await session.emit("session.ended")
        await asyncio.sleep(0)

signal.signal(signal.SIGINT, signal.default_int_handler)
try:
    asyncio.run(main())
except KeyboardInterrupt:
    print("interrupted")
"""
        self.assertEqual(self.run_program(program, *"aaaa"), "interrupted\n")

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

    def test_a_loop_that_keeps_the_first_from_running_gets_an_error(self) -> None:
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

    def test_a_later_loop_closes_a_client_that_has_handled_a_command(self) -> None:
        program = """
client = connect(commands={"control.pause": lambda _: None}, on_problem=lambda _: None)
async def main():
    await client.session(agent + "a").emit("session.started")
    await client.flush()
    async with connect() as operator:
        await operator.command(agent + "a", "control.pause")
asyncio.run(main())
asyncio.run(client.close())
"""
        self.run_program(program)

    def test_a_thread_publishes_while_the_first_loop_waits_for_it(
        self,
    ) -> None:  # R4452
        program = """
client = connect(agent=agent)
async def everything():
    session = client.session(agent + "thread")
    await session.emit("session.started")
    async with session.reply() as reply:
        await reply.write("one")
        await reply.write("two")
    await session.release()
    await client.send({
        "aep": "0.1", "id": agent, "type": "session.started", "time": "2026-01-01T00:00:00Z",
        "source": "urn:test", "agent": agent, "session": agent + "sent", "seq": 0,
    })
async def main():
    await job(agent + "first")
    ThreadPoolExecutor().submit(asyncio.run, everything()).result()
    await client.close()
asyncio.run(main())
"""
        self.run_program(program, "first", "sent", *["thread"] * 4)

    def test_threads_share_a_small_queue_and_keep_the_order(self) -> None:  # R4452
        program = """
sys.setswitchinterval(1e-5)
client = connect(agent=agent, max_pending=20_000)
session = client.session(agent + "s")
async def burst():
    for _ in range(200):
        await session.emit("progress.status")
    await client.flush()
async def main():
    await session.emit("session.started")
    await asyncio.gather(burst(), *(on_thread(burst()) for _ in range(3)))
    items = client.follow({"session": session.name}, cursor="start")
    for seq in range(801):
        assert (await anext(items)).event["seq"] == seq
    await items.aclose()
    await client.close()
asyncio.run(main())
"""
        self.run_program(program, *["s"] * 801)

    def test_a_thread_asks_and_its_text_outlives_its_loop(self) -> None:  # R4452
        program = """
client = connect()
session = client.session()
async def main():
    items = client.follow({"session": session.name}, cursor="start")
    reply = session.reply()
    await reply.write("one")
    await on_thread(reply.write("two"))
    for _ in range(2):
        print((await anext(items)).event["data"]["text"])
    asking = asyncio.create_task(on_thread(session.ask("Deploy?", options=["yes"])))
    question = (await anext(items)).event
    answer = {"answer": {"option": "yes"}}
    await client.command(session.name, "control.attention.respond", answer, question=question)
    print((await asking).option)
    await items.aclose()
    await client.close()
asyncio.run(main())
"""
        self.assertEqual(self.run_program(program), "one\ntwo\nyes\n")

    def test_a_waiting_thread_takes_over_from_a_loop_that_ends(self) -> None:  # R4452
        program = """
client = connect(agent=agent, on_problem=lambda _: None)
async def main():
    await client.session(agent + "first").emit("session.started")
    waiter = ThreadPoolExecutor().submit(asyncio.run, job(agent + "thread"))
    while not client._outbox.waiting:
        threading.Event().wait(0.01)
    return waiter
asyncio.run(main()).result()
"""
        self.run_program(program, "first", "thread")

    def test_on_problem_may_wait_for_a_thread_that_publishes(self) -> None:  # R4452
        program = """
def tell(problem):
    emit = client.session(agent + problem.kind).emit("session.started")
    ThreadPoolExecutor().submit(asyncio.run, emit).result()
client = connect(agent=agent, on_problem=tell)
async def main():
    await client.send({"id": "invalid", "type": "x.y"})
    await asyncio.gather(client.flush(), return_exceptions=True)
    await client.close()
asyncio.run(main())
"""
        self.run_program(program, "refused")

    def test_an_exit_in_on_problem_unwinds_the_publisher(self) -> None:
        program = """
def leave(problem):
    if problem.kind == "unreachable":
        sys.exit()
def fail():
    raise OSError("no token")
client = connect(token=fail, on_problem=leave)
async def main():
    await client.session().emit("session.started")
    await asyncio.Event().wait()
try:
    asyncio.run(main())
except SystemExit:
    coroutines = [each for each in gc.get_objects() if inspect.iscoroutine(each)]
    print([each.__name__ for each in coroutines if each.cr_frame], flush=True)
    os._exit(0)
"""
        self.assertEqual(self.run_program("import gc, inspect" + program), "[]\n")

    def test_a_first_use_at_the_exit_delivers(self) -> None:  # R4452
        program = """
url = os.environ["SLUICE_URL"].replace("127.0.0.1", "localhost")
plain = blocking.connect(url, lambda: os.environ["AEP_TOKEN"], agent=agent)
def report(name):
    at_exit(lambda: plain.session(agent + name).emit("session.ended"))
in_child(lambda: report("child"))
report("parent")
"""
        self.run_program(NO_THREADS_AT_EXIT + program, "child", "parent")

    def test_closing_an_unused_client_ends_its_idle_thread(self) -> None:
        program = """
plain = blocking.connect()
(idle,) = set(threading.enumerate()) - {threading.current_thread()}
plain.close()
idle.join()
"""
        self.run_program(NO_THREADS_AT_EXIT + program)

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
