"""Scales a `SpecCluster` around a scheduler that runs: prints the number of workers after each step."""

import asyncio
import sys

from distributed import SpecCluster, Worker
from distributed.deploy.spec import ProcessInterface


class Running(ProcessInterface):
    def __init__(self, address):
        super().__init__()
        self.address = self.external_address = address


async def main(address):
    scheduler = {"cls": Running, "options": {"address": address}}
    worker = {"cls": Worker, "options": {"nthreads": 1, "dashboard_address": None}}
    async with SpecCluster(scheduler=scheduler, worker=worker, asynchronous=True) as cluster:
        for count in (2, 1):
            cluster.scale(count)
            await cluster
            print(len(cluster.workers))


asyncio.run(main(sys.argv[1]))
