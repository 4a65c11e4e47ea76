/**
 * The tasks that no worker can run, and the Python graphs that no worker can turn into tasks. They start as
 * soon as a suitable worker joins. `stall_warnings.ts` warns their clients.
 */

import { assert } from "../../../../internal/assert.ts";
import { type Runtime, WORKER_FOR } from "../../../../protocol/messages/types/run_spec.ts";
import { keyText } from "../../../../protocol/msgpack/canonical_keys.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import { State, type TaskState } from "../../model/records/task_state.ts";
import type { WorkerPool } from "../../model/records/worker_pool.ts";

/** Maximum number of waiting tasks that one check examines. */
export const EXAMINED_MAX = 10_000;

/** Yields the tasks that no worker may run, and the queued tasks of pools that have no workers. */
export function* unrunnableTasks(m: SchedulerMachine): Generator<TaskState, void, undefined> {
  for (const pool of m.pools) {
    yield* pool.unrunnable;
    if (pool.workers.length === 0) yield* pool.queued.values();
  }
}

/** Returns the reason why no worker may run a task. */
export function reasonOf(m: SchedulerMachine, ts: TaskState): string {
  assert(
    ts.state === State.NO_WORKER || ts.state === State.QUEUED,
    "An unrunnable task is in neither the state `no-worker` nor `queued`",
  );
  const { pool, restrictions, resources, looseRestrictions } = ts;
  // Name the language only if it matters: most clusters have no Python workers.
  if (m.workers.size === 0 && pool?.runtime !== "python") return "there is no worker";
  if (pool === null || pool.workers.length === 0) return missingWorker(pool?.runtime);
  const only = restrictions === null || looseRestrictions ? [] : restrictions.slice(0, 5);
  const names = only.map(keyText).join(", ");
  const lack = (one: string, many: string) => {
    return only.length === 1 ? `the worker ${names} ${one}` : `none of the workers ${names} ${many}`;
  };
  const language = LANGUAGE[pool.runtime];
  if (areElsewhere(m, pool, only)) return lack(`does not run ${language}`, `runs ${language}`);
  const needed = resources === null ? "" : JSON.stringify(resources);
  if (names !== "" && needed !== "") {
    return lack(`is not connected, or lacks the resources ${needed}`, `has the resources ${needed}`);
  }
  if (names !== "") return lack("is not connected, or accepts no tasks", "takes tasks");
  return needed !== "" ? `no worker has the resources ${needed}` : "no worker takes tasks";
}

/** Whether all workers with these names are in other pools. A host name can match many workers. */
function areElsewhere(m: SchedulerMachine, pool: WorkerPool, names: readonly string[]): boolean {
  let isKnown = false;
  for (const name of names) {
    for (const ws of m.workersByName.get(name) ?? []) {
      if (ws.pool === pool) return false;
      isKnown = true;
    }
  }
  return isKnown;
}

const LANGUAGE: Readonly<Record<Runtime, string>> = { python: "Python", deno: "TypeScript" };

/** Returns the reason for a runtime that has no worker. */
export function missingWorker(runtime: Runtime | undefined): string {
  return `there is no ${WORKER_FOR[runtime ?? "deno"]}`;
}
