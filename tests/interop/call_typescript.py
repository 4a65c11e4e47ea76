"""Calls functions of JavaScript on a cluster of any supported version of Dask. Prints what came out as JSON."""

import json
import sys

import dask
import dask.bag as db
from distributed import Client


def main(address: str) -> None:
    with Client(address) as client:
        numbers = client.map(lambda x: x, range(4))
        with dask.annotate(runtime="deno"):
            total = client.submit(eval, "(xs) => xs.reduce((a, b) => a + b)", numbers)
            part = dask.delayed(eval)("(x) => [x, 1]", 2)
        print(
            json.dumps(
                {
                    "sum": total.result(timeout=60),
                    "back": client.submit(lambda x: x * 10, total).result(timeout=60),
                    "delayed": dask.delayed(sum)([1, 2, 3]).compute(),
                    "fed": db.from_delayed([part]).sum().compute(),
                }
            )
        )


main(*sys.argv[1:])
