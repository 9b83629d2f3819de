"""Asks for permission and waits for a command. Usage: python3 agent.py SESSION"""

import asyncio
import itertools
import json
import os
import random
import sys
import time
import uuid
from collections import deque
from datetime import datetime, timezone
from typing import Any
from urllib.parse import quote

import websockets

RELAY = os.environ.get("SLUICE_URL", "http://127.0.0.1:8787").replace("http", "ws", 1)
URL = f"{RELAY}/socket?access_token={quote(os.environ['AEP_TOKEN'])}"
ACCEPTS = ["control.attention.respond", "control.cancel"]
OPTIONS = [{"id": "allow", "label": "Allow"}, {"id": "deny", "label": "Deny"}]
HELLO = {
    "type": "hello",
    "versions": ["0.1"],
    "role": "emitter",
    "identity": {"agent": "deployer"},
    "capabilities": {"control": {"accepts": ACCEPTS}},
}


class Agent:
    """One session, which outlives its connections."""

    def __init__(self, session: str) -> None:
        self.scope = {"session": session, "epoch": time.time_ns() // 1_000_000}
        self.seq = itertools.count()
        # Recent events. An acknowledgement has its command's key.
        self.recent: deque[tuple[str, object]] = deque(maxlen=1000)
        self.waiting = True
        self.question = str(uuid.uuid4())
        data = {"kind": "permission", "prompt": "Deploy?", "options": OPTIONS}
        self.event("session.started")
        self.event("run.started", run="r1")
        self.event(
            "attention.requested", id=self.question, severity="notice", data=data
        )

    def event(self, event_type: str, key: object = None, **fields: object) -> str:
        """Records the session's next event and returns its text."""
        envelope = {
            "aep": "0.1",
            "id": str(uuid.uuid4()),
            "type": event_type,
            "time": datetime.now(timezone.utc).isoformat(),
            "source": "urn:example:deployer",
            "agent": "deployer",
            "seq": next(self.seq),
        }
        text = json.dumps({**envelope, **self.scope, **fields})
        self.recent.append((text, key))
        return text

    def handle(self, command: dict[str, Any]) -> list[str]:
        """Acts on a command and returns the events to send."""
        cause, data = command["id"], command.get("data", {})
        key = (command["source"], cause)
        if acknowledgement := [text for text, k in self.recent if k == key]:
            return acknowledgement  # a retry: do not act again
        cancel = command["type"] == "control.cancel"
        answer = data.get("answer")
        option = answer.get("option") if isinstance(answer, dict) else None
        offered = any(o["id"] == option for o in OPTIONS)
        answers = command.get("subject") == self.question and offered
        if not self.waiting or not (cancel or answers):
            reason = {"reason": "invalid"}
            return [self.event("control.rejected", key, cause=cause, data=reason)]
        self.waiting = False
        out = [self.event("control.accepted", key, cause=cause)]
        link = {"cause": cause, "subject": self.question}
        if not cancel:
            out += [self.event("attention.answered", capture="full", data=data, **link)]
        resolution = {"resolution": "dismissed" if cancel else "answered"}
        out += [self.event("attention.resolved", data=resolution, **link)]
        end = "run.cancelled" if cancel else "run.finished"
        return [*out, self.event(end, cause=cause, run="r1")]


async def serve(agent: Agent) -> None:
    """Runs one connection until it ends."""
    async with websockets.connect(URL) as socket:
        await socket.send(json.dumps(HELLO))
        for text, _ in agent.recent:
            await socket.send(text)  # also claims the session
        await socket.send('{"type":"ping"}')
        async for received in socket:
            message = json.loads(received)
            if message["type"] == "pong":
                print("ready for commands", flush=True)
            elif message["type"] == "error":
                print(f"refused: {message}", file=sys.stderr)
            elif message["type"] in ACCEPTS:
                for text in agent.handle(message):
                    await socket.send(text)


deployer = Agent(sys.argv[1])
while True:
    try:
        asyncio.run(serve(deployer))
    except (OSError, asyncio.TimeoutError, websockets.WebSocketException) as error:
        print(f"disconnected: {error}", file=sys.stderr)
    time.sleep(random.uniform(0.5, 1.5))
