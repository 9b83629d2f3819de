"""What a question says, and which answers it takes (R2760, R2761). No I/O."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ._errors import require
from ._events import Event, child, decode, digest, encode, string, timestamp
from ._form import Field, form_data, misfit

_LEVELS = ("none", "metadata", "redacted", "full")
_MAX_OPTIONS = 16
_MAX_DIGESTS = 64
_DIGEST_MISSING = (
    "the answer has no digest of its question; answer on Sluice's board or with "
    '"sluice control respond", pass the question to a client\'s command, '
    "or ask with digest_optional"
)
_TEXT_WITHHELD = (
    "your capture ceiling hides the question's text; "
    "you need a higher ceiling, or the asker must publish at a lower capture level"
)
_ALLOW_WITH_TEXT = (
    "an Allow takes no text; allow without one, or deny and say what to change"
)

# The default of from_. It is not None, which a failed lookup of names may return.
ANYBODY: Sequence[str] = []


@dataclass(frozen=True)
class Answer:
    """A person's answer. by is the grant that the relay has named as its sender.

    allowed is true for the option "allow". values has a value for each field of an
    allowed form. What is absent is empty.
    """

    allowed: bool
    option: str
    text: str
    by: str
    values: dict[str, Any] = field(default_factory=dict, hash=False)

    def __bool__(self) -> bool:
        """Keeps "if session.ask(...)" from taking a denial for a yes."""
        return self.allowed


class Rejection(Exception):
    """Why a command gets control.rejected. cause is the attribute sluicereason."""

    def __init__(self, reason: str, detail: str, cause: str = "") -> None:
        super().__init__(detail)
        self.reason = reason
        self.cause = cause


def _are_names(names: Sequence[str]) -> bool:
    return not isinstance(names, str) and all(isinstance(n, str) and n for n in names)


class Wording:
    """What a question says, and who may answer it."""

    def __init__(
        self,
        prompt: str,
        *,
        options: Sequence[str],
        text: bool,
        fields: Sequence[Field] | None,
        labels: Mapping[str, str] | None,
        people: Sequence[str],
        addressed: bool,
        capture: str,
    ) -> None:
        require(isinstance(prompt, str) and prompt.strip(), "the prompt is empty")
        require(not (options and text), "a question takes options or text, not both")
        require(_are_names(options), "options must be a list of non-empty strings")
        require(len(set(options)) == len(options), "an option is given twice")
        require(len(options) <= _MAX_OPTIONS, f"more than {_MAX_OPTIONS} options")
        is_list = isinstance(people, Collection)  # a check would use up an iterator
        require(is_list and _are_names(people), "from_ must be a list of names")
        require(
            people or people is ANYBODY,
            "from_ is empty, so nobody could answer; omit it to let anybody answer",
        )
        require("*" not in "".join(people), "from_ takes names, not patterns")
        require(people or not addressed, "an addressed question needs names in from_")
        require(capture in _LEVELS[1:], "capture must be metadata, redacted or full")
        self.capture = capture
        self.people = tuple(people)
        self.addressed = addressed
        self.kind = "input" if options or text else "permission"
        self.labels = {option: option for option in options}
        if self.kind == "permission":
            self.labels = {"allow": "Allow", "deny": "Deny"}
        if labels is not None:
            self._relabel(labels)
        form: Event = {}
        if fields is not None:
            require(self.kind != "input", "fields exclude options and text")
            self.kind = "form"
            form = form_data(fields)
        self.fields = tuple(fields or ())

        self.data: Event = {"kind": self.kind, "prompt": prompt, **form}
        if named := self.labels.items():
            self.data["options"] = [{"id": id, "label": label} for id, label in named]

    def _relabel(self, labels: Mapping[str, str]) -> None:
        require(isinstance(labels, Mapping), "labels must be a mapping")
        for id, label in labels.items():
            require(id in self.labels, f"labels names {id!r}, which is no option")
            is_text = isinstance(label, str) and label
            require(is_text, f"the label of {id} must be a non-empty string")
            self.labels[id] = label

    def answer_of(
        self, option: str, text: str, values: Event, by: str
    ) -> Answer | None:
        """Returns a valid answer, or None for a denial that was not offered.

        Raises Rejection if it allows a form with values that do not fit.
        """
        # In a conflict, readers offer nothing but "deny" (R2506).
        if option == "deny" and option not in self.labels:
            return None
        if option != "allow" or not self.fields:
            return Answer(option == "allow", option, text, by)
        if problem := misfit(self.fields, values):
            raise Rejection("invalid", problem)
        return Answer(True, option, text, by, values)


class Question:
    """A question that the client publishes itself, and whose answers it checks."""

    def __init__(self, wording: Wording, digest_optional: bool, timeout: float) -> None:
        require(isinstance(digest_optional, bool), "digest_optional must be a bool")
        require(0 < timeout < 1e9, "timeout must be a positive, finite time")
        self.capture = wording.capture
        self._wording = wording
        self._people = wording.people
        self._labels = wording.labels
        self._digest_optional = digest_optional
        self.data = dict(wording.data)
        if wording.addressed:
            self.data["for"] = list(wording.people)
        self.data["respond_via"] = ["control"]
        self.data["expires_at"] = timestamp(timeout + 1, "seconds")  # not too early
        self._digest = digest(decode(encode(self.data)))

    def check_sender(self, by: str) -> None:
        if self._people and by not in self._people:
            detail = f"the question is only for {' or '.join(self._people)}"
            raise Rejection("unauthorized", detail, "not-asked")

    def answer_in(self, command: Event, by: str) -> Answer | None:
        """Returns the answer, or None for a denial that was not offered.

        Raises Rejection if the command is not a valid answer to this very text.
        """
        data = child(command, "data")
        answer = child(data, "answer")
        _check_spelling(command, "data")
        _check_spelling(data, "answer", "sluicedigests", "sluiceceiling")
        _check_spelling(answer, "option", "text", "values")
        if not all(isinstance(answer.get(n, ""), str) for n in ("option", "text")):
            raise Rejection("invalid", "option and text must be strings")
        option = string(answer, "option")
        text = string(answer, "text").strip()
        has_values = answer.get("values") not in (None, {})
        # A forged text must not keep a person from refusing (R2541).
        if option != "deny" or has_values:
            self._check_digests(data)
        if has_values and not self._wording.fields:
            raise Rejection("invalid", "the question is not a form")
        if has_values:
            option = option or "allow"
            if option != "allow":
                raise Rejection("invalid", "only an Allow takes values")

        if not option:
            option, text = self._option_for(text)
        # The text may be a condition, which nothing would enforce (R4965).
        if option == "allow" and text:
            raise Rejection("invalid", _ALLOW_WITH_TEXT)
        takes_text = not self._labels
        if option in (*self._labels, "deny") or (takes_text and text and not option):
            return self._wording.answer_of(option, text, child(answer, "values"), by)
        wanted = "text" if takes_text else "one of the question's options"
        raise Rejection("invalid", f"answer with {wanted}")

    def _option_for(self, text: str) -> tuple[str, str]:
        """Returns the option that a text stands for, and the text that remains."""
        if text in self._labels:
            return text, ""
        for option in self._labels or ["deny"]:
            if option.lower() == text.lower():
                return option, ""
        return ("deny" if text and self._wording.kind != "input" else ""), text

    def _check_digests(self, data: Event) -> None:
        ceiling = data.get("sluiceceiling", "full")
        if ceiling not in _LEVELS:
            raise Rejection("invalid", "data.sluiceceiling is not a capture level")
        digests = data.get("sluicedigests", [])
        is_list = isinstance(digests, list) and 0 < len(digests) <= _MAX_DIGESTS
        if is_list and all(given == self._digest for given in digests):
            return
        # For a reader who was not sent the text, another digest is no forgery (R2540).
        if _LEVELS.index(ceiling) < _LEVELS.index(self.capture):
            raise Rejection("invalid", _TEXT_WITHHELD, "text-withheld")
        if "sluicedigests" in data:
            detail = "the answer is for another text than the question's"
            raise Rejection("invalid", detail, "question-differs")
        if not self._digest_optional:
            raise Rejection("invalid", _DIGEST_MISSING, "digest-missing")


def _check_spelling(members: Event, *known: str) -> None:
    names = [name.casefold() for name in members]
    for name in known:
        if names.count(name) > 1:
            raise Rejection("invalid", f"{name} is given in two spellings")
