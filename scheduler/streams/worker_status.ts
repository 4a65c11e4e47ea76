/**
 * Tells observers which workers join and leave (`distributed/scheduler.py`, `WorkerStatusPlugin`). Dask's
 * classes for clusters, such as `SpecCluster`, keep their list of workers by it.
 *
 * @module
 */

import type { Comm } from "../../comm/core/comm.ts";
import type { Address } from "../../protocol/messages/types/common.ts";
import type { SchedulerIdentity } from "../../protocol/messages/types/facts.ts";
import { BatchedSend } from "../../comm/rpc/batched.ts";

/** Describes all workers. */
export type DescribeWorkers = () => SchedulerIdentity;

/** A worker joined, with a description as in an answer to `identity`, or left. */
type Change =
  | readonly [
    op: "add",
    news: { readonly workers: SchedulerIdentity["workers"] },
  ]
  | readonly [op: "remove", worker: Address];

/** The links on which workers are reported. */
export class WorkerStatusStreams {
  readonly #describe: DescribeWorkers;
  readonly #streams = new Set<BatchedSend<Change>>();

  constructor(describe: DescribeWorkers) {
    this.#describe = describe;
  }

  /** Describes the workers, then tells of changes until the link or the scheduler ends. */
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

  /** A worker joined. */
  joined(worker: Address): void {
    if (this.#streams.size === 0) return;
    const { [worker]: description } = this.#describe().workers;
    if (description !== undefined) {
      this.#tell(["add", { workers: withoutMetrics({ [worker]: description }) }]);
    }
  }

  /** A worker left. */
  left(worker: Address): void {
    this.#tell(["remove", worker]);
  }

  #tell(change: Change): void {
    for (const stream of this.#streams) if (!stream.closed) stream.send(change);
  }
}

/** They would be out of date soon. */
function withoutMetrics(workers: SchedulerIdentity["workers"]): SchedulerIdentity["workers"] {
  return Object.fromEntries(
    Object.entries(workers).map(([address, worker]) => {
      const { metrics: _metrics, last_seen: _seen, has_actors: _actors, ...lasting } = worker;
      return [address, lasting];
    }),
  ) as SchedulerIdentity["workers"];
}
