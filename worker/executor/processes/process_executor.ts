/** The executor that runs tasks in child processes, which can be sandboxed and killed. */

import { getLogger } from "../../../runtime/config/logging.ts";
import { packageModule } from "../../../runtime/modules/package_files.ts";
import { Renewal } from "../../../runtime/memory/policy.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import {
  areSame,
  excessOf,
  type Permissions,
  permissionsText,
} from "../../../protocol/messages/types/permissions.ts";
import { grantedTo, type RequestedPermissions } from "../../../protocol/messages/types/sandbox.ts";
import type { ExecutionRequest, ExecutorOptions, ProcessUsage } from "../executor.ts";
import { failureOf } from "../failure_and_output_reports.ts";
import { type RunnerHost, SupervisedExecutor } from "../runners/supervised_executor.ts";
import { sharesFiles } from "../runners/runner_folder.ts";
import type { RunnerEvent } from "../supervisor/events.ts";
import { type Runner, Task } from "../supervisor/records.ts";
import { heapMibOf, type Sandbox, settingsOf } from "../task_settings.ts";
import type {} from "./entry.ts"; // for `deno install`: see `runtime/modules/package_files.ts`
import { cacheEntry, denoCommand, ownPermissions, type ProcessOptions } from "./launch.ts";
import { TaskPermissionError } from "./task_permission_error.ts";
import { TaskProcess } from "./task_process.ts";
import { sandboxFault } from "../../../runtime/processes/sandbox_fault.ts";
import { fetchLibraries, leaksFiles, needsLibraries } from "./deny_npm.ts";

const logger = getLogger("distributed.worker.executor");

const ENTRY = packageModule("worker/executor/processes/entry.ts");

/** Fraction of its memory limit above which an idle process is replaced; the default `memory.spill`. */
const FULL_SHARE = 0.7;

/** Options of {@linkcode ProcessExecutor}. */
export interface ProcessExecutorOptions extends ExecutorOptions {
  /** The command that runs Deno. Default: {@linkcode denoCommand}. */
  readonly command?: string;
  /** Permissions of tasks. Default: this process's unrestricted permissions. */
  readonly permissions?: Permissions | undefined;
  /**
   * Number of tasks after which a process is replaced; 1 gives each task a fresh process. Default: no limit.
   */
  readonly tasksPerProcess?: number | undefined;
  /** URL of the module that processes run. Default: `entry.ts`. */
  readonly entry?: string;
}

/**
 * Runs tasks in `nthreads` processes, one task at a time in each by default. Unlike a thread, a process can
 * always be killed. If a process dies, the task that caused it fails, and its other tasks run elsewhere.
 */
export class ProcessExecutor extends SupervisedExecutor<TaskProcess> {
  /** Each process has the permissions of its tasks. */
  readonly isSandbox = true;
  readonly #options: ProcessOptions;
  /** The worker's permissions for tasks, which are the most that a task can request. */
  readonly #default: Sandbox;
  /** The sandboxes that clients have chosen, while they are in use. */
  #sandboxes: Sandbox[] = [];
  /** The sandbox for tasks that request no permissions; undefined for the default. An actor keeps its own. */
  #usual: Sandbox | undefined = undefined;
  #hasWarnedOfFiles = false;
  /** Settles when the libraries that replace npm in sandboxes are fetched. */
  #libraries: Promise<unknown> | undefined = undefined;
  /** Decides when to replace a process for its memory, by the process's number. */
  readonly #renewals: Renewal[] = [];
  /** CPU seconds of the processes that have exited. */
  #endedSeconds = 0;

  private constructor(options: ProcessExecutorOptions, command: string, permissions: Permissions) {
    const tasksPerRunner = options.keepsState ? Infinity : options.tasksPerProcess ?? Infinity;
    // No process is ever lost, and one that can't start is no reason for the worker to exit.
    super({ ...options, onThreads: () => {} }, { kind: "process", tasksPerRunner });
    this.#options = {
      ...options,
      command,
      entry: options.entry ?? ENTRY,
      heapMib: heapMibOf(options),
      memoryBytes: options.memoryBytes ?? 0,
      settings: settingsOf(options),
    };
    const isChosen = options.permissions !== undefined;
    this.#default = { name: permissionsText(permissions), permissions, byClient: false, isChosen };
  }

  /**
   * Starts the processes and waits until all of them run.
   *
   * @throws {DistributedError} With code `"NO_PROCESSES"`, if this process may not start others.
   * @throws {ProcessEndedError} If a process can't start.
   */
  static async start(options: ProcessExecutorOptions): Promise<ProcessExecutor> {
    const { command = await denoCommand() } = options;
    const entry = options.entry ?? ENTRY;
    await cacheEntry(command, entry);
    const permissions = options.permissions ?? await ownPermissions(entry);
    if (needsLibraries(permissions)) await fetchLibraries();
    const executor = new ProcessExecutor(options, command, permissions);
    await executor.open();
    logger.info(`Tasks run in processes of their own, with the permissions: ${executor.#default.name}`);
    return executor;
  }

  get readablePaths(): readonly string[] | undefined {
    const { read = [] } = this.#default.permissions;
    return read === true ? undefined : read;
  }

  readsFiles(permissions: RequestedPermissions | null): boolean {
    return permissions === null && sharesFiles(this.#default);
  }

  /** Ids of the processes. */
  get pids(): number[] {
    return this.supervisor.runners.flatMap((runner) => this.handles.get(runner)?.pid ?? []);
  }

  get usage(): ProcessUsage {
    let memory = 0;
    let cpuSeconds = this.#endedSeconds;
    for (const [{ phase }, { usage }] of this.handles) {
      if (phase !== "closing") memory += usage.memory;
      cpuSeconds += usage.cpuSeconds;
    }
    return { memory, cpuSeconds };
  }

  protected override admit(request: ExecutionRequest): Task | undefined { // hot: per task
    const { key, permissions, functionHash } = request;
    const refusal = permissions && refusalOf(key, permissions, this.#default);
    if (refusal !== undefined) return void this.reportSoon(failureOf(request, refusal, 0, 0));
    const sandbox = permissions
      ? this.#sandboxOf(grantedTo(permissions, this.#default.permissions))
      : this.#usual;
    if (this.#options.settings.keepsState) this.#usual = sandbox;
    return new Task(request, this.functionBody(functionHash), sandbox);
  }

  /**
   * Returns the sandbox for a set of permissions; undefined for the default. Equal sets get the same one, so
   * that their tasks can share a process.
   */
  #sandboxOf(permissions: Permissions): Sandbox | undefined {
    if (this.#default.isChosen && areSame(this.#default.permissions, permissions)) return undefined;
    const known = this.#sandboxes.find((one) => areSame(one.permissions, permissions));
    if (known !== undefined) return known;
    const sandbox = { name: permissionsText(permissions), permissions, byClient: true, isChosen: true };
    this.#sandboxes.push(sandbox);
    if (needsLibraries(permissions)) {
      this.send({ op: "suspend", sandbox, isSuspended: true });
      this.#libraries ??= fetchLibraries();
      void this.#libraries.then(() => this.send({ op: "suspend", sandbox, isSuspended: false }));
    }
    return sandbox;
  }

  protected launch(host: RunnerHost): TaskProcess {
    const { sandbox = this.#default } = host.runner;
    if (!this.#hasWarnedOfFiles && leaksFiles(sandbox.permissions)) {
      this.#hasWarnedOfFiles = true;
      logger.warning(
        `Tasks with the permissions "${sandbox.name}" can read every file of this user, because of a Deno bug ` +
          "that affects tasks with npm access, and perhaps all tasks on Windows. If they are not trusted, " +
          "limit them with --task-permissions, on Linux or macOS",
      );
    }
    return new TaskProcess(host, this.#options, sandbox);
  }

  protected override sendFrom(runner: Runner, event: RunnerEvent): void { // hot: per batch
    if (event.op === "outcomes") this.#renewals[runner.number]?.noteTask();
    if (event.op === "exited") this.#endedSeconds += this.handles.get(runner)?.usage.cpuSeconds ?? 0;
    super.sendFrom(runner, event);
  }

  protected override poll(): void {
    super.poll();
    for (const runner of [...this.supervisor.runners]) this.#replaceIfFull(runner);
    this.#sandboxes = this.#sandboxes.filter((sandbox) => this.supervisor.isInUse(sandbox));
  }

  /** Replaces an idle process if what its tasks left brings it near its memory limit. */
  #replaceIfFull(runner: Runner): void {
    const { number, usage: { memory }, taskCount } = runner;
    const renewal = this.#renewals[number] ??= new Renewal();
    if (taskCount === 0 || memory === 0) return;
    // Also ask while the process is busy: with a steady flow of tasks, low memory would else go unnoticed.
    if (!renewal.isDue(memory, this.#options.memoryBytes * FULL_SHARE || Infinity) || !runner.isIdle) return;
    renewal.noteDone(memory);
    this.sendFrom(runner, { op: "spent", isUrgent: true });
  }
}

/** Returns the error for a task that can't have the permissions it names; never for inherited ones. */
function refusalOf(
  key: Key,
  requested: RequestedPermissions,
  { name, permissions: allowed }: Sandbox,
): TaskPermissionError | undefined {
  if (requested.inherited === true) return undefined;
  const excess = excessOf(requested, allowed);
  if (excess !== undefined) {
    return new TaskPermissionError(
      `Cannot run task "${key}" with the permission "${excess}": its worker allows ${name} (--task-permissions)`,
    );
  }
  const hole = sandboxFault(requested);
  return hole === undefined ? undefined : new TaskPermissionError(`Cannot run task "${key}": ${hole}`);
}
