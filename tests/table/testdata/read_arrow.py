"""Reads Arrow streams with pyarrow, and prints the types and the rows of each as JSON.

`read_arrow.py FILE...`. DuckDB turns the values into text, since Python's own types lack nanoseconds.
"""

import json
import sys

import duckdb
import pyarrow as pa


def read(path):
    table = pa.ipc.open_stream(path).read_all()
    table.validate(full=True)
    connection = duckdb.connect().execute("set TimeZone = 'UTC'")
    texts = connection.from_arrow(table).select("columns(*)::varchar").to_arrow_table()
    return {"types": {field.name: str(field.type) for field in table.schema}, "rows": texts.to_pylist()}


print(json.dumps([read(path) for path in sys.argv[1:]]))
