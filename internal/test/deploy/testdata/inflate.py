"""Does what inflate.mjs does, with the packages requests and websockets."""

import asyncio
import json
import sys
from importlib import import_module


def show(text: str) -> None:
    print(json.dumps(text), flush=True)


async def follow_socket(url: str) -> None:
    hello = {"type": "hello", "versions": ["0.1"], "role": "consumer"}
    async with import_module("websockets").connect(url, ping_interval=None) as socket:
        assert getattr(socket, "protocol", socket).extensions
        await socket.send(json.dumps(hello))
        await socket.send(json.dumps({"type": "subscribe", "id": "s", "from": "all"}))
        async for text in socket:
            show(text)


def follow_stream(url: str) -> None:
    response = import_module("requests").get(url, stream=True)
    assert response.headers["Content-Encoding"] == "gzip"
    for line in response.iter_lines():
        if line.startswith(b"data: "):
            show(line[6:].decode())


if sys.argv[1].startswith("ws"):
    asyncio.run(follow_socket(sys.argv[1]))
else:
    follow_stream(sys.argv[1])
show("end")
