"""Puts streamed texts together again (R3404). No I/O."""

from collections import OrderedDict
from dataclasses import dataclass, replace

from ._events import DELTA, REPLIED, Event, child, string
from ._follow import Item

_MAX_REPLIES = 10_000
_MAX_LENGTH = 16 << 20  # of one text; further pieces count as missing
_MAX_TOTAL_LENGTH = 64 << 20  # of all texts and names


@dataclass(frozen=True)
class Reply:
    """A message so far. added is what the last item has appended to text.

    gap says that something may be missing after text, done that the whole text has
    come, and aborted that its writer has stopped early.
    """

    id: str
    session: str
    run: str
    text: str = ""
    added: str = ""
    done: bool = False
    aborted: bool = False
    gap: bool = False


@dataclass(slots=True)
class _Reading:
    reply: Reply
    next: int = 0  # the index of the piece that continues the text
    half: str = ""  # of a surrogate pair, with which the last piece has ended

    def length(self) -> int:
        reply = self.reply
        return sum(map(len, (reply.id, reply.session, reply.run, reply.text)))

    def add_piece(self, data: Event) -> list[Reply]:
        index, text = data.get("index"), data.get("text")
        if isinstance(index, int) and index < self.next:
            return []
        known = self.reply.text
        if index != self.next or not isinstance(text, str) or len(known) >= _MAX_LENGTH:
            return self.mark_gap()
        self.next += 1
        text = self.half + text
        self.half = text[-1] if "\ud800" <= text[-1:] <= "\udbff" else ""
        text = _well_formed(text.removesuffix(self.half))
        self.reply = replace(self.reply, text=known + text, gap=False)
        return [replace(self.reply, added=text)]

    def add_whole(self, data: Event) -> list[Reply]:
        known, text = self.reply.text, _well_formed(string(data, "text"))
        continues = isinstance(data.get("text"), str) and text.startswith(known)
        is_whole = continues and data.get("incomplete") is not True
        has_all_pieces = 0 < self.next == data.get("pieces")
        self.reply = replace(
            self.reply,
            text="",  # the rest stays, to drop repeats
            done=True,
            aborted=data.get("aborted") is True,
            gap=not is_whole and not has_all_pieces,
        )
        added = text[len(known) :] if continues else ""
        return [replace(self.reply, text=known + added, added=added)]

    def mark_gap(self) -> list[Reply]:
        if self.reply.done or self.reply.gap:
            return []
        self.reply = replace(self.reply, gap=True)
        return [self.reply]


def _well_formed(text: str) -> str:
    """Joins the halves of surrogate pairs. A half alone becomes U+FFFD."""
    return text.encode("utf-16-le", "surrogatepass").decode("utf-16-le", "replace")


class Replies:
    """Turns the items of follow into texts, which only grow at their end.

    After a missing piece, a text stands still until the whole text comes. It remembers
    the 10,000 most recent replies, or fewer if they are very long.
    """

    def __init__(self) -> None:
        self._readings: OrderedDict[tuple[str, str, str], _Reading] = OrderedDict()
        self._length = 0

    def add(self, item: Item) -> list[Reply]:
        """Takes any item, and returns the replies that it has changed."""
        event = item.event
        if event is None:
            return [r for each in self._readings.values() for r in each.mark_gap()]
        is_piece = event.get("type") == DELTA and string(event, "subject")
        if not is_piece and event.get("type") != REPLIED:
            return []
        reading = self._find(event, item.fleet or "")
        if reading.reply.done:
            return []
        before, data = reading.length(), child(event, "data")
        changed = reading.add_piece(data) if is_piece else reading.add_whole(data)
        self._length += reading.length() - before
        while len(self._readings) > _MAX_REPLIES or self._length > _MAX_TOTAL_LENGTH:
            _, oldest = self._readings.popitem(last=False)
            self._length -= oldest.length()
        return changed

    def _find(self, event: Event, fleet: str) -> _Reading:
        id = string(event, "subject") or string(event, "id")
        session = string(event, "session")
        key = fleet, session, id
        if key not in self._readings:
            self._readings[key] = _Reading(Reply(id, session, string(event, "run")))
            self._length += self._readings[key].length()
        self._readings.move_to_end(key)
        return self._readings[key]
