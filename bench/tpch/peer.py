"""Runs queries on Dask DataFrame or on Daft, and prints the seconds and rows of each as a line of JSON.

`peer.py ADDRESS CA CERT KEY dask` or `peer.py TEMPORARY_FOLDER daft`. Each line of stdin is a request:
`{"id": …, "number": …, "folder": …, "scale": …}`. The time includes listing the files and planning.
"""

import functools
import json
import sys
import time


class Tables:
    """Opens each table when a query first uses it."""

    def __init__(self, read, folder, scale):
        self.scale = scale
        self.open = functools.cache(lambda name: read(f"{folder}/{name}"))

    def __getattr__(self, name):
        return self.open(name)


def start_dask(address, ca, cert, key):
    import dask.dataframe as dd
    import dask_queries
    from distributed import Client, Security

    security = Security(tls_ca_file=ca, tls_client_cert=cert, tls_client_key=key, require_encryption=True)
    client = Client(address, security=security)
    return client, dask_queries, dd.read_parquet, lambda frame: frame.to_dict("list")


def start_daft(folder):
    import daft
    import daft_queries
    import ray

    context = ray.init(num_cpus=2, include_dashboard=False, _node_ip_address="127.0.0.1", _temp_dir=folder)
    daft.set_runner_ray()
    return context, daft_queries, daft.read_parquet, lambda frame: frame.to_pydict()


def main(system, args):
    connection, queries, read, columns_of = {"dask": start_dask, "daft": start_daft}[system](*args)
    with connection:
        for line in sys.stdin:
            request = json.loads(line)
            start = time.perf_counter()
            tables = Tables(read, request["folder"], request["scale"])
            try:
                columns = columns_of(getattr(queries, f"q{request['number']}")(tables))
                reply = {"seconds": time.perf_counter() - start, "rows": list(zip(*columns.values()))}
            except Exception as error:
                reply = {"error": f"{type(error).__name__}: {error}"}
            text = json.dumps(reply, default=lambda moment: moment.date().isoformat())
            print(f"\nreply {request['id']}: {text}", flush=True)


if __name__ == "__main__":
    main(sys.argv[-1], sys.argv[1:-1])
