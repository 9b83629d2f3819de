"""A WebSocket as bytes, which may advance while no whole message does."""

import socket
import sys
import time
from collections.abc import Sequence
from contextlib import suppress

from websockets.asyncio.client import ClientConnection
from websockets.frames import DATA_OPCODES, Frame
from websockets.protocol import Event, State

if sys.platform == "linux":
    import fcntl
    import termios

_MAX_CONTROL_FRAME_BYTES = 127  # from a server (RFC 6455, section 5.5)
_SO_NWRITE = 0x1024  # getsockopt(2) of macOS


class Wire(ClientConnection):
    """A connection that knows when it last received data, and what is unsent."""

    heard_at = 0.0
    _partial_bytes = 0  # received since the read that completed the last frame

    def data_received(self, data: bytes) -> None:
        self._partial_bytes += len(data)
        super().data_received(data)
        if self._partial_bytes > _MAX_CONTROL_FRAME_BYTES:  # so it is a data frame
            self.heard_at = time.monotonic()

    def process_event(self, event: Event) -> None:
        self._partial_bytes = 0
        # A gateway's own pings say nothing about the relay, however many arrive.
        if isinstance(event, Frame) and event.opcode in DATA_OPCODES:
            self.heard_at = time.monotonic()
        super().process_event(event)

    def write_all(self, texts: Sequence[bytes]) -> None:
        """Sends text messages with one write, unless the connection is closing."""
        if texts and self._is_open():
            for text in texts:
                self.protocol.send_text(text)
            self.transport.write(b"".join(self.protocol.data_to_send()))

    async def send_all(self, texts: Sequence[bytes]) -> None:
        """Sends text messages with at most two writes."""
        if self._is_open() and self.transport.get_write_buffer_size() == 0:
            self.write_all(texts)  # send costs more, and the next call waits for room
            return
        self.write_all(texts[:-1])
        await self.send(texts[-1], text=True)  # waits for room, and reports a close

    def _is_open(self) -> bool:
        # After a failed write, the state stays OPEN until the loop's next turn.
        return self.state is State.OPEN and not self.transport.is_closing()

    def unsent_bytes(self) -> int:
        """Returns how many written bytes the peer has not taken, as far as is known."""
        if self.transport.is_closing():
            return sys.maxsize  # the buffers are gone, but their bytes have not arrived
        unsent: int = self.transport.get_write_buffer_size()
        # TLS passes a whole message on to the transport below it, which has no public
        # name. With another event loop, only the end of a large message is seen.
        tls = getattr(self.transport, "_ssl_protocol", None)
        if below := getattr(tls, "_transport", None):
            unsent += below.get_write_buffer_size()
        with suppress(OSError, ValueError):  # the socket has just been closed
            if connection := self.transport.get_extra_info("socket"):
                unsent += _unacknowledged_bytes(connection)
        return unsent


def _unacknowledged_bytes(connection: socket.socket) -> int:
    """Asks the kernel, whose buffer can hold many seconds of a slow link."""
    count = 0
    if sys.platform == "linux":  # SIOCOUTQ in tcp(7)
        answer = fcntl.ioctl(connection.fileno(), termios.TIOCOUTQ, bytes(4))
        count = int.from_bytes(answer, sys.byteorder)
    elif sys.platform == "darwin":
        count = connection.getsockopt(socket.SOL_SOCKET, _SO_NWRITE)
    return count
