/**
 * Python code with which Dask culls a graph of many layers in linear time.
 *
 * Each call of `delayed` is a layer, and each layer looks through all keys that are wanted. For 15,000 calls
 * that takes longer than to run them (`docs/decisions/0142-python-graphs-are-made-sooner.md`).
 *
 * @module
 */

/** Defines `linear_cull`, a context manager. Within it, and in its thread, a layer gets only its own keys. */
export const LINEAR_CULL = `
import contextlib
import contextvars
import functools
from dask.highlevelgraph import MaterializedLayer

IS_LINEAR = contextvars.ContextVar("is_linear", default=False)

dask_cull = MaterializedLayer.cull

@functools.wraps(dask_cull)
def cull_by_own_keys(layer, keys, *args, **kwargs):
    # Other kinds of layers can make more keys than they list.
    if IS_LINEAR.get() and type(layer) is MaterializedLayer and isinstance(keys, set) and len(keys) > len(layer):
        keys = keys.intersection(layer)
    return dask_cull(layer, keys, *args, **kwargs)

# The class is changed, as optimizers make layers of their own.
MaterializedLayer.cull = cull_by_own_keys

@contextlib.contextmanager
def linear_cull():
    token = IS_LINEAR.set(True)
    try:
        yield
    finally:
        IS_LINEAR.reset(token)
`;
