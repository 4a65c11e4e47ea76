"""Reads Parquet files with pyarrow, and prints their rows as JSON: `read_parquet.py FILE...`."""

import json
import sys

import pyarrow.parquet as pq

table = pq.read_table(sys.argv[1:])
table.validate(full=True)
print(json.dumps(table.to_pylist(maps_as_pydicts="strict")))
