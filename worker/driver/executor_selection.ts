/**
 * Selects and configures the executor (threads or processes) from a worker's options. Only the selected
 * executor's code is loaded, and a nanny loads neither.
 */

import { fileURLToPath } from "node:url";
import type { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { DistributedError, wrongArgument } from "../../internal/errors.ts";
import { mayLoadPackage, needsPackageFiles, PACKAGE } from "../../runtime/modules/package_files.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import { oneOf, whole } from "../../internal/options/validators.ts";
import type { Validators } from "../../runtime/options/options.ts";
import {
  PERMISSIONS,
  type Permissions,
  permissionsFrom,
  type TaskPermissions,
} from "../../protocol/messages/types/permissions.ts";
import { sandboxFault } from "../../runtime/processes/sandbox_fault.ts";
import type { Sampling, StartExecutor } from "../executor/executor.ts";

/** Options that select where tasks run, and with which permissions. */
export interface ExecutorChoice {
  /**
   * Where tasks run: in `"threads"` of the worker, or in separate `"processes"`, which needs
   * `--allow-run=deno`. A process can always be killed, its crash affects no other task, and it can have
   * fewer permissions than the worker. Default: `distributed.worker.executor`, `"threads"`.
   */
  executor?: "threads" | "processes";
  /**
   * The Deno permissions of tasks: `"none"`, a string such as `"read=/data,net=example.com"`, or an object
   * such as `{ read: ["/data"], net: true }`. Requires `executor: "processes"`. Permissions that tasks could
   * escape are refused: a limit on `read` with npm imports, and `run` or `ffi` with any other limit. Default:
   * `distributed.worker.task-permissions`, else the permissions that the worker holds without restriction.
   */
  taskPermissions?: TaskPermissions;
  /**
   * Number of tasks after which a task process is replaced. With 1, no task sees state left by another.
   * Requires `executor: "processes"`. Default: `distributed.worker.tasks-per-process`, no limit.
   */
  tasksPerProcess?: number;
}

/** Validators for {@linkcode ExecutorChoice}. */
export const EXECUTOR_OPTIONS: Validators<ExecutorChoice> = {
  executor: oneOf("threads", "processes"),
  taskPermissions: PERMISSIONS,
  tasksPerProcess: whole(1),
};

/** Picks the {@linkcode ExecutorChoice} fields out of a larger options object. */
export function pickExecutorOptions(
  { executor, taskPermissions, tasksPerProcess }: ExecutorChoice,
): ExecutorChoice {
  return {
    ...executor !== undefined && { executor },
    ...taskPermissions !== undefined && { taskPermissions },
    ...tasksPerProcess !== undefined && { tasksPerProcess },
  };
}

const WORKER = "distributed.worker";

/**
 * Returns the task limits that only the process executor can enforce.
 *
 * @throws {TypeError} If such a limit is set but tasks run in threads, or tasks could escape the permissions.
 */
export function processLimitsOf(
  choice: ExecutorChoice,
  config: Config,
): { readonly permissions: Permissions | undefined; readonly tasksPerProcess: number | undefined } {
  const permissions = permissionsOf(choice, config);
  const tasksPerProcess = choice.tasksPerProcess ?? config.wholeNumber(`${WORKER}.tasks-per-process`, 1);
  const inThreads = executorKindOf(choice, config) === "threads";
  if (inThreads && permissions !== undefined) {
    throw needsProcesses(
      "Task permissions require the process executor, because threads share the worker's permissions",
    );
  }
  if (inThreads && tasksPerProcess !== undefined) {
    throw needsProcesses("A limit on tasks per process requires the process executor");
  }
  return { permissions, tasksPerProcess };
}

/**
 * Returns the start function of the selected executor.
 *
 * @throws {DistributedError} With code `"NO_PROCESSES"` if processes cannot be spawned; `"BUNDLED"` in a
 * bundle.
 * @throws {TypeError} If an option requires processes but tasks run in threads.
 * @throws {ConfigError} If a setting is invalid.
 */
export async function chooseExecutor(choice: ExecutorChoice, config: Config): Promise<StartExecutor> {
  needsPackageFiles("A worker");
  const limits = processLimitsOf(choice, config);
  const sampling = samplingOf(config);
  if (executorKindOf(choice, config) === "processes") {
    if (sampling !== undefined) {
      throw noProfiler("works only with threads, but tasks run in processes: use threads");
    }
    const command = await denoCommand(); // fail now rather than after a scheduler is found
    const { ProcessExecutor } = await import("../executor/processes/process_executor.ts");
    return (options) => ProcessExecutor.start({ ...options, command, ...limits });
  }
  checkReadable();
  const { ThreadExecutor } = await import("../executor/threads/thread_executor.ts");
  return sampling === undefined
    ? ThreadExecutor.start
    : (options) => ThreadExecutor.start({ ...options, sampling });
}

/** Checks read access to this package, which each thread loads. Without it, threads would crash in a loop. */
function checkReadable(): void {
  if (mayLoadPackage()) return;
  const path = fileURLToPath(PACKAGE).replace(/\/$/, "");
  throw runtime.notAllowed(`Cannot start threads for tasks: they load ${path}; add --allow-read=${path}`);
}

function noProfiler(reason: string): DistributedError {
  return new DistributedError(
    "NO_PROFILER",
    `"${WORKER}.profile.low-level" turns on stack sampling, which ${reason}, or remove the setting`,
  );
}

/** Whether the worker profiles the run time of task functions. */
export function hasProfile(config: Config): boolean {
  return config.boolean(`${WORKER}.profile.enabled`) ?? true;
}

/** Returns the stack-sampling settings; undefined if sampling is off, which is the default. */
function samplingOf(config: Config): Sampling | undefined {
  const name = `${WORKER}.profile`;
  if (!hasProfile(config) || config.boolean(`${name}.low-level`) !== true) return undefined;
  if (Deno.permissions.querySync({ name: "sys" }).state !== "granted") {
    throw noProfiler("needs --allow-sys, because it uses Deno's inspector: add it to the worker's flags");
  }
  return {
    interval: config.milliseconds(`${name}.interval`) ?? 10,
    cycle: config.milliseconds(`${name}.cycle`) ?? 1000,
  };
}

/**
 * Returns the reason why a worker or nanny rejects plugins from clients, or `undefined` if it accepts them.
 * They are rejected if tasks are sandboxed, because a plugin would run with the worker's full permissions.
 */
export function pluginRefusal(choice: ExecutorChoice, config: Config): string | undefined {
  if (permissionsOf(choice, config) === undefined) return undefined;
  return "tasks are sandboxed here, but client plugins would get the worker's full permissions; an " +
    "operator can add plugins by --preload";
}

/** Returns the Deno flags that a worker process needs for its executor. */
export async function executorFlags(choice: ExecutorChoice, config: Config): Promise<string[]> {
  processLimitsOf(choice, config); // validates the options before a process is spawned
  return executorKindOf(choice, config) === "processes" ? [`--allow-run=${await denoCommand()}`] : [];
}

async function denoCommand(): Promise<string> {
  return await (await import("../executor/processes/launch.ts")).denoCommand();
}

/** Returns whether tasks run in threads or in processes. */
export function executorKindOf({ executor }: ExecutorChoice, config: Config): "threads" | "processes" {
  return executor ?? config.oneOf(`${WORKER}.executor`, ["threads", "processes"]) ?? "threads";
}

function needsProcesses(reason: string): TypeError {
  return wrongArgument(`${reason}: add --executor processes, or the option executor: "processes"`);
}

function permissionsOf({ taskPermissions }: ExecutorChoice, config: Config): Permissions | undefined {
  const name = `${WORKER}.task-permissions`;
  const given = taskPermissions ?? config.get(name) ?? undefined;
  const permissions = permissionsFrom(given);
  const hole = permissions && sandboxFault(permissions);
  if (hole !== undefined) {
    throw taskPermissions === undefined
      ? new ConfigError(`Cannot use "${name}" (${config.origin(name)}): ${hole}`)
      : wrongArgument(`Cannot use "taskPermissions": ${hole}`);
  }
  if (given === undefined || permissions !== undefined) return permissions;
  const fault = PERMISSIONS.fault?.(given);
  const not = fault === undefined ? "" : `, not ${fault}`;
  throw new ConfigError(`"${name}" must be ${PERMISSIONS.wanted}${not} (${config.origin(name)})`);
}
