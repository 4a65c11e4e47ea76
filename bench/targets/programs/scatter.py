"""The same program as scatter.ts, for Python's Dask with numpy."""

import json
import sys
import time

import numpy
import psutil
from distributed import Client
from distributed.security import Security

ca, cert, key, nbytes = sys.argv[2:6]
files = {"tls_ca_file": ca, "tls_client_cert": cert, "tls_client_key": key}
with Client(sys.argv[1], security=Security(**files, require_encryption=True) if ca else None) as client:
    length = int(nbytes) // 8
    before = psutil.Process().memory_info().rss
    value = numpy.arange(length, dtype="float64")
    start = time.perf_counter()
    # Not through the scheduler: that is Dask's quickest way.
    future = client.scatter(value, direct=True)
    scatter = time.perf_counter() - start
    del value
    start = time.perf_counter()
    back = client.gather(future, direct=True)
    gather = time.perf_counter() - start
    assert len(back) == length and back[-1] == length - 1 and back.sum() == length * (length - 1) // 2
    print(json.dumps({"scatter": scatter, "gather": gather, "before": before}), flush=True)
    sys.stdin.read()
