/** Counts the threads among which a job can divide its work. */

import type { Submitter } from "../../client/client.ts";
import { withSignal } from "../../client/options/task_options.ts";
import { sessionOf, withoutOptions } from "../../client/submitter.ts";
import { sum } from "../../internal/sum.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";

/** Returns the number of threads of the workers that may run a submitter's tasks now, and at least 1. */
export async function threadCount(submitter: Submitter, signal: AbortSignal | undefined): Promise<number> {
  const [, { workers, allowOtherWorkers }] = withoutOptions(submitter, ["workers", "allowOtherWorkers"]);
  const [{ scheduler }, wait] = [sessionOf(submitter), withSignal({}, signal)];
  const ask = () =>
    Promise.all([
      scheduler.runningWorkers(0, allowOtherWorkers ? null : workers ?? null, wait),
      scheduler.ask(SCHEDULER_OPERATIONS.ncores, { workers: null }, wait, "workers"),
    ]);
  const [running, threads] = await scheduler.despiteRestarts(ask, signal);
  return Math.max(sum(running, (address) => threads[address] ?? 0), 1);
}
