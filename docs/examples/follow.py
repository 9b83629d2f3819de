"""Follows one session over SSE. Usage: python3 follow.py SESSION"""

import json
import os
import random
import sys
import time
from http.client import HTTPException
from urllib.error import HTTPError
from urllib.parse import urlencode
from urllib.request import Request, urlopen

RELAY = os.environ.get("SLUICE_URL", "http://127.0.0.1:8787")
TOKEN = os.environ.get("AEP_TOKEN")
HEADERS = {"Authorization": f"Bearer {TOKEN}"} if TOKEN else {}

session = sys.argv[1]
last = (0, -1)  # epoch and seq; -1 asks for everything held

while True:
    query = {
        "filter": json.dumps({"session": session}),
        "from": json.dumps([{"session": session, "epoch": last[0], "seq": last[1]}]),
        "notices": "1",
    }
    request = Request(f"{RELAY}/stream?{urlencode(query)}", headers=HEADERS)
    try:
        with urlopen(request, timeout=60) as stream:  # the relay pings every 25 s
            for line in stream:
                if not (line.startswith(b"data: ") and line.endswith(b"\n")):
                    continue
                event = json.loads(line[6:])
                if event["type"] == "shed":
                    break  # resume to get the dropped events
                if event["type"] == "replay-exhausted":
                    print("possible gap before", event["earliest"], file=sys.stderr)
                position = (event.get("epoch", 0), event.get("seq"))
                if "seq" in event and position > last:  # skip repeats
                    print(event["seq"], event["type"], flush=True)
                    last = position
    except HTTPError as error:
        if error.code < 500 and error.code != 429:
            sys.exit(f"refused: {error.code} {error.read().decode()}")
    except (OSError, HTTPException) as error:
        print(f"disconnected: {error}", file=sys.stderr)
    time.sleep(random.uniform(0.5, 1.5))
