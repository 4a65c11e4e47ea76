"""Writes the Parquet files in this folder, which DuckDB's own writer would not produce."""

from decimal import Decimal

import pyarrow
import pyarrow.parquet

# The minimum and maximum of a row group leave out NaN. In the second group, they are equal.
NAN = float("nan")
values = [1.0, NAN, 2.0, 5.0, NAN, 5.0, NAN, NAN, NAN, 0.0, None, 3.0]
floats = pyarrow.table(
    {
        "id": pyarrow.array(range(len(values)), pyarrow.int32()),
        "double": pyarrow.array(values, pyarrow.float64()),
        "float": pyarrow.array(values, pyarrow.float32()),
        "struct": [{"x": value} for value in values],
        "list": [[value] for value in values],
    }
)
pyarrow.parquet.write_table(floats, "nan.parquet", row_group_size=3, write_page_index=True)

amounts = [Decimal(10**20 + 1), Decimal(10**20 + 2)]
wide = pyarrow.decimal256(39, 0)
decimals = pyarrow.table(
    {
        "fits": pyarrow.array(amounts, pyarrow.decimal256(38, 0)),
        "nulls": pyarrow.array([None, None], wide),
        "wide": pyarrow.array(amounts, wide),
        "list": pyarrow.array([[one] for one in amounts], pyarrow.list_(wide)),
        "struct": pyarrow.array([{"x": one} for one in amounts], pyarrow.struct({"x": wide})),
        "map": pyarrow.array([[(one, 1)] for one in amounts], pyarrow.map_(wide, pyarrow.int32())),
    }
)
pyarrow.parquet.write_table(decimals, "wide_decimals.parquet")

# The timestamps of Spark and Hive.
times = pyarrow.table(
    {
        "us": pyarrow.array([-1, None, 253_402_300_799_999_999], pyarrow.timestamp("us")),
        "ns": pyarrow.array([0, None, 1], pyarrow.timestamp("ns")),
    }
)
pyarrow.parquet.write_table(times, "int96.parquet", row_group_size=2, use_deprecated_int96_timestamps=True)
