/**
 * Tells which results exist only for debugging (`extensions/debugging/`). They never keep a worker from
 * leaving, and their loss is no loss.
 */

import { sum } from "../../../../internal/sum.ts";
import type { ClientId } from "../../../../protocol/messages/types/field_validators.ts";
import type { ClientState } from "./client_state.ts";
import type { TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";

/** Name of the pseudo-client that wants the inputs of failed tasks. */
export const KEPT_INPUTS = "inputs-of-failed-tasks" as ClientId;

/** Whether a result would be freed if it were not kept for debugging. */
export function isExpendable({ whoWants, waiters }: TaskState): boolean {
  return waiters.size === 0 && whoWants.size === 1 && whoWants.list[0]?.id === KEPT_INPUTS;
}

/** Returns the bytes of the expendable results that these workers hold. */
export function expendableBytes(
  clients: ReadonlyMap<ClientId, ClientState>,
  workers: ReadonlySet<WorkerState>,
): number {
  const kept = [...clients.get(KEPT_INPUTS)?.wantsWhat ?? []];
  return sum(
    kept.filter(isExpendable),
    ({ size, whoHas }) => size * whoHas.list.filter((ws) => workers.has(ws)).length,
  );
}
