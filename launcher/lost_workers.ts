/**
 * Ends workers that the scheduler has lost for good, such as a process that hangs, so that others can take
 * their places (`distributed/deploy/spec.py`, `_update_worker_status`).
 *
 * It compares the cluster's list of workers with the scheduler's from time to time. That needs no link that
 * lasts, and goes on unchanged after the scheduler was out of reach; seconds of delay do not matter here.
 *
 * @module
 */

import type { Config } from "../runtime/config/config.ts";
import { getLogger } from "../runtime/config/logging.ts";
import type { Clock } from "../internal/async/clock.ts";
import { messageOf } from "../internal/errors.ts";
import type { Member } from "./member.ts";
import type { SchedulerControl } from "./scheduler_control.ts";

const logger = getLogger("distributed.deploy");

/** Looks within the time that a worker has to come back. */
const LOOKS = 3;
/** Limits of the milliseconds between two looks. */
const [PAUSE_MIN_MS, PAUSE_MAX_MS] = [10, 5000];

/** The cluster that is looked at. */
export interface WatchedCluster {
  /** Measures time. */
  readonly clock: Clock;
  /** Knows which workers there are. */
  readonly control: Pick<SchedulerControl, "statuses">;
  /** Returns the workers of the cluster. */
  readonly members: () => Iterable<Pick<Member, "name" | "isStarting" | "isLeaving" | "address" | "close">>;
}

/**
 * Milliseconds that a worker has to come back.
 *
 * @throws {ConfigError} If the setting can't be used.
 */
export function lostWorkerTimeout(config: Config): number {
  return config.milliseconds("distributed.deploy.lost-worker-timeout") ?? Infinity;
}

/** Looks at a cluster until `signal` is aborted. Never rejects. */
export async function endLostWorkers(
  { clock, control, members }: WatchedCluster,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<void> {
  if (timeoutMs === Infinity) return;
  const pauseMs = Math.min(Math.max(timeoutMs / LOOKS, PAUSE_MIN_MS), PAUSE_MAX_MS);
  /** Since when the scheduler has not known workers. */
  let missing = new Map<string, number>();
  for (;;) {
    try {
      await clock.sleep(pauseMs, signal);
      // One without an address is being replaced by its nanny.
      const running = [...members()].filter((member) => {
        return !member.isStarting && !member.isLeaving && member.address !== undefined;
      });
      if (running.length === 0) continue;
      const known = await control.statuses(signal);
      const now = clock.now();
      const before = missing;
      missing = new Map();
      for (const member of running) {
        if (known.has(member.name)) continue;
        const since = before.get(member.name) ?? now;
        missing.set(member.name, since);
        if (now - since < timeoutMs) continue;
        missing.delete(member.name);
        logger.warning(`Ending worker "${member.name}": its scheduler lost it ${timeoutMs / 1000} s ago`);
        member.close().catch((error) => {
          logger.warning(`Worker "${member.name}" could not be ended: ${messageOf(error)}`);
        });
      }
    } catch (error) {
      if (signal.aborted) return;
      logger.debug(`Cannot look for lost workers: ${messageOf(error)}`);
    }
  }
}
