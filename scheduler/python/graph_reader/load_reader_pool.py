"""Loads reader_pool.py as a module of the worker, and caches it in sys.modules."""

import sys
import types
from prelude import key, materialise, reader, worker

module = types.ModuleType("dask_graphs")
exec(worker, vars(module))
module.SOURCES = reader, materialise
sys.modules[key] = module
