"""Pickles the tasks of a graph so that large values that they share are stored once.

Dask's scheduler holds objects, and pickles a task when it sends it. This scheduler holds pickles, so mapping a
function that captures a 1 MB table would otherwise cost 1 MB per task.

`TaskPickler.dumps` returns the pickle of a task, and the indexes of its out-of-band buffers in `buffers`. A large
function or argument that tasks share is pickled into such a buffer. A task is not split if the shared part and
the rest of the task refer to a common object. The search for shared parts starts with the first large task of a
graph. A pickle that is still large may be stored as a delta against another (similar_pickles.py).
"""

import cloudpickle
import copy
import dis
import enum
import functools
import io
import re
import types
import weakref
import pickle as plain_pickle
from prelude import PickleHeads, SimilarPickles

LARGE = 4096
ATOMS = {int, float, bool, type(None)}

# Types whose identity does not matter. Functions that are pickled by value are compared by their globals.
WITHOUT_IDENTITY = (str, bytes, tuple, frozenset, type, types.ModuleType, types.CodeType, types.FunctionType,
                    types.BuiltinFunctionType, plain_pickle.PickleBuffer, enum.Enum, re.Pattern)


@functools.lru_cache(1024)
def may_set_globals(code):
    return (
        not {"globals", "__globals__", "eval", "exec"}.isdisjoint(code.co_names)
        or any(step.opname in ("STORE_GLOBAL", "DELETE_GLOBAL") for step in dis.get_instructions(code))
        or any(may_set_globals(inner) for inner in code.co_consts if isinstance(inner, types.CodeType))
    )


def are_equal(a, b):
    # Comparing memoryviews goes item by item, 20 times slower than comparing bytes.
    return all(bytes(a[at : at + 2**16]) == bytes(b[at : at + 2**16]) for at in range(0, len(a), 2**16))


def have_in_common(a, b):
    (held_a, read_a, written_a), (held_b, read_b, written_b) = a, b
    are_apart = held_a.keys().isdisjoint(held_b.keys())
    return not (are_apart and written_a.isdisjoint(read_b) and written_b.isdisjoint(read_a))


def objects_in(value):
    """Returns the objects in a value's pickle by id, the globals of its functions, and the globals they may set."""
    pickler = cloudpickle.Pickler(io.BytesIO(), protocol=5, buffer_callback=lambda buffer: None)
    pickler.dump(value)
    every = [one for _, one in pickler.memo.copy().values()]
    held = {
        id(one): one for one in every
        if not isinstance(one, WITHOUT_IDENTITY) and type(one).__module__ != "numpy.dtypes"
        and type(one).__name__ not in ("cython_function_or_method", "ufunc", "_ArrayFunctionDispatcher")
    }
    written = set()
    for one in every:
        if type(one) is types.FunctionType:
            if id(one.__globals__) in pickler.globals_ref and may_set_globals(one.__code__):
                written.add(id(one.__globals__))
        elif type(one) is dict and "_typ" in one and "_mgr" in one:  # all pandas DataFrames share this list
            held.pop(id(one.get("_metadata")), None)
    return held, set(pickler.globals_ref), written


class SharedPart:
    def __init__(self, pickled, value):
        self.value = value
        self.buffer = plain_pickle.PickleBuffer(pickled)

    @functools.cached_property
    def objects(self):
        return objects_in(self.value)

    def __reduce__(self):
        return plain_pickle.loads, (self.buffer,)


class TaskPickler:
    def __init__(self):
        from dask._task_spec import DataNode, GraphNode, NestedContainer, Task, _execute_subgraph
        from distributed.protocol.pickle import dumps
        self.pickle, self.Task, self.DataNode, self.Container = dumps, Task, DataNode, NestedContainer
        self.GraphNode, self.fused = GraphNode, _execute_subgraph
        self.has_large = False
        # indexes maps a buffer's object id, or a sample of its bytes, to its index in buffers.
        self.buffers, self.indexes = [], {}
        self.watched = []  # a weak reference calls back only if it is kept
        self.heads, self.similar = PickleHeads(dumps, LARGE), SimilarPickles()
        # Keyed by id. The graph keeps these objects alive, so no id is reused.
        self.seen, self.stand_ins = set(), {}
        # The shared parts of the current task.
        self.used = {}

    def dumps(self, task):
        # Other task classes are not split: the scheduler reads the barrier of a shuffle.
        if not self.is_plain(task):
            pickled = self.pickle(task)
            self.has_large = self.has_large or len(pickled) >= LARGE
            return pickled, None
        if not self.has_large:
            pickled, found = self.heads.dumps(task, self.functions_in(task))
            self.has_large = len(pickled) + sum(buffer.raw().nbytes for buffer in found) >= LARGE
            return pickled, [self.index_of(buffer) for buffer in found] or None
        self.used = {}
        opened = self.opened(task)
        pickled, found = self.heads.dumps(opened, self.functions_in(opened))
        # The search for common objects is slow, and gains little if most of a task is not shared.
        shared = sum(part.buffer.raw().nbytes for part in self.used.values())
        if self.used and (len(pickled) > shared or self.is_entangled(opened)):
            found = []
            pickled = self.pickle(task, buffer_callback=found.append)
        shorter = self.similar.shorten(pickled, found)
        if shorter is not None:
            found = []
            pickled = plain_pickle.dumps(shorter, protocol=5, buffer_callback=found.append)
        return pickled, [self.index_of(buffer) for buffer in found]

    def functions_in(self, task):
        functions, values = [], [task]
        for value in values:
            if type(value) is self.Task:
                values += value.func, *value.args, *value.kwargs.values()
                if value.func is self.fused and type(value.args[0]) is dict:
                    values += value.args[0].values()
            elif type(value) is self.DataNode and callable(value.value):
                values.append(value.value)
            elif callable(value) and not isinstance(value, self.GraphNode):
                functions.append(value)
        return functions

    def is_entangled(self, opened):
        # An object that is in two pickles would be two objects on the worker.
        try:
            groups = [objects_in(opened), *(part.objects for part in self.used.values())]
        except Exception:  # only Dask's own pickler can write it
            return True
        return any(have_in_common(a, b) for i, a in enumerate(groups) for b in groups[:i])

    def is_plain(self, value):
        return type(value) in (self.Task, self.DataNode) or isinstance(value, self.Container)

    def index_of(self, buffer):
        view = buffer.raw()
        identity = id(view.obj), view.nbytes
        if identity in self.indexes:
            return self.indexes[identity]
        # Some objects make new arrays each time that they are pickled, as the trees of scikit-learn do.
        sample = view.nbytes, bytes(view[:: view.nbytes // 256 | 1])
        index = self.indexes.get(sample)
        if index is None or not are_equal(self.buffers[index], view):
            index = self.indexes[identity] = self.indexes[sample] = len(self.buffers)
            self.buffers.append(view)
        elif type(view.obj).__weakrefoffset__:  # the object is not retained, so its id is valid only while it lives
            indexes = self.indexes
            indexes[identity] = index
            self.watched.append(weakref.ref(view.obj, lambda _: indexes.pop(identity, None)))
        return index

    def part(self, value):
        if type(value) in ATOMS or (type(value) in (str, bytes) and len(value) < LARGE):
            return value
        if id(value) not in self.seen:
            self.seen.add(id(value))
            return self.opened(value) if self.is_plain(value) else value
        if id(value) not in self.stand_ins:
            pickled = self.pickle(value)
            self.stand_ins[id(value)] = SharedPart(pickled, value) if len(pickled) >= LARGE else value
        stand_in = self.stand_ins[id(value)]
        if stand_in is not value:
            self.used[id(value)] = stand_in
        return stand_in

    def opened(self, node):
        if type(node) is self.DataNode:
            return self.DataNode(node.key, self.part(node.value))
        args = list(map(self.part, node.args))
        if node.func is self.fused and args[0] is node.args[0]:
            args[0] = {key: self.part(inner) for key, inner in args[0].items()}
        own = copy.copy(node)
        own.func, own.args = self.part(node.func), tuple(args)
        own.kwargs = {name: self.part(value) for name, value in node.kwargs.items()}
        return own
