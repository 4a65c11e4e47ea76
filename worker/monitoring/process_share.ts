/**
 * Divides the memory and CPU usage of a process among its workers, as in a `LocalCluster`. The scheduler adds
 * up what workers report, so each worker must report only its share.
 */

import { sum } from "../../internal/sum.ts";
import type { ProcessUsage } from "../executor/executor.ts";
import type { Store } from "../memory/store.ts";
import { processUsage } from "./heartbeat_metrics.ts";

/** The shares of the workers that are open in this process. */
const shares = new Set<ProcessShare>();

/** One worker's share of this process, until it is disposed of. */
export class ProcessShare implements Disposable {
  readonly #store: Pick<Store, "nbytes">;
  /** CPU seconds of the whole process at the last measurement, and this worker's share of them. */
  #cpuSeconds = { process: 0, own: 0 };

  /** @param store The worker's results. */
  constructor(store: Pick<Store, "nbytes">) {
    this.#store = store;
    shares.add(this);
  }

  /** Returns the worker's own results, plus an equal part of the process's other memory and CPU time. */
  usage(): ProcessUsage {
    const { memory, cpuSeconds } = processUsage();
    const all = [...shares.has(this) ? shares : [this]];
    const unmanaged = memory - sum(all, (share) => share.#store.nbytes.memory);
    const own = this.#cpuSeconds.own + (cpuSeconds - this.#cpuSeconds.process) / all.length;
    this.#cpuSeconds = { process: cpuSeconds, own };
    return {
      memory: Math.max(this.#store.nbytes.memory + Math.round(unmanaged / all.length), 0),
      cpuSeconds: own,
    };
  }

  /** Leaves the process to the other workers. */
  [Symbol.dispose](): void {
    shares.delete(this);
  }
}
