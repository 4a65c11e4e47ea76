"""Broadcasts to twelve workers of this process. Prints what came out as JSON."""

import asyncio
import json
import sys
from contextlib import AsyncExitStack

import numpy as np
from distributed import Client, Worker

ARRAY = np.arange(200_000.0)


class RefusingWorker(Worker):
    """Fails requests for its data once `refuses` is set."""

    refuses = False

    async def get_data(self, comm, keys, who=None, serializers=None):
        if self.refuses:
            raise RuntimeError("refused")
        return await super().get_data(comm, keys, who, serializers)


async def main(address: str) -> None:
    async with AsyncExitStack() as stack:
        options = dict(nthreads=1, dashboard_address=None, memory_limit=0)
        workers = [await stack.enter_async_context(RefusingWorker(address, **options)) for _ in range(12)]
        client = await stack.enter_async_context(Client(address, asynchronous=True))

        def served() -> int:
            return sum(worker.transfer_outgoing_count_total for worker in workers)

        async def scatter(data, broadcast=True) -> dict:
            before = served()
            futures = await client.scatter(data, broadcast=broadcast, direct=False)
            futures = list(futures.values()) if isinstance(futures, dict) else [futures]
            holders = [one for one in workers if all(future.key in one.data for future in futures)]
            right = all((one.data[future.key] == ARRAY).all() for one in holders for future in futures)
            for future in futures:
                future.release()
            while any(worker.data for worker in workers):
                await asyncio.sleep(0.01)
            return {"holders": len(holders), "right": right, "isRelayedByWorkers": served() > before}

        found = {
            "one": await scatter(ARRAY),
            "again": await scatter(ARRAY),
            "some": await scatter(ARRAY, 10),
            "named": await scatter({("x", 0): ARRAY, "y": ARRAY}),
        }
        RefusingWorker.refuses = True
        found["refused"] = await scatter(ARRAY)
    print(json.dumps(found))


asyncio.run(main(sys.argv[1]))
