/**
 * Not in Dask: the request for a failed task that a detached job has kept (`docs/reference/debugging.md`).
 */

import {
  checkCount,
  checkName,
  isInteger,
  isRecord,
  isString,
  optional,
  type RawMessage,
} from "../types/field_validators.ts";
import { expecting } from "../types/operation_table.ts";
import { row } from "../types/operation_table_builders.ts";
import { isTaskCall, type TaskCall } from "./debugging.ts";

/** A failed task, with the values of its inputs. */
export interface KeptTask extends TaskCall {
  /** Orders the kept tasks by the time of their failure. It is above 0. */
  readonly number: number;
  /** Name of the function, as in the job's record. */
  readonly function: string;
  /** Position of the task in its `map`, from 0; null if it is not known. */
  readonly index: number | null;
  /** The first line of its error. */
  readonly error: string;
  /** URL of the job's main module. */
  readonly main: string;
}

/** Asks for one kept task. The reply is null if none follows `after`. */
export interface GetKeptCall {
  /** Operation name. */
  readonly op: "get_kept_call";
  /** The job, as for `get_job`. */
  readonly job: string;
  /** Key of the task, as users see it; null for any. */
  readonly key: string | null;
  /** 0, or {@linkcode KeptTask.number} of an earlier reply. */
  readonly after: number;
  /** Whether the caller will run the function, and not only read the arguments. */
  readonly to_run: boolean;
}

function parse(message: RawMessage): Omit<GetKeptCall, "op"> {
  return {
    job: checkName(message, "job"),
    key: optional(message, "key", isString) ?? null,
    after: (message["after"] ?? null) === null ? 0 : checkCount(message, "after"),
    to_run: message["to_run"] !== false,
  };
}

function isKeptTask(value: unknown): value is KeptTask | null {
  return value === null || (isRecord(value) && isInteger(value["number"]) && isTaskCall(value));
}

/** The row of the scheduler's table. */
export const KEPT_CALL_REQUESTS = {
  get_kept_call: row("get_kept_call", parse, expecting("a kept task, or nothing", isKeptTask)),
} as const;
