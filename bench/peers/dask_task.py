"""The task of dask_peer.py. Workers import it, which is faster in Dask than a function that is pickled by value."""


def increment(x):
    return x + 1
