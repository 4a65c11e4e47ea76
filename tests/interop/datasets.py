"""For datasets.ts: writes random datasets with pyarrow, pandas and DuckDB, or reads those of a Bag.

    datasets.py write FOLDER SEED COUNT   prints each dataset's options, and the rows that DuckDB reads
    datasets.py read FILE                 prints the rows that DuckDB and pyarrow read from those that FILE lists
"""

import csv
import datetime as dt
import json
import math
import random
import sys
from decimal import Decimal
from pathlib import Path

import duckdb
import pyarrow as pa
import pyarrow.csv
import pyarrow.dataset
import pyarrow.parquet

database = duckdb.connect(config={"autoinstall_known_extensions": False})
database.sql("SET TimeZone = 'UTC'")
EPOCH = dt.datetime(1970, 1, 1)
WORDS = ["Oslo", "Zoë", "a,b", 'say "hi"', "x;y", "a\tb", "two\nlines", "=1+1", "5\" nail", "😀", "C:\\dir", "#1"]


def canonical(value):
    """Returns a value as datasets.ts describes those of a Bag."""
    if isinstance(value, Decimal):
        value = float(value)
    if isinstance(value, float):
        return str(int(value)) if value.is_integer() else value if math.isfinite(value) else repr(value)
    if isinstance(value, dt.datetime):
        return {"ms": (value.replace(tzinfo=None) - EPOCH) // dt.timedelta(milliseconds=1)}
    if isinstance(value, dt.date):
        return {"ms": (value - EPOCH.date()).days * 86_400_000}
    if isinstance(value, dt.time):
        return str((((value.hour * 60 + value.minute) * 60 + value.second) * 10**6 + value.microsecond) * 1000)
    if isinstance(value, bytes):
        return {"hex": value.hex()}
    if isinstance(value, dict):
        return {name: canonical(part) for name, part in value.items()}
    if isinstance(value, list):
        return [canonical(part) for part in value]
    return str(value) if type(value) is int else value


def rows_of(table):
    return sorted((canonical(row) for row in table.to_pylist()), key=lambda row: int(row["id"]))


def query(sql):
    return rows_of(pa.table(database.sql(sql)))


def moment(r, unit):
    return EPOCH + dt.timedelta(microseconds=r.randrange(-(10**15), 4 * 10**15) // unit * unit)


# For each kind of column: its type in Arrow, a maker of values, and its types in DuckDB and in `columns`.
FLAT = {
    "text": (pa.string(), lambda r: r.choice(WORDS), "VARCHAR", "string?"),
    "double": (pa.float64(), lambda r: r.choice([r.uniform(-1e6, 1e6), 1.25, 1e21, 1e-7]), "DOUBLE", "number?"),
    "int64": (pa.int64(), lambda r: r.randrange(-(2**63), 2**63), "BIGINT", "bigint?"),
    "int32": (pa.int32(), lambda r: r.randrange(-(2**31), 2**31), "INTEGER", "number?"),
    "flag": (pa.bool_(), lambda r: r.random() < 0.5, "BOOLEAN", "boolean?"),
    "day": (pa.date32(), lambda r: moment(r, 1).date(), "DATE", "date?"),
    "millis": (pa.timestamp("ms"), lambda r: moment(r, 1000), "TIMESTAMP", "date?"),
    "price": (pa.decimal128(9, 2), lambda r: Decimal(r.randrange(-(10**8), 10**8)) / 100, "DOUBLE", "number?"),
}
PARQUET_ONLY = {
    "int8": (pa.int8(), lambda r: r.randrange(-128, 128)),
    "uint32": (pa.uint32(), lambda r: r.randrange(2**32)),
    "uint64": (pa.uint64(), lambda r: r.randrange(2**64)),
    "float": (pa.float32(), lambda r: r.choice([r.random(), math.inf, math.nan])),
    "wide": (pa.decimal128(38, 18), lambda r: Decimal(r.randrange(10**7)) / 100),
    # A Date holds whole milliseconds. digits.ts has finer times.
    "micros": (pa.timestamp("us", "UTC"), lambda r: moment(r, 1000)),
    "nanos": (pa.timestamp("ns"), lambda r: moment(r, 1000)),
    "time": (pa.time32("ms"), lambda r: moment(r, 1000).time()),
    "fine_time": (pa.time64("us"), lambda r: moment(r, 1).time()),
    "bytes": (pa.binary(), lambda r: r.randbytes(r.randrange(5))),
    "category": (pa.dictionary(pa.int32(), pa.string()), lambda r: r.choice(WORDS)),
    "list": (pa.list_(pa.int64()), lambda r: [r.choice([None, 2**62, 1]) for _ in range(r.randrange(3))]),
    "struct": (
        pa.struct({"a": pa.string(), "b": pa.list_(pa.decimal128(5, 2))}),
        lambda r: {"a": r.choice([None, "x"]), "b": r.choice([None, [], [Decimal("1.10")]])},
    ),
}


def tables_of(r, kinds):
    """Returns the names of some columns, and tables with them. Early tables may lack one, or be narrower."""
    names = r.sample(sorted(kinds), r.randint(1, 3))
    count = r.choice([1, 1, 3])
    tables = []
    for index in range(count):
        size = r.choice([1, 7, 260])
        ids = pa.array(range(1000 * index, 1000 * index + size), r.choice([pa.int32(), pa.int64()]))
        columns = {"id": ids}
        for name in names[: None if index == count - 1 else r.choice([None, -1])]:
            kind, make = kinds[name][:2]
            share = r.choice([0, 0.2, 0.2, 1])
            columns[name] = pa.array([None if r.random() < share else make(r) for _ in range(size)], kind)
        tables.append(pa.table(columns))
    return names, tables


def write_parquet(r, writer, table, path):
    if writer == "DuckDB":
        database.from_arrow(table).write_parquet(str(path), compression=r.choice(["snappy", "zstd"]))
        return
    options = {
        "compression": r.choice(["none", "snappy", "gzip", "brotli", "zstd", "lz4"]),
        "row_group_size": r.choice([3, 100_000]),
        "data_page_version": r.choice(["1.0", "2.0"]),
        "use_dictionary": r.random() < 0.5,
        "write_page_checksum": r.random() < 0.5,
    }
    if writer == "pandas":
        frame_of(table).to_parquet(path, index=False, **options)
    else:
        pyarrow.parquet.write_table(table, path, **options)


def frame_of(table):
    import pandas

    return table.to_pandas(types_mapper=pandas.ArrowDtype)


def write_csv(writer, table, path, dialect):
    delimiter, quote, escape = dialect["delimiter"], dialect["quote"], dialect["escape"]
    if writer == "DuckDB":
        database.from_arrow(table).write_csv(str(path), sep=delimiter, quotechar=quote, escapechar=escape)
    elif writer == "pandas":
        quoting = csv.QUOTE_ALL if quote == "'" else csv.QUOTE_MINIMAL
        frame_of(table).to_csv(path, index=False, sep=delimiter, quotechar=quote, quoting=quoting, lineterminator="\r\n")
    else:
        pyarrow.csv.write_csv(table, path, pyarrow.csv.WriteOptions(delimiter=delimiter))


def dataset(r, folder):
    form = r.choice(["parquet", "parquet", "csv", "csv", "ndjson", "json"])
    writer = "DuckDB" if "json" in form else r.choice(["pyarrow", "pandas", "DuckDB"])
    kinds = {"parquet": FLAT | PARQUET_ONLY, "csv": FLAT}.get(form) or {k: FLAT[k] for k in ["text", "double", "int64"]}
    names, tables = tables_of(r, kinds)
    if "json" in form:
        tables = tables[-1:]
    quote = '"' if writer == "pyarrow" else r.choice("\"\"'")
    escape = r.choice([quote, "\\"]) if writer == "DuckDB" else quote
    dialect = {"delimiter": r.choice(",,;\t|"), "quote": quote, "escape": escape}
    is_hive = r.random() < 0.4
    for index, table in enumerate(tables):
        keys = f"year={2020 + index}/city={r.choice(['Le%20Mans', 'Oslo', '__HIVE_DEFAULT_PARTITION__'])}"
        path = folder / (keys if is_hive else "") / f"{index}.{form}"
        path.parent.mkdir(parents=True, exist_ok=True)
        if form == "parquet":
            write_parquet(r, writer, table, path)
        elif form == "csv":
            write_csv(writer, table, path, dialect)
        else:
            database.register("data", table)
            database.sql(f"COPY data TO '{path}' (FORMAT json, ARRAY {form == 'json'})")

    files = f"'{folder}/**/*.{form}', union_by_name = true, hive_partitioning = {is_hive}"
    case = {"name": f"{form} by {writer}", "format": form, "path": str(folder), "options": {}, "mayFail": False}
    if form == "parquet":
        return case | {"rows": query(f"FROM read_parquet({files})")}
    types = {"id": "BIGINT"} | {name: FLAT[name][2] for name in names}
    if form != "csv":
        return case | {"rows": query(f"FROM read_json({files}, columns = {types})")}
    settings = ", ".join(f"{key[:5] if key == 'delimiter' else key} = $${text}$$" for key, text in dialect.items())
    columns = {"id": "bigint"} | {name: FLAT[name][3] for name in names}
    if is_hive:
        columns |= {"year": "number", "city": "string?"}
    is_told = quote != '"' or r.random() < 0.5
    return case | {
        "options": {"columns": columns} | (dialect | {"decimal": "."} if is_told else {}),
        "mayFail": not is_told,
        "rows": query(f"FROM read_csv({files}, header = true, {settings}, types = {types})"),
    }


def read_back(case):
    form, path, is_single = case["format"], case["path"], case["singleFile"]
    files = f"'{path}'" if is_single else f"'{path}/**/*.{form}*'"
    if form == "csv":
        files += f", header = true, delim = ',', quote = '\"', escape = '\"', types = {case['types']}"
        form = pyarrow.dataset.CsvFileFormat(
            pyarrow.csv.ParseOptions(newlines_in_values=True),
            convert_options=pyarrow.csv.ConvertOptions(strings_can_be_null=True),
        )
    table = pyarrow.dataset.dataset(path, format=form, partitioning="hive").to_table()
    return {"DuckDB": query(f"FROM read_{case['format']}({files})"), "pyarrow": rows_of(table)}


if sys.argv[1] == "write":
    seed = int(sys.argv[3])
    cases = [dataset(random.Random(seed + i), Path(sys.argv[2]) / str(seed + i)) for i in range(int(sys.argv[4]))]
    print(json.dumps(cases))
else:
    print(json.dumps([read_back(case) for case in json.loads(Path(sys.argv[2]).read_text())]))
