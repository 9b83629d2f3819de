"""Takes one job as far as it can go: python3 worker.py ID [PROMPT].

With a prompt, it creates the job first.
"""

import asyncio
import sys

from jobs import Fatal, Job, Jobs
from once import Work, withdraw
from openai_agent import advance
from relay import AGENT, own_fleet
from sluice_client import Client, Session, SluiceError, connect

# With a sweep each hour, a job that keeps failing ends after four days.
MAX_FAILURES = 100
ATTRIBUTES = {"sluiceproject": "shop", "team": "billing"}


async def main(id: str, prompt: str = "") -> None:
    jobs = Jobs(await own_fleet())
    if prompt:
        jobs.create(id, prompt)
    with jobs.lock(id) as job:
        progress = job.progress
        if not job.is_closed:
            async with connect(agent=AGENT) as sluice:
                session = sluice.session(id, attributes=ATTRIBUTES)
                # It ends the run of a killed worker. Under the lock, no other is alive.
                await session.emit("session.started")
                if progress["outcome"] is None:
                    progress["outcome"] = await attempt(job, session, prompt)
                    job.save()
                if progress["outcome"] is not None:
                    await close(job, session, sluice)
    print(f"{id}: {'pending' if progress['outcome'] is None else progress['outcome']}")
    for payment in progress["payments"].values():
        if not payment["isPaid"]:
            print(f"{id}: check the payment {payment['key']} by hand")


async def attempt(job: Job, session: Session, prompt: str) -> str | None:
    """Returns the job's outcome, or None if it waits. It raises if a retry may help."""
    try:
        async with session.run(prompt) as run:
            return await advance(Work(job, session, run))
    except Exception as error:
        if isinstance(error, SluiceError):
            if error.kind == "cancelled":
                return "stopped"
            if error.reason == "expired":
                return "expired"
            if error.kind == "pending":
                job.progress["failures"] = 0
                return None
        job.progress["failures"] += 1
        if isinstance(error, Fatal) or job.progress["failures"] >= MAX_FAILURES:
            return f"failed: {error}"
        job.save()
        raise


async def close(job: Job, session: Session, sluice: Client) -> None:
    """Until this has succeeded, the sweep retries it."""
    for question in job.progress["questions"].values():
        if question["answer"] is None:
            await withdraw(session, question["key"])
    if not str(job.progress["outcome"]).startswith("failed: "):
        await session.emit("session.ended")  # a failure stays on the board
    await sluice.flush()
    job.is_closed = True
    job.save()


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3) or not sys.argv[1]:
        sys.exit("usage: python3 worker.py ID [PROMPT]")
    asyncio.run(main(*sys.argv[1:]))
