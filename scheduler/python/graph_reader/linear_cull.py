"""Patches MaterializedLayer.cull so that Dask culls a graph of many layers in linear time.

Each call of `delayed` is a layer, and each layer scans all wanted keys. For 15,000 calls that takes longer than
running them. With the patch, a layer is passed only its own keys.
"""

import functools
from dask.highlevelgraph import MaterializedLayer

dask_cull = MaterializedLayer.cull


@functools.wraps(dask_cull)
def cull_by_own_keys(layer, keys, *args, **kwargs):
    # Other layer types can produce more keys than they list.
    if type(layer) is MaterializedLayer and isinstance(keys, set) and len(keys) > len(layer):
        keys = keys.intersection(layer)
    return dask_cull(layer, keys, *args, **kwargs)


# Patch the class, because optimizers create layers of their own.
MaterializedLayer.cull = cull_by_own_keys
