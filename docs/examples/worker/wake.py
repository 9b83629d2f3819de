"""Starts a worker for each job that can go on.

It looks after an answer, at the start, and every hour.
"""

import asyncio
import sys
from pathlib import Path

from jobs import Jobs
from relay import AGENT, own_fleet
from shop import approvers
from sluice_client import Client, SluiceError, connect

WORKER = Path(__file__).with_name("worker.py")


async def sweep(sluice: Client, jobs: Jobs, only: str | None = None) -> None:
    """Wakes the unfinished jobs, or only that one.

    It skips a job only while its question is open and lists today's approvers.
    """
    if not (unfinished := jobs.unfinished(only)):
        return
    try:
        found = await (
            sluice.approvals(session=only) if only else sluice.approvals(state="open")
        )
    except SluiceError as error:
        print(f"the sweep has failed: {error}", file=sys.stderr)
        return
    listed = {
        (record["session"], record["key"]): set(record.get("from", ()))
        for record in found.approvals
        if record["state"] == "open"
    }
    for id, progress in unfinished.items():
        is_waiting = any(
            listed.get((id, question["key"])) == set(approvers(question))
            for question in progress["questions"].values()
        )
        if not is_waiting or progress["outcome"] is not None:
            worker = await asyncio.create_subprocess_exec(sys.executable, WORKER, id)
            await worker.wait()


async def on_answers(sluice: Client, jobs: Jobs) -> None:
    types = ["attention.answered", "attention.resolved", "attention.timeout"]
    filter = {"sluicekept": True, "agent": AGENT, "type": types}
    async for item in sluice.follow(filter, cursor="start"):
        if item.event:
            await sweep(sluice, jobs, str(item.event.get("sluiceasker")))


async def every_hour(sluice: Client, jobs: Jobs) -> None:
    while True:
        await sweep(sluice, jobs)
        print(f"swept the fleet {jobs.fleet}", flush=True)
        await asyncio.sleep(3600)


async def main() -> None:
    jobs = Jobs(await own_fleet())
    async with connect() as sluice:
        await asyncio.gather(on_answers(sluice, jobs), every_hour(sluice, jobs))


if __name__ == "__main__":
    asyncio.run(main())
