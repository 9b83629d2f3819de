"""A client of the Sluice relay for asyncio. sluice_client.blocking needs no loop.

    async with connect(agent="deployer") as sluice:
        session = sluice.session("deploy-1")
        await session.emit("session.started")
        answer = await session.ask("Deploy to production?")

Nothing is redacted. Questions and events with data have the capture level "full"
unless the caller names another, and a reader with a lower ceiling gets only
their metadata.
"""

from ._approvals import Approval, ApprovalList, ApprovalRound
from ._client import Client, connect
from ._errors import SluiceError
from ._follow import Item
from ._form import Field
from ._inbox import Command
from ._listing import SessionList
from ._question import Answer
from ._replies import Replies, Reply
from ._run import Run
from ._session import Session
from ._watch import Update
from ._writer import ReplyWriter

__all__ = [
    "Answer",
    "Approval",
    "ApprovalList",
    "ApprovalRound",
    "Client",
    "Command",
    "Field",
    "Item",
    "Replies",
    "Reply",
    "ReplyWriter",
    "Run",
    "Session",
    "SessionList",
    "SluiceError",
    "Update",
    "connect",
]
