"""Writes split_rows.parquet, whose pages end within rows. Needs an old pyarrow, such as 14."""

import pyarrow
import pyarrow.parquet

rows = [{"list": [(i + k) % 50 for k in range(300 if i % 41 == 0 else i % 13)]} for i in range(200)]
schema = pyarrow.schema([("list", pyarrow.list_(pyarrow.int32()))])
table = pyarrow.Table.from_pylist(rows, schema)
pyarrow.parquet.write_table(
    table, "split_rows.parquet", data_page_size=60, write_batch_size=37, write_statistics=False
)
