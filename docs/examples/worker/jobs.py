"""Stores and locks the jobs of one fleet, on one machine."""

import json
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypedDict
from urllib.parse import quote


class Fatal(Exception):
    """An error that no retry can mend. It ends the job."""


class Refund(TypedDict):
    invoice: str
    euros: float


class Wording(TypedDict):
    """What a question shows, and what it is about."""

    prompt: str
    options: dict[str, Any]  # of Run.ask, with each field as a dict
    args: Refund
    after: str | None  # who has allowed it already


class Question(Wording):
    key: str
    tries: int
    answer: dict[str, Any] | None


class Payment(TypedDict):
    key: str
    args: Refund
    triedAt: float  # the first attempt, in milliseconds
    isPaid: bool


class Progress(TypedDict):
    questions: dict[str, Question]
    payments: dict[str, Payment]
    failures: int
    outcome: str | None


@dataclass
class Job:
    db: sqlite3.Connection
    fleet: str
    id: str
    prompt: str
    is_closed: bool
    progress: Progress
    state: Any  # the framework's own

    def save(self) -> None:
        self.db.execute(
            "UPDATE jobs SET closed = ?, progress = ?, state = ? WHERE id = ?",
            (
                self.is_closed,
                json.dumps(self.progress),
                json.dumps(self.state),
                self.id,
            ),
        )


class Jobs:
    def __init__(self, fleet: str) -> None:
        self.fleet = fleet
        self._locks = Path("jobs", fleet, "locks")
        self._locks.mkdir(parents=True, exist_ok=True)
        path = self._locks.with_name("jobs.db")
        self._db = sqlite3.connect(path, timeout=60, isolation_level=None)
        self._db.execute(
            "CREATE TABLE IF NOT EXISTS jobs (id TEXT PRIMARY KEY,"
            " prompt TEXT, closed DEFAULT 0, progress TEXT, state TEXT)"
        )

    def create(self, id: str, prompt: str) -> None:
        progress = Progress(questions={}, payments={}, failures=0, outcome=None)
        self._db.execute(
            "INSERT OR IGNORE INTO jobs (id, prompt, progress) VALUES (?, ?, ?)",
            (id, prompt, json.dumps(progress)),
        )

    def unfinished(self, id: str | None = None) -> dict[str, Progress]:
        """Lists the jobs that are not closed, or only that one."""
        sql = "SELECT id, progress FROM jobs WHERE NOT closed"
        if id is None:
            rows = self._db.execute(sql)
        else:
            rows = self._db.execute(f"{sql} AND id = ?", (id,))
        return {name: json.loads(progress) for name, progress in rows}

    @contextmanager
    def lock(self, id: str) -> Iterator[Job]:
        """Waits for the job's lock, which ends with this process at the latest."""
        path = self._locks / f"{quote(id, safe='')}.lock"
        with closing(sqlite3.connect(path, timeout=600, isolation_level=None)) as held:
            held.execute("BEGIN EXCLUSIVE")
            sql = "SELECT prompt, closed, progress, state FROM jobs WHERE id = ?"
            rows = self._db.execute(sql, (id,)).fetchall()
            if not rows:
                raise LookupError(f"the fleet {self.fleet} has no job {id}")
            prompt, closed, progress, state = rows[0]
            progress, state = json.loads(progress), json.loads(state or "null")
            yield Job(self._db, self.fleet, id, prompt, bool(closed), progress, state)
