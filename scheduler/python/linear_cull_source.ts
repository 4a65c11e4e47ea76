/**
 * Python code with which Dask culls a graph of many layers in linear time.
 *
 * Each call of `delayed` is a layer, and each layer looks through all keys that are wanted. For 15,000 calls
 * that takes longer than to run them (`docs/decisions/0142-python-graphs-are-made-sooner.md`).
 *
 * @module
 */

/** Patches `MaterializedLayer.cull`, so that a layer gets only its own keys. */
export const LINEAR_CULL = `
import functools
from dask.highlevelgraph import MaterializedLayer

dask_cull = MaterializedLayer.cull

@functools.wraps(dask_cull)
def cull_by_own_keys(layer, keys, *args, **kwargs):
    # Other kinds of layers can make more keys than they list.
    if type(layer) is MaterializedLayer and isinstance(keys, set) and len(keys) > len(layer):
        keys = keys.intersection(layer)
    return dask_cull(layer, keys, *args, **kwargs)

# The class is changed, as optimizers make layers of their own.
MaterializedLayer.cull = cull_by_own_keys
`;
