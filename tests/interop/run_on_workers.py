"""Calls a function on the Python workers. Prints its results as JSON."""

import json
import sys

from distributed import Client

with Client(sys.argv[1]) as client:
    client.wait_for_workers(1)
    print(json.dumps({"run": list(client.run(lambda: 1).values())}))
