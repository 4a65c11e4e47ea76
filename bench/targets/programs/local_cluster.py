"""The same program as local_cluster.ts, for Python's Dask."""

import sys

from distributed import Client, LocalCluster

if __name__ == "__main__":
    security = True if sys.argv[1] == "tls" else None
    with LocalCluster(n_workers=2, threads_per_worker=1, dashboard_address=None, security=security) as cluster:
        with Client(cluster) as client:
            print("result", client.submit(lambda x: x + 1, 1).result(), flush=True)
