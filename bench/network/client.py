"""The same program as client.ts, for Python. Its client is asynchronous, which is Dask's quickest way."""

import asyncio
import json
import os
import random
import sys
import time

from distributed import Client, Queue, as_completed
from distributed.security import Security

seconds = {}


async def timed(name, step):
    began = time.perf_counter()
    value = await step()
    seconds[name] = time.perf_counter() - began
    return value


def distinct(count):
    return [random.random() for _ in range(count)]


def inc(x):
    return x + 1


class Counter:
    count = 0

    def add(self):
        self.count += 1
        return self.count


async def connect():
    address, ca, cert, key = sys.argv[1:5]
    security = Security(tls_ca_file=ca, tls_client_cert=cert, tls_client_key=key, require_encryption=True)
    client = await Client(address, security=security, asynchronous=True)
    await client.wait_for_workers(2)
    return client


async def main():
    client = await timed("connect", connect)

    def noises(count, nbytes):
        return client.map(os.urandom, [nbytes] * count, pure=False)

    async def as_they_end():
        return [value async for _, value in as_completed(noises(200, 20_000), with_results=True)]

    await client.gather(client.map(inc, distinct(4), pure=False))
    assert await timed("task", lambda: client.submit(inc, random.random(), pure=False)) >= 1
    assert min(await timed("tasks", lambda: client.gather(client.map(inc, distinct(1000), pure=False)))) >= 1
    assert len(await timed("result", lambda: noises(1, 20_000)[0])) == 20_000
    assert {len(value) for value in await timed("results", as_they_end)} == {20_000}
    assert len(await timed("large result", lambda: noises(1, 30_000_000)[0])) == 30_000_000
    large, table = os.urandom(30_000_000), os.urandom(10_000_000)
    stored = [
        await timed("scatter", lambda: client.scatter(random.random())),
        await timed("large scatter", lambda: client.scatter(large)),
        await timed("broadcast", lambda: client.scatter(table, broadcast=True)),
    ]
    assert all(future.status == "finished" for future in stored)
    queue = await Queue()
    for name in "puts", "puts again":
        await timed(name, lambda: asyncio.gather(*[queue.put(x) for x in distinct(100)]))
    counter = await client.submit(Counter, actor=True, pure=False)
    await counter.add()
    assert 101 in await timed("calls", lambda: asyncio.gather(*[counter.add() for _ in range(100)]))
    await client.close()
    print(json.dumps(seconds))


asyncio.run(main())
