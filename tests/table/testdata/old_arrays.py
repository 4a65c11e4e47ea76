"""Writes `old_arrays.parquet`. It needs `duckdb==1.1.3`, which names the groups of arrays differently."""

import duckdb

duckdb.sql("""
    copy (
        select pair::integer[2] as pair, {'array': pairs::integer[2][2]} as struct
        from (values ([1, 2], [[1, 2], null]), (null, null), ([3, null], [null, [3, 4]])) t(pair, pairs)
    ) to 'old_arrays.parquet'
""")
