/** Chooses the workers that receive replicas of results. */

import { Heap, type HeapItem } from "../../../internal/collections/heap.ts";
import type { WorkerState } from "../model/records/worker_state.ts";

interface Receiver extends HeapItem {
  readonly worker: WorkerState;
  /** Tie-breaker: the earlier worker is chosen. */
  readonly position: number;
  bytes: number;
}

/** A heap of workers, ordered by the bytes that they hold or will receive. Relayed workers lose ties. */
export class Receivers {
  readonly #byBytes = new Heap<Receiver>((left, right) =>
    (left.bytes - right.bytes || Number(left.worker.isRelayed) - Number(right.worker.isRelayed) ||
      left.position - right.position) < 0
  );

  /** @param bytesOf Returns the initial byte count of a worker. */
  constructor(workers: Iterable<WorkerState>, bytesOf: (ws: WorkerState) => number) {
    for (const worker of workers) {
      this.#byBytes.push({ heapIndex: -1, worker, position: this.#byBytes.size, bytes: bytesOf(worker) });
    }
  }

  /** Returns up to `count` workers that pass `fits` and have the fewest bytes, and adds `bytes` to each. */
  choose(count: number, bytes: number, fits: (ws: WorkerState) => boolean): WorkerState[] {
    const chosen: WorkerState[] = [];
    const seen: Receiver[] = [];
    while (chosen.length < count) {
      const next = this.#byBytes.pop();
      if (next === undefined) break;
      seen.push(next);
      if (!fits(next.worker)) continue;
      next.bytes += bytes;
      chosen.push(next.worker);
    }
    for (const receiver of seen) this.#byBytes.push(receiver);
    return chosen;
  }
}
