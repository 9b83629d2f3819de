"""Follows one session from its start. Usage: python3 follow.py SESSION"""

import sys

from sluice_client.blocking import connect

for item in connect().follow({"session": sys.argv[1]}, cursor="start"):
    if item.event:
        print(item.event.get("seq"), item.event["type"], flush=True)
    else:
        print("possible gap:", item.gap, file=sys.stderr)
