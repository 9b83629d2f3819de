"""Which failures of a connection pass, and when to try again (R2757)."""

import asyncio

from ._errors import SluiceError, describe
from ._relay import Relay, StatusError
from ._waiting import Backoff


class Attempts:
    """Paces the connections of one purpose, and reports each outage once."""

    def __init__(self, relay: Relay) -> None:
        self.has_worked = False
        self._relay = relay
        self._backoff = Backoff()
        self._rejections = 0  # of the token, in a row
        self._cause = ""  # of the last failure, "" while all is well

    def succeeded(self) -> None:
        self.has_worked = True
        self._backoff.reset()
        self._rejections = 0
        self._cause = ""

    def unreachable(self) -> SluiceError:
        cause = self._cause or "it does not answer"
        message = f"cannot reach the relay at {self._relay.access.url}: {cause}"
        return SluiceError("unreachable", message)

    async def failed(self, error: Exception) -> None:
        """Waits for the next attempt, or raises SluiceError if none could succeed."""
        self._relay.require_open()
        if isinstance(error, SluiceError):
            raise error
        if isinstance(error, StatusError):
            self._judge(error)
        is_new = not self._cause
        self._cause = describe(error)
        if is_new:
            self._relay.report(self.unreachable())
        await self._relay.within(60, asyncio.sleep(self._backoff.next()))

    def _judge(self, error: StatusError) -> None:
        status = error.status
        if 300 <= status < 400:
            message = (
                f"{self._relay.access.url} redirects to {error.target!r} ({status})"
            )
            raise SluiceError("unreachable", f"{message}: use the relay's own address")
        if status == 401 and self._relay.access.renews:
            self._rejections += error.code != "token-expired"
            if self._rejections < 3:
                return
        if status in (401, 403):
            raise SluiceError("unauthorized", str(error), error.code) from None
        # A proxy may answer 404 while the relay behind it restarts.
        passes = status in (408, 429) or (status == 404 and self.has_worked)
        if status < 500 and not passes:
            raise SluiceError("refused", str(error), error.code) from None
