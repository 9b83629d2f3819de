"""Asks for permission, and prints the answer. Usage: python3 agent.py SESSION"""

import asyncio
import sys

from sluice_client import SluiceError, connect


async def main() -> None:
    async with connect(agent="deployer") as sluice:
        session = sluice.session(sys.argv[1])
        await session.emit("session.started")
        try:
            answer = await session.ask("Deploy?")
            print("allowed" if answer.allowed else "denied", "by", answer.by)
        except SluiceError as error:  # stopped, or timed out
            print(error)
        await session.emit("session.ended")


asyncio.run(main())
