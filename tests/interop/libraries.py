"""What Dask's users run: its collections, joblib and scikit-learn. Prints the results as JSON."""

import json
import sys
import types

import dask
import dask.array as da
import dask.bag as db
import dask.dataframe as dd
import joblib
import numpy as np
import pandas as pd
from distributed import Client
from distributed.protocol import serialize
from distributed.security import Security
from distributed.utils import nbytes
from sklearn.model_selection import GridSearchCV
from sklearn.svm import SVC


def array():
    x = da.arange(1000, chunks=100)
    return [len(x), float(x.mean().compute()), list(x.reshape(10, 100).T.compute().shape)]


def dataframe():
    df = dd.from_pandas(pd.DataFrame({"a": range(100), "b": [i % 4 for i in range(100)]}), npartitions=5)
    other = dd.from_pandas(pd.DataFrame({"a": range(200), "c": range(200)}), npartitions=3)
    merged = df.merge(other, on="a").compute()
    return {
        "dataframe": df.groupby("b").a.mean().compute().sort_index().tolist(),
        "distinct": int(df.a.nunique().compute()),
        "sorted": df.sort_values("a", ascending=False).head(2).a.tolist(),
        "merge": [len(merged), int(merged.c.sum())],
    }


def bags():
    numbers = db.from_sequence(range(100), npartitions=7)
    groups = numbers.groupby(lambda x: x % 3).map(lambda group: (group[0], len(group[1])))
    return {"bag": dict(numbers.map(lambda x: x % 5).frequencies().compute()), "groups": sorted(groups.compute())}


def search():
    """A grid search, whose fits are tasks."""
    x = np.random.RandomState(0).rand(120, 2)
    search = GridSearchCV(SVC(), {"C": [0.001, 1], "kernel": ["linear"]}, cv=3)
    return search.fit(x, x[:, 0] > 0.5).best_params_


class Table:
    """Counts how often it is pickled in each process."""

    def __init__(self):
        self.rows = list(range(5000))

    def __getstate__(self):
        sys.pickled = getattr(sys, "pickled", 0) + 1
        return vars(self)


def shared(client):
    """What tasks have in common is pickled for a few of them, however many they are."""
    table, numbers = Table(), range(50)

    def change(array, i):
        array[0] += i
        return int(array[0])

    def position(row, own):
        return own.rows.index(row)  # by identity

    zeros, nodes = np.zeros(5000), types.SimpleNamespace(rows=[object() for _ in range(2000)])
    blocks = da.arange(50, chunks=1).map_blocks(lambda x: x + table.rows[1], dtype=int) - 1
    found = [
        client.gather(client.map(lambda i: table.rows[i], numbers)),
        client.gather(client.map(lambda own, i: own["t"].rows[i], [{"t": table}] * 50, numbers)),
        dask.compute(*(dask.delayed(lambda i, own: own.rows[i])(i, own=table) for i in numbers)),
        blocks.compute().tolist(),
        client.gather(client.map(change, [zeros] * 50, numbers)),
        client.gather(client.map(position, nodes.rows[:50], own=nodes, pure=False)),
        client.get({("n", i): i for i in numbers} | {"all": (list, [("n", i) for i in np.arange(50)])}, "all"),
    ]
    pickled = sum(client.run(lambda: getattr(sys, "pickled", 0)).values())
    return {"shared": [list(one) == list(numbers) for one in found], "few_copies": pickled < 50}


def count_answers(dask_worker):
    """Has a worker note the bytes of each of its answers to `run`, by which it makes the tasks of graphs."""
    run, sys.answers = dask_worker.handlers["run"], []

    async def counting(comm, **request):
        reply = await run(comm, **request)
        sys.answers.append(sum(map(nbytes, serialize(reply["result"])[1])))
        return reply

    dask_worker.handlers["run"] = counting
    dask_worker._get_handler_cache.clear()


def large(client):
    """Arrays in a graph reach their tasks, and the worker that makes these does not send them back."""
    client.run(count_answers)
    values = np.arange(400_000.0)
    alike = values.copy()
    alike[1] = 0

    def changed(array):
        array[0] = 1
        return array

    found = [
        np.array_equal(client.submit(lambda: values).result(), values),
        np.array_equal(client.submit(changed, values).result()[:3], [1, 1, 2]),
        np.array_equal(da.from_array(values, chunks=100_000).compute(), values),
    ]
    sent = sum(client.run(lambda: sum(sys.answers)).values())
    found += [
        client.submit(lambda a, b: [a[1], b[1]], values, alike).result() == [1, 0],
        client.submit(bytes.upper, b"a" * 100_000).result() == b"A" * 100_000,
    ]
    return {"large": found, "not_sent_back": 0 < sent < 100_000}


class Model:
    """Has a long pickle, and makes a new array for each."""

    def __init__(self):
        self.words = [f"word {i}" for i in range(20_000)]
        self.weights = np.arange(7000.0)

    def __getstate__(self):
        return {**vars(self), "weights": self.weights.copy()}

    def predict(self, text, words=None):
        assert words is None or words is self.words
        self.weights[0] += len(text)
        return self.words[int(self.weights[0])]


def hidden(client):
    """A model inside of functions and arguments comes back a few times from the worker that makes the tasks."""
    model, sizes = Model(), range(0, 400, 10)
    found = []
    for make in (
        lambda text: dask.delayed(model.predict)(text),
        lambda text: dask.delayed(lambda: model.predict(text, model.words))(),
    ):
        client.run(lambda: sys.answers.clear())
        words = dask.compute(*(make("x" * size) for size in sizes))
        sent = sum(client.run(lambda: sum(sys.answers)).values())
        found += [list(words) == [f"word {size}" for size in sizes], sent < 2_000_000]
    return found


def main(address, folder):
    ca, cert, key = (f"{folder}/{name}.pem" for name in ("ca", "cert", "key"))
    security = Security(require_encryption=True, tls_ca_file=ca, tls_client_cert=cert, tls_client_key=key)
    with Client(address, security=security) as client:
        results = {"array": array(), **bags(), **dataframe(), **shared(client), **large(client)}
        results["hidden"] = hidden(client)
        with joblib.parallel_config(backend="dask"):
            results["joblib"] = sum(joblib.Parallel()(joblib.delayed(pow)(i, 2) for i in range(50)))
            results["search"] = search()
    print(json.dumps(results))


if __name__ == "__main__":
    main(*sys.argv[1:])
