"""The one error that callers see."""

from collections.abc import Callable


class SluiceError(Exception):
    """A failure of the client, the relay or the other party.

    kind is usage, unauthorized, unreachable, full, refused, rejected, unanswered,
    timeout or cancelled. reason is the relay's or the agent's code, or "".
    """

    def __init__(self, kind: str, message: str, reason: str = "") -> None:
        super().__init__(kind, message, reason)
        self.kind = kind
        self.reason = reason

    def __str__(self) -> str:
        # Others wrote part of the message, and it may end up in a terminal.
        return "".join(c if c.isprintable() else ascii(c)[1:-1] for c in self.args[1])


Report = Callable[[SluiceError], None]


def require(condition: object, message: str) -> None:
    """Raises a usage error unless the condition holds."""
    if not condition:
        raise SluiceError("usage", message)


def describe(error: BaseException) -> str:
    return str(error) or type(error).__name__
