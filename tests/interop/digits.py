"""Writes times and decimals with pyarrow, or checks that pyarrow and DuckDB find them all in a copy."""

import sys
from decimal import Decimal

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq

ids = range(30)
table = pa.table(
    {
        "id": pa.array(ids, pa.int32()),
        "us": pa.array([i - 15 for i in ids], pa.timestamp("us", "UTC")),
        "ns": pa.array([1_704_067_200_123_456_780 + i for i in ids], pa.timestamp("ns", "UTC")),
        "clock": pa.array([86_399_999_999 - i for i in ids], pa.time64("us")),
        "fine": pa.array([i or None for i in ids], pa.time64("ns")),
        "amount": pa.array([Decimal(f"1.{i:018}") for i in ids], pa.decimal128(38, 18)),
    }
)

command, path = sys.argv[1:]
if command == "write":
    pq.write_table(table, path, row_group_size=10)
else:
    copy = pq.read_table(path).sort_by("id")
    assert copy.equals(table), f"{copy}\n{table}"
    database = duckdb.connect()
    database.sql("SET TimeZone = 'UTC'")
    query = "SELECT replace(COLUMNS(*)::VARCHAR, '+00', '') FROM (FROM read_parquet(?) ORDER BY id)"
    ours, theirs = (database.execute(query, [p]).fetchall() for p in (f"{path}/*.parquet", f"{path}.parquet"))
    assert ours == theirs, f"{ours}\n{theirs}"
