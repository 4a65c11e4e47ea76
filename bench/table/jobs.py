"""Runs a job of `main.ts` on Dask DataFrame, and prints the seconds of each round and the rows as JSON.

`jobs.py ADDRESS CA CERT KEY JOB FOLDER ROUNDS`. Dask's copy of TPC-H has floats instead of decimals, and
timestamps instead of dates, because pandas would hold those as Python objects.
"""

import json
import sys
import time

import dask.dataframe as dd
import pandas as pd
from distributed import Client, Security

BLOCK_SIZE = "20MB"  # about as many partitions as this package makes
COLUMNS = ["city", "amount"]


def sum_by_city(sales):
    return sales.groupby("city").amount.sum().compute().sort_index().reset_index(name="total")


def q1(folder):
    items = dd.read_parquet(f"{folder}/floats/lineitem")
    items = items[items.l_shipdate <= pd.Timestamp("1998-09-02")]
    items["discounted"] = items.l_extendedprice * (1 - items.l_discount)
    items["charge"] = items.discounted * (1 + items.l_tax)
    totals = items.groupby(["l_returnflag", "l_linestatus"]).agg(
        sum_qty=("l_quantity", "sum"),
        sum_base_price=("l_extendedprice", "sum"),
        sum_disc_price=("discounted", "sum"),
        sum_charge=("charge", "sum"),
        avg_qty=("l_quantity", "mean"),
        avg_price=("l_extendedprice", "mean"),
        avg_disc=("l_discount", "mean"),
        count_order=("l_quantity", "count"),
    )
    return totals.compute().sort_index().reset_index()


def q3(folder):
    customers, orders, items = (dd.read_parquet(f"{folder}/floats/{n}") for n in ("customer", "orders", "lineitem"))
    day = pd.Timestamp("1995-03-15")
    customers = customers[customers.c_mktsegment == "BUILDING"]
    orders = orders[orders.o_orderdate < day].merge(customers, left_on="o_custkey", right_on="c_custkey")
    items = items[items.l_shipdate > day].merge(orders, left_on="l_orderkey", right_on="o_orderkey")
    items["revenue"] = items.l_extendedprice * (1 - items.l_discount)
    totals = items.groupby(["l_orderkey", "o_orderdate", "o_shippriority"]).revenue.sum().reset_index()
    return totals.nlargest(10, "revenue")[["l_orderkey", "revenue", "o_orderdate", "o_shippriority"]].compute()


JOBS = {
    "csv": lambda folder: sum_by_city(dd.read_csv(f"{folder}/sales.csv", usecols=COLUMNS, blocksize=BLOCK_SIZE)),
    "ndjson": lambda folder: sum_by_city(dd.read_json(f"{folder}/sales.ndjson", lines=True, blocksize=20_000_000)),
    "parquet": lambda folder: sum_by_city(
        dd.read_parquet(f"{folder}/sales.parquet", columns=COLUMNS, split_row_groups=4)
    ),
    "q1": q1,
    "q3": q3,
}


def main(address, ca, cert, key, job, folder, rounds):
    security = Security(tls_ca_file=ca, tls_client_cert=cert, tls_client_key=key, require_encryption=True)
    seconds = []
    with Client(address, security=security):
        for _ in range(int(rounds)):
            start = time.perf_counter()
            result = JOBS[job](folder)
            seconds.append(time.perf_counter() - start)
    rows = json.loads(result.to_json(orient="records", date_format="iso", date_unit="ms"))
    print(json.dumps({"seconds": seconds, "rows": rows}))


if __name__ == "__main__":
    main(*sys.argv[1:])
