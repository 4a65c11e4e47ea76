"""The same program as client.ts, for Python. Its client is asynchronous, and talks to workers directly."""

import asyncio
import itertools
import json
import sys
import time

import numpy as np
from distributed import Client, wait
from distributed.security import Security


def make(nbytes, seed):
    return np.full(nbytes // 8, float(seed))


def last_elements(arrays):
    return [array[-1] for array in arrays]


async def timed(work):
    start = time.perf_counter()
    result = await work()
    return time.perf_counter() - start, result


async def transfer(client, route, nbytes, seeds):
    """Returns the seconds that the transfer took, and the last elements that arrived."""
    source, target = await client.nthreads()

    def read_on_target(futures):
        return client.submit(last_elements, futures, workers=[target], pure=False)

    if route in ("upload", "scatter"):
        arrays = [make(nbytes, seed) for seed in seeds]
        seconds, futures = await timed(lambda: client.scatter(arrays, [target], hash=route == "scatter"))
        return seconds, await read_on_target(futures)
    futures = client.map(make, [nbytes] * len(seeds), seeds, workers=[source], pure=False)
    await wait(futures)
    if route == "workers":
        return await timed(lambda: read_on_target(futures))
    seconds, arrays = await timed(lambda: client.gather(futures))
    return seconds, last_elements(arrays)


async def main():
    address, ca, cert, key = sys.argv[1:]
    security = Security(tls_ca_file=ca, tls_client_cert=cert, tls_client_key=key, require_encryption=True)
    async with Client(address, security=security, asynchronous=True, direct_to_workers=True) as client:
        await client.wait_for_workers(2)
        unused = itertools.count(1)
        for answered in itertools.count():
            line = await asyncio.to_thread(sys.stdin.readline)
            if not line:
                return
            request = json.loads(line)
            seeds = list(itertools.islice(unused, request["count"]))
            seconds, arrived = await transfer(client, request["route"], request["nbytes"], seeds)
            assert arrived == seeds
            print(answered, seconds, flush=True)


if __name__ == "__main__":
    asyncio.run(main())
