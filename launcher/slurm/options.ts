/** Options of `SlurmCluster`: their types, validators and defaults. */

import { resolve } from "node:path";
import { CONFIG, type ConfigOption } from "../../runtime/config/config.ts";
import type { LogLevel } from "../../runtime/config/logging.ts";
import { timeoutMs } from "../../internal/async/deadline.ts";
import { messageOf, wrongArgument } from "../../internal/errors.ts";
import {
  BOOLEAN,
  listOf,
  oneOf,
  RECORD,
  text,
  TIMEOUT,
  type Validator,
  whole,
} from "../../internal/options/validators.ts";
import { parseBytes } from "../../internal/units.ts";
import { checkArgument, checkOptions, type Validators } from "../../runtime/options/options.ts";
import { WAIT_OPTIONS, type WaitOptions } from "../../runtime/options/wait_options.ts";
import { childFlags } from "../../runtime/processes/permission_flags.ts";
import { MEMORY_LIMIT, THREADS } from "../../worker/driver/options.ts";
import { SILENCE } from "../options.ts";
import {
  REMOTE_SCHEDULER_OPTIONS,
  REMOTE_WORKER_OPTIONS,
  type RemoteSchedulerOptions,
  type RemoteWorkerOptions,
} from "../remote_messages.ts";
import { packageUrlOf, REMOTE_OPTIONS } from "../remote_options.ts";
import { slurmTimeMs } from "./commands.ts";

/** Options of {@linkcode SlurmCluster.start}. Each job runs one worker. */
export interface SlurmClusterOptions extends WaitOptions {
  /** Number of CPUs of each job, and of its worker's threads. */
  cores: number;
  /**
   * Time limit of each job: milliseconds, or a string such as `"1h"` or `"01:30:00"`. At least a minute, and
   * rounded up to whole minutes.
   */
  walltime: number | string;
  /**
   * Memory of each job: bytes, or a string such as `"64GiB"`. The worker's memory limit is 128 MiB less.
   * Default: what Slurm grants.
   */
  memory?: number | string;
  /** Slurm's partition. Default: Slurm's. */
  queue?: string;
  /** The account that is charged. Default: Slurm's. */
  account?: string;
  /**
   * Options of `sbatch`, each as `"--name"` or `"--name=value"` without quotes. One such as `"--mem=0"`
   * replaces the cluster's own of that name. Default: none.
   */
  directives?: readonly string[];
  /**
   * Names of the cluster's own directives that are left out, such as `"--cpus-per-task"`; `jobScript()` shows
   * them all. `cores` and `memory` still size the worker. Default: none.
   */
  omitDirectives?: readonly string[];
  /** Lines of Bash that each job runs before its worker, such as `"module load gdal"`. Default: none. */
  prologue?: readonly string[];
  /** An existing folder for the jobs' logs, which the nodes share. Default: the current directory. */
  logDirectory?: string;
  /** Maximum number of jobs that wait in the queue or are starting. Default: 5. */
  maxPending?: number;
  /**
   * Network interface of the workers and the scheduler, such as `"ib0"`. A `host` in `schedulerOptions` or
   * `workerOptions` takes precedence. Default: the scheduler listens on all, and workers on the one that
   * leads to it.
   */
  interface?: string;
  /** Options of the scheduler, which runs in this program. Default: any free port. */
  schedulerOptions?: RemoteSchedulerOptions;
  /** Options of each worker. Default: derived from the request, and a `deathTimeout` of 60 s. */
  workerOptions?: Omit<RemoteWorkerOptions, "name" | "lifetime" | "lifetimeStagger">;
  /** The `deno` command on the nodes, such as `"~/.deno/bin/deno"`. Default: the path of this program's. */
  remoteDeno?: string;
  /**
   * Deno's flags on the nodes, including all permissions. With `--allow-run`, each worker has a nanny.
   * Default: net, read, sys, a nanny, and what else this program may do without restriction, such as writing.
   */
  remoteFlags?: readonly string[];
  /** URL of this package's folder, as seen from the nodes. Default: where this process loaded it from. */
  remotePackage?: string;
  /** Whether to serve a dashboard on this machine, at `cluster.dashboardLink`. Default: false. */
  dashboard?: boolean;
  /** Lowest log level that this program prints; `false` for no change. Default: `"warning"`. */
  silenceLogs?: LogLevel | false;
  /**
   * Configuration of the scheduler and the workers; its settings for TLS and lifetimes are ignored. Default:
   * Dask's files and environment variables of this program.
   */
  config?: ConfigOption;
}

/** What a job script is made from. */
export interface JobRequest {
  readonly cores: number;
  /** The time limit. */
  readonly minutes: number;
  readonly memoryMib: number | undefined;
  readonly queue: string | undefined;
  readonly account: string | undefined;
  readonly directives: readonly string[];
  /** The names of the cluster's own directives that are left out or replaced. */
  readonly omitted: ReadonlySet<string>;
  /** Whether the jobs' logs are in `logDirectory`. */
  readonly isLogKnown: boolean;
  readonly prologue: readonly string[];
  /** An absolute path. */
  readonly logDirectory: string;
  readonly deno: string;
  readonly flags: readonly string[];
  /** URL of this package on the nodes, ending with a slash. */
  readonly packageUrl: string;
}

const OWN_DIRECTIVES = [
  "--job-name",
  "--nodes",
  "--ntasks",
  "--cpus-per-task",
  "--time",
  "--mem",
  "--partition",
  "--account",
  "--output",
  "--no-requeue",
] as const;

/** The name of a directive that the cluster writes itself. */
export type OwnDirective = typeof OWN_DIRECTIVES[number];

/** The directives that replace one of another name. */
const ALTERNATIVES: Readonly<Record<string, OwnDirective>> = {
  "--mem-per-cpu": "--mem",
  "--mem-per-gpu": "--mem",
  "--requeue": "--no-requeue",
};

const WHAT = "SlurmCluster.start";
const MINUTE_MS = 60_000;
const MIB = 2 ** 20;
/** A worker and its nanny don't start with less. This also catches a number that was meant as GB or MB. */
const MEMORY_MIN = 256 * MIB;
/** The permissions that a job always gets by default. `--allow-run` is for the nanny. */
const JOB_FLAGS = ["--allow-net", "--allow-read", "--allow-sys", "--allow-run"];

/** Text for a directive, where a line break would start a command. */
const LINE: Validator = {
  wanted: "a non-empty string without control characters",
  accepts: (value) => text(1, 4096).accepts(value) && !/\p{Cc}/u.test(value as string),
};

const LOG_DIRECTORY: Validator = {
  // Slurm does not put the job's id into a path that has a backslash.
  wanted: "a path without backslashes and control characters",
  accepts: (value) => LINE.accepts(value) && !(value as string).includes("\\"),
};

const DIRECTIVE: Validator = {
  wanted: 'a long option of sbatch, such as "--exclusive" or "--gres=gpu:1"',
  accepts: (value) => LINE.accepts(value) && /^--[a-z][a-z-]*(?:=|$)/.test(value as string),
};

const WALLTIME: Validator = {
  wanted: 'at least a minute: milliseconds, or a string such as "90m", "1h" or "01:30:00"',
  accepts: (value) => Number.isFinite(walltimeMs(value)) && walltimeMs(value) >= MINUTE_MS,
  isNumber: true,
};

const MEMORY: Validator = {
  wanted: 'at least 256 MiB: bytes, or a string such as "64GiB"',
  accepts: (value) =>
    value !== "auto" && value !== Infinity && MEMORY_LIMIT.accepts(value) &&
    parseBytes(value as number | string) >= MEMORY_MIN,
  isNumber: true,
};

const SLURM_CLUSTER_OPTIONS: Validators<SlurmClusterOptions> = {
  ...WAIT_OPTIONS,
  ...REMOTE_OPTIONS,
  cores: THREADS,
  walltime: WALLTIME,
  memory: MEMORY,
  queue: LINE,
  account: LINE,
  directives: listOf("directives", DIRECTIVE, 0, 100),
  omitDirectives: listOf("names of directives", oneOf(...OWN_DIRECTIVES), 0, 100),
  prologue: listOf("lines", text(0, 100_000), 0, 1000),
  logDirectory: LOG_DIRECTORY,
  maxPending: whole(1),
  interface: LINE,
  schedulerOptions: RECORD,
  workerOptions: RECORD,
  dashboard: BOOLEAN,
  silenceLogs: SILENCE,
  config: CONFIG,
};

const { name: _n, lifetime: _l, lifetimeStagger: _s, ...JOB_WORKER_OPTIONS } = REMOTE_WORKER_OPTIONS;

const UNTRACKED = "the cluster could not keep track of its jobs";

/** The directives with which no cluster can work, with the reason for each. */
const REFUSED: Readonly<Record<string, string>> = {
  "--array": "each job runs one worker, so use scale or adapt to get more",
  "--quiet": UNTRACKED,
  "--test-only": UNTRACKED,
  "--wait": UNTRACKED,
  "--wrap": UNTRACKED,
};

/** The directives that the cluster must recognize. `sbatch` also takes their abbreviations. */
const RESERVED = [...OWN_DIRECTIVES, ...Object.keys({ ...ALTERNATIVES, ...REFUSED }), "--error"];

/**
 * Validates the options, and fills in the defaults of the job script.
 *
 * @throws {TypeError | RangeError} If an option is missing or wrong.
 */
export async function jobRequestOf(options: SlurmClusterOptions): Promise<JobRequest> {
  checkOptions(WHAT, options, SLURM_CLUSTER_OPTIONS);
  if (options?.cores === undefined || options.walltime === undefined) {
    throw wrongArgument(`${WHAT} needs "cores" and "walltime", as in { cores: 16, walltime: "1h" }`);
  }
  checkOptions(`schedulerOptions of ${WHAT}`, options.schedulerOptions, REMOTE_SCHEDULER_OPTIONS);
  checkOptions(`workerOptions of ${WHAT}`, options.workerOptions, JOB_WORKER_OPTIONS);
  const { cores, memory, queue, account, directives = [], prologue = [] } = options;
  const names = directives.map((directive) => directive.replace(/=.*/s, ""));
  for (const name of names) {
    const whole = RESERVED.includes(name) ? undefined : RESERVED.find((one) => one.startsWith(name));
    const reason = whole === undefined
      ? REFUSED[name]
      : `it may be an abbreviation of ${whole}; write it in full`;
    if (reason !== undefined) throw wrongArgument(`${WHAT} refuses the directive ${name}: ${reason}`);
  }
  const omitted = new Set([
    ...options.omitDirectives ?? [],
    ...names.map((name) => ALTERNATIVES[name] ?? name),
  ]);
  return {
    cores,
    minutes: Math.ceil(walltimeMs(options.walltime) / MINUTE_MS),
    memoryMib: memory === undefined ? undefined : Math.ceil(parseBytes(memory) / MIB),
    queue,
    account,
    directives: [...directives],
    omitted,
    isLogKnown: !omitted.has("--output") && !names.includes("--error"),
    prologue: [...prologue],
    logDirectory: await logDirectoryOf(options),
    deno: options.remoteDeno ?? (Deno.build.standalone ? "deno" : Deno.execPath()),
    flags: [...options.remoteFlags ?? await defaultFlags()],
    packageUrl: packageUrlOf("A SlurmCluster", options.remotePackage),
  };
}

/** Returns NaN for an invalid value, and for `"10:00"` and `"600"`, whose units are easily mistaken. */
function walltimeMs(value: unknown): number {
  if (typeof value === "string" && /:.*:/.test(value)) return slurmTimeMs(value) ?? NaN;
  if (typeof value === "string" && !/[a-z]\s*$/i.test(value)) return NaN;
  return TIMEOUT.accepts(value) ? timeoutMs(value as number | string) : NaN;
}

/** Checks the folder now, because a job that can't open its log fails without a trace. */
async function logDirectoryOf({ logDirectory = "." }: SlurmClusterOptions): Promise<string> {
  const path = resolve(logDirectory);
  checkArgument(WHAT, "logDirectory", path, LOG_DIRECTORY);
  try {
    await Deno.stat(`${path}/.`); // fails for a file too
  } catch (error) {
    throw wrongArgument(`"logDirectory" of ${WHAT} must be an existing folder: ${messageOf(error)}`);
  }
  return path;
}

async function defaultFlags(): Promise<readonly string[]> {
  const own = await childFlags({ needed: [] });
  return own.includes("--allow-all") ? own : [...new Set([...JOB_FLAGS, ...own])];
}
