/**
 * Tracks which workers can't fetch results from which others, although the scheduler is connected to both: an
 * address is unroutable, a certificate is refused, or a worker does not answer. Without this, a task would
 * wait for its input forever (`unreachable_inputs.ts` reroutes it instead).
 */

import { assert } from "../../../../internal/assert.ts";
import { credentialOf } from "../../../../protocol/messages/types/access_grant.ts";
import type { Address } from "../../../../protocol/messages/types/field_validators.ts";
import type { Feature, ReachabilityHooks, Reader } from "../../model/feature_hooks.ts";
import { allSourcesFor } from "../../model/records/transfer_routes.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { TaskState } from "../../model/records/task_state.ts";
import type { WorkerState } from "../../model/records/worker_state.ts";
import { takeDetour } from "./unreachable_inputs.ts";

/**
 * Seconds for which a failed fetch between two peers is remembered. After that, fetching is tried again,
 * because the network may have been fixed.
 */
const FAILURE_TTL_SECONDS = 300;
/** Number of peers that must fail to reach a worker before no worker is told to fetch from it. */
const REPORTERS_MIN = 2;

/** Why a reader can't fetch from a holder. */
interface Failure {
  /** The cause, as a sentence. */
  readonly reason: string;
  /** Expiry time, in seconds since the epoch. */
  until: number;
}

/** The recent fetch failures between the workers of a scheduler. */
export class Reachability implements ReachabilityHooks, Feature {
  readonly #m: SchedulerMachine;
  readonly #failures = new Map<WorkerState, Map<Reader, Failure>>();
  /** Earliest expiry time of any failure. */
  #end = Infinity;

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  isFullyConnected(now: number): boolean { // hot: per task
    if (this.#failures.size === 0) return true;
    if (now >= this.#end) this.#expire(now);
    return this.#failures.size === 0;
  }

  reroutes(ts: TaskState): boolean { // hot: per task
    if (this.isFullyConnected(this.#m.now) && ts.unreachableHolders === null) return false;
    return takeDetour(this.#m, ts);
  }

  /** Records that `reader` can't fetch from `holder`. Returns whether this failure is new. */
  add(reader: Reader, holder: WorkerState, reason: string, now: number): boolean {
    assert(reader !== holder, "A worker was reported as unable to reach itself");
    assert(!holder.hasLeft, "A removed worker was reported as unreachable");
    assert(reader === null || !reader.hasLeft, "A removed worker reported a fetch failure");
    let failures = this.#failures.get(holder);
    if (failures === undefined) this.#failures.set(holder, failures = new Map());
    const isNew = !failures.has(reader);
    failures.set(reader, { reason, until: now + FAILURE_TTL_SECONDS });
    this.#end = Math.min(this.#end, now + FAILURE_TTL_SECONDS);
    return isNew;
  }

  forget(ws: WorkerState): void {
    this.#failures.delete(ws);
    for (const holder of this.#failures.keys()) this.#remove(holder, ws);
  }

  failure(reader: Reader, holder: WorkerState): string | undefined {
    const failures = this.#failures.get(holder);
    if (failures === undefined || reader === holder) return undefined;
    assert(failures.size > 0, "A worker is listed as unreachable, but has no recorded failures");
    const own = failures.get(reader);
    if (own !== undefined) return own.reason;
    const blamed = this.#count(holder);
    const reasons = new Map<Reader | string, string>();
    for (const [who, { reason }] of failures) {
      // Ignore the report of a worker that has fetch failures with at least as many peers as the holder has.
      // The reporting worker's own network is then the more likely cause.
      if (who === null || this.#count(who) < blamed) reasons.set(reporterOf(who, holder), reason);
    }
    return reasons.size < REPORTERS_MIN ? undefined : reasons.values().next().value;
  }

  canHave(reader: Reader, { whoHas }: TaskState): boolean {
    for (const holder of whoHas) if (this.failure(reader, holder) === undefined) return true;
    return false;
  }

  sources(reader: WorkerState, { whoHas }: TaskState): Address[] {
    return allSourcesFor(reader, whoHas.list.filter((ws) => this.failure(reader, ws) === undefined));
  }

  reason(holder: WorkerState): string | undefined {
    return this.#failures.get(holder)?.values().next().value?.reason;
  }

  /** Returns the number of peers that a worker can't fetch from, or that can't fetch from it. */
  #count(ws: WorkerState): number {
    const peers = new Set<Reader>(this.#failures.get(ws)?.keys());
    for (const [holder, failures] of this.#failures) if (failures.has(ws)) peers.add(holder);
    return peers.size;
  }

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
    assert(this.#end > now, "An expired fetch failure was not removed");
  }

  #remove(holder: WorkerState, reader: Reader): void {
    const failures = this.#failures.get(holder);
    if (failures?.delete(reader) === true && failures.size === 0) this.#failures.delete(holder);
  }
}

/**
 * Returns the identity under which a reader's report that it can't reach `holder` is counted. Workers that
 * share a certificate or a join token count as one reporter, because its owner could start any number of
 * workers. If the holder has the same one, it is probably shared by the whole cluster, so each reader counts
 * separately.
 */
function reporterOf(reader: Reader, holder: WorkerState): Reader | string {
  assert(reader !== holder, "A worker reported a fetch failure against itself");
  const owner = reader?.info.owner ?? null;
  if (owner === null) return reader;
  const credential = credentialOf(owner);
  return credential === credentialOf(holder.info.owner ?? "") ? reader : credential;
}
