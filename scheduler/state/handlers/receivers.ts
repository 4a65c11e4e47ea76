/**
 * Chooses workers for copies of results.
 *
 * @module
 */

import { Heap, type HeapItem } from "../../../internal/collections/heap.ts";
import type { WorkerState } from "../model/worker_state.ts";

interface Receiver extends HeapItem {
  readonly worker: WorkerState;
  /** Of equal ones, the first is chosen. */
  readonly position: number;
  bytes: number;
}

/** Workers in a heap, by the bytes that they hold and are to get, so that a choice need not compare all. */
export class Receivers {
  readonly #byBytes = new Heap<Receiver>((left, right) =>
    (left.bytes - right.bytes || left.position - right.position) < 0
  );

  /** @param bytesOf What a worker counts for at first. */
  constructor(workers: Iterable<WorkerState>, bytesOf: (ws: WorkerState) => number) {
    for (const worker of workers) {
      this.#byBytes.push({ heapIndex: -1, worker, position: this.#byBytes.size, bytes: bytesOf(worker) });
    }
  }

  /** Returns up to `count` workers that fit and have least. Each counts for `bytes` more from now on. */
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
