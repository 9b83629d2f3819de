"""Prints a relay's replay, read over TLS in the way that the first argument names."""

import socket
import ssl
import sys
import urllib.request

check, addr, ca_file, token = sys.argv[1:]
host, port = addr.split(":")
target = f"/stream?from=all&live=0&access_token={token}"
request = f"GET {target} HTTP/1.0\r\nHost: {addr}\r\n\r\n".encode()
context = ssl.create_default_context(cafile=ca_file)
context.options &= ~ssl.OP_IGNORE_UNEXPECTED_EOF  # a missing close_notify is an error


def connect() -> socket.socket:
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    s.connect((host, int(port)))
    return s


def read_all(s: socket.socket) -> bytes:
    return b"".join(iter(lambda: s.recv(65536), b""))


def with_urllib() -> bytes:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    return opener.open(f"https://{addr}{target}").read()


def small_window() -> bytes:
    s = context.wrap_socket(connect(), server_hostname=host, suppress_ragged_eofs=False)
    s.sendall(request)
    return read_all(s)


def half_close() -> bytes:
    """The ClientHello goes byte by byte. Finished, the request, close_notify and the FIN leave together."""
    s, incoming, outgoing = connect(), ssl.MemoryBIO(), ssl.MemoryBIO()
    t = context.wrap_bio(incoming, outgoing, server_hostname=host)
    while True:
        try:
            t.do_handshake()
            break
        except ssl.SSLWantReadError:
            for byte in outgoing.read():
                s.send(bytes([byte]))
            incoming.write(s.recv(65536))
    t.write(request)
    try:
        t.unwrap()
    except ssl.SSLWantReadError:
        pass  # it would wait for the relay's close_notify
    s.sendall(outgoing.read())
    s.shutdown(socket.SHUT_WR)
    incoming.write(read_all(s))
    got = b""
    try:
        while piece := t.read(65536):
            got += piece
    except ssl.SSLZeroReturnError:
        pass  # close_notify
    return got


sys.stdout.buffer.write({"urllib": with_urllib, "small_window": small_window, "half_close": half_close}[check]())
