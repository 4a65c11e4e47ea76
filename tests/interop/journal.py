"""Uses a scheduler that has a journal, before and after it is killed. Arguments: step, address, folder."""

import os
import sys
import time
from concurrent.futures import CancelledError

import dask.dataframe as dd
import pandas as pd
from distributed import Client, Queue, Security, Variable, fire_and_forget


def when_told(folder, x):
    while not os.path.exists(f"{folder}/go"):
        time.sleep(0.02)
    Queue("done").put(x)


def shuffled():
    frame = dd.from_pandas(pd.DataFrame({"a": [i % 7 for i in range(100)]}), npartitions=4)
    return frame.shuffle("a", shuffle_method="p2p").map_partitions(lambda part: part.assign(b=part.a + 1))


def before(client, folder):
    print(client.submit(sum, client.map(abs, client.scatter([-1, -2, -3]))).result())
    print(shuffled().b.sum().compute())
    fire_and_forget(client.submit(when_told, folder, client.submit(abs, -7)))
    client.publish_dataset(one=client.submit(abs, -1), frame=shuffled().persist())
    Variable("two").set(client.submit(abs, -2))
    Queue("three").put(client.submit(abs, -3))
    Queue("three").put("plain")
    client.set_metadata(["a", "b"], 4)
    own = client.submit(abs, -5, workers=["nobody"])
    client.get_dataset("frame").b.sum().compute()
    print("waiting", flush=True)
    try:
        own.result()
    except CancelledError:
        print("cancelled")


def after(client, _folder):
    queue = Queue("three")
    shared = [client.get_dataset("one"), Variable("two").get(), queue.get()]
    print(client.gather(shared), queue.get(), client.get_metadata("a"))
    print(Queue("done").get())
    print(client.get_dataset("frame").b.sum().compute())


if __name__ == "__main__":
    step, address, folder = sys.argv[1:]
    security = Security(
        tls_ca_file=f"{folder}/ca.pem",
        tls_client_cert=f"{folder}/client.pem",
        tls_client_key=f"{folder}/client.key",
        require_encryption=True,
    )
    with Client(address, security=security) as client:
        {"before": before, "after": after}[step](client, folder)
