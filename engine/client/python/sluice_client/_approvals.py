"""Lists the records of kept questions, page by page (R5075)."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime, timezone
from typing import Literal, TypedDict
from urllib.parse import urlencode

from ._errors import SluiceError, require
from ._events import Event, string
from ._listing import await_page
from ._relay import Relay

ApprovalState = Literal[
    "open", "answered", "taken", "denied", "expired", "withdrawn", "void"
]

# The parameters that a 1.13 relay ignores or refuses.
_SELECTORS = ("asked_since", "asked_before", "by", "session", "key")


class _Any(str):
    """Differs from "" and None, which a failed lookup of a name may return."""


ANY: str = _Any()  # the default of a name


class _Round(TypedDict):
    why: Literal["replaced", "set-aside", "revoked"]
    ended_at: str


class ApprovalRound(_Round, total=False):
    """An earlier round of a kept question. by is whose answer was set aside."""

    by: str
    answered_at: str


class _Record(TypedDict):
    fleet: str
    session: str  # the asking session
    key: str
    question_session: str  # takes its answer and its Stop
    agent: str
    state: ApprovalState
    asked_at: str
    expires_at: str


_From = TypedDict("_From", {"from": list[str]}, total=False)  # who may answer


class Approval(_Record, _From, total=False):
    """A record as in GET /questions, less what the token may not see.

    Times are in RFC 3339.
    """

    prompt: str
    option: str
    text: str
    values: dict[str, str | float | bool]
    by: str
    stopped: bool  # withdrawn by a person's Stop
    ended_by: str  # who has denied or stopped it
    answered_at: str
    taken_at: str
    ended_at: str
    rounds: int  # with the present one, unless that is the first
    earlier: list[ApprovalRound]  # at most eight, the oldest first


@dataclass(frozen=True)
class ApprovalList:
    """Records in the order of their last changes.

    incomplete says that the relay could not read some.
    """

    approvals: list[Approval]
    incomplete: bool


async def list_approvals(
    relay: Relay, names: Mapping[str, str], times: Mapping[str, datetime | None]
) -> ApprovalList:
    query = {name: text for name, text in names.items() if text is not ANY}
    for name, text in query.items():
        advice = f"{name} must be a non-empty string; to select any, leave it out"
        require(isinstance(text, str) and text, advice)
    for name, time in times.items():
        if time is not None:
            require(isinstance(time, datetime), f"{name} must be a datetime")
            query[name] = time.astimezone(timezone.utc).isoformat()
    records: dict[str, Approval] = {}
    incomplete = False
    while True:
        target = "/questions?" + urlencode(query, errors="surrogatepass")
        page = await await_page(relay, target, "questions", is_whole=_is_whole)
        for name in _SELECTORS:
            if name in query and name not in page.get("selected", ()):
                cause = f"the relay at {relay.access.url} cannot select by {name}"
                message = f"{cause}: upgrade it to Sluice 1.14 or later"
                raise SluiceError("refused", message, "unsupported")
        for record in page["questions"]:
            records.pop(record["question_session"], None)  # changed between pages
            records[record["question_session"]] = record
        incomplete = incomplete or bool(page.get("unreadable"))
        if not page.get("more"):
            return ApprovalList(list(records.values()), incomplete)
        query["page"] = page["next"]


def _is_whole(page: Event) -> bool:
    return not page.get("more") or bool(string(page, "next"))
