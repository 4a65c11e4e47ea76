/**
 * Replaces workers that have a time limit, such as batch jobs, before they are killed, so that their results
 * survive. `state/succession_plan.ts` chooses the times.
 *
 * A worker and its successor count as one worker: the successor is a standby until the worker leaves.
 */

import { getLogger } from "../runtime/config/logging.ts";
import type { Clock } from "../internal/async/clock.ts";
import { messageOf } from "../internal/errors.ts";
import type { ManagedWorker } from "./managed_worker.ts";
import type { SchedulerRequests } from "./scheduler_requests.ts";
import { planSuccession, type SuccessionPlan } from "./state/succession_plan.ts";

const logger = getLogger("distributed.deploy");

/** Milliseconds between checks of whether a leaving worker still runs tasks. */
const POLL_MS = 1000;

/** The cluster whose workers are replaced. */
export interface SuccessionHost {
  readonly clock: Clock;
  readonly control: Pick<SchedulerRequests, "retire" | "runningTasks">;
  /** Returns the time on `clock` at which a worker that has just registered will be killed. */
  readonly endOf: (name: string) => Promise<number>;
  /** Starts one more worker, without waiting for it. */
  readonly start: () => ManagedWorker;
  /** Aborted when the cluster closes. */
  readonly closed: AbortSignal;
}

/** The state of one worker's replacement. */
interface Replacement {
  readonly worker: ManagedWorker;
  /** Aborted when the worker has ended, or is dismissed. */
  readonly over: AbortController;
  plan?: SuccessionPlan;
  successor?: ManagedWorker;
}

/** Replaces each worker of a cluster before its time limit. */
export class Succession {
  readonly #host: SuccessionHost;
  readonly #replacements = new Map<ManagedWorker, Replacement>();

  constructor(host: SuccessionHost) {
    this.#host = host;
  }

  /** Takes care of a worker whose start has just begun. */
  add(worker: ManagedWorker): void {
    const replacement = { worker, over: new AbortController() };
    this.#replacements.set(worker, replacement);
    const signal = AbortSignal.any([replacement.over.signal, this.#host.closed]);
    this.#replace(replacement, signal).catch((error) => {
      // Whoever started the worker reports a failed start.
      if (signal.aborted || worker.isStarting) return;
      logger.error(`Cannot replace worker "${worker.name}" before its time limit: ${messageOf(error)}`);
    });
  }

  /** Records that a worker has ended. Its successor, if it has one, takes its place. */
  onEnd(worker: ManagedWorker): void {
    const successor = this.#forget(worker);
    if (successor !== undefined) successor.isStandby = false;
  }

  /** Gives up replacing a worker that the cluster no longer needs, and closes its standby. */
  async dismiss(worker: ManagedWorker): Promise<void> {
    const successor = this.#forget(worker);
    if (successor?.isStandby === true) await successor.close();
  }

  /** Stops a worker's replacement, and returns its successor. */
  #forget(worker: ManagedWorker): ManagedWorker | undefined {
    const replacement = this.#replacements.get(worker);
    this.#replacements.delete(worker);
    replacement?.over.abort();
    return replacement?.successor;
  }

  async #replace(replacement: Replacement, signal: AbortSignal): Promise<void> {
    const { clock, control, endOf } = this.#host;
    const { worker } = replacement;
    const begunAt = clock.now();
    await worker.started;
    const waitedMs = clock.now() - begunAt;
    const endsAt = await endOf(worker.name);
    if (endsAt === Infinity) return;
    const departures = [...this.#replacements.values()].flatMap(({ plan }) => plan?.leaveAt ?? []);
    const plan = replacement.plan = planSuccession({ now: clock.now(), endsAt, waitedMs }, departures);
    /** Resolves to false, so that a race with `arrival` says whether the successor has come. */
    const until = (time: number) => clock.sleep(Math.max(time - clock.now(), 0), signal).then(() => false);

    await until(plan.requestAt);
    logger.info(`Requesting a successor for worker "${worker.name}", which nears its time limit`);
    const arrival = this.#recruit(replacement);
    let hasSuccessor = await Promise.race([arrival, until(plan.leaveAt)]);
    if (!hasSuccessor && !(await control.retire([worker.name])).has(worker.name)) {
      hasSuccessor = await Promise.race([arrival, until(plan.lastAt)]);
    }
    signal.throwIfAborted();
    worker.isLeaving = true;
    if (replacement.successor !== undefined) replacement.successor.isStandby = false;
    try {
      // A successor that has not come may be waiting for this worker's node.
      if (hasSuccessor) await this.#finishTasks(worker.name, plan.lastAt, signal);
      if ((await control.retire([worker.name], true)).has(worker.name)) return;
      logger.warning(
        `Worker "${worker.name}" has reached its time limit, and no other worker could take all of its ` +
          "results. They will be computed again, except scattered values and actors. Ask for more time, or " +
          "more workers",
      );
    } finally {
      await worker.close();
    }
  }

  /** Stops a worker from getting tasks, and waits until `lastAt` at most for those that it is running. */
  async #finishTasks(name: string, lastAt: number, signal: AbortSignal): Promise<void> {
    const { clock, control } = this.#host;
    await control.retire([name], true);
    while (clock.now() + POLL_MS < lastAt && await control.runningTasks(name, signal) > 0) {
      await clock.sleep(POLL_MS, signal);
    }
  }

  /** Starts successors until one has registered. Returns false if none is needed any more. */
  async #recruit(replacement: Replacement): Promise<boolean> {
    const { worker } = replacement;
    for (let isStandby = true;;) {
      const successor = replacement.successor = this.#host.start();
      successor.isStandby = isStandby;
      try {
        await successor.started;
        return true;
      } catch (error) {
        if (successor.isLeaving || this.#host.closed.aborted) return false;
        logger.warning(`The successor of worker "${worker.name}" did not start: ${messageOf(error)}`);
        isStandby = successor.isStandby;
      }
    }
  }
}
