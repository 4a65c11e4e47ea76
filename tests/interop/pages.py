"""Writes the same rows as Parquet files with pages of several sizes, and prints them as JSON. `pages.py FOLDER`"""

import json
import random
import sys

import pyarrow
import pyarrow.parquet

random.seed(1)


def numbers(most):
    items = [random.choice([None, random.random()]) for _ in range(random.randrange(most))]
    return random.choice([None, items])


rows = [
    {
        "id": i + 0.5,
        "name": random.choice([None, f"name {random.randrange(i + 1)}"]),
        "list": numbers(900 if i % 97 == 0 else 9),  # some span several pages
        "flag": random.choice([None, True, False]),
        "same": "x",  # its dictionary indexes may have no bits
        "nested": [{"tag": f"t{i % 5}", "items": numbers(5)} for _ in range(i % 4)],
    }
    for i in range(1500)
]
table = pyarrow.Table.from_pylist(rows)
small = {"data_page_size": 300, "write_batch_size": 37, "dictionary_pagesize_limit": 2000}
for version, codec, group in [("1.0", "snappy", 1500), ("1.0", "none", 700), ("2.0", "zstd", 1500)]:
    path = f"{sys.argv[1]}/{version}-{codec}.parquet"
    pyarrow.parquet.write_table(
        table, path, data_page_version=version, compression=codec, row_group_size=group, **small
    )
for name, options in {
    "one-page": {"compression": "gzip"},
    "one-plain-page": {"use_dictionary": False, "compression": "none"},
    "large-pages": {"data_page_size": 4000, "dictionary_pagesize_limit": 9000, "write_batch_size": 37},
}.items():
    pyarrow.parquet.write_table(table, f"{sys.argv[1]}/{name}.parquet", **options)
print(json.dumps(rows))
