"""A Python program on a cluster with workers of both languages. Prints what came out as JSON."""

import json
import sys
from datetime import date, datetime, timezone

import dask
import dask.array as da
import dask.bag as db
import dask.dataframe as dd
import numpy as np
import pandas as pd
from client import security_of
from distributed import Client


def failure(future) -> str:
    try:
        return f"no error: {future.result(timeout=30)!r}"
    except BaseException as error:
        return f"{type(error).__name__}: {error}"


def merged() -> list[float]:
    rows = pd.DataFrame({"k": np.arange(2000) % 37, "v": np.arange(2000.0)})
    names = pd.DataFrame({"k": np.arange(37), "w": np.arange(37) * 2})
    joined = dd.from_pandas(rows, npartitions=6).merge(dd.from_pandas(names, npartitions=5), on="k").compute()
    return [len(joined), int(joined.w.sum())]


def fed() -> list[int]:
    with dask.annotate(runtime="deno"):
        parts = [dask.delayed(eval)("(x) => Float64Array.of(x, 1)", x) for x in range(5)]
    a, b, c = (da.from_delayed(part, (2,), float).sum() for part in parts[:3])
    bag = db.from_delayed([parts[3]]).sum()
    series = dd.from_delayed([dask.delayed(pd.Series)(parts[4])], meta=pd.Series([0.0])).sum()
    return [int(x) for x in (a.compute(), *dask.compute(b, c), bag.compute(), series.compute())]


def sentinels(client: Client) -> list[int]:
    never, table = date(9999, 1, 1), list(range(5000))
    return client.gather(client.map(lambda day, i: table[i] if day is never else -1, [never] * 4, range(4)))


def main(address: str, folder: str | None = None) -> None:
    with Client(address, security=None if folder is None else security_of(folder)) as client:
        numbers = client.submit(lambda: [1, 2, 3])
        chunk = client.submit(int, 4, key=("chunk", 0))
        with dask.annotate(runtime="deno"):
            add = client.submit(eval, "(x, y) => x + y", 1, 2)
            of_python = client.submit(eval, "(xs) => xs.length", numbers)
            nested = client.submit(eval, "({ a, b }) => a[0].length + b", {"a": [numbers], "b": 1})
            array = client.submit(eval, "(a) => a.constructor.name + a.length", client.scatter(np.arange(3.0)))
            literals = client.submit(
                eval,
                "(a, [b], c, d, e) => [a.constructor.name, b[2], c.size, d.getTime(), e]",
                np.arange(3.0),
                [np.arange(3)],
                {1, 2},
                datetime(2026, 1, 2, tzinfo=timezone.utc),
                np.float32(0.5),
            )
            keyed = client.submit(eval, "(m) => [...m.values()]", {1: add, 0: numbers, (2, 3): add})
            digits = client.submit(eval, "(m) => [...m]", {"sum": add, "2024": 7, None: 8})
            marked = client.submit(eval, "(x) => x", {"\x01[1]": add})
            of_chunk = client.submit(eval, "(x) => x + 1", chunk)
            span = client.submit(eval, "(x) => x", np.timedelta64(5, "ns"))
            mapped = client.map(eval, ["(x) => x * 2"] * 3, [1, 2, 3])
            thrown = client.submit(eval, "(x) => { throw new RangeError('no ' + x) }", 5)
            wrong = client.submit(len, [1])
        chunks = da.ones((400, 400), chunks=(400, 20)).rechunk((20, 400), method="p2p")
        print(
            json.dumps(
                {
                    "add": add.result(),
                    "of_python": of_python.result(),
                    "nested": nested.result(),
                    "array": array.result(),
                    "literals": literals.result(),
                    "keyed": keyed.result(timeout=30),
                    "digits": digits.result(timeout=30),
                    "marked": "U+0001" in failure(marked),
                    "sentinels": sentinels(client),
                    "of_chunk": of_chunk.result(timeout=30),
                    "span": "SerializationError" in failure(span),
                    "back": client.submit(lambda x: x * 10, add).result(),
                    "map": client.gather(mapped),
                    "thrown": failure(thrown),
                    "wrong": failure(wrong),
                    "rechunk": int(chunks.sum().compute()),
                    "merge": merged(),
                    "fed": fed(),
                    "run": list(client.run(lambda: 1).values()),  # only Python's workers can
                    "story": len(client.story(add.key)) > 0,
                    "logs": len(client.get_worker_logs(n=1)),
                    "quiet": str(client.get_worker_logs()).count("make_tasks_of_graphs") == 0,
                }
            )
        )


if __name__ == "__main__":
    main(*sys.argv[1:])
