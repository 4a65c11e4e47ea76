"""Measures Dask: `dask_peer.py ADDRESS CA CERT KEY`; empty names of files for `tcp://`."""

import asyncio
import sys

from dask_task import increment
from distributed import Client
from distributed.security import Security
from measure import measure

address, ca, cert, key = sys.argv[1:5]
security = None
if ca:
    security = Security(tls_ca_file=ca, tls_client_cert=cert, tls_client_key=key, require_encryption=True)


async def connect():
    client = await Client(address, security=security, asynchronous=True)
    await client.wait_for_workers(2)
    return client


async def one(x):
    return await client.submit(increment, x, pure=False)


async def many(xs):
    return await client.gather(client.map(increment, xs, pure=False))


loop = asyncio.new_event_loop()
client = loop.run_until_complete(connect())
measure(lambda x: loop.run_until_complete(one(x)), lambda xs: loop.run_until_complete(many(xs)))
loop.run_until_complete(client.close())
