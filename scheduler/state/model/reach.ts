/**
 * Which workers can't fetch results from which others, although the scheduler is connected to both: an
 * address leads nowhere, a certificate is refused, or a worker does not answer. Without this, a task would
 * wait for its input for ever (`detour.ts` says what happens instead).
 *
 * @module
 */

import { assert } from "../../../internal/assert.ts";
import type { Address } from "../../../protocol/messages/types/common.ts";
import type { TaskState } from "./task_state.ts";
import type { WorkerState } from "./worker_state.ts";

/** Seconds for which a failure counts; then it is tried again: the network may have been mended. */
const REMEMBERED = 300;
/** Number of peers that can't reach a worker after which no worker is told to fetch from it. */
const SEVERAL = 2;

/** A peer that fetches results: a worker, or the scheduler itself (null). */
export type Reader = WorkerState | null;

/** Why a reader can't fetch from a holder. */
interface Failure {
  /** As a sentence. */
  readonly reason: string;
  /** Time until which it counts, in seconds since the epoch. */
  until: number;
}

/** Failures between the workers of a scheduler. */
export class Reach {
  readonly #failures = new Map<WorkerState, Map<Reader, Failure>>();
  /** Time of the first end of a failure. */
  #end = Infinity;

  /** Whether all can fetch from all, as far as known. */
  isWhole(now: number): boolean { // hot: per task
    if (this.#failures.size === 0) return true;
    if (now >= this.#end) this.#expire(now);
    return this.#failures.size === 0;
  }

  /** Notes that `reader` can't fetch from `holder`. Returns whether that is news. */
  add(reader: Reader, holder: WorkerState, reason: string, now: number): boolean {
    assert(reader !== holder, "A worker can't reach itself");
    assert(!holder.hasLeft, "Nobody can reach a worker that has left");
    assert(reader === null || !reader.hasLeft, "A worker that has left can't reach others");
    let failures = this.#failures.get(holder);
    if (failures === undefined) this.#failures.set(holder, failures = new Map());
    const isNews = !failures.has(reader);
    failures.set(reader, { reason, until: now + REMEMBERED });
    this.#end = Math.min(this.#end, now + REMEMBERED);
    return isNews;
  }

  /** Forgets a worker that left. */
  forget(ws: WorkerState): void {
    this.#failures.delete(ws);
    for (const holder of this.#failures.keys()) this.#remove(holder, ws);
  }

  /** Returns why `reader` can't fetch from `holder`; undefined if it can. */
  failure(reader: Reader, holder: WorkerState): string | undefined {
    const failures = this.#failures.get(holder);
    if (failures === undefined || reader === holder) return undefined;
    assert(failures.size > 0, "A worker is doubted, and nobody fails to reach it");
    const own = failures.get(reader);
    if (own !== undefined) return own.reason;
    const blamed = this.#count(holder);
    const reasons = new Map<Reader | string, string>();
    for (const [who, { reason }] of failures) {
      // A reader that fails with more workers than the holder does has a broken network itself.
      if (who === null || this.#count(who) < blamed) reasons.set(speakerOf(who, holder), reason);
    }
    return reasons.size < SEVERAL ? undefined : reasons.values().next().value;
  }

  /** Whether `reader` has a result, or can fetch it from a worker. */
  canHave(reader: Reader, { whoHas }: TaskState): boolean {
    for (const holder of whoHas) if (this.failure(reader, holder) === undefined) return true;
    return false;
  }

  /** Addresses of the workers from which `reader` can fetch a result. */
  holders(reader: Reader, { whoHas }: TaskState): Address[] {
    return [...whoHas].filter((ws) => this.failure(reader, ws) === undefined).map(({ address }) => address);
  }

  /** Whether any worker can't fetch from `holder`. */
  isDoubted(holder: WorkerState): boolean {
    return this.#failures.has(holder);
  }

  /** Returns why results of `holder` can't be fetched; undefined if everybody can. */
  reason(holder: WorkerState): string | undefined {
    return this.#failures.get(holder)?.values().next().value?.reason;
  }

  /** Number of peers with which a worker fails, as a reader or as a holder. */
  #count(ws: WorkerState): number {
    const peers = new Set<Reader>(this.#failures.get(ws)?.keys());
    for (const [holder, failures] of this.#failures) if (failures.has(ws)) peers.add(holder);
    return peers.size;
  }

  /** The clock was set back; ahead, if `seconds` is negative. */
  setBack(seconds: number): void {
    this.#end -= seconds;
    for (const failures of this.#failures.values()) {
      for (const failure of failures.values()) failure.until -= seconds;
    }
  }

  #expire(now: number): void {
    this.#end = Infinity;
    for (const [holder, failures] of this.#failures) {
      for (const [reader, { until }] of failures) {
        if (until <= now) this.#remove(holder, reader);
        else this.#end = Math.min(this.#end, until);
      }
    }
    assert(this.#end > now, "A failure counts after its end");
  }

  #remove(holder: WorkerState, reader: Reader): void {
    const failures = this.#failures.get(holder);
    if (failures?.delete(reader) === true && failures.size === 0) this.#failures.delete(holder);
  }
}

/**
 * Who speaks when a reader blames `holder`. Workers with one certificate are one peer, which could start any
 * number of them; but if the holder has that certificate too, nobody can tell them apart.
 */
function speakerOf(reader: Reader, holder: WorkerState): Reader | string {
  assert(reader !== holder, "A worker blames itself");
  const owner = reader?.info.owner ?? null;
  return owner === null || owner === holder.info.owner ? reader : owner;
}
