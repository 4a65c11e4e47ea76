"""The same program as workloads.ts, for Python. Its client is asynchronous, which is Dask's quickest way."""

import asyncio
import itertools
import json
import sys
import time

from distributed import Client
from distributed.security import Security


def inc(x):
    return x + 1


def add(x, y):
    return x + y


class Program:
    def __init__(self, client, sizes):
        self.client = client
        self.sizes = sizes
        self.counter = itertools.count()

    def distinct(self, count):
        """Arguments that no task had before."""
        return list(itertools.islice(self.counter, count))

    async def map_gather(self):
        for _ in range(self.sizes["rounds"]):
            inputs = self.distinct(self.sizes["tasks"])
            start = time.perf_counter()
            futures = self.client.map(inc, inputs, pure=False)
            values = await self.client.gather(futures)
            yield time.perf_counter() - start
            assert values == [x + 1 for x in inputs]
            del futures

    async def tree(self):
        for _ in range(self.sizes["rounds"]):
            inputs = self.distinct(self.sizes["leaves"])
            start = time.perf_counter()
            kept = []
            level = self.client.map(inc, inputs, pure=False)
            while len(level) > 1:
                kept.append(level)
                level = self.client.map(add, level[::2], level[1::2], pure=False)
            total = await level[0]
            yield time.perf_counter() - start
            assert total == sum(inputs) + len(inputs)
            del kept, level

    async def rpc(self):
        future = self.client.submit(inc, *self.distinct(1), pure=False)
        await future
        for _ in range(self.sizes["calls"]):
            start = time.perf_counter()
            holders = await self.client.scheduler.who_has(keys=[future.key])
            yield time.perf_counter() - start
            assert len(holders[future.key]) == 1


async def main():
    address, ca, cert, key, sizes, *names = sys.argv[1:]
    security = None
    if ca:
        security = Security(tls_ca_file=ca, tls_client_cert=cert, tls_client_key=key, require_encryption=True)
    async with Client(address, security=security, asynchronous=True) as client:
        await client.wait_for_workers(2)
        program = Program(client, json.loads(sizes))
        workloads = {
            "mapGather": program.map_gather,
            "tree": program.tree,
            "rpc": program.rpc,
        }
        results = {name: [seconds async for seconds in workloads[name]()] for name in names}
    print(json.dumps(results))


if __name__ == "__main__":
    asyncio.run(main())
