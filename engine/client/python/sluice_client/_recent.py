"""Reads the last events of one session, with which a follow may begin (R4900)."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode

from ._errors import require
from ._events import Event, decode, encode, string
from ._listing import await_page
from ._relay import Relay

_MAX_LAST = 10_000  # the most events that a page has (R60)
_STRING_OR_BRACKET = re.compile(rb'"[^"\\]*(?:\\.[^"\\]*)*"?|[][{}]')
_EVENT_DEPTH = 3  # the page, its list, the event


@dataclass(frozen=True)
class Recent:
    """A page of one fleet's events, the oldest first. An unreadable event is empty."""

    events: list[Event]
    cursor: str
    fleet: str
    has_other_fleets: bool


def recent_target(filter: Mapping[str, Any] | None, last: int, fleet: str) -> str:
    """Returns the path and the query of the page, or "" if last asks for none.

    The stream goes on from the page's own cursor, so the page need not be fresh (R59).
    """
    is_count = type(last) is int and 0 <= last <= _MAX_LAST
    require(is_count, f"last must be a whole number from 0 to {_MAX_LAST}")
    if last == 0 and not fleet:
        return ""
    members = dict(filter or {})
    session = members.get("session")
    if isinstance(session, (list, tuple)) and len(session) == 1:
        session = session[0]
    is_name = isinstance(session, str) and session != ""
    option = "last" if last else "fleet"
    require(is_name, f"{option} needs a filter that names one session")
    if last == 0:
        return ""
    query = {"filter": encode(members), "session": session, "last": last}
    if fleet:
        query["fleet"] = fleet
    return "/sessions/events?" + urlencode(query, errors="surrogatepass")


async def read_recent(relay: Relay, target: str) -> Recent:
    page = await await_page(relay, target, "events", _parse)
    events = [event if isinstance(event, dict) else {} for event in page["events"]]
    fleet = string(page, "fleet") or "default"
    return Recent(events, page["cursor"], fleet, bool(page.get("other_fleets")))


def _parse(text: bytes) -> Event:
    return decode(text) or _parse_apart(text)


def _parse_apart(text: bytes) -> Event:
    """Decodes each event alone, so that one too deeply nested for Python spoils no other."""
    events: list[Event] = []
    around: list[bytes] = []
    depth = 0
    at = 0
    for token in _STRING_OR_BRACKET.finditer(text):
        if token[0] in (b"{", b"["):
            depth += 1
            if depth == _EVENT_DEPTH:
                around.append(text[at : token.start()])
                at = token.start()
        elif token[0] in (b"}", b"]"):
            if depth == _EVENT_DEPTH:
                events.append(decode(text[at : token.end()]))
                at = token.end()
            depth -= 1
    page = decode(b"0".join([*around, text[at:]]))
    if "events" in page:
        page["events"] = events
    return page
