"""Turns the graphs of Python clients into task rows. Runs in the reader process (reader_process.py).

It does what Scheduler.update_graph does before it touches the scheduler's state: it materializes the graph,
culls it, orders the tasks, and finds the annotations of each task.

The entry point is `answer_all`. It takes graphs in MessagePack, and returns an answer in MessagePack for each:
rows, annotations and buffers, or a pickled exception. A row is `[key, dependencies, order, task, index of its
annotations or -1, indexes of its buffers or null, whether it produces data]`. A task is a pickle; with the
annotation runtime="deno" it is a map with a function's source, its arguments, and the paths of its inputs.

The large frames of the graphs are the second argument, and large pickles and buffers are the second result. The
MessagePack refers to them by their index in the concatenation of these two lists.
"""

from contextlib import suppress
from numbers import Number

import dask.order
import msgpack
from cloudpickle.cloudpickle import _DYNAMIC_CLASS_TRACKER_BY_ID
from dask._expr import LLGExpr
from distributed.core import error_message
from distributed.protocol import pickle
from distributed.protocol.serialize import deserialize
from distributed.scheduler import _cull, _materialize_graph
from prelude import APART_BYTES, TaskPickler, deno_task, keeping_deno_tasks

READ = dict(raw=False, use_list=False, strict_map_key=False)


def plain(value):
    if isinstance(value, (set, frozenset)):
        return list(value)
    if hasattr(value, "item"):
        return value.item()
    return repr(value)


def key_part(value):
    # ("x", numpy.int64(0)) is the key ("x", 0).
    if isinstance(value, Number) and hasattr(value, "item"):
        return value.item()
    raise TypeError(f"{value!r} can't be part of a key")


class LargeBytes:
    def __init__(self, given):
        self.given, self.made = given, []
        self.numbers = {self.mark(frame): number for number, frame in enumerate(given)}

    def mark(self, data):
        return len(data), bytes(data[:: len(data) // 64])

    def take(self, piece):
        return self.given[piece] if isinstance(piece, int) else piece

    def put(self, data):
        if len(data) < APART_BYTES:
            return data
        # A task's array usually equals a frame of the request, which the scheduler still has.
        number = self.numbers.get(self.mark(data))
        if number is not None and self.given[number].startswith(data):
            return number
        self.made.append(data)
        return len(self.given) + len(self.made) - 1


def rows_of(graph, large):
    try:
        expr = deserialize(dict(graph["header"]), list(map(large.take, graph["frames"])))
    except MemoryError:
        raise
    except Exception as error:
        raise RuntimeError(
            "Error during deserialization of the task graph. This frequently occurs if the Scheduler and "
            "Client have different environments. Here Python workers read graphs for the scheduler, so "
            "one of them needs the modules of all tasks of the graph. For more information, see "
            "https://docs.dask.org/en/stable/deployment-considerations.html#consistent-software-environments"
        ) from error
    materialize = keeping_deno_tasks(_materialize_graph)
    dsk, *_, by_type = materialize(expr=expr, validate=False)  # until Dask 2025.9, it also returns dependencies
    if isinstance(expr, LLGExpr):
        dsk = _cull(dsk, set(graph["keys"]))
    order = dict(graph["order"] or ()) or dask.order.order(dsk=dsk)
    common = pickle.loads(graph["annotations"]) if graph["annotations"] else {}
    table, known, rows, pickler = [], {}, [], TaskPickler()
    for key, task in dsk.items():
        found = {name: value(key) if callable(value) else value for name, value in common.items()}
        for name, by_key in by_type.items():
            if by_key.get(key) is not None:
                found[name] = by_key[key]
        for name in ("priority", "retries"):
            if not isinstance(found.get(name) or 0, Number):
                raise TypeError(f"{name!r} must be a number, but is {found[name]!r}")
        index = -1
        if found:
            packed = msgpack.dumps(found, default=plain)
            index = known.setdefault(packed, len(table))
            if index == len(table):
                table.append(packed)
        if found.get("runtime") == "deno":
            made, buffers = deno_task(task), None
        else:
            pickled, buffers = pickler.dumps(task)
            made = large.put(pickled)
        rows.append((key, list(task.dependencies), order.get(key, 0), made, index, buffers, task.data_producer))
    metadata = None
    if graph["metadata"] and any("span" in msgpack.loads(packed, **READ) for packed in table):
        metadata = msgpack.dumps(pickle.loads(graph["metadata"]), default=plain)
    buffers = list(map(large.put, pickler.buffers))
    return {"rows": rows, "annotations": table, "buffers": buffers, "metadata": metadata}


def restrictions_of(graph):
    """Returns the workers that all tasks of a graph are restricted to, without unpickling the tasks."""
    with suppress(Exception):  # no annotations, a function of the key, or a module that is missing, too
        workers = pickle.loads(graph["annotations"])["workers"]
        names = [workers] if isinstance(workers, (str, int)) else workers
        return [name for name in names if isinstance(name, (str, int))]
    return []


def answer(graph, large):
    # cloudpickle would reuse the class objects of earlier graphs, with attributes that this graph does not have.
    _DYNAMIC_CLASS_TRACKER_BY_ID.clear()
    try:
        return msgpack.dumps(rows_of(msgpack.loads(graph, **READ), large), default=key_part)
    except MemoryError:
        raise
    except Exception as error:
        failure = error_message(error)
        traceback = failure["traceback"]
        reply = {"exception": failure["exception"].data, "traceback": traceback and traceback.data}
        if isinstance(error.__cause__ or error, (ImportError, AttributeError)):
            reply["try_workers"] = restrictions_of(msgpack.loads(graph, **READ))
        return msgpack.dumps(reply)


def answer_all(graphs, given):
    large = LargeBytes(given)
    return [answer(graph, large) for graph in graphs], large.made
