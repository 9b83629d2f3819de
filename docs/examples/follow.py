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
cursor = "start"  # everything held; "now" asks for new events only
seen: dict[tuple[str, str], None] = {}  # an adapter may resend events


def receive(block: dict[str, str]) -> None:
    if block.get("event") == "gap":
        print("possible gap:", block["data"], file=sys.stderr)
    elif "data" in block:
        event = json.loads(block["data"])
        if (key := (event["source"], event["id"])) not in seen:
            seen[key] = None
            print(event.get("seq"), event["type"], flush=True)
        if len(seen) > 10000:
            del seen[next(iter(seen))]


while True:
    query = {"filter": json.dumps({"session": session}), "cursor": cursor}
    request = Request(f"{RELAY}/stream?{urlencode(query)}", headers=HEADERS)
    try:
        with urlopen(request, timeout=60) as stream:  # the relay pings every 25 s
            block: dict[str, str] = {}
            for line in stream:
                if line == b"\n":  # the block is complete
                    receive(block)
                    cursor, block = block.get("id", cursor), {}
                elif line.endswith(b"\n"):
                    name, _, value = line[:-1].decode().partition(": ")
                    block[name] = value
    except HTTPError as error:
        if error.code < 500 and error.code != 429:
            sys.exit(f"refused: {error.code} {error.read().decode()}")
    except (OSError, HTTPException) as error:
        print(f"disconnected: {error}", file=sys.stderr)
    time.sleep(random.uniform(0.5, 1.5))
