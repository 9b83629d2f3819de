"""Publishes one session. Usage: python3 adapter.py SESSION"""

import itertools
import json
import os
import random
import sys
import time
import uuid
from datetime import datetime, timezone
from urllib.error import HTTPError
from urllib.request import Request, urlopen

RELAY = os.environ.get("SLUICE_URL", "http://127.0.0.1:8787")
HEADERS = {"AEP-Version": "0.1", "Content-Type": "application/x-ndjson"}
if token := os.environ.get("AEP_TOKEN"):
    HEADERS["Authorization"] = f"Bearer {token}"

session = sys.argv[1]
epoch = time.time_ns() // 1_000_000  # higher at every start, so seq can restart at 0
seq = itertools.count()


def event(event_type: str, **fields: object) -> dict[str, object]:
    """Returns the session's next event."""
    return {
        "aep": "0.1",
        "id": str(uuid.uuid4()),
        "type": event_type,
        "time": datetime.now(timezone.utc).isoformat(),
        "source": "urn:example:coder",
        "agent": "coder",
        "session": session,
        "epoch": epoch,
        "seq": next(seq),
        **fields,
    }


def publish(*events: dict[str, object]) -> None:
    """Sends one batch. A retry sends the same bytes, so it is safe."""
    body = "\n".join(json.dumps(e) for e in events).encode()
    for attempt in range(8):
        delay = random.uniform(0.25, 0.5) * 2**attempt
        try:
            with urlopen(Request(f"{RELAY}/events", body, HEADERS), timeout=10):
                return
        except OSError as error:
            if isinstance(error, HTTPError):
                if error.code < 500 and error.code not in (408, 429):
                    sys.exit(f"refused: {error.code} {error.read().decode()}")
                delay += int(error.headers.get("Retry-After", 0))
            print(f"retrying: {error}", file=sys.stderr)
        time.sleep(delay)
    sys.exit("the relay is unavailable")


tool = {"name": "search", "call_id": "c1"}
publish(event("session.started"), event("run.started", run="r1"))
call = event("tool.requested", run="r1", data={"tool": tool})
publish(call)
# The agent does its work here.
publish(event("tool.completed", run="r1", cause=call["id"], data={"tool": tool}))
publish(event("run.finished", run="r1"), event("session.ended"))
print(f"published {session}")
