"""What the worker and the sweep need to know about the relay."""

from sluice_client import connect

AGENT = "refunds"


async def own_fleet() -> str:
    """Returns the fleet of this process's token.

    The relay names a session's fleet, so all workers share an ended session.
    """
    name = f"{AGENT}-workers"
    async with connect(agent=AGENT) as sluice:
        await sluice.session(name, shared=True).emit("session.ended")
        await sluice.flush()
        rows = (await sluice.sessions({"session": name})).sessions
    if len(rows) != 1:
        found = f"finds the session {name} in {len(rows)}"
        raise LookupError(f"the token must read exactly one fleet, but {found}")
    return str(rows[0].get("fleet", "default"))
