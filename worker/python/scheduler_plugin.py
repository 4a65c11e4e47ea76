"""The plugin that Deno workers register with Dask's own scheduler.

Dask has no notion of workers that run only some tasks, so the plugin sends JavaScript tasks to Deno workers, and
keeps all other tasks away from them.

Each task could be restricted to the workers of its runtime. But Dask assigns all restricted tasks at once: it
queues root tasks, so that workers don't run out of memory, only if they may run anywhere. So the plugin patches
the methods in which Dask chooses a worker, and Python tasks are placed as if the Deno workers were not there.
Broadcasts that need Python, such as Client.run, go only to Python workers.

For a task with allow_other_workers, Dask falls back on all workers, both to place it and to steal it. The plugin
limits that to the workers that can run the task.

A shuffle assigns partitions to all workers unless its barrier is restricted, so the plugin restricts it.

Deno workers keep programs apart, so the plugin names each task's program, and reports which are connected.
"""

import functools
import distributed.scheduler
import msgpack
from dask._task_spec import Alias, Task
from distributed.diagnostics.plugin import SchedulerPlugin
from distributed.worker_state_machine import RUN_ID_SENTINEL
from prelude import LOOSE_ANNOTATION, deno_task, keeping_deno_tasks

RESOURCE = "deno"
PROGRAM = "deno_program"
OF_TASK = "Client-of("  # see protocol/messages/types/programs.ts
# Operations that Dask broadcasts to all workers, but that only Python workers have.
OF_PYTHON = {
    "benchmark_disk", "benchmark_memory", "get_story", "plugin-add", "plugin-remove", "plugin_add",
    "plugin_remove", "run", "run_coroutine", "upload_file", "versions",
}


def is_deno(ws):
    return ws.extra.get("runtime") == "deno"


def program_of(client):
    return client[len(OF_TASK):client.rfind(")")] if client.startswith(OF_TASK) else client


def wanter_of(ts):
    # Dask does not record who submitted a task, so one from before the plugin counts for a client that waits for it.
    while not ts.who_wants and ts.dependents:
        ts = next(iter(ts.dependents))
    return next((cs.client_key for cs in ts.who_wants or ()), "")


def tell(scheduler, op, clients, workers):
    for address in workers:
        if is_deno(scheduler.workers[address]):
            for client in clients:
                if client == program_of(client):
                    scheduler.worker_send(address, {"op": op, "program": client})


def can_run(ws, ts):
    needed = ts.resource_restrictions or {}
    if RESOURCE not in needed:
        return not is_deno(ws)
    return all(name in ws.resources and ws.resources[name] >= amount for name, amount in needed.items())


class DenoTask(Task):
    # Workers receive this task as pickled bytes.
    __slots__ = ()
    def __reduce__(self):
        return bytes, (self.args[0],)


def packed(ts):
    task = ts.run_spec
    if task.func is eval and task.args and isinstance(task.args[0], bytes):
        return task.args[0]  # already packed by a TypeScript client
    try:
        if ts.actor:
            raise TypeError("only TypeScript clients can create TypeScript actors")
        return msgpack.dumps(deno_task(task))
    except Exception as error:  # the worker reports it; raising here would fail the whole graph
        return msgpack.dumps({"error": str(error), "references": []})


def is_rootish(scheduler, ts):
    # Dask never considers a task with a resource root-ish, so all tasks that share an input would go to its worker.
    needed = ts.resource_restrictions
    if needed != {RESOURCE: 1} or not ts.dependencies or ts.actor:
        return False
    ts.resource_restrictions = None
    try:
        return scheduler.is_rootish(ts)
    finally:
        ts.resource_restrictions = needed


def limit_thieves(stealing):
    get_thief = stealing._get_thief

    @functools.wraps(get_thief)
    def own_get_thief(scheduler, ts, thieves, **options):
        if ts.loose_restrictions:
            thieves = {ws for ws in thieves if can_run(ws, ts)}
        return get_thief(scheduler, ts, thieves, **options) if thieves else None

    stealing._get_thief = own_get_thief


def fail_on_unreadable_inputs(scheduler):
    # A Python worker reports an input that it can't read as failed. Dask ignores that, and tasks wait for ever.
    task_erred = scheduler.stream_handlers["task-erred"]

    @functools.wraps(task_erred)
    def own_task_erred(*, key, run_id, **report):
        ts = scheduler.tasks.get(key)
        if run_id != RUN_ID_SENTINEL or ts is None or not any(map(is_deno, ts.who_has or ())):
            return task_erred(key=key, run_id=run_id, **report)
        worker = report["worker"]
        stuck = [dts for dts in ts.waiters or () if dts.processing_on and dts.processing_on.address == worker]
        keys = [dts.key for dts in stuck] + [key]
        scheduler.worker_send(worker, {"op": "free-keys", "keys": keys, "stimulus_id": report["stimulus_id"]})
        for dts in stuck:
            task_erred(key=dts.key, run_id=dts.run_id, **report)

    scheduler.stream_handlers["task-erred"] = own_task_erred


class DenoWorkers(SchedulerPlugin):
    name = "deno-workers"

    async def start(self, scheduler):
        self.python = {address for address, ws in scheduler.workers.items() if not is_deno(ws)}
        broadcast = scheduler.broadcast
        valid_workers = scheduler.valid_workers
        check_idle_saturated = scheduler.check_idle_saturated
        decide_other = scheduler.decide_worker_non_rootish
        decide_root = scheduler.decide_worker_rootish_queuing_disabled

        @functools.wraps(valid_workers)
        def own_valid_workers(ts):
            valid = valid_workers(ts)
            if len(self.python) == len(scheduler.workers):
                return valid
            own = {ws for ws in (scheduler.running if valid is None else valid) if can_run(ws, ts)}
            if not own and ts.loose_restrictions:
                return {ws for ws in scheduler.running if can_run(ws, ts)}
            return own if own or not ts.worker_restrictions else valid  # a worker that the user named reports why it can't

        @functools.wraps(decide_other)
        def own_decide_other(ts):
            if is_rootish(scheduler, ts):
                return min(own_valid_workers(ts), key=lambda ws: len(ws.processing) / ws.nthreads, default=None)
            ws = decide_other(ts)
            return None if ws is not None and ts.loose_restrictions and not can_run(ws, ts) else ws

        @functools.wraps(check_idle_saturated)
        def own_check_idle_saturated(ws, occ=-1.0):
            check_idle_saturated(ws, occ)
            if is_deno(ws):
                scheduler.idle_task_count.discard(ws)  # the workers that receive queued tasks

        @functools.wraps(decide_root)
        def own_decide_root(ts):
            ws = decide_root(ts)
            return scheduler.decide_worker_non_rootish(ts) if ws is not None and is_deno(ws) else ws

        @functools.wraps(broadcast)
        async def own_broadcast(*, msg, workers=None, hosts=None, **options):
            if workers is None and hosts is None and msg["op"] in OF_PYTHON:
                workers = list(self.python)
            return await broadcast(msg=msg, workers=workers, hosts=hosts, **options)

        if "stealing" in scheduler.extensions:
            limit_thieves(scheduler.extensions["stealing"])
        fail_on_unreadable_inputs(scheduler)
        distributed.scheduler._materialize_graph = keeping_deno_tasks(distributed.scheduler._materialize_graph)
        scheduler.decide_worker_non_rootish = own_decide_other
        scheduler.broadcast = scheduler.handlers["broadcast"] = own_broadcast
        getattr(scheduler, "_get_handler_cache", {}).clear()  # since Dask 2027.1, it hides a replaced handler
        scheduler.valid_workers = own_valid_workers
        scheduler.check_idle_saturated = own_check_idle_saturated
        scheduler.decide_worker_rootish_queuing_disabled = own_decide_root
        self.place(scheduler.tasks.values(), None)

    def update_graph(self, scheduler, *, client, tasks, **kwargs):
        self.place(map(scheduler.tasks.__getitem__, tasks), client)

    def place(self, tasks, client):
        for ts in tasks:
            if (ts.annotations or {}).get("runtime") == "deno":
                if ts.run_spec is None or isinstance(ts.run_spec, DenoTask):
                    continue
                inputs = [Alias(dependency) for dependency in ts.run_spec.dependencies]
                ts.run_spec = DenoTask(ts.key, eval, packed(ts), *inputs)
                ts.resource_restrictions = {**(ts.resource_restrictions or {}), RESOURCE: 1}
                ts.annotations = {**ts.annotations, PROGRAM: program_of(client or wanter_of(ts))}
                if ts.annotations.get(LOOSE_ANNOTATION):
                    ts.loose_restrictions = True
            elif type(ts.run_spec).__name__ == "P2PBarrierTask" and not ts.worker_restrictions:
                ts.worker_restrictions = self.python

    def add_worker(self, scheduler, worker):
        if not is_deno(scheduler.workers[worker]):
            self.python.add(worker)
        tell(scheduler, "program-joined", scheduler.client_comms, [worker])

    def add_client(self, scheduler, client):
        tell(scheduler, "program-joined", [client], scheduler.workers)

    def remove_client(self, scheduler, client):
        tell(scheduler, "program-left", [client], scheduler.workers)

    def remove_worker(self, scheduler, worker, **kwargs):
        self.python.discard(worker)
