"""Runs a job of `jobs.ts` on another system, and prints its seconds and totals as JSON.

`jobs.py ADDRESS CA CERT KEY SYSTEM JOB WARM_UP_STEM STEM`, where SYSTEM is bag or duckdb.
`jobs.py parquet STEM` converts the CSV file to Parquet.
"""

import json
import sys
import time
from operator import add, itemgetter

CITIES = [{"city": f"city-{i}", "region": f"region-{i % 20}"} for i in range(1000)]
BLOCK_SIZE = "20MB"  # about as many partitions as this package makes


def on_bag(job, stem):
    import dask.bag

    rows = dask.bag.read_text(f"{stem}.ndjson", blocksize=BLOCK_SIZE).map(json.loads)
    city = itemgetter("city")
    if job == "groupBy":
        return rows.groupby(city).starmap(lambda key, group: (key, sum(row["amount"] for row in group))).compute()
    if job == "join":
        pairs = rows.join(CITIES, city)
        return pairs.foldby(lambda p: p[0]["region"], lambda total, p: total + p[1]["amount"], 0, add, 0).compute()
    return rows.foldby(city, lambda total, row: total + row["amount"], 0, add, 0).compute()


def on_duckdb(job, stem):
    import duckdb

    with duckdb.connect(config={"threads": 2}) as db:
        sales = f"'{stem}.ndjson'"
        if job == "groupBy":  # collects the whole rows of each group, like the Bags
            groups = f"select city, list(sale) as rows from {sales} sale group by city"
            query = f"select city, list_sum([row.amount for row in rows]) from ({groups})"
        else:
            cities = "select 'city-' || i as city, 'region-' || i % 20 as region from range(1000) t(i)"
            query = f"select region, sum(amount) from {sales} join ({cities}) using (city) group by region"
        return db.sql(query).fetchall()


def measure(run, job, warm_up_stem, stem):
    run(job, warm_up_stem)
    start = time.perf_counter()
    totals = run(job, stem)
    print(json.dumps({"seconds": time.perf_counter() - start, "totals": totals}))


def main(args):
    if args[0] == "parquet":
        import duckdb

        print(duckdb.execute(f"copy (from '{args[1]}.csv') to '{args[1]}.parquet'").fetchone()[0])
        return
    address, ca, cert, key, system, *rest = args
    if system == "duckdb":
        measure(on_duckdb, *rest)
        return
    from distributed import Client, Security

    security = Security(tls_ca_file=ca, tls_client_cert=cert, tls_client_key=key, require_encryption=True)
    with Client(address, security=security):
        measure(on_bag, *rest)


if __name__ == "__main__":
    main(sys.argv[1:])
