/** Not in Dask: the requests that start a detached job's program on a worker (`docs/internals/wire.md`). */

import type { JobId } from "../monitoring/jobs.ts";
import {
  checkName,
  checkString,
  isName,
  isRecord,
  isString,
  listOf,
  mapOf,
  optional,
  optionalSeconds,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import { expecting, SUBMIT, THE_SCHEDULER } from "../types/operation_table.ts";

/** Proves that a worker runs a job. Only the scheduler and that worker's main thread know the secret. */
export interface JobTicket {
  /** Id of the job. */
  readonly id: JobId;
  /** Random text, made for this job. */
  readonly secret: string;
}

/** What a worker needs to start a program. The scheduler passes it on, and stores none of it. */
export interface JobLaunch {
  /** The program's modules, in MessagePack. Only its own process decodes them. */
  readonly program: Uint8Array;
  /** Its command-line arguments. */
  readonly args: readonly string[];
  /** Environment variables, in addition to the worker's. */
  readonly env: Readonly<Record<string, string>>;
  /** Absolute path of its working directory. */
  readonly cwd: string;
  /** The IANA name of the submitter's time zone. Default: the worker's. */
  readonly time_zone?: string | undefined;
}

/** Client → scheduler: runs a program on a worker. The reply is the job's id. */
export interface SubmitJob extends JobLaunch {
  /** Operation name. */
  readonly op: "submit_job";
  /** A random text. A repetition of the request, with the same text, starts no second job. */
  readonly submission: string;
  /** Name of the job. */
  readonly name: string;
  /** Seconds for which the job's failed tasks are kept after its end. Default: none are kept. */
  readonly keep?: number | undefined;
  /** URL of the program's main module. */
  readonly main?: string | undefined;
}

/** Scheduler → worker: asks whether the worker can run a job. The reply is null, or why it can't. */
export interface CheckJob {
  /** Operation name. */
  readonly op: "check_job";
  /** {@linkcode JobLaunch.cwd}. */
  readonly cwd: string;
  /** The names in {@linkcode JobLaunch.env}. */
  readonly variables: readonly string[];
}

/** Scheduler → worker: starts the process of a job. */
export interface StartJob extends JobLaunch {
  /** Operation name. */
  readonly op: "start_job";
  /** The worker shows it on the program's connections. */
  readonly ticket: JobTicket;
}

/** Whether a job may be given an environment variable of this name. */
export function isVariableName(name: unknown): name is string {
  return isName(name) && /^[A-Za-z_]\w*$/.test(name);
}

/** Whether `value` has the shape of a {@linkcode JobTicket}. */
export function isJobTicket(value: unknown): value is JobTicket {
  return isRecord(value) && isName(value["id"]) && isName(value["secret"]);
}

function launchOf(message: RawMessage): JobLaunch {
  const { program, args, env } = message;
  if (!(program instanceof Uint8Array)) refuse(message, "program", "bytes");
  if (!listOf(isString)(args)) refuse(message, "args", "a list of strings");
  if (!mapOf(isString)(env) || !Object.keys(env).every(isVariableName)) {
    refuse(message, "env", "a map from names of variables to strings");
  }
  const isZone = (value: unknown): value is string => isString(value) && /^\w[\w+/-]{0,63}$/.test(value);
  return {
    program,
    args,
    env,
    cwd: checkString(message, "cwd"),
    time_zone: optional(message, "time_zone", isZone),
  };
}

/** The rows of the scheduler's table. */
export const DETACHED_JOB_OPERATIONS = {
  "submit_job": {
    access: { ...SUBMIT, leavesSandbox: true },
    answer: "small",
    request: (message: RawMessage): SubmitJob => ({
      op: "submit_job",
      submission: checkName(message, "submission"),
      name: checkName(message, "name"),
      keep: optionalSeconds(message, "keep") ?? undefined,
      main: optional(message, "main", isName),
      ...launchOf(message),
    }),
    reply: expecting("the id of a job", (value): value is JobId => isName(value)),
  },
} as const;

/** The rows of the worker's table. */
export const JOB_PROCESS_OPERATIONS = {
  "check_job": {
    access: { ...THE_SCHEDULER, leavesSandbox: true },
    answer: "small",
    request(message: RawMessage): CheckJob {
      const { variables } = message;
      if (!listOf(isVariableName)(variables)) refuse(message, "variables", "a list of names");
      return { op: "check_job", cwd: checkString(message, "cwd"), variables };
    },
    reply: (value: unknown): string | null => value === null ? null : String(value),
  },
  "start_job": {
    access: { ...THE_SCHEDULER, leavesSandbox: true },
    answer: "small",
    request(message: RawMessage): StartJob {
      const { ticket } = message;
      if (!isJobTicket(ticket)) refuse(message, "ticket", "an id and a secret");
      return { op: "start_job", ticket: { id: ticket.id, secret: ticket.secret }, ...launchOf(message) };
    },
    reply: (): null => null,
  },
} as const;
