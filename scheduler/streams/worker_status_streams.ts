/**
 * Notifies subscribers of workers that join and leave (`distributed/scheduler.py`, `WorkerStatusPlugin`).
 * Dask's cluster managers, such as `SpecCluster`, use it to track their workers.
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import type { SchedulerIdentity } from "../../protocol/messages/monitoring/cluster_info.ts";
import { BatchedSend } from "../../comm/rpc/batched.ts";

/** Describes all workers. */
export type DescribeWorkers = () => SchedulerIdentity;

/**
 * A notification to subscribers: either a worker joined (described as in the reply to `identity`), or a
 * worker left.
 */
type Change =
  | readonly [
    op: "add",
    news: { readonly workers: SchedulerIdentity["workers"] },
  ]
  | readonly [op: "remove", worker: Address];

/** The subscribers' streams. */
export class WorkerStatusStreams {
  readonly #describe: DescribeWorkers;
  readonly #streams = new Set<BatchedSend<Change>>();

  constructor(describe: DescribeWorkers) {
    this.#describe = describe;
  }

  /** Sends the current workers, then each change, until the connection or the scheduler closes. */
  async serve(comm: Comm, signal: AbortSignal): Promise<void> {
    const identity = this.#describe();
    await using stream = new BatchedSend<Change>(comm);
    const begun = comm.write({ ...identity, workers: withoutMetrics(identity.workers) });
    this.#streams.add(stream);
    try {
      await begun;
      if (!signal.aborted) {
        await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
      }
    } finally {
      this.#streams.delete(stream);
    }
  }

  /** Notifies subscribers that a worker joined. */
  joined(worker: Address): void {
    if (this.#streams.size === 0) return;
    const { [worker]: description } = this.#describe().workers;
    if (description !== undefined) {
      this.#notify(["add", { workers: withoutMetrics({ [worker]: description }) }]);
    }
  }

  /** Notifies subscribers that a worker left. */
  left(worker: Address): void {
    this.#notify(["remove", worker]);
  }

  #notify(change: Change): void {
    for (const stream of this.#streams) if (!stream.closed) stream.send(change);
  }
}

/** Removes the fields of workers that would soon be out of date. */
function withoutMetrics(workers: SchedulerIdentity["workers"]): SchedulerIdentity["workers"] {
  return Object.fromEntries(
    Object.entries(workers).map(([address, worker]) => {
      const { metrics: _metrics, last_seen: _seen, has_actors: _actors, has_jobs: _jobs, ...lasting } =
        worker;
      return [address, lasting];
    }),
  ) as SchedulerIdentity["workers"];
}
