"""Events as JSON: writing, reading and digests. No I/O."""

import hashlib
import json
import math
import os
import re
import socket
from collections.abc import Mapping
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from typing import Any
from urllib.parse import quote

from ._errors import SluiceError, require

Event = dict[str, Any]

RESPOND = "control.attention.respond"
CANCEL = "control.cancel"
DELTA = "x.sluice.message.delta"
REPLIED = "x.sluice.message.replied"
RUN_ENDS = ("run.finished", "run.failed", "run.cancelled")
OWN_MEMBERS = re.compile("aep|id|type|time|source|agent|session|epoch|seq|data")
HOST = socket.gethostname() or "localhost"

_COMMAND = re.compile(
    r"control\.(attention\.respond|cancel|pause|resume)|x\.[^.]+\.control\..+"
)
_ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))


def is_command(type: object) -> bool:
    return isinstance(type, str) and _COMMAND.fullmatch(type) is not None


def new_id() -> str:
    return os.urandom(16).hex()


def timestamp(ahead: float = 0, precision: str = "milliseconds") -> str:
    moment = datetime.now(timezone.utc) + timedelta(seconds=ahead)
    return moment.isoformat(timespec=precision).replace("+00:00", "Z")


def source_of(agent: str, session: str = "") -> str:
    parts = [HOST, "agent", agent, *(["session", session] if session else [])]
    return "aep://" + "/".join(quote(part, "", errors="replace") for part in parts)


def new_event(
    origin: Event,
    type: str,
    data: Mapping[str, Any] | None,
    attributes: Mapping[str, Any],
) -> Event:
    """Returns an event without seq. origin has its source, agent and session."""
    for name in attributes:
        require(not OWN_MEMBERS.fullmatch(name), f"the client sets {name} itself")
    event = {"aep": "0.1", "id": new_id(), "type": type, "time": timestamp()}
    if data is None:
        return {**event, **origin, **attributes}
    require(isinstance(data, Mapping), "data must be a mapping")
    return {**event, **origin, "capture": "full", **attributes, "data": dict(data)}


def encode(value: object) -> bytes:
    """Returns JSON in UTF-8. A lone surrogate becomes an escape."""
    try:
        return _ENCODER.encode(value).encode(errors="backslashreplace")
    except (TypeError, ValueError, RecursionError) as error:
        raise SluiceError("usage", f"cannot be written as JSON: {error}") from None


def _integer(digits: str) -> float:
    """Returns a float for what int refuses as too long."""
    return int(digits) if len(digits) < 640 else float(digits)


_DECODER = json.JSONDecoder(parse_int=_integer)  # json.loads builds one for each call


def decode(text: str | bytes) -> Event:
    """Returns the JSON object in a text, or an empty one if there is none."""
    try:
        if not isinstance(text, str):
            text = text.decode(errors="surrogatepass").removeprefix("\ufeff")
        value = _DECODER.decode(text)
    except (ValueError, RecursionError):
        return {}
    return value if isinstance(value, dict) else {}


def child(parent: Mapping[str, Any], name: str) -> Event:
    """Returns a member that is an object, or else an empty one."""
    value = parent.get(name)
    return value if isinstance(value, dict) else {}


def string(parent: Mapping[str, Any], name: str) -> str:
    """Returns a member that is a string, or else ""."""
    value = parent.get(name)
    return value if isinstance(value, str) else ""


def repeats_a_name(text: str | bytes) -> bool:
    """Reports whether readers could disagree on what a JSON text says (R2542)."""

    def check(members: list[tuple[str, object]]) -> None:
        if len(dict(members)) < len(members):
            raise ValueError

    try:
        json.loads(text, object_pairs_hook=check, parse_int=float)
    except (ValueError, RecursionError):
        return True
    return False


def identity(event: Event, scope: str = "") -> bytes:
    """Returns a key of fixed size that all copies of an event share."""
    source = string(event, "source")
    names = f"{len(scope)} {len(source)} {scope}{source}{string(event, 'id')}"
    text = names.encode(errors="surrogatepass")
    return hashlib.blake2b(text, digest_size=16).digest()


def digest(data: Mapping[str, Any]) -> str:
    """Returns the SHA-256 of a question's data in the form of RFC 8785 (R1730)."""
    try:
        return hashlib.sha256(_canonical(data)).hexdigest()
    except RecursionError:
        raise SluiceError("usage", "the question is nested too deeply") from None


def _canonical(value: object) -> bytes:
    if isinstance(value, Mapping):
        names = sorted(value, key=lambda n: n.encode("utf-16-be", "surrogatepass"))
        members = (encode(name) + b":" + _canonical(value[name]) for name in names)
        return b"{%s}" % b",".join(members)
    if isinstance(value, list):
        return b"[%s]" % b",".join(map(_canonical, value))
    if isinstance(value, (int, float)) and not isinstance(value, bool):
        return _ecma_number(float(Decimal(value))).encode()
    return encode(value)


def _ecma_number(number: float) -> str:
    """Spells a number as JSON.stringify does. repr has the same digits."""
    if not math.isfinite(number):
        return "null"
    if number == 0:
        return "0"
    if 1e-6 <= abs(number) < 1e21:
        return format(Decimal(repr(number)), "f").removesuffix(".0")
    return repr(number).replace("e-0", "e-")
