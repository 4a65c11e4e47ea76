"""Runs a job of `main.ts` on Dask DataFrame, and prints the seconds of each round and the rows as JSON.

`jobs.py ADDRESS CA CERT KEY JOB FOLDER ROUNDS`.
"""

import json
import sys
import time

import dask.dataframe as dd
from distributed import Client, Security

BLOCK_SIZE = "20MB"  # about as many partitions as this package makes
COLUMNS = ["city", "amount"]


def sum_by_city(sales):
    return sales.groupby("city").amount.sum().compute().sort_index().reset_index(name="total")


JOBS = {
    "csv": lambda folder: sum_by_city(dd.read_csv(f"{folder}/sales.csv", usecols=COLUMNS, blocksize=BLOCK_SIZE)),
    "ndjson": lambda folder: sum_by_city(dd.read_json(f"{folder}/sales.ndjson", lines=True, blocksize=20_000_000)),
    "parquet": lambda folder: sum_by_city(
        dd.read_parquet(f"{folder}/sales.parquet", columns=COLUMNS, split_row_groups=4)
    ),
}


def main(address, ca, cert, key, job, folder, rounds):
    security = Security(tls_ca_file=ca, tls_client_cert=cert, tls_client_key=key, require_encryption=True)
    seconds = []
    with Client(address, security=security):
        for _ in range(int(rounds)):
            start = time.perf_counter()
            result = JOBS[job](folder)
            seconds.append(time.perf_counter() - start)
    rows = json.loads(result.to_json(orient="records"))
    print(json.dumps({"seconds": seconds, "rows": rows}))


if __name__ == "__main__":
    main(*sys.argv[1:])
