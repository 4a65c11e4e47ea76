/**
 * Where a worker runs its tasks: the options for it, and what follows from them. Only the executor that is
 * chosen is loaded, and a nanny loads none.
 *
 * @module
 */

import { fileURLToPath } from "node:url";
import type { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { DistributedError, wrongArgument } from "../../internal/errors.ts";
import { mayLoadPackage, needsPackageFiles, PACKAGE } from "../../internal/modules/package_files.ts";
import { runtime } from "../../internal/runtime.ts";
import { oneOf, whole } from "../../internal/options/kinds.ts";
import type { Kinds } from "../../internal/options/options.ts";
import {
  PERMISSIONS,
  type Permissions,
  permissionsFrom,
  type TaskPermissions,
} from "../../protocol/messages/types/permissions.ts";
import type { Sampling, StartExecutor } from "../executor/executor.ts";

/** Where tasks run, and what they may do there. */
export interface ExecutorChoice {
  /**
   * Where tasks run: in `"threads"` of the worker, or in `"processes"` of their own, which needs
   * `--allow-run=deno`. A process can always be ended, takes no other task with it, and can have fewer
   * permissions than the worker. Default: `distributed.worker.executor`, `"threads"`.
   */
  executor?: "threads" | "processes";
  /**
   * What tasks may do, as Deno's permissions: `"none"`, a text such as `"read=/data,net=example.com"`, or an
   * object such as `{ read: ["/data"], net: true }`. Needs processes. Default:
   * `distributed.worker.task-permissions`, else what the worker itself may do without limits.
   */
  taskPermissions?: TaskPermissions;
  /**
   * Number of tasks after which a process is replaced by a new one. With 1, no task finds anything that
   * another one left. Needs processes. Default: `distributed.worker.tasks-per-process`, no limit.
   */
  tasksPerProcess?: number;
}

/** What {@linkcode ExecutorChoice} must be. */
export const EXECUTOR_OPTIONS: Kinds<ExecutorChoice> = {
  executor: oneOf("threads", "processes"),
  taskPermissions: PERMISSIONS,
  tasksPerProcess: whole(1),
};

/** Returns those of `options` that say where tasks run. */
export function executorWishes(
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
 * Returns the limits of tasks that only processes can keep.
 *
 * @throws {TypeError} If there are some, and tasks are to run in threads.
 */
export function processLimitsOf(
  wishes: ExecutorChoice,
  config: Config,
): { readonly permissions: Permissions | undefined; readonly tasksPerProcess: number | undefined } {
  const permissions = permissionsOf(wishes, config);
  const tasksPerProcess = wishes.tasksPerProcess ?? config.wholeNumber(`${WORKER}.tasks-per-process`, 1);
  const inThreads = executorKindOf(wishes, config) === "threads";
  if (inThreads && permissions !== undefined) {
    throw needsProcesses("Tasks can't have permissions of their own in threads, which share the worker's");
  }
  if (inThreads && tasksPerProcess !== undefined) {
    throw needsProcesses("Tasks in threads have no processes to be replaced");
  }
  return { permissions, tasksPerProcess };
}

/**
 * Returns what starts the executor that is wanted.
 *
 * @throws {DistributedError} With code `"NO_PROCESSES"`, if processes can't be had; `"BUNDLED"` in a bundle.
 * @throws {TypeError} If threads are to do what only processes can.
 * @throws {ConfigError} If a setting can't be used.
 */
export async function chooseExecutor(wishes: ExecutorChoice, config: Config): Promise<StartExecutor> {
  needsPackageFiles("A worker");
  const limits = processLimitsOf(wishes, config);
  const sampling = samplingOf(config);
  if (executorKindOf(wishes, config) === "processes") {
    if (sampling !== undefined) throw noProfiler("looks at threads alone, and tasks run in processes");
    const command = await denoCommand(); // now, and not when a scheduler is found
    const { ProcessExecutor } = await import("../executor/processes/process_executor.ts");
    return (options) => ProcessExecutor.start({ ...options, command, ...limits });
  }
  checkReadable();
  const { ThreadExecutor } = await import("../executor/threads/thread_executor.ts");
  return sampling === undefined
    ? ThreadExecutor.start
    : (options) => ThreadExecutor.start({ ...options, sampling });
}

/** Each thread loads this package. Without the permission it would end at once, and so would the next one. */
function checkReadable(): void {
  if (mayLoadPackage()) return;
  const path = fileURLToPath(PACKAGE).replace(/\/$/, "");
  throw runtime.notAllowed(`Cannot start threads for tasks: they load ${path}; add --allow-read=${path}`);
}

function noProfiler(reason: string): DistributedError {
  return new DistributedError(
    "NO_PROFILER",
    `"${WORKER}.profile.low-level" has V8 look at the stacks of tasks. That ${reason}; or leave the setting out`,
  );
}

/** Whether a worker notes how long functions run. */
export function hasProfile(config: Config): boolean {
  return config.boolean(`${WORKER}.profile.enabled`) ?? true;
}

/** Returns how threads look at their stacks; undefined if they don't, which is the default. */
function samplingOf(config: Config): Sampling | undefined {
  const name = `${WORKER}.profile`;
  if (!hasProfile(config) || config.boolean(`${name}.low-level`) !== true) return undefined;
  if (Deno.permissions.querySync({ name: "sys" }).state !== "granted") {
    throw noProfiler("needs --allow-sys, because it is Deno's inspector: add it to the worker's flags");
  }
  return {
    interval: config.milliseconds(`${name}.interval`) ?? 10,
    cycle: config.milliseconds(`${name}.cycle`) ?? 1000,
  };
}

/**
 * Returns why a worker or its nanny takes no plugins from clients: they would have more permissions than the
 * tasks of these clients. Else `undefined`.
 */
export function pluginRefusal(wishes: ExecutorChoice, config: Config): string | undefined {
  if (permissionsOf(wishes, config) === undefined) return undefined;
  return "tasks have permissions of their own here, and plugins of clients would have all of the worker's; an " +
    "operator can add plugins by --preload";
}

/** Returns the flags of Deno that the process of a worker needs for its executor. */
export async function executorFlags(wishes: ExecutorChoice, config: Config): Promise<string[]> {
  processLimitsOf(wishes, config); // refuses before a process is started for nothing
  return executorKindOf(wishes, config) === "processes" ? [`--allow-run=${await denoCommand()}`] : [];
}

async function denoCommand(): Promise<string> {
  return await (await import("../executor/processes/launch.ts")).denoCommand();
}

/** Returns where tasks run. */
export function executorKindOf({ executor }: ExecutorChoice, config: Config): "threads" | "processes" {
  return executor ?? config.oneOf(`${WORKER}.executor`, ["threads", "processes"]) ?? "threads";
}

function needsProcesses(reason: string): TypeError {
  return wrongArgument(`${reason}: add --executor processes, or executor: "processes" in a program`);
}

function permissionsOf({ taskPermissions }: ExecutorChoice, config: Config): Permissions | undefined {
  if (taskPermissions !== undefined) return permissionsFrom(taskPermissions);
  const name = `${WORKER}.task-permissions`;
  const given = config.get(name) ?? undefined;
  const permissions = permissionsFrom(given);
  if (given === undefined || permissions !== undefined) return permissions;
  const fault = PERMISSIONS.fault?.(given);
  const not = fault === undefined ? "" : `, not ${fault}`;
  throw new ConfigError(`"${name}" must be ${PERMISSIONS.wanted}${not} (${config.origin(name)})`);
}
