"""Stands for your payment service. Replace it."""

import sqlite3
from contextlib import closing

from jobs import Refund

# How long the service surely remembers a key, in milliseconds.
# For one that promises a day, this leaves an hour to spare.
MEMORY = 23 * 3_600_000


async def refund(args: Refund, idempotency_key: str) -> None:
    """Pays, unless it remembers the key."""
    with closing(sqlite3.connect("bank.db", timeout=60, isolation_level=None)) as db:
        columns = "idempotency_key UNIQUE, invoice, euros"
        db.execute(f"CREATE TABLE IF NOT EXISTS payments ({columns})")
        row = idempotency_key, args["invoice"], args["euros"]
        db.execute("INSERT OR IGNORE INTO payments VALUES (?, ?, ?)", row)
