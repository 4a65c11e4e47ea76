/** Retires workers: asks the scheduler to move their results to other workers before they close. */

import type { CommOptions } from "../../comm/core/connection_options.ts";
import { joinedOf } from "../../security/join_ids.ts";
import type { Logger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { Deadline, type DeadlineOptions } from "../../internal/async/deadline.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";
import type { Address } from "../../protocol/messages/types/field_validators.ts";
import { CLOSES_ANYWAY, type RetireWorkers } from "../../protocol/messages/requests/membership.ts";
import type { FieldsOf } from "../../protocol/messages/types/operation_table.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";

/** Options for closing workers gracefully. */
export interface LeaveOptions extends DeadlineOptions {
  /**
   * Whether the scheduler counts the exit as a worker death against the running tasks, because one of them
   * may have caused it. Default: false.
   */
  readonly blamesTasks?: boolean | undefined;
}

/** The workers to retire, and the means to reach their scheduler. */
export interface Retirement {
  /** Addresses of the workers. */
  readonly workers: readonly Address[];
  /** One signal per worker, aborted when that worker closes. */
  readonly ends: readonly AbortSignal[];
  /** Sends a request to the scheduler. */
  readonly ask: (
    operation: typeof SCHEDULER_OPERATIONS.retire_workers,
    request: FieldsOf<RetireWorkers>,
    signal: AbortSignal,
  ) => Promise<Readonly<Record<string, unknown>>>;
  readonly clock: Clock;
  /** Logs progress, and results that could not be moved. */
  readonly logger: Logger;
}

/**
 * Asks the scheduler to move the results, and waits until it has. Never rejects: the workers close anyway.
 */
export async function moveResults(
  { workers, ends, ask, clock, logger }: Retirement,
  options: LeaveOptions | undefined,
): Promise<void> {
  for (const worker of workers) logger.info(`Closing worker gracefully: ${worker}`);
  const tooLate = (ms: number) => new TimeoutError(`moving the results took longer than ${ms / 1000} s`);
  using deadline = new Deadline(options, tooLate, clock);
  const signals = deadline.signal === undefined ? ends : [...ends, deadline.signal];
  try {
    const retired = await ask(SCHEDULER_OPERATIONS.retire_workers, {
      workers,
      close_workers: false,
      remove: options?.blamesTasks !== true, // if not removed, its exit counts as a death
      stimulus_id: `${CLOSES_ANYWAY}-${clock.time()}`,
    }, AbortSignal.any([...signals]));
    const kept = workers.filter((worker) => !Object.hasOwn(retired, worker));
    if (kept.length > 0) logger.warning(`No other worker could take the results of ${kept.join(", ")}`);
  } catch (error) {
    if (ends.every((end) => !end.aborted)) {
      logger.warning(`Closing without having moved all results: ${messageOf(error)}`);
    }
  }
}

/**
 * Calls `retire` concurrently for each group of `members` that can retire in one request, which keeps results
 * from moving to a worker that is also closing. A joined worker is a group by itself, because it may not act
 * for any other worker.
 */
export async function inRetiringGroups<T>(
  members: readonly T[],
  optionsOf: (member: T) => CommOptions,
  retire: (group: readonly T[], first: T) => Promise<void>,
): Promise<void> {
  const groups = Map.groupBy(members, (member) => joinedOf(optionsOf(member).context?.chain ?? [])?.id);
  await Promise.all(groups.values().map((group) => retire(group, group[0] as T)));
}
