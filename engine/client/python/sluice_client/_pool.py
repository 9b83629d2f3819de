"""Keeps HTTP connections for the next request."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial

Stream = tuple[asyncio.StreamReader, asyncio.StreamWriter]

_IDLE_SECONDS = 4  # less than relays and proxies allow
_MAX_IDLE = 256  # on each loop


class Pool:
    """The idle connections of each event loop, which only that loop touches.

    A task holds each one, so that it closes with its loop or its client.
    """

    def __init__(
        self, start: Callable[[Awaitable[None]], asyncio.Future[None]]
    ) -> None:
        self._start = start
        self._idle: dict[asyncio.AbstractEventLoop, dict[asyncio.Future[None], Stream]]
        self._idle = {}

    def take(self) -> Stream | None:
        """Returns the open connection that was used last, if there is one."""
        idle = self._idle.get(asyncio.get_running_loop(), {})
        while idle:
            holder, (reader, writer) = idle.popitem()
            holder.cancel()
            if not reader.at_eof() and not writer.is_closing():
                return reader, writer
            writer.transport.abort()
        return None

    def put(self, stream: Stream) -> None:
        loop = asyncio.get_running_loop()
        idle = self._idle.setdefault(loop, {})
        if len(idle) >= _MAX_IDLE:
            stream[1].transport.abort()
            return
        holder = self._start(asyncio.sleep(_IDLE_SECONDS))
        idle[holder] = stream
        holder.add_done_callback(partial(self._drop, loop))

    def _drop(
        self, loop: asyncio.AbstractEventLoop, holder: asyncio.Future[None]
    ) -> None:
        idle = self._idle.get(loop, {})
        if stream := idle.pop(holder, None):
            stream[1].transport.abort()
        if not idle:
            self._idle.pop(loop, None)
