"""Your business: who approves what, and what the model costs."""

from jobs import Refund, Wording
from once import Work, ask, pay

STAFF = ["you", "ada", "bob"]
MODEL = "gpt-5"


def approvers(question: Wording) -> list[str]:
    """Returns who may answer a question today."""
    return [name for name in STAFF if name != question["after"]]


def dollars(input_tokens: int, output_tokens: int) -> float:
    return (input_tokens * 1.25 + output_tokens * 10) / 1e6


async def refund(work: Work, name: str, invoice: str, euros: float) -> str:
    """Has a refund approved and paid, and returns what to tell the model.

    Every wake-up calls it anew, and an open question raises "pending". name is the
    same for each retry of this call, and for no other call of the job.
    """
    progress = work.job.progress
    if payment := progress["payments"].get(name):
        return await pay(work, name, payment["args"])  # whatever the rules are today
    euros = round(euros, 2)
    if euros < 1:
        return "Not paid: the least refund is 1 euro."
    # A model can propose a refund twice, so the approver sees what is paid.
    earlier = (payment["args"] for payment in progress["payments"].values())
    paid = sum(args["euros"] for args in earlier if args["invoice"] == invoice)
    note = f" This job has already paid {paid:.2f} euros on it." if paid else ""

    field = {"id": "euros", "type": "number", "default": euros, "min": 1, "max": euros}
    wording = Wording(
        prompt=f"Refund up to {euros:.2f} euros on invoice {invoice}?{note}",
        options={"fields": [field]},
        args=Refund(invoice=invoice, euros=euros),
        after=None,
    )
    first, args = await ask(work, name, wording, approvers)
    if not first.allowed:
        return f"Denied by {first.by}. {first.text}"
    args = Refund(invoice=args["invoice"], euros=round(first.values["euros"], 2))
    if args["euros"] <= 500 and f"{name}/second" not in progress["questions"]:
        return await pay(work, name, args)

    allowed = f"{args['euros']:.2f} euros on invoice {args['invoice']}"
    wording = Wording(
        prompt=f"{first.by} has allowed {allowed}.{note} Do you agree?",
        options={"labels": {"allow": "Countersign"}},
        args=args,
        after=first.by,
    )
    second, args = await ask(work, f"{name}/second", wording, approvers)
    if not second.allowed:
        return f"Denied by {second.by}. {second.text}"
    return await pay(work, name, args)
