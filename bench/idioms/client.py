"""The same program as client.ts, for Python. Its client is asynchronous, which is Dask's quickest way."""

import asyncio
import math
import os
import random
import sys
import time
from datetime import datetime
from functools import partial

import numpy
from dask import config, delayed, optimize
from distributed import Client, Lock, Queue, wait, worker_client
from distributed.security import Security


def distinct(count):
    return [random.random() for _ in range(count)]


def noise(_, length):
    block = b"\x07" + os.urandom(min(length, 65_536) - 1)
    return block * (length // len(block))


def bytes_of(client, count, nbytes):
    return client.map(noise, distinct(count), [nbytes] * count)


def compute(client, tasks):
    if config.get("optimization.fuse.delayed"):
        # Here, and one by one: the scheduler has settings of its own, and fails to fuse a list of tasks.
        tasks = [optimize(task)[0] for task in tasks]
    return client.gather(client.compute(tasks))


async def results(client, count, start):
    values = await asyncio.gather(*[future.result() for future in bytes_of(client, count, 20_000)])
    return all(len(value) == 20_000 for value in values)


async def limited(client, count, start):
    values = await asyncio.gather(*[future.result(timeout=300) for future in bytes_of(client, count, 20_000)])
    return all(len(value) == 20_000 for value in values)


async def scatter(client, count, start):
    futures = await asyncio.gather(*[client.scatter(x) for x in distinct(count)])
    return all(future.status == "finished" for future in futures)


async def queue(client, count, start):
    items = await Queue()
    await asyncio.gather(*[items.put(i) for i in range(count)])
    return len(set(await asyncio.gather(*[items.get() for _ in range(count)]))) == count


async def lock(client, count, start):
    async def turn():
        async with Lock("lock"):
            return 1

    return sum(await asyncio.gather(*[turn() for _ in range(count)])) == count


async def cancel(client, count, start):
    futures = client.map(lambda x: x, distinct(count))
    await wait(futures)
    start()
    await asyncio.gather(*[future.cancel() for future in futures])
    return await client.submit(lambda x: x < 1, random.random())


def find(table, i):
    return table[f"k{i}"]


async def table(client, count, start):
    entries = {f"k{i}": x for i, x in enumerate(distinct(20_000))}
    [shared] = await client.scatter([entries], broadcast=True)
    start()
    values = await client.gather([client.submit(find, shared, i) for i in range(count)])
    return all(x == find(entries, i) for i, x in enumerate(values))


def sum_of_part(table, i):
    return table["a"][i * 10_000 : (i + 1) * 10_000].sum()


async def columns(client, count, start):
    made = {name: numpy.ones(2_500_000) for name in "abcd"}
    [shared] = await client.scatter([made], broadcast=True, hash=False)
    start()
    sums = await client.gather([client.submit(sum_of_part, shared, i) for i in range(count)])
    return all(x == 10_000 for x in sums)


def count_towns(users, first):
    groups = {}
    for i in range(first, first + 1000):
        groups.setdefault(users[i]["town"], []).append(i)
    return len(groups)


async def join(client, count, start):
    made = {i: {"town": f"t{i % 100}", "x": x} for i, x in enumerate(distinct(50_000))}
    [shared] = await client.scatter([made], broadcast=True)
    start()
    counts = await client.gather([client.submit(count_towns, shared, i) for i in range(count)])
    return all(towns == 100 for towns in counts)


def fail(x):
    raise ValueError(x)


async def chunks(client, count, start):
    values = [noise(i, 2**20) for i in range(count)]
    start()
    return all(first == 7 for first in await client.gather(client.map(lambda chunk: chunk[0], values)))


async def errors(client, count, start):
    return all(await asyncio.gather(*[future.exception() for future in client.map(fail, distinct(count))]))


async def rows(client, count, start):
    def make(x):
        fields = {f"field{i}": x + i for i in range(24)}
        return [{**fields, "at": datetime.fromtimestamp(i)} for i in range(5000)]

    extend = delayed(lambda table: [{**row, "weight": 2} for row in table])
    add_up = delayed(lambda table: sum(row["weight"] for row in table))
    totals = await compute(client, [add_up(extend(delayed(make)(x))) for x in distinct(count)])
    return all(total == 10_000 for total in totals)


async def records(client, count, start):
    def make(length, x):
        return [{"id": i, "name": f"n{i}", "x": x} for i in range(length)]

    return len(await client.submit(make, count, random.random())) == count


def outer(x):
    with worker_client() as inner:
        return inner.submit(lambda y: y + 1, x, pure=False).result()


async def nested(client, count, start):
    return all(x >= 1 for x in await client.gather(client.map(outer, distinct(count))))


class Counter:
    count = 0

    def add(self):
        self.count += 1
        return self.count


async def actors(client, count, start):
    async def answer():
        counter = await client.submit(Counter, actor=True)
        return await counter.add() == 1

    return all(await asyncio.gather(*[answer() for _ in range(count)]))


async def crowd(client, count, start):
    made = [client.submit(Counter, actor=True) for _ in range(count)]
    counters = await client.gather(made)
    return all(answer == 1 for answer in await asyncio.gather(*[counter.add() for counter in counters]))


async def actor(client, count, start):
    counter = await client.submit(Counter, actor=True)
    start()
    return [await counter.add() for _ in range(count)][-1] == count


class Weights:
    def __init__(self):
        self.all = numpy.zeros(125_000)

    def pull(self):
        return self.all

    def push(self, step):
        return len(step)


async def weights(client, count, start):
    def train(server):
        return server.push(server.pull().result()).result()

    server = await client.submit(Weights, actor=True)
    start()
    return set(await client.gather(client.map(train, [server] * count))) == {125_000}


async def callers(client, count, start):
    def negate(x):
        return -x

    async def call(numbers):
        return all([await client.submit(negate, x) == -x for x in numbers])

    return all(await asyncio.gather(*[call(distinct(count // 100)) for _ in range(100)]))


async def urgent(client, count, start):
    def nap(_):
        time.sleep(0.1)

    batch = client.map(nap, distinct(200))
    await wait(batch[:4])
    start()
    last = 0
    for _ in range(count):
        last = client.submit(lambda x: x + 1, last, priority=1)
    return await last == count


async def run(client, count, start):
    return sum([len(await client.run(lambda: 1)) for _ in range(count)]) == 2 * count


async def arrays(client, count, start, length_of=lambda i: 1_000_000):
    def total(i):
        array = delayed(numpy.full)(length_of(i), float(i))
        for _ in range(3):
            array = delayed(numpy.add)(array, 1)
        return delayed(numpy.sum)(array)

    sums = await compute(client, [total(i) for i in range(count)])
    return sums == [(i + 3) * length_of(i) for i in range(count)]


callbacks = arrays


async def uneven(client, count, start):
    return await arrays(client, count, start, lambda i: 1_000_000 + i * 7919 % 10_007)


async def texts(client, count, start):
    make = delayed(lambda i: "a line of text.\n" * (500_000 + i))
    lengths = await compute(client, [delayed(len)(make(i).upper()) for i in range(count)])
    return lengths == [16 * (500_000 + i) for i in range(count)]


async def lines(client, count, start):
    make = delayed(lambda i: (" a line " * 10 + "\n") * (100_000 + i))
    trim = delayed(lambda lines: [line.strip() for line in lines])
    lengths = await compute(client, [delayed(len)(trim(make(i).split("\n"))) for i in range(count)])
    return lengths == [100_001 + i for i in range(count)]


async def spill(client, count, start):
    firsts = bytes_of(client, count, 2**20)
    await wait(firsts)
    return all(value == 7 for value in await client.gather(client.map(lambda data: data[0], firsts)))


async def passes(client, count, start):
    made = client.map(lambda first: first + numpy.arange(1_000_000) / 7, distinct(count))
    await wait(made)
    before = await client.gather(client.map(numpy.sum, made))
    following = client.map(lambda array: array + 1, made)
    await wait(following)
    after = await client.gather(client.map(numpy.sum, following))
    return all(abs(new - old - 1_000_000) < 1 for old, new in zip(before, after))


async def main():
    address, ca, cert, key, given, count = sys.argv[1:]
    name, _, variant = given.partition("-")
    config.set({"optimization.fuse.delayed": variant == "fused"})
    security = Security(tls_ca_file=ca, tls_client_cert=cert, tls_client_key=key, require_encryption=True)
    async with Client(address, security=security, asynchronous=True) as client:
        # As in client.ts, calls are not pure, so Dask need not hash their arguments.
        client.submit, client.map = partial(client.submit, pure=False), partial(client.map, pure=False)
        for times in (math.ceil(int(count) / 10), int(count)):
            starts = [time.perf_counter()]
            assert await globals()[name](client, times, lambda: starts.append(time.perf_counter())), name
            seconds = time.perf_counter() - starts[-1]
    print(seconds)


if __name__ == "__main__":
    asyncio.run(main())
