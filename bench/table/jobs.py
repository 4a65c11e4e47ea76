"""Runs jobs of `main.ts` on Dask DataFrame, and prints the seconds of each round and the rows as JSON.

`jobs.py ADDRESS CA CERT KEY FOLDER ROWS ROUNDS JOB...`.
"""

import json
import sys
import time

import dask.dataframe as dd
from distributed import Client, Security
from verbs import verb_jobs

BLOCK_SIZE = "20MB"  # about as many partitions as this package makes
COLUMNS = ["city", "amount"]


def sum_by_city(sales):
    return sales.groupby("city").amount.sum().compute().sort_index().reset_index(name="total").to_dict("records")


def sum_jobs(folder):
    return {
        "csv": lambda: sum_by_city(dd.read_csv(f"{folder}/sales.csv", usecols=COLUMNS, blocksize=BLOCK_SIZE)),
        "ndjson": lambda: sum_by_city(dd.read_json(f"{folder}/sales.ndjson", lines=True, blocksize=20_000_000)),
        "parquet": lambda: sum_by_city(dd.read_parquet(f"{folder}/sales.parquet", columns=COLUMNS, split_row_groups=4)),
    }


def repeated(job, rounds):
    seconds = []
    for _ in range(rounds):
        start = time.perf_counter()
        rows = job()
        seconds.append(time.perf_counter() - start)
    return {"seconds": seconds, "rows": rows}


def main(address, ca, cert, key, folder, rows, rounds, *names):
    security = Security(tls_ca_file=ca, tls_client_cert=cert, tls_client_key=key, require_encryption=True)
    jobs = sum_jobs(folder) if names[0] in sum_jobs(folder) else verb_jobs(folder, int(rows))
    with Client(address, security=security):
        results = [repeated(jobs[name], int(rounds)) for name in names]
    print(json.dumps(results, default=lambda number: number.item()))


if __name__ == "__main__":
    main(*sys.argv[1:])
