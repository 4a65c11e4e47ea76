"""Measures HyperQueue with two workers. Its tasks are programs, and their results are files."""

import os
import tempfile
from pathlib import Path

# Before the import: the client would draw a progress bar for each job.
os.environ["TQDM_DISABLE"] = "1"

from hyperqueue import Job
from hyperqueue.cluster import LocalCluster, WorkerConfig
from measure import measure


def many(xs):
    job = Job()
    files = [Path(folder, str(x)) for x in xs]
    for x, file in zip(xs, files):
        # A task in Python would start an interpreter.
        job.program(["expr", str(x), "+", "1"], stdout=str(file), stderr=None)
    client.wait_for_jobs([client.submit(job)])
    return [int(file.read_text()) for file in files]


with tempfile.TemporaryDirectory() as folder, LocalCluster(f"{folder}/server") as cluster:
    for _ in range(2):
        cluster.start_worker(WorkerConfig(cores=1))
    client = cluster.client()
    # The client asks once a second whether a job has ended, so single tasks are slow.
    measure(lambda x: many([x])[0], many, singles=5)
