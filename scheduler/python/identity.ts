/**
 * Adapts the scheduler's reply to `identity` for Python clients.
 *
 * @module
 */

import type { Address } from "../../protocol/messages/types/common.ts";
import type { SchedulerIdentity } from "../../protocol/messages/types/facts.ts";
import type { SchedulerState } from "../state/scheduler_state.ts";

/**
 * Converts numeric worker names to numbers, because Python compares them by type. Adds dashboard port 0 if
 * there is no dashboard, because a Python client's `repr` fails without a port.
 */
export function forPython(
  identity: SchedulerIdentity,
  state: Pick<SchedulerState, "isNumbered">,
): SchedulerIdentity {
  const workers = Object.entries(identity.workers).map(([address, worker]) => {
    const name: unknown = Number(worker.name);
    return [address, state.isNumbered(address as Address) ? { ...worker, id: name, name } : worker];
  });
  return {
    ...identity,
    services: { dashboard: 0, ...identity.services },
    workers: Object.fromEntries(workers),
  };
}
