/**
 * Closes workers that the scheduler has permanently lost, such as a hung process, so that they can be
 * replaced (`distributed/deploy/spec.py`, `_update_worker_status`). It also updates the addresses of workers
 * that are only known by name.
 *
 * It periodically compares the cluster's list of workers with the scheduler's. Polling needs no persistent
 * connection and keeps working after the scheduler was unreachable; a few seconds of delay don't matter here.
 */

import type { Config } from "../runtime/config/config.ts";
import { getLogger } from "../runtime/config/logging.ts";
import type { Clock } from "../internal/async/clock.ts";
import { messageOf } from "../internal/errors.ts";
import type { ManagedWorker } from "./managed_worker.ts";
import type { SchedulerRequests } from "./scheduler_requests.ts";

const logger = getLogger("distributed.deploy");

/** Number of polls per lost-worker timeout. */
const POLLS = 3;
/** Minimum and maximum milliseconds between polls. */
const [PAUSE_MIN_MS, PAUSE_MAX_MS] = [10, 5000];

/** The cluster to monitor for lost workers. */
export interface WatchedCluster {
  /** Measures time. */
  readonly clock: Clock;
  /** Queries the scheduler for its workers. */
  readonly control: Pick<SchedulerRequests, "workers">;
  /** Returns the workers of the cluster. */
  readonly managed: () => Iterable<
    Pick<
      ManagedWorker,
      "name" | "isStarting" | "isLeaving" | "isRestarting" | "isFoundByName" | "noteListed" | "close"
    >
  >;
  /** Called when a worker is first found missing. */
  readonly onMissing?: (() => void) | undefined;
}

/**
 * Returns the milliseconds that a lost worker has to reconnect.
 *
 * @throws {ConfigError} If the setting can't be used.
 */
export function lostWorkerTimeout(config: Config): number {
  return config.milliseconds("distributed.deploy.lost-worker-timeout") ?? Infinity;
}

/** Polls the scheduler and closes lost workers until `signal` is aborted. Never rejects. */
export async function endLostWorkers(
  { clock, control, managed, onMissing }: WatchedCluster,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<void> {
  const pauseMs = Math.min(Math.max(timeoutMs / POLLS, PAUSE_MIN_MS), PAUSE_MAX_MS);
  /** When each missing worker was first found missing, by name. */
  let missing = new Map<string, number>();
  for (;;) {
    try {
      await clock.sleep(pauseMs, signal);
      const running = [...managed()].filter(({ isStarting, isLeaving, isRestarting, isFoundByName }) =>
        !isStarting && !isLeaving && !isRestarting && (timeoutMs < Infinity || isFoundByName)
      );
      if (running.length === 0) continue;
      const known = await control.workers(signal);
      const now = clock.now();
      const before = missing;
      missing = new Map();
      for (const worker of running) {
        worker.noteListed(known.get(worker.name)?.address);
        if (known.has(worker.name)) continue;
        if (!before.has(worker.name)) onMissing?.();
        const since = before.get(worker.name) ?? now;
        missing.set(worker.name, since);
        if (now - since < timeoutMs) continue;
        missing.delete(worker.name);
        logger.warning(
          `Ending worker "${worker.name}": the scheduler has not listed it for ${timeoutMs / 1000} s`,
        );
        worker.close().catch((error) => {
          logger.warning(`Cannot close the lost worker "${worker.name}": ${messageOf(error)}`);
        });
      }
    } catch (error) {
      if (signal.aborted) return;
      logger.debug(`Cannot check for lost workers: ${messageOf(error)}`);
    }
  }
}
