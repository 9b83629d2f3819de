"""Drives the Python client for the suite. Usage: python driver.py asyncio|blocking

Each line of input is a request, which runs concurrently and gets one line of output.
"""

import asyncio
import gc
import json
import os
import sys
import threading
import time
import uuid
from collections.abc import AsyncGenerator, Generator, Iterator
from contextlib import aclosing, contextmanager
from datetime import datetime
from itertools import count, islice
from pathlib import Path
from typing import Any

import sluice_client
from sluice_client import (
    Answer,
    Field,
    Item,
    Replies,
    Reply,
    SessionList,
    SluiceError,
    Update,
    blocking,
)

Request = dict[str, Any]

FOLLOW_OPTIONS = (
    "filter",
    "cursor",
    "last",
    "fleet",
    "delay",
    "show_fleet",
    "compress",
)
USAGE = {
    "gen_ai.request.model": "m",
    "gen_ai.usage.input_tokens": 10,
    "gen_ai.usage.output_tokens": 2,
    "cost": {"total": 0.5, "currency": "USD"},
}

output = threading.Lock()
problems = count()
closed = threading.Event()


def write(**members: object) -> None:
    with output:
        print(json.dumps(members, separators=(",", ":")), flush=True)


def describe(error: BaseException) -> dict[str, Any]:
    if isinstance(error, SluiceError):
        return {"kind": error.kind, "reason": error.reason, "message": str(error)}
    kind = "cancelled" if isinstance(error, asyncio.CancelledError) else "other"
    return {"kind": kind, "reason": "", "message": repr(error)}


@contextmanager
def replying(request: Request) -> Iterator[None]:
    """Writes a request's error, with the number of events that it has emitted."""
    try:
        yield
    except (Exception, asyncio.CancelledError) as error:  # noqa: BLE001
        write(n=request["n"], error={**describe(error), "done": request.get("done", 0)})


@contextmanager
def swallowing(step: Request, results: list[object]) -> Iterator[None]:
    """Makes a step's error its result, if the step says so."""
    try:
        yield
    except Exception as error:
        if not step.get("swallow"):
            raise
        results.append({"error": describe(error)})


def options(request: Request, *names: str) -> dict[str, Any]:
    """Returns those of a request's members that it has, as keyword arguments."""
    found = {name: request[name] for name in names if request.get(name) is not None}
    for name in found.keys() & {"timeout", "delay", "heartbeat", "join"}:
        found[name] /= 1000
    if "since" in found:
        found["since"] = datetime.fromisoformat(found["since"])
    if "fields" in found:
        found["fields"] = [Field(**field) for field in found["fields"]]
    if "from" in found:
        found["from_"] = found.pop("from")
    return found | (request.get("attributes") or {})


def selectors(request: Request) -> dict[str, Any]:
    found = dict(request["select"])
    for name in found.keys() & {"since", "asked_since", "asked_before"}:
        found[name] = datetime.fromisoformat(found[name])
    return found


async def report_badly(error: SluiceError) -> None:
    """Writes a problem. Then the first call fails, and later ones never return."""
    await asyncio.sleep(0)
    write(problem=describe(error))
    if next(problems) == 0:
        raise RuntimeError("the callback broke")
    await asyncio.Event().wait()


def connect_options(request: Request, handler: object) -> dict[str, Any]:
    found = options(
        request, "url", "token", "agent", "max_pending", "timeout", "heartbeat"
    )
    found |= options(request, "fail_when_full")
    if path := request.get("token_from"):
        found["token"] = lambda: Path(path).read_text().strip()
    found["commands"] = dict.fromkeys(request.get("commands") or (), handler)
    found["on_problem"] = lambda error: write(problem=describe(error))
    if request.get("async_problems"):
        found["on_problem"] = report_badly
    return found


def session_options(request: Request) -> dict[str, Any]:
    found = {k: request[k] for k in request.keys() & {"shared", "epoch", "source"}}
    if request["op"] == "session":
        found["attributes"] = request.get("attributes")
    return found


def ask_options(request: Request) -> dict[str, Any]:
    names = (
        "options",
        "text",
        "fields",
        "labels",
        "from",
        "addressed",
        "capture",
        "timeout",
    )
    kept = ("key", "wait", "repeatable")
    return options(request, *names, *kept, "digest_optional", "run", "step", "cause")


def command_options(request: Request) -> dict[str, Any]:
    return options(request, "session", "type", "data", "question", "id", "timeout")


def payloads(request: Request) -> Iterator[Any]:
    """Yields the data of each event to emit, and counts those that are done."""
    if "count" not in request:
        yield request.get("data")
    for k in range(request.get("count", 0)):
        request["done"] = k
        yield {**(request.get("data") or {}), "i": request.get("first", 0) + k}


def source(request: Request) -> Iterator[str]:
    yield from request["pieces"]
    if "fail" in request:
        raise RuntimeError(request["fail"])


async def async_source(request: Request) -> AsyncGenerator[str, None]:
    for piece in source(request):
        yield piece


def updates(client: blocking.Client, request: Request) -> Generator[Update, None, None]:
    """Watches from the first read on, where the suite expects an invalid filter to fail."""
    yield from client.watch(request.get("filter"))


async def async_updates(
    client: sluice_client.Client, request: Request
) -> AsyncGenerator[Update, None]:
    async with aclosing(client.watch(request.get("filter"))) as watch:
        async for update in watch:
            yield update


def assemble(items: list[dict[str, Any]]) -> list[dict[str, Any]]:
    replies = Replies()
    changes = (replies.add(Item(i.get("event"), i.get("gap"), "")) for i in items)
    return [plain(reply) for changed in changes for reply in changed]


def announce(command: sluice_client.Command | blocking.Command) -> dict[str, Any]:
    """Reports the start of a handler, and returns the command's data."""
    name = command.session.name
    write(handled={"event": command.event, "by": command.by, "session": name})
    return command.event.get("data") or {}


def plain(value: Answer | Item | Reply | SessionList | Update) -> dict[str, Any]:
    if isinstance(value, Update):
        return {**vars(value), "rows": list(value.rows.values())}
    if isinstance(value, Answer):
        return {**vars(value), "values": value.values or None}
    return {name: member for name, member in vars(value).items() if member is not None}


def live_blocks() -> int:
    gc.collect()
    return sys.getallocatedblocks()


class AsyncDriver:
    client: sluice_client.Client

    def __init__(self) -> None:
        self.handles: dict[str, sluice_client.Session] = {}
        self.writers: dict[str, sluice_client.ReplyWriter] = {}
        self.items: AsyncGenerator[Item | Update, None] | None = None
        self.tasks: dict[int, asyncio.Task[Any] | None] = {}
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def start(self, request: Request) -> None:
        asyncio.run_coroutine_threadsafe(self.serve(request), self.loop)

    async def serve(self, request: Request) -> None:
        self.tasks[request["n"]] = asyncio.current_task()
        with replying(request):
            write(n=request["n"], result=await self.run(request))
        del self.tasks[request["n"]]

    async def handle(self, command: sluice_client.Command) -> None:
        data = announce(command)
        await asyncio.sleep(data.get("sleep", 0) / 1000)
        if "fail" in data:
            raise RuntimeError(data["fail"])
        if "emit" in data:
            await command.session.emit(data["emit"])

    def session(self, request: Request) -> sluice_client.Session:
        if "handle" in request:
            return self.handles[request["handle"]]
        return self.client.session(request.get("session"), **session_options(request))

    async def work(self, request: Request) -> object:
        results: list[object] = []
        async with self.session(request).run(request.get("prompt", "")) as run:
            for step in request.get("steps") or ():
                with swallowing(step, results):
                    results.append(await self.step(run, step))
        return {"id": run.id, "steps": results}

    async def step(self, run: sluice_client.Run, step: Request) -> object:
        match step["op"]:
            case "emit":
                id = None
                for data in payloads(step):
                    id = await run.emit(step["type"], data, **options(step))
                return id
            case "usage":
                run.usage(**step["usage"])
            case "reply":
                writer = run.reply()
                for piece in step.get("pieces") or ():
                    await writer.write(piece)
                return writer.id
            case "ask":
                return plain(await run.ask(step["prompt"], **ask_options(step)))
            case "wait":
                await asyncio.Event().wait()
            case "fail":
                raise RuntimeError(step["fail"])
            case op:
                raise ValueError(f"cannot {op}")
        return None

    async def short_run(self, session: sluice_client.Session, events: int) -> None:
        async with session.run("p") as run:
            for i in range(events):
                await run.emit("tool.completed", {"i": i})
            run.usage(
                model="m", input_tokens=10, output_tokens=2, cost=0.5, currency="USD"
            )

    async def run_by_hand(self, session: sluice_client.Session, events: int) -> None:
        id = uuid.uuid4().hex
        await session.emit("run.started", {"trigger": "user", "prompt": "p"}, run=id)
        for i in range(events):
            await session.emit("tool.completed", {"i": i}, run=id)
        await session.emit("x.sluice.usage.reported", USAGE, run=id, capture="metadata")
        await session.emit("run.finished", {}, run=id)

    async def run(self, request: Request) -> object:
        match request["op"]:
            case "run":
                return await self.work(request)
            case "runs":
                session = self.session(request)
                once = self.run_by_hand if request.get("by_hand") else self.short_run
                for _ in range(request["count"]):
                    await once(session, request.get("events", 0))
            case "connect":
                given = connect_options(request, self.handle)
                self.client = sluice_client.connect(**given)
            case "emit":
                session, id = self.session(request), None
                for data in payloads(request):
                    id = await session.emit(request["type"], data, **options(request))
                return id
            case "session":
                self.handles[request.get("as", "")] = self.session(request)
            case "release":
                await self.session(request).release()
            case "reply":
                writer = self.session(request).reply(**options(request, "id", "join"))
                self.writers[writer.id] = writer
                return writer.id
            case "write":
                for piece in request["pieces"] or ():
                    await self.writers[request["id"]].write(piece)
            case "end" if request.get("aborted"):
                await self.writers[request["id"]].abort()
            case "end":
                await self.writers[request["id"]].end()
            case "pipe":
                await self.writers[request["id"]].pipe(async_source(request))
            case "replies":
                return assemble(request["items"])
            case "sessions":
                given = options(request, "filter", "since")
                return plain(await self.client.sessions(**given))
            case "approvals":
                return vars(await self.client.approvals(**selectors(request)))
            case "send":
                await self.client.send(request["event"])
            case "flush":
                await self.client.flush()
            case "close":
                closed.set()
                await self.client.close()
            case "ask":
                ask = self.session(request).ask
                return plain(await ask(request["prompt"], **ask_options(request)))
            case "withdraw":
                return await self.session(request).withdraw(request["key"])
            case "abort":
                if task := self.tasks.get(request["target"]):
                    task.cancel()
            case "command":
                return await self.client.command(**command_options(request))
            case "follow":
                if self.items:
                    await self.items.aclose()
                given = options(request, *FOLLOW_OPTIONS)
                self.items = self.client.follow(**given)
            case "watch":
                if self.items:
                    await self.items.aclose()
                self.items = async_updates(self.client, request)
            case "memory":
                return live_blocks()
            case "next" if self.items:
                taken = []
                async for item in self.items:
                    taken.append(plain(item))
                    if len(taken) == request.get("count", 1):
                        break
                return taken
            case op:
                raise ValueError(f"cannot {op}")
        return None


class BlockingDriver:
    client: blocking.Client

    def __init__(self) -> None:
        self.handles: dict[str, blocking.Session] = {}
        self.writers: dict[str, blocking.ReplyWriter] = {}
        self.items: Generator[Item | Update, None, None] | None = None

    def start(self, request: Request) -> None:
        threading.Thread(target=self.serve, args=[request], daemon=True).start()

    def serve(self, request: Request) -> None:
        with replying(request):
            write(n=request["n"], result=self.run(request))

    def handle(self, command: blocking.Command) -> None:
        data = announce(command)
        time.sleep(data.get("sleep", 0) / 1000)
        if "fail" in data:
            raise RuntimeError(data["fail"])
        if "emit" in data:
            command.session.emit(data["emit"])

    def session(self, request: Request) -> blocking.Session:
        if "handle" in request:
            return self.handles[request["handle"]]
        return self.client.session(request.get("session"), **session_options(request))

    def work(self, request: Request) -> object:
        results: list[object] = []
        with self.session(request).run(request.get("prompt", "")) as run:
            for step in request.get("steps") or ():
                with swallowing(step, results):
                    results.append(self.step(run, step))
        return {"id": run.id, "steps": results}

    def step(self, run: blocking.Run, step: Request) -> object:
        match step["op"]:
            case "emit":
                id = None
                for data in payloads(step):
                    id = run.emit(step["type"], data, **options(step))
                return id
            case "usage":
                run.usage(**step["usage"])
            case "reply":
                writer = run.reply()
                for piece in step.get("pieces") or ():
                    writer.write(piece)
                return writer.id
            case "ask":
                return plain(run.ask(step["prompt"], **ask_options(step)))
            case "wait":
                run.stopped.wait()
            case "fail":
                raise RuntimeError(step["fail"])
            case op:
                raise ValueError(f"cannot {op}")
        return None

    def short_run(self, session: blocking.Session, events: int) -> None:
        with session.run("p") as run:
            for i in range(events):
                run.emit("tool.completed", {"i": i})
            run.usage(
                model="m", input_tokens=10, output_tokens=2, cost=0.5, currency="USD"
            )

    def run_by_hand(self, session: blocking.Session, events: int) -> None:
        id = uuid.uuid4().hex
        session.emit("run.started", {"trigger": "user", "prompt": "p"}, run=id)
        for i in range(events):
            session.emit("tool.completed", {"i": i}, run=id)
        session.emit("x.sluice.usage.reported", USAGE, run=id, capture="metadata")
        session.emit("run.finished", {}, run=id)

    def run(self, request: Request) -> object:
        match request["op"]:
            case "run":
                return self.work(request)
            case "runs":
                session = self.session(request)
                once = self.run_by_hand if request.get("by_hand") else self.short_run
                for _ in range(request["count"]):
                    once(session, request.get("events", 0))
            case "connect":
                self.client = blocking.connect(**connect_options(request, self.handle))
            case "emit":
                session, id = self.session(request), None
                for data in payloads(request):
                    id = session.emit(request["type"], data, **options(request))
                return id
            case "session":
                self.handles[request.get("as", "")] = self.session(request)
            case "release":
                self.session(request).release()
            case "reply":
                writer = self.session(request).reply(**options(request, "id", "join"))
                self.writers[writer.id] = writer
                return writer.id
            case "write":
                for piece in request["pieces"] or ():
                    self.writers[request["id"]].write(piece)
            case "end" if request.get("aborted"):
                self.writers[request["id"]].abort()
            case "end":
                self.writers[request["id"]].end()
            case "pipe":
                self.writers[request["id"]].pipe(source(request))
            case "replies":
                return assemble(request["items"])
            case "sessions":
                given = options(request, "filter", "since")
                return plain(self.client.sessions(**given))
            case "approvals":
                return vars(self.client.approvals(**selectors(request)))
            case "send":
                self.client.send(request["event"])
            case "flush":
                self.client.flush()
            case "close":
                closed.set()
                self.client.close()
            case "ask":
                ask = self.session(request).ask
                return plain(ask(request["prompt"], **ask_options(request)))
            case "withdraw":
                return self.session(request).withdraw(request["key"])
            case "command":
                return self.client.command(**command_options(request))
            case "follow":
                if self.items:
                    self.items.close()
                given = options(request, *FOLLOW_OPTIONS)
                self.items = self.client.follow(**given)
            case "watch":
                if self.items:
                    self.items.close()
                self.items = updates(self.client, request)
            case "memory":
                return live_blocks()
            case "next" if self.items:
                return list(map(plain, islice(self.items, request.get("count", 1))))
            case op:
                raise ValueError(f"cannot {op}")
        return None


driver = AsyncDriver() if sys.argv[1] == "asyncio" else BlockingDriver()
for line in sys.stdin.buffer:
    driver.start(json.loads(line))
if not closed.is_set():
    os._exit(0)  # like a crash: the blocking client would close itself at exit
