/** Requests with which a closing client or cluster finds out what to wait for. Dask has neither. */

import type { TaskReason } from "../monitoring/cluster_info.ts";
import { isPendingWork, type PendingWork } from "../types/pending_work.ts";
import {
  checkKeys,
  checkName,
  type ClientId,
  isNumber,
  isRecord,
  isString,
  listOf,
  optionalKeys,
} from "../types/field_validators.ts";
import { keyList, recordsByTask } from "../types/keys.ts";
import { converted, OBSERVE } from "../types/operation_table.ts";
import { question } from "../types/operation_table_builders.ts";

/** The reply to `unfinished_tasks`. */
export interface UnfinishedTasks {
  /** Number of tasks that have not ended. */
  readonly count: number;
  /** Number of those that no connected worker may run, or that depend on such a task. */
  readonly unrunnable: number;
  /** A few of the tasks, with the reasons why they have not ended. */
  readonly examples: readonly TaskReason[];
  /** Names of the connected workers; empty if no task is unrunnable. */
  readonly workers: readonly string[];
  /** The most important work that any tasks have left pending. Default: there is none. */
  readonly pending_work?: PendingWork;
}

/** Parses the reply to `unfinished_tasks`; null is what Dask's scheduler answers to unknown requests. */
function unfinishedTasks(value: unknown): UnfinishedTasks | null | undefined {
  if (!isRecord(value)) return value === null ? null : undefined;
  const { count, unrunnable, workers, pending_work } = value;
  const examples = recordsByTask<TaskReason>(value["examples"], "key");
  const isValid = isNumber(count) && isNumber(unrunnable) && listOf(isString)(workers) && examples;
  if (!isValid || (pending_work !== undefined && !isPendingWork(pending_work))) return undefined;
  return { count, unrunnable, examples, workers, ...pending_work && { pending_work } };
}

/** The operations of closing clients and clusters. */
export const CLOSING = {
  unfinished_tasks: {
    ...question(
      "unfinished_tasks",
      (message) => ({ keys: optionalKeys(message, "keys") }), // null: the fire-and-forget tasks
      converted("counts of tasks, with examples", unfinishedTasks),
    ),
    access: OBSERVE,
  },
  wanted_by_others: {
    ...question(
      "wanted_by_others",
      (message) => ({ keys: checkKeys(message, "keys"), client: checkName(message, "client") as ClientId }),
      converted("a list of keys", keyList),
    ),
    access: OBSERVE,
  },
} as const;
