"""Pickles the functions that many tasks share only once.

A function defined in __main__ is pickled with its code, which takes five times as long as the rest of a task,
and no task starts until its whole graph is pickled.

`PickleHeads.dumps` takes a task and the functions in it, and returns a pickle and its out-of-band buffers. The
pickle may start with a "head": a cached pickle of these functions. The rest refers to the head's objects through
the pickle memo, so no object is duplicated.
"""

import cloudpickle
import io
import pickle as plain_pickle

# Building a head takes as long as pickling two tasks.
USES_BEFORE_HEAD = 3
# Maximum number of cached combinations of functions; the cache is cleared when it is full.
HEADS_MAX = 1024


class Head:
    def __init__(self, values, by_value):
        self.by_value = by_value
        self.Pickler = cloudpickle.Pickler if by_value else plain_pickle.Pickler
        file, self.buffers = io.BytesIO(), []
        self.pickler = self.Pickler(file, protocol=5, buffer_callback=self.buffers.append)
        self.pickler.dump(values)
        plain_pickle.loads(file.getvalue(), buffers=self.buffers)  # raises for cycles that cannot be unpickled from these values
        # The unpickler pops the values, keeps them in its memo, and continues.
        self.pickled = file.getvalue().removesuffix(plain_pickle.STOP) + plain_pickle.POP

    def dumps(self, task):
        file, buffers = io.BytesIO(), list(self.buffers)
        file.write(self.pickled)
        pickler = self.Pickler(file, protocol=5, buffer_callback=buffers.append)
        pickler.memo = self.pickler.memo  # makes a copy
        if self.by_value:
            pickler.globals_ref.update(self.pickler.globals_ref)  # functions of one module share globals
        pickler.dump(task)
        pickled = file.getvalue()
        if not self.by_value and b"__main__" in pickled:
            raise plain_pickle.PicklingError("Other processes have another __main__")
        return pickled, buffers


class PickleHeads:
    def __init__(self, dask_dumps, bytes_max):
        self.dask_dumps, self.bytes_max = dask_dumps, bytes_max
        # Keyed by the ids of functions. A head keeps its functions alive, so their ids are not reused.
        self.uses, self.heads = {}, {}

    def dumps(self, task, functions):
        ids = tuple(map(id, functions))
        try:
            head = self.heads.get(ids) or self.new_head_if_due(ids, (type(task), *functions))
            if head is not None:
                return head.dumps(task)
        except Exception:  # fall back on Dask's pickler, whose error is the one to report
            self.heads.pop(ids, None)
        buffers = []
        return self.dask_dumps(task, buffer_callback=buffers.append), buffers

    def new_head_if_due(self, ids, values):
        """Counts a use. Returns a new head once the functions were used often enough; tried only once."""
        if len(self.uses) >= HEADS_MAX:
            self.uses, self.heads = {}, {}
        uses = self.uses[ids] = self.uses.get(ids, 0) + 1
        if ids and uses == USES_BEFORE_HEAD + 1:
            pickled = self.dask_dumps(values)  # reveals which pickler Dask chooses
            # Unpickling a head that contains a class's code would replace the attributes of that class.
            if len(pickled) < self.bytes_max and b"_make_skeleton" not in pickled:
                return self.heads.setdefault(ids, Head(values, by_value=b"cloudpickle" in pickled))
