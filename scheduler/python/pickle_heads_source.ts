/**
 * Python code that pickles the functions of many tasks once.
 *
 * A function of the program itself is pickled with its code, which takes five times as long as the rest of a
 * task. No task begins before all of its graph are pickled.
 *
 * @module
 */

/**
 * Defines `PickleHeads`. Its `dumps` takes a task and the functions in it, and returns a pickle and its
 * out-of-band buffers. The pickle may begin with a head: the pickle of these functions. The rest refers to
 * objects of the head, as any pickle does to its earlier parts. So no object is there twice.
 */
export const PICKLE_HEADS = `
import cloudpickle
import io
import pickle as plain_pickle

# A head takes as long to make as two tasks.
USES_BEFORE_HEAD = 3
# After so many combinations of functions all are forgotten.
HEADS_MAX = 1024

class Head:
    def __init__(self, values, by_value):
        self.by_value = by_value
        self.Pickler = cloudpickle.Pickler if by_value else plain_pickle.Pickler
        file, self.buffers = io.BytesIO(), []
        self.pickler = self.Pickler(file, protocol=5, buffer_callback=self.buffers.append)
        self.pickler.dump(values)
        plain_pickle.loads(file.getvalue(), buffers=self.buffers)  # not all cycles can be read from here
        # A reader drops the values, keeps them in its memo, and reads on.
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
        # By the ids of functions. A head keeps its functions alive, so no other gets their ids.
        self.uses, self.heads = {}, {}

    def dumps(self, task, functions):
        ids = tuple(map(id, functions))
        try:
            head = self.heads.get(ids) or self.new_head_if_due(ids, (type(task), *functions))
            if head is not None:
                return head.dumps(task)
        except Exception:  # Dask has further ways to pickle, and its error is the one to show
            self.heads.pop(ids, None)
        buffers = []
        return self.dask_dumps(task, buffer_callback=buffers.append), buffers

    def new_head_if_due(self, ids, values):
        """Counts a use. Returns a new head if it is time for one; that is tried once."""
        if len(self.uses) >= HEADS_MAX:
            self.uses, self.heads = {}, {}
        uses = self.uses[ids] = self.uses.get(ids, 0) + 1
        if ids and uses == USES_BEFORE_HEAD + 1:
            pickled = self.dask_dumps(values)  # shows which pickler Dask takes
            # To read a head with the code of a class would replace the attributes of that class.
            if len(pickled) < self.bytes_max and b"_make_skeleton" not in pickled:
                return self.heads.setdefault(ids, Head(values, by_value=b"cloudpickle" in pickled))
`;
