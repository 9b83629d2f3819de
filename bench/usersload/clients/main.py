"""Publishes or follows one session with a public Python client, as doc.go describes.

A first argument, asyncio or blocking, chooses the form. PYTHONPATH has the clients.
"""

from __future__ import annotations

import asyncio
import json
import sys
import time
import uuid
from collections.abc import Awaitable, Callable, Iterator
from datetime import datetime, timezone
from importlib.util import find_spec
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from sluice_client import Item

SESSION = "bench"
TYPE = "x.demo.message.text"
TEXT = "thirty bytes of a model's text"
# How many events a publisher sends before it waits for their confirmation.
WINDOW = 1000


class Script:
    """Says what a publisher sends, and when."""

    def __init__(self) -> None:
        self.sent = 0

    def steps(self, line: str) -> Iterator[tuple[float, dict[str, Any], bool]]:
        """Yields the time to wait, an event's data, and whether to flush after it."""
        count, rate = map(int, line.split())
        began = time.monotonic()
        for i in range(count):
            early = rate and began + i / rate - time.monotonic()
            last = i == count - 1
            data = {"text": TEXT, "number": self.sent + i, "last": last}
            yield early, data, last or (i + 1) % WINDOW == 0
        self.sent += count
        print("done", flush=True)


class Checker:
    """Checks what a follower gets."""

    def __init__(self) -> None:
        self.next = 0

    def item(self, item: Item) -> None:
        if item.event is None:
            sys.exit(f"a gap: {item.gap}")
        self.data(item.event["data"])

    def data(self, data: dict[str, Any]) -> None:
        if data["number"] != self.next:
            sys.exit(f"got event {data['number']} instead of {self.next}")
        self.next += 1
        if data["last"]:
            print("done", flush=True)


async def publish(
    send: Callable[[dict[str, Any]], Awaitable[object]],
    flush: Callable[[], Awaitable[object]],
) -> None:
    script = Script()
    while line := await asyncio.to_thread(sys.stdin.readline):
        for early, data, flushes in script.steps(line):
            if early > 0:
                await asyncio.sleep(early)
            await send(data)
            if flushes:
                await flush()


async def run_asyncio(job: str, address: str) -> None:
    from sluice_client import connect

    sluice = connect(f"http://{address}", agent="bench")
    if job == "publish":
        session = sluice.session(SESSION)
        await publish(lambda data: session.emit(TYPE, data), sluice.flush)
        return
    checker = Checker()
    async for item in sluice.follow({"session": SESSION}, cursor="start"):
        checker.item(item)


def run_blocking(job: str, address: str) -> None:
    from sluice_client.blocking import connect

    sluice = connect(f"http://{address}", agent="bench")
    if job == "follow":
        checker = Checker()
        for item in sluice.follow({"session": SESSION}, cursor="start"):
            checker.item(item)
        return
    session = sluice.session(SESSION)
    script = Script()
    for line in sys.stdin:
        for early, data, flushes in script.steps(line):
            if early > 0:
                time.sleep(early)
            session.emit(TYPE, data)
            if flushes:
                sluice.flush()


def envelope(data: dict[str, Any]) -> bytes:
    """Returns the event that a peer's user builds."""
    event = {
        "aep": "0.1",
        "id": uuid.uuid4().hex,
        "type": TYPE,
        "time": datetime.now(timezone.utc).isoformat(timespec="milliseconds"),
        "source": f"aep://host/agent/bench/session/{SESSION}",
        "agent": "bench",
        "session": SESSION,
        "epoch": 1,
        "seq": data["number"],
        "capture": "full",
        "data": data,
    }
    return json.dumps(event).encode()


async def run_jetstream(job: str, address: str) -> None:
    import nats  # type: ignore[import-not-found, unused-ignore]

    client = (await nats.connect(f"nats://{address}")).jetstream()
    pending: list[Awaitable[object]] = []
    checker = Checker()

    async def send(data: dict[str, Any]) -> None:
        pending.append(await client.publish_async(SESSION, envelope(data)))

    async def flush() -> None:
        while pending:
            await pending.pop()

    async def receive(message: Any) -> None:
        checker.data(json.loads(message.data)["data"])

    if job == "publish":
        await publish(send, flush)
        return
    await client.subscribe(SESSION, cb=receive, ordered_consumer=True)
    await asyncio.Event().wait()


def has_websockets() -> bool:
    """Reports whether our client can use it. A distribution's own may be too old."""
    try:
        from websockets.version import version
    except ImportError:
        return False
    return int(version.split(".")[0]) >= 15


def main() -> None:
    form, kind, job, address = sys.argv[1:]
    package = "nats" if kind == "nats" else "websockets 15"
    has_package = find_spec("nats") if kind == "nats" else has_websockets()
    if sys.version_info[:2] < (3, 10) or not has_package:
        print(f"Python 3.10 with {package} is not installed", file=sys.stderr)
        sys.exit(3)
    print("ready", flush=True)
    if kind == "nats":
        asyncio.run(run_jetstream(job, address))
    elif form == "asyncio":
        asyncio.run(run_asyncio(job, address))
    else:
        run_blocking(job, address)


if __name__ == "__main__":
    main()
