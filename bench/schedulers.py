"""A Python client that runs the same work alternately on two clusters. Prints each round's seconds as JSON."""

import itertools
import json
import sys
import time

import dask.array as da
from distributed import Client
from distributed.security import Security

counter = itertools.count(1)
APART = 10**7  # between the arguments of two workloads, so that no task occurs twice


def inc(x):
    return x + 1


def add(x, y):
    return x + y


def merge(client, tasks):
    """Many tasks, and one that takes all their results."""
    start = next(counter) * APART
    inputs = range(start, start + tasks)
    assert client.submit(sum, client.map(inc, inputs)).result() == sum(inputs) + tasks


def tree(client, tasks):
    """Numbers are added in pairs until one is left."""
    leaves = 1 << (tasks.bit_length() - 2)
    start = next(counter) * APART
    level = client.map(inc, range(start, start + leaves))
    total = sum(range(start, start + leaves)) + leaves
    while len(level) > 1:
        level = client.map(add, level[::2], level[1::2])
    assert level[0].result() == total


def array(client, tasks):
    """The sum of an array with as many chunks as tasks."""
    value = next(counter)
    assert client.compute(da.full((tasks,), value, chunks=1).sum()).result() == value * tasks


def main(tasks, rounds, addresses, ca, cert, key, *names):
    works = [work for work in (merge, tree, array) if work.__name__ in names]
    security = None
    if ca:
        security = Security(require_encryption=True, tls_ca_file=ca, tls_client_cert=cert, tls_client_key=key)
    clients = [Client(address, security=security) for address in addresses.split(",")]
    seconds = {work.__name__: [[] for _ in clients] for work in works}
    for round in range(int(rounds) + 1):  # the first one is small, and does not count
        for work in works:
            order = list(enumerate(clients))
            for index, client in order if round % 2 else order[::-1]:
                start = time.perf_counter()
                with client.as_current():
                    work(client, int(tasks) if round > 0 else 64)
                if round > 0:
                    seconds[work.__name__][index].append(time.perf_counter() - start)
    print(json.dumps(seconds))
    for client in clients:
        client.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
