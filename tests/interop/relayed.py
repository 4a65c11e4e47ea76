"""A Python client of a cluster with the relayed worker "hidden". Prints what it gets, as JSON."""

import json
import sys

from distributed import Client, Variable

with Client(sys.argv[1]) as client:
    seen = {}
    seen["gathered"] = client.gather(Variable("hidden-value").get(), direct=True)
    for direct in (False, True):
        futures = client.scatter([direct + 10 * i for i in range(6)], direct=direct, hash=False)
        names = {address: worker["name"] for address, worker in client.scheduler_info(-1)["workers"].items()}
        keys = {future.key for future in futures}
        holders = {names[address] for address, held in client.has_what().items() if keys & set(held)}
        seen[f"direct={direct}"] = [client.submit(sum, futures).result(), sorted(holders)]
    try:
        client.scatter(1, workers=["hidden"], direct=True)
    except OSError as error:
        seen["refused"] = str(error).rsplit(". ", 1)[-1]
    print(json.dumps(seen))
