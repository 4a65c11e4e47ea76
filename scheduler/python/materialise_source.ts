/**
 * The Python function that turns graphs of Python clients into rows. A Python worker runs it, by Dask's
 * operation `run`: nothing has to be installed there, and the scheduler executes no pickle.
 *
 * It does what `Scheduler.update_graph` does before it looks at the scheduler's state: it makes the graph,
 * leaves out what nobody asked for, orders the tasks, and finds the annotations of each.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { DENO_TASK, KEEPING_DENO_TASKS } from "../../messages/packed_task.ts";
import { LINEAR_CULL } from "./linear_cull_source.ts";
import { TASK_PICKLER } from "./shared_parts_source.ts";

/** From this size on, bytes travel beside the MessagePack: each layer around them would copy them. */
export const APART_BYTES = 2 ** 16;

/**
 * The function takes a MessagePack list of graphs, and returns a MessagePack list of an answer for each:
 * rows, annotations and buffers, or the pickle of an exception. A row is `[key, dependencies, order, task,
 * index of its annotations or -1, indexes of its buffers or null, whether it produces data]`. A task is a
 * pickle; with the annotation `runtime: "deno"` it is a map with the source of a function, its arguments and
 * the places of results in them.
 *
 * Large frames of graphs are further arguments, and large pickles and buffers are further frames of the
 * result. In their place stands their number among all of these.
 */
const SOURCE = `
${DENO_TASK}
${KEEPING_DENO_TASKS}
${LINEAR_CULL}
${TASK_PICKLER}
import asyncio
import logging
import msgpack
import threading
from concurrent.futures import ThreadPoolExecutor
from numbers import Number

EXECUTOR = "dask-graphs"
READ = dict(raw=False, use_list=False, strict_map_key=False)
# Reading a graph imports modules. Those of Dask import each other, which fails in two threads at once.
IMPORTING = threading.Lock()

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
        if len(data) < ${APART_BYTES}:
            return data
        # An array in a graph is mostly in a task as it came. The scheduler has that.
        number = self.numbers.get(self.mark(data))
        if number is not None and self.given[number].startswith(data):
            return number
        self.made.append(data)
        return len(self.given) + len(self.made) - 1

def rows_of(graph, large):
    import dask.order
    from dask._expr import LLGExpr
    from distributed.protocol import pickle
    from distributed.protocol.serialize import deserialize
    from distributed.scheduler import _cull, _materialize_graph
    try:
        with IMPORTING:
            expr = deserialize(dict(graph["header"]), list(map(large.take, graph["frames"])))
    except Exception as error:
        raise RuntimeError(
            "Error during deserialization of the task graph. This frequently occurs if the Scheduler and "
            "Client have different environments. Here any Python worker reads graphs for the scheduler, so "
            "each needs the modules of all tasks. For more information, see "
            "https://docs.dask.org/en/stable/deployment-considerations.html#consistent-software-environments"
        ) from error
    materialize = keeping_deno_tasks(_materialize_graph)
    with linear_cull():
        dsk, *_, by_type = materialize(expr=expr, validate=False)  # until 2025.9 with dependencies, too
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

def answer(graph, large):
    from distributed.core import error_message
    try:
        return msgpack.dumps(rows_of(graph, large), default=key_part)
    except Exception as error:
        failure = error_message(error)
        traceback = failure["traceback"]
        return msgpack.dumps({"exception": failure["exception"].data, "traceback": traceback and traceback.data})

def work(graphs, given):
    from distributed.protocol import Serialized
    large = LargeBytes(given)
    answers = [answer(graph, large) for graph in msgpack.loads(graphs, **READ)]
    packed = b"".join([msgpack.Packer().pack_array_header(len(answers)), *answers])
    return Serialized({}, [packed, *large.made])

class Threads(ThreadPoolExecutor):
    # A worker that closes would wait for graphs without a time-out. The exit of its process still does.
    def shutdown(self, wait=True):
        super().shutdown(wait=False, cancel_futures=True)

def threads_of(worker):
    # Not the event loop's: tasks that wait for a graph can have them all, by asyncio.to_thread. Nor Dask's single
    # thread for such work: modules of the graph may use that. A worker ends its executors when it closes.
    if EXECUTOR not in worker.executors:  # a new dict, as a worker that closes may be going through the old one
        worker.executors = {**worker.executors, EXECUTOR: Threads(thread_name_prefix=EXECUTOR)}
    return worker.executors[EXECUTOR]

async def make_tasks_of_graphs(graphs, *given, dask_worker):
    return await asyncio.get_running_loop().run_in_executor(threads_of(dask_worker), work, graphs, given)

# Dask logs each call of "run", which would be a line for each submit.
logging.getLogger("distributed.worker").addFilter(
    lambda record: record.funcName != "run" or record.args != ("make_tasks_of_graphs",)
)
`;

/** Key of the module in `sys.modules`. A scheduler of another release may have another source. */
const KEY = `dask_graphs_${createHash("sha256").update(SOURCE).digest("hex").slice(0, 16)}`;

/** Makes the module. Its name is not its key, so nothing in it is pickled by name. */
const LOAD = `
import sys, types
module = types.ModuleType("dask_graphs")
exec(source, vars(module))
sys.modules[key] = module
`;

/**
 * Arguments of Python's `eval` that give the function. The source is compiled once in a process: that takes
 * longer than all the rest for a small graph.
 */
export const MATERIALISE: readonly [expression: string, names: Readonly<Record<string, string>>] = [
  '(__import__("sys").modules.get(key) or exec(load) or module).make_tasks_of_graphs',
  { key: KEY, load: LOAD, source: SOURCE },
];
