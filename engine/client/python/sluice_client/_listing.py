"""Reads the relay's list of sessions, page by page (R3405)."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime, timezone
from typing import Any
from urllib.parse import urlencode

from ._attempts import Attempts
from ._errors import SluiceError, require
from ._events import Event, decode, encode, string
from ._http import StatusError
from ._relay import MAX_MESSAGE_BYTES, Relay
from ._waiting import Progress

_MAX_PAGES = 10  # each has up to 1,000 sessions and 8 MiB (R60)
_MAX_PAGE_BYTES = MAX_MESSAGE_BYTES + (1 << 20)  # room around the largest event


@dataclass(frozen=True)
class SessionList:
    """Sessions as in GET /sessions, the most recently written first.

    Following from cursor misses nothing. incomplete says that the relay has forgotten
    sessions or is behind, or that there are too many.
    """

    sessions: list[dict[str, Any]]
    cursor: str
    incomplete: bool


async def list_sessions(
    relay: Relay, filter: Mapping[str, Any] | None, since: datetime | None
) -> SessionList:
    # Only a list with since has pages and a cursor.
    query: dict[str, str | bytes] = {"since": "1970-01-01T00:00:00Z"}
    if since is not None:
        require(isinstance(since, datetime), "since must be a datetime")
        query["since"] = since.astimezone(timezone.utc).isoformat()
    if filter is not None:
        require(isinstance(filter, Mapping), "the filter must be a mapping")
        query["filter"] = encode(dict(filter))
    sessions: list[Event] = []
    incomplete = False
    for _ in range(_MAX_PAGES):
        page = await await_page(relay, "/sessions?" + urlencode(query), "sessions")
        sessions += page["sessions"]
        incomplete = incomplete or page.get("incomplete") is True or "outdated" in page
        query["page"] = string(page, "next")
        if not query["page"]:
            return SessionList(sessions, page["cursor"], incomplete)
    return SessionList(sessions, page["cursor"], incomplete=True)


async def await_page(
    relay: Relay,
    target: str,
    listed: str,
    parse: Callable[[bytes], Event] = decode,
    is_whole: Callable[[Event], bool] = lambda page: bool(string(page, "cursor")),
) -> Event:
    """Returns a whole answer with a list in the member listed."""
    attempts = Attempts(relay)
    progress = Progress()
    reading = _read_page(relay, attempts, progress, target, listed, parse, is_whole)
    try:
        return await relay.within(relay.timeout, reading, progress)
    except TimeoutError:
        raise attempts.error() from None


async def _read_page(
    relay: Relay,
    attempts: Attempts,
    progress: Progress,
    target: str,
    listed: str,
    parse: Callable[[bytes], Event],
    is_whole: Callable[[Event], bool],
) -> Event:
    while True:
        try:
            async with relay.get(target, "application/json") as body:
                page = parse(await body.read_all(_MAX_PAGE_BYTES, progress))
            if not isinstance(page.get(listed), list) or not is_whole(page):
                raise ConnectionError(f"its answer is not a list of {listed}")
        except StatusError as error:
            if error.status == 400 and not attempts.is_outage(error):
                raise SluiceError("refused", str(error), "invalid-filter") from None
            await attempts.failed(error)
        except Exception as error:
            await attempts.failed(error)
        else:
            relay.has_worked = True
            return page
