"""The jobs of jobs.ts on Dask. Answers each line `[job, input]` of stdin with the seconds and the result."""

import json
import re
import sys
import time
from pathlib import Path

import dask.bag as db
import dask.dataframe as dd
import pandas as pd
from distributed import Client, Security

BLOCK_SIZE = "20MB"  # about as many partitions as this package makes


def lookup(client, rows, **_):
    prices = {f"item {i}": i % 97 for i in range(rows // 40)}
    return sum(client.gather(client.map(lambda i: prices.get(f"item {i}", 0), range(200), pure=False)))


def submits(client, rows, **_):
    def clamp(x):
        return min(x, 1000)

    futures = [client.submit(lambda i=i: clamp(3 * i), pure=False) for i in range(rows // 1000)]
    return sum(client.gather(futures))


def words(_, folder, **__):
    counts = db.read_text(f"{folder}/reviews/*.txt.gz").map(str.split).flatten().frequencies()
    return [count for _, count in counts.topk(5, key=1).compute()]


def rewrite(_, folder, output, **__):
    trips = db.read_text(f"{folder}/trips.ndjson", blocksize=BLOCK_SIZE).map(json.loads)
    paid = trips.filter(lambda trip: trip["card"] != "cash").map(lambda trip: {**trip, "euros": trip["cents"] / 100})
    files = paid.map(json.dumps).to_textfiles(f"{output}/*.ndjson")
    return lambda: sum(len(open(file, "rb").readlines()) for file in files)


def riders(_, folder, **__):
    trips = db.read_text(f"{folder}/trips.ndjson", blocksize=BLOCK_SIZE).map(json.loads)
    return trips.pluck("rider").distinct().count().compute()


def written(_, output, **__):
    """Returns a function that describes the trips in a Parquet output of either system."""

    def describe():
        files = sorted(Path(output).glob("*.parquet"), key=lambda file: int(re.search(r"\d+", file.name)[0]))
        trips = pd.concat(map(pd.read_parquet, files))
        checksum = pd.util.hash_pandas_object(trips, index=False).sum()
        return {"rows": len(trips), "checksum": str(checksum), "isSorted": trips.km.is_monotonic_increasing}

    return describe


def convert(_, folder, output, **__):
    dd.read_csv(f"{folder}/trips.csv", blocksize=BLOCK_SIZE).to_parquet(output, write_index=False)
    return written(_, output)


def total(_, folder, **__):
    trips = dd.read_csv(f"{folder}/trips.csv", usecols=["zone", "cents"], blocksize=BLOCK_SIZE)
    return int(trips.groupby("zone").cents.sum().max().compute())


def shuffle(_, folder, **__):
    both = dd.read_parquet(f"{folder}/left").merge(dd.read_parquet(f"{folder}/right"), on="id")
    return int(both.id[both.left_text < both.right_text].sum().compute())


def uniques(_, folder, **__):
    return int(dd.read_parquet(f"{folder}/trips").groupby("zone").rider.nunique().max().compute())


def join(_, folder, **__):
    both = dd.read_parquet(f"{folder}/trips").merge(dd.read_parquet(f"{folder}/riders"), on="rider")
    return int(both.groupby("age").cents.sum().max().compute())


def sort(_, folder, output, **__):
    dd.read_parquet(f"{folder}/trips").sort_values("km").to_parquet(output, write_index=False)
    return written(_, output)


def main():
    address, ca, cert, key = sys.argv[1:]
    security = Security(tls_ca_file=ca, tls_client_cert=cert, tls_client_key=key, require_encryption=True)
    with Client(address, security=security) as client:
        for answered, line in enumerate(sys.stdin):
            job, given = json.loads(line)
            start = time.perf_counter()
            result = globals()[job](client, **given)
            seconds = time.perf_counter() - start
            # A job that writes files returns a function that reads them, which is not timed.
            print(answered, json.dumps({"seconds": seconds, "result": result() if callable(result) else result}))
            sys.stdout.flush()


if __name__ == "__main__":
    main()
