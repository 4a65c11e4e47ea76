"""Fires tasks and leaves before there is a worker: prints what they did, and what the scheduler keeps."""

import asyncio
import sys

from distributed import Client, Queue, Worker, fire_and_forget


async def main(address):
    async with Client(address, asynchronous=True) as client:
        kept = client.submit(abs, -7, key="kept")
        fire_and_forget(client.submit(lambda x: Queue("done").put(x), kept, key="fired"))
    async with Worker(address, dashboard_address=None), Client(address, asynchronous=True) as other:
        queue = await Queue("done", client=other)
        print(await queue.get(timeout=30))
        while any((await other.scheduler.get_task_status(keys=["kept", "fired"])).values()):
            pass  # the task has yet to return
        print("forgotten")


asyncio.run(asyncio.wait_for(main(sys.argv[1]), 50))
