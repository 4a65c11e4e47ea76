/**
 * A scheduler's answer to `identity` as Python's clients expect it.
 *
 * @module
 */

import type { Address } from "../../protocol/messages/types/common.ts";
import type { SchedulerIdentity } from "../../protocol/messages/types/facts.ts";
import type { SchedulerState } from "../state/scheduler_state.ts";

/**
 * Names of workers that are numbers are numbers in Python, which compares them by type. And Python's clients
 * can't show themselves without a port of the dashboard; 0 stands for none.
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
