"""For each line "PREFIX COUNT WIDTH", waits for COUNT Allows, WIDTH at once, and prints a line."""

import asyncio
import sys
from collections.abc import Iterator

from sluice_client import Session, connect


async def work(session: Session, prefix: str, numbers: Iterator[int]) -> None:
    for number in numbers:
        key = f"{prefix}-{number}"
        answer = await session.ask(f"Refund {key}?", key=key)
        assert answer.allowed


async def main() -> None:
    async with connect(agent="refunds") as sluice:
        session = sluice.session("job")
        while line := await asyncio.to_thread(sys.stdin.readline):
            prefix, count, width = line.split()
            numbers = iter(range(int(count)))
            await asyncio.gather(*(work(session, prefix, numbers) for _ in range(int(width))))
            print("done", flush=True)


asyncio.run(main())
