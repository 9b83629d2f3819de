"""Tokens and cost, under the names that the relay counts (R5101, R5102). No I/O."""

import re
from collections.abc import Mapping

from ._errors import require
from ._events import RUN_ENDS, Event
from ._form import MAX_EXACT, is_number

USAGE = "x.sluice.usage.reported"
COUNTED_TYPES = frozenset({USAGE, "run.started", "tool.completed", *RUN_ENDS})  # R1106

_INPUT = "gen_ai.usage.input_tokens"
_OUTPUT = "gen_ai.usage.output_tokens"
_IGNORED = (
    "inputTokens",
    "input_tokens",
    "outputTokens",
    "output_tokens",
    "tokens",
    "usage",
)
_MAX_CURRENCY_BYTES = 16
_DECIMAL = re.compile(r"\+?([0-9]+(\.[0-9]*)?|\.[0-9]+)([eE][+-]?[0-9]+)?")


def usage_data(
    model: str | None,
    input_tokens: int | None,
    output_tokens: int | None,
    cost: float | None,
    currency: str | None,
    unknown: Mapping[str, object],
) -> Event:
    """Checks the arguments of Run.usage, and returns the data of its event."""
    if unknown:
        known = "model, input_tokens, output_tokens, cost and currency"
        require(False, f"usage takes {known}, but not {', '.join(unknown)}")
    data: Event = {}
    if model is not None:
        require(isinstance(model, str), "model must be a string")
        data["gen_ai.request.model"] = model
    for name, count in (_INPUT, input_tokens), (_OUTPUT, output_tokens):
        if count is not None:
            require(_is_count(count), "a count of tokens must be an integer from 0")
            data[name] = int(count)
    if cost is not None:
        require(is_number(cost) and cost >= 0, "cost must be a number from 0")
        require(_is_currency(currency), 'a cost needs a currency, such as "USD"')
        data["cost"] = {"total": cost, "currency": currency}
    return data


def uncounted(type: str, data: Event) -> str:
    """Returns a warning if the relay would miss usage in an event, or else ""."""
    ignored = [name for name in _IGNORED if data.get(name) is not None]
    has_cost = _is_cost(data.get("cost"))
    if data.get("cost") is not None and not has_cost:
        ignored.append("cost")
    if ignored:
        what = ", ".join(ignored)
    elif (
        type != USAGE
        or has_cost
        or _is_count(data.get(_INPUT))
        or _is_count(data.get(_OUTPUT))
    ):
        return ""
    else:
        what = "anything"
    return (
        f"the relay does not count {what} in {type}: call run.usage, "
        f"or send {_INPUT}, {_OUTPUT}, and a cost with a total and a currency"
    )


def _is_count(value: object) -> bool:
    return is_number(value) and 0 <= value <= MAX_EXACT and value == int(value)


def _is_currency(value: object) -> bool:
    if not isinstance(value, str):
        return False
    return 0 < len(value.encode(errors="surrogatepass")) <= _MAX_CURRENCY_BYTES


def _is_cost(cost: object) -> bool:
    if not isinstance(cost, dict) or not _is_currency(cost.get("currency")):
        return False
    total = cost.get("total")
    if isinstance(total, str) and _DECIMAL.fullmatch(total):
        total = float(total)
    return is_number(total) and total >= 0
