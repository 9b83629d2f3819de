"""Publishes one session. Usage: python3 adapter.py SESSION"""

import sys

from sluice_client.blocking import connect

with connect(agent="coder") as sluice:  # its end waits until the relay has every event
    session = sluice.session(sys.argv[1])
    call = {"tool": {"name": "search", "call_id": "c1"}}
    session.emit("session.started")
    session.emit("run.started", run="r1")
    cause = session.emit("tool.requested", call, run="r1", capture="metadata")
    # The agent does its work here.
    session.emit("tool.completed", call, run="r1", cause=cause, capture="metadata")
    session.emit("run.finished", run="r1")
    session.emit("session.ended")
print(f"published {session.name}")
