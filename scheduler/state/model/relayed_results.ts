/**
 * What the scheduler's relay means for transfers. Only the holder matters: a relayed worker accepts no
 * connections, but dials other workers directly. Python workers can't use the relay.
 */

import type { Reader } from "./feature_hooks.ts";
import type { TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";

/** How many times as long a transfer takes through the relay, where it is decrypted and sent again. */
const RELAY_SLOWDOWN = 3;

/** Whether a result is in memory, but only on relayed workers. */
export function isOnlyRelayed({ whoHas: { list } }: TaskState): boolean { // hot: per input
  for (const ws of list) if (!ws.isRelayed) return false;
  return list.length > 0;
}

/** Returns the factor by which fetching a result takes longer than a direct transfer. */
export function slowdownOf(ts: TaskState): number { // hot: per input
  return isOnlyRelayed(ts) ? RELAY_SLOWDOWN : 1;
}

/** Whether `reader` is able to dial the address of `holder`. The connection may still fail. */
export function canDial(reader: Reader, holder: WorkerState): boolean {
  return !holder.isRelayed || reader?.pool.runtime !== "python";
}

/** Whether a Python task has an input that no Python worker can fetch, because it is only relayed. */
export function lacksDirectInput({ pool, dependencies }: TaskState): boolean { // hot: per task
  return pool?.runtime === "python" && dependencies.list.some(isOnlyRelayed);
}

/** Why a Python worker can't fetch from a relayed one, and what to do. */
export const NO_RELAY_FOR_PYTHON = "that worker accepts no connections, and Python workers can't use the " +
  "scheduler's relay. Open its port (--worker-port), or add a TypeScript worker with an open port, which " +
  "passes such results on";
