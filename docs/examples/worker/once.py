"""Asks once and pays once, however often a job is retried."""

import time
import uuid
from collections.abc import Callable
from dataclasses import asdict, dataclass
from urllib.parse import quote

import bank
from jobs import Fatal, Job, Payment, Question, Refund, Wording
from sluice_client import Answer, Field, Run, Session, SluiceError


@dataclass
class Work:
    """The job of one wake-up, with its session and its run."""

    job: Job
    session: Session
    run: Run


async def ask(
    work: Work, name: str, wording: Wording, approvers: Callable[[Wording], list[str]]
) -> tuple[Answer, Refund]:
    """Returns the answer to the question of that name, and the arguments it has shown.

    It raises "pending" until there is one. The first wording stays, but from_ is
    always today's.
    """
    new: Question = {**wording, "key": name, "tries": 1, "answer": None}
    question = work.job.progress["questions"].setdefault(name, new)
    options = dict(question["options"])
    if "fields" in options:
        options["fields"] = [Field(**field) for field in options["fields"]]
    while question["answer"] is None:
        work.job.save()
        try:
            answer = await work.run.ask(
                question["prompt"],
                key=question["key"],
                from_=approvers(question),
                wait=False,
                repeatable=True,
                **options,
            )
            question["answer"] = asdict(answer)
            work.job.save()
        except SluiceError as error:
            if error.reason not in ("void", "differs"):
                raise
            await withdraw(work.session, question["key"])
            question["tries"] += 1
            question["key"] = f"{name}#{question['tries']}"
    return Answer(**question["answer"]), question["args"]


async def withdraw(session: Session, key: str) -> None:
    try:
        await session.withdraw(key)
    except SluiceError as error:
        if error.reason != "unknown":  # it was saved, but never asked
            raise


async def pay(work: Work, name: str, args: Refund) -> str:
    """Makes the job's payment of that name, unless it is made."""
    job, run, now = work.job, work.run, time.time() * 1000
    key = f"{job.fleet}/{quote(job.id, safe='')}/{name}"
    new = Payment(key=key, args=args, triedAt=now, isPaid=False)
    payment = job.progress["payments"].setdefault(name, new)
    key, args = payment["key"], payment["args"]
    result = f"Paid {args['euros']:.2f} euros on invoice {args['invoice']}."
    if payment["isPaid"]:
        return result
    if now - payment["triedAt"] > bank.MEMORY:
        advice = "so check by hand whether it has paid"
        raise Fatal(f"the payment service may have forgotten {key}, {advice}")
    job.save()

    # The two events show the call on the board.
    tool = {"name": "refund", "call_id": uuid.uuid4().hex}
    await run.emit("tool.requested", {"tool": tool, "args": args})
    await bank.refund(args, key)
    payment["isPaid"] = True
    job.save()
    await run.emit("tool.completed", {"tool": tool, "result": result})
    return result
