"""Fires and shares tasks, and leaves before there is a worker: prints what they did, and what the scheduler keeps."""

import asyncio
import sys

from distributed import Client, Queue, Variable, Worker, fire_and_forget


async def main(address):
    async with Client(address, asynchronous=True) as client:
        kept = client.submit(abs, -7, key="kept")
        fire_and_forget(client.submit(lambda x: Queue("done").put(x), kept, key="fired"))
    async with Client(address, asynchronous=True) as client:
        assert "no dashboard" in client.dashboard_link and "no dashboard" in client._repr_html_()
        await client.publish_dataset(one=client.submit(abs, -1))
        await Variable("two").set(client.submit(abs, -2))
        await (await Queue("three")).put(client.submit(abs, -3))
    async with Client(address, asynchronous=True) as other:
        shared = [await other.get_dataset("one"), await Variable("two").get(), await (await Queue("three")).get()]
        async with Worker(address, dashboard_address=None):
            print(await other.gather(shared))
            await check_fired(other)


async def check_fired(other):
    queue = await Queue("done", client=other)
    print(await queue.get(timeout=30))
    while any((await other.scheduler.get_task_status(keys=["kept", "fired"])).values()):
        pass  # the task has yet to return
    print("forgotten")


asyncio.run(asyncio.wait_for(main(sys.argv[1]), 50))
