"""Bytes that a queued task takes in Dask's own scheduler, to compare with `deno task bench core`.

`python bench/task_memory.py`, with `distributed` installed.
"""

import gc
import operator
import tracemalloc

from dask._task_spec import Task
from distributed.collections import HeapSet
from distributed.scheduler import ClientState, SchedulerState
from sortedcontainers import SortedDict

COUNT = 100_000


class State(SchedulerState):
    def log_event(self, topic, msg):
        pass


state = State(
    aliases={},
    clients={},
    workers=SortedDict(),
    host_info={},
    resources={},
    tasks={},
    unrunnable={},
    queued=HeapSet(key=operator.attrgetter("priority")),
    validate=False,
)
client = state.clients["client"] = ClientState("client")
spec = Task("x", len, ())  # shared: what tasks call does not count

gc.collect()
tracemalloc.start()
before, _ = tracemalloc.get_traced_memory()
for i in range(COUNT):
    ts = state.new_task(f"queued-{i}", spec, "released")
    ts.priority = (0, 1, i)
    ts.who_wants = {client}
    client.wants_what.add(ts)
    ts.state = "queued"
    state.queued.add(ts)
gc.collect()
after, _ = tracemalloc.get_traced_memory()
print(round((after - before) / COUNT))
