"""Reads the parts in a folder with pyarrow and DuckDB, and writes Parquet with them, for files.ts."""

import json
import sys
from pathlib import Path

import duckdb
import pyarrow.csv
import pyarrow.json
import pyarrow.parquet

READERS = {
    "csv": lambda path: pyarrow.csv.read_csv(
        path, parse_options=pyarrow.csv.ParseOptions(newlines_in_values=True)
    ),
    "ndjson": pyarrow.json.read_json,
    "parquet": pyarrow.parquet.read_table,
}
folder = Path(sys.argv[1])
database = duckdb.connect(config={"autoinstall_known_extensions": False})
COLUMNS = "text, number, big::VARCHAR, flag, epoch_ms(time::TIMESTAMP)"
results = {}
for path in sorted(folder.glob("part-*")):
    table = READERS[path.name.split(".")[1]](str(path))
    results[f"pyarrow {path.name}"] = database.from_arrow(table).select(COLUMNS).fetchall()
    results[f"DuckDB {path.name}"] = database.sql(f"SELECT {COLUMNS} FROM '{path}'").fetchall()

table = pyarrow.parquet.read_table(folder / "part-00000.parquet")
for codec in ["none", "snappy", "gzip", "brotli", "zstd", "lz4"]:
    pyarrow.parquet.write_table(table, folder / f"other-{codec}.parquet", compression=codec, row_group_size=2)
database.from_arrow(table).write_parquet(str(folder / "other-duckdb.parquet"))
print(json.dumps(results))
