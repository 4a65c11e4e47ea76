"""Prints the metrics of a running Dask as JSON: what `docs/operations/metrics.md` compares with."""

import json
import urllib.request

import distributed
from distributed import Client, LocalCluster, Semaphore


def scrape(port: int) -> str:
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as answer:
        return answer.read().decode()


if __name__ == "__main__":
    # Processes of their own, as Prometheus' client has one registry for each process.
    options = dict(n_workers=1, threads_per_worker=1, processes=True, host="127.0.0.1")
    options |= dict(dashboard_address="127.0.0.1:0", worker_dashboard_address="127.0.0.1:0")
    with (
        LocalCluster(**options) as cluster,
        Client(cluster) as client,
    ):
        total = client.submit(sum, client.map(abs, range(3)))
        assert total.result() == 3
        with Semaphore(1, "one", loop=client.loop):
            pass
        [worker] = client.scheduler_info()["workers"].values()
        found = {
            "version": distributed.__version__,
            "scheduler": scrape(cluster.scheduler.http_server.port),
            "worker": scrape(worker["services"]["dashboard"]),
        }
    print(json.dumps(found))
