/** The executor that runs tasks in child processes, which can be sandboxed and killed. */

import { getLogger } from "../../../runtime/config/logging.ts";
import { packageModule } from "../../../runtime/modules/package_files.ts";
import { Renewal } from "../../../runtime/memory/policy.ts";
import { bytesText } from "../../../internal/units.ts";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import {
  areSame,
  excessOf,
  type Permissions,
  permissionsText,
} from "../../../protocol/messages/types/permissions.ts";
import { grantedTo, holeIn, type RequestedPermissions } from "../../../protocol/messages/types/sandbox.ts";
import { NO_PROGRAM } from "../../../protocol/messages/types/programs.ts";
import { BaseExecutor } from "../runners/supervised_executor.ts";
import { blame, secededLast, withActorCaveat } from "../supervisor/crash_attribution.ts";
import type {
  ExecutionOutcome,
  ExecutionRequest,
  Executor,
  ExecutorOptions,
  ProcessUsage,
  StopReason,
} from "../executor.ts";
import { heapMibOf, settingsOf } from "../task_settings.ts";
import { logFromTask } from "../failure_and_output_reports.ts";
import { timeoutError } from "../stopped_task_errors.ts";
import type {} from "./entry.ts"; // for `deno install`: see `runtime/modules/package_files.ts`
import { cacheEntry, denoCommand, ownPermissions, type ProcessOptions, type Sandbox } from "./launch.ts";
import { TaskPermissionError } from "./permission_error.ts";
import { SpareProcesses } from "../supervisor/spare_runners.ts";
import { Entry, type ProcessEnd, type ProcessListener, TaskProcess } from "./task_process.ts";
import { fetchLibraries, leaksFiles, needsLibraries } from "./deny_npm.ts";

const logger = getLogger("distributed.worker.executor");

const ENTRY = packageModule("worker/executor/processes/entry.ts");
/** Number of consecutive start-up failures after which the waiting tasks fail. */
const START_FAILURES_MAX = 3;
/** Milliseconds between polls for tasks that are queued behind a long one. */
const POLL_MS = 100;

/** Fraction of its memory limit above which an idle process is replaced; the default `memory.spill`. */
const FULL_SHARE = 0.7;

/** A process that dies without a reason within 1 s of getting a task may have been dead already. */
const ALREADY_DEAD_SECONDS = 1;

/** The process that ran a task ended before the task did, or could not start. */
export class ProcessEndedError extends Error {
  /** Class name. */
  override readonly name = "ProcessEndedError";
}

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
 *
 * Requests are queued here until a process is idle, and are then sent in batches. Requests that are stuck
 * behind a long task are taken back.
 */
export class ProcessExecutor extends BaseExecutor<Entry> implements Executor {
  /** Each process has the permissions of its tasks. */
  readonly isSandbox = true;
  readonly #options: ProcessOptions;
  readonly #tasksPerProcess: number;
  readonly #keepsState: boolean;
  readonly #listener: ProcessListener;
  /** The worker's permissions for tasks, which are the most that a task can request. */
  readonly #default: Sandbox;
  /** The sandbox for tasks that request no permissions of their own. */
  #usual: Sandbox;
  #hasWarnedOfFiles = false;
  #libraries: "absent" | "fetching" | "fetched" = "absent";
  readonly #processes: TaskProcess[] = [];
  /** Processes outside the pool, because all their tasks have seceded and are waiting. */
  readonly #aside = new Set<TaskProcess>();
  readonly #spares: SpareProcesses<TaskProcess>;
  /** Decides when to replace a process for its memory, by the process's number. */
  readonly #renewals: Renewal[] = [];
  /** Replaced processes that have not exited yet. */
  readonly #leaving = new Set<TaskProcess>();
  /** FIFO queues of requests that are not assigned to a process, one per sandbox. */
  readonly #queues = new Map<Sandbox, Entry[]>();
  /** Number of consecutive start-up failures, by sandbox. */
  readonly #startFailures = new Map<Sandbox, number>();
  readonly #started = Promise.withResolvers<void>();
  readonly #timer: ReturnType<typeof setInterval>;
  /** The next warning is logged when there are this many processes in `#aside` per thread. */
  #manyAside = 8;
  #readyCount = 0;
  /** CPU seconds of the processes that have exited. */
  #endedSeconds = 0;

  private constructor(options: ProcessExecutorOptions, command: string, permissions: Permissions) {
    super(options);
    this.#keepsState = options.keepsState ?? false;
    this.#tasksPerProcess = this.#keepsState ? Infinity : options.tasksPerProcess ?? Infinity;
    this.#options = {
      command,
      entry: options.entry ?? ENTRY,
      heapMib: heapMibOf(options),
      memoryBytes: options.memoryBytes ?? 0,
      startProxy: options.startProxy,
      callActor: options.callActor,
      settings: settingsOf({ ...options, parking: undefined }), // results are piped, not copied
    };
    this.#spares = new SpareProcesses(this.nthreads, this.#options.memoryBytes);
    this.#listener = {
      onReady: (process) => this.#onReady(process),
      onOutcomes: (process, outcomes) => this.#onProcessOutcomes(process, outcomes),
      onTakenBack: (_, entries) => this.#onTakenBack(entries),
      onStray: ({ number }, text) => logger.warning(`Uncaught error in process ${number}, ${text}`),
      onLog: (level, text, request) => logFromTask(level, text, request, options.onConsole),
      onSecede: (_process, { key }, seconds) => {
        options.onSecede?.(key, seconds);
        this.#feed();
      },
      onEnd: (process, end) => this.#onEnd(process, end),
    };
    const isChosen = options.permissions !== undefined;
    this.#usual = this.#default = {
      name: permissionsText(permissions),
      permissions,
      byClient: false,
      isChosen,
    };
    for (let i = 1; i <= this.nthreads; i++) this.#processes.push(this.#startProcess(i, this.#default));
    this.#timer = setInterval(() => {
      this.#pollProcesses();
      for (const process of this.#spares.takeSurplus(performance.now())) this.#dismiss(process);
    }, POLL_MS);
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
    try {
      await executor.#started.promise;
    } catch (error) {
      await executor.close();
      throw error;
    }
    logger.info(`Tasks run in processes of their own, with the permissions: ${executor.#default.name}`);
    return executor;
  }

  get readablePaths(): readonly string[] | undefined {
    const { read = [] } = this.#default.permissions;
    return read === true ? undefined : read;
  }

  /** Ids of the processes. */
  get pids(): number[] {
    return this.#processes.map((process) => process.pid);
  }

  get usage(): ProcessUsage {
    let memory = 0;
    let cpuSeconds = this.#endedSeconds;
    for (const { usage } of this.#active) {
      memory += usage.memory;
      cpuSeconds += usage.cpuSeconds;
    }
    return { memory, cpuSeconds };
  }

  execute(batch: readonly ExecutionRequest[]): void {
    if (this.isClosing) return;
    if (this.#processes.length < this.nthreads) this.#startMissing();
    for (let i = 0; i < batch.length; i++) { // hot: per task
      const request = batch[i] as ExecutionRequest;
      const { key, permissions } = request;
      const refusal = permissions && refusalOf(key, permissions, this.#default);
      const sandbox = permissions === undefined || refusal !== undefined
        ? this.#usual
        : this.#sandboxOf(grantedTo(permissions, this.#default.permissions));
      if (this.#keepsState) this.#usual = sandbox;
      const entry = new Entry(request, this.functionBody(request.functionHash), sandbox);
      this.entries.set(key, entry);
      this.programs.note(request.program ?? NO_PROGRAM);
      if (refusal === undefined) this.#enqueue(entry);
      else this.reportSoon(this.#failure(entry, 0, refusal));
    }
    this.#feed();
  }

  withdraw(keys: readonly Key[]): void {
    const begun = new Map<TaskProcess, Entry[]>();
    for (const key of keys) {
      const entry = this.entries.get(key);
      if (entry === undefined) continue;
      const { process } = entry;
      if (process === undefined) {
        const waiting = this.#queues.get(entry.sandbox);
        if (waiting !== undefined) waiting.splice(waiting.indexOf(entry), 1);
        this.reportWithdrawn(entry);
      } else {
        entry.isWithdrawn = true;
        begun.set(process, [...begun.get(process) ?? [], entry]);
      }
    }
    for (const [process, entries] of begun) process.takeBack(entries);
  }

  runningFor(key: Key): number | undefined {
    const entry = this.entries.get(key);
    return entry?.process?.runningFor(entry);
  }

  interrupt(key: Key, reason: StopReason): void {
    this.withdraw([key]);
    const entry = this.entries.get(key);
    entry?.process?.stop(entry, reason);
  }

  abandon(key: Key, seconds: number): void {
    const entry = this.entries.get(key);
    if (entry === undefined || this.isClosing) return;
    const { process } = entry;
    if (process === undefined) return this.withdraw([key]);
    entry.stopReason ??= "cancelled";
    const what = entry.stopReason === "cancelled" ? "was cancelled" : "timed out";
    logger.warning(
      `Task "${key}" ${what} ${seconds.toFixed(1)} s ago and still runs: ending process ${process.number}`,
    );
    process.end();
  }

  protected override forget(hashes: readonly FunctionHash[]): void {
    for (const process of this.#active) process.forget(hashes);
  }

  collectGarbage(isTight: boolean): void {
    for (const process of this.#processes) if (process.isIdle) process.collectGarbage(isTight);
  }

  protected override async end(): Promise<void> {
    clearInterval(this.#timer);
    this.#queues.clear();
    this.#started.promise.catch(() => {}); // avoid an unhandled rejection if nobody is waiting
    this.#started.reject(new ProcessEndedError("Cannot start an executor: it was closed"));
    for (const process of this.#active) process.finish();
    await Promise.all([...this.#active, ...this.#leaving].map((process) => process.ended));
  }

  /** All processes that may have or get tasks. */
  get #active(): readonly TaskProcess[] {
    return [...this.#processes, ...this.#aside, ...this.#spares];
  }

  /**
   * Returns the sandbox for a set of permissions. Equal sets get the same one, so their tasks can share a
   * process.
   */
  #sandboxOf(permissions: Permissions): Sandbox {
    const known = [this.#default, ...this.#queues.keys(), ...this.#active.map(({ sandbox }) => sandbox)];
    return known.find((sandbox) => sandbox.isChosen && areSame(sandbox.permissions, permissions)) ??
      { name: permissionsText(permissions), permissions, byClient: true, isChosen: true };
  }

  #startProcess(number: number, sandbox: Sandbox): TaskProcess {
    if (!this.#hasWarnedOfFiles && leaksFiles(sandbox.permissions)) {
      this.#hasWarnedOfFiles = true;
      logger.warning(
        `Tasks with the permissions "${sandbox.name}" can read every file of this user, because of a Deno bug ` +
          "that affects tasks with npm access, and perhaps all tasks on Windows. If they are not trusted, " +
          "limit them with --task-permissions, on Linux or macOS",
      );
    }
    return new TaskProcess(number, sandbox, this.#options, this.#listener, this.programs);
  }

  protected override replaceSpent(): void {
    const { tasksPerThread } = this.#options.settings;
    for (const process of this.#processes.filter((one) => one.isSpent && one.isReady)) {
      if (process.load < tasksPerThread) this.#exchange(process, process.sandbox);
    }
    // A process whose tasks had clients expires like any spare, so that those clients can finish closing.
    for (const process of [...this.#spares]) {
      if (process.isSpent && !process.hasHadClients) this.#drop(process);
    }
    this.#feed();
  }

  /** Replaces an idle process of the pool if what its tasks left brings it near its memory limit. */
  #replaceIfFull(process: TaskProcess): void {
    const { number, usage: { memory }, taskCount } = process;
    const renewal = this.#renewals[number] ??= new Renewal();
    if (taskCount === 0 || memory === 0 || this.#keepsState) return;
    // Also ask while the process is busy: with a steady flow of tasks, low memory would else go unnoticed.
    if (!renewal.isDue(memory, this.#options.memoryBytes * FULL_SHARE || Infinity) || !process.isIdle) return;
    renewal.noteDone(memory);
    this.#exchange(process, process.sandbox);
    this.#drop(process);
  }

  /** Stops a process if it is a spare. */
  #drop(process: TaskProcess): void {
    if (this.#spares.delete(process)) this.#dismiss(process);
  }

  /** Hands waiting requests to idle processes. */
  #feed(): void {
    for (const [sandbox, waiting] of [...this.#queues]) {
      if (sandbox !== this.#default && this.#awaitsLibraries(sandbox)) continue;
      this.#dispatch(sandbox, waiting);
      // Dispatch again after making room: an already running process that rejoins the pool can take requests
      // at once.
      if (waiting.length > 0 && this.#makeRoom(sandbox, waiting.length)) this.#dispatch(sandbox, waiting);
      this.#queues.delete(sandbox);
      if (waiting.length > 0) this.#queues.set(sandbox, waiting); // re-inserted last, for round-robin order
    }
  }

  /** Whether a client's sandbox must wait for the libraries that replace npm. The first one fetches them. */
  #awaitsLibraries({ permissions }: Sandbox): boolean {
    if (this.#libraries === "fetched" || !needsLibraries(permissions)) return false;
    if (this.#libraries === "absent") {
      this.#libraries = "fetching";
      void fetchLibraries().then(() => {
        this.#libraries = "fetched";
        this.#feed();
      });
    }
    return true;
  }

  /** Moves requests from `waiting` to the processes that have capacity. */
  #dispatch(sandbox: Sandbox, waiting: Entry[]): void {
    const { tasksPerThread } = this.#options.settings;
    const free = this.#processes.filter((process) =>
      process.sandbox === sandbox && process.canTake(tasksPerThread)
    );
    // Prefer processes that are ready, except for a crash suspect, which needs a new one.
    if (waiting[0]?.isAlone === false) free.sort((a, b) => Number(a.isReady) - Number(b.isReady));
    for (let left = free.length; left > 0 && waiting.length > 0; left--) {
      const process = free[left - 1] as TaskProcess; // newest process first; see `crash_attribution.ts`
      if (process.load > 0 && waiting[0]?.isAlone) continue;
      const most = process.isIdle ? process.room : Math.min(tasksPerThread - process.load, process.room);
      const unused = this.#tasksPerProcess - process.taskCount;
      process.run(takeShare(waiting, Math.min(Math.ceil(waiting.length / left), most, unused)));
    }
  }

  /** Whether a process has the right sandbox, is not spent, and has not reached `tasksPerProcess`. */
  #suits(process: TaskProcess, sandbox: Sandbox): boolean {
    return process.sandbox === sandbox && !process.isSpent && process.taskCount < this.#tasksPerProcess;
  }

  /**
   * Replaces idle processes of other sandboxes by processes for `sandbox`, to serve up to `count` requests.
   * Returns whether any process could be replaced.
   */
  #makeRoom(sandbox: Sandbox, count: number): boolean {
    const coming = this.#processes.filter((one) => one.sandbox === sandbox && !one.isReady).length;
    if (count <= coming) return false;
    const replaceable = this.#processes.filter((one) => one.isResting && !this.#suits(one, sandbox));
    for (const process of replaceable.slice(0, count - coming)) this.#exchange(process, sandbox);
    return replaceable.length > 0;
  }

  /**
   * Replaces a pool process that is running no task by a process for `sandbox`. Reuses a set-aside or spare
   * process if possible.
   */
  #exchange(process: TaskProcess, sandbox: Sandbox): void {
    const { number } = process;
    const back = [...this.#aside, ...this.#spares].find((one) =>
      one.number === number && this.#suits(one, sandbox) && one.canTake(1) && one.room > 0
    );
    if (back === undefined) this.#readyCount--;
    else this.#forgetDisplaced(back);
    this.#processes[this.#processes.indexOf(process)] = back ?? this.#startProcess(number, sandbox);
    if (process.isIdle) this.#keepOrDismiss(process);
    else this.#setAside(process);
  }

  /** Removes a process from `#aside` and `#spares`. Returns whether it was in either. */
  #forgetDisplaced(process: TaskProcess): boolean {
    return this.#aside.delete(process) || this.#spares.delete(process);
  }

  /**
   * Handles an idle process that has left the pool. It is kept as a spare if it has run tasks and may run
   * more. Otherwise it is stopped.
   */
  #keepOrDismiss(process: TaskProcess): void {
    const { taskCount } = process;
    if (taskCount > 0 && taskCount < this.#tasksPerProcess) this.#spares.add(process, performance.now());
    else this.#dismiss(process);
  }

  /**
   * Moves a process that has only seceded tasks out of the pool. If there are many such processes, this logs
   * a warning. Limiting their number could cause a deadlock.
   */
  #setAside(process: TaskProcess): void {
    const { size } = this.#aside.add(process);
    if (size < this.#manyAside * this.nthreads) return;
    this.#manyAside *= 2;
    logger.warning(
      `${size} extra processes hold seceded tasks, and each uses 50 MB or more. Let fewer tasks ` +
        "wait at a time, or raise --tasks-per-process",
    );
  }

  #dismiss(process: TaskProcess): void {
    process.finish();
    this.#leaving.add(process);
    this.#endedSeconds += process.usage.cpuSeconds;
  }

  #enqueue(entry: Entry, isFirst = false): void {
    const waiting = this.#queues.get(entry.sandbox);
    if (waiting === undefined) this.#queues.set(entry.sandbox, [entry]);
    else if (isFirst) waiting.unshift(entry);
    else waiting.push(entry);
  }

  #onReady({ sandbox }: TaskProcess): void {
    this.#startFailures.delete(sandbox);
    if (++this.#readyCount >= this.nthreads) this.#started.resolve();
    this.#feed();
  }

  #onProcessOutcomes(process: TaskProcess, outcomes: readonly ExecutionOutcome[]): void {
    if (this.isClosing) return;
    this.#renewals[process.number]?.noteTask();
    if (process.isIdle && this.#aside.delete(process)) {
      this.#keepOrDismiss(process);
    } else if (process.isIdle && process.taskCount >= this.#tasksPerProcess) {
      this.#exchange(process, process.sandbox); // start the replacement before a task needs it
    }
    this.report(outcomes);
    this.#feed();
  }

  #onTakenBack(entries: readonly Entry[]): void {
    if (this.isClosing) return;
    for (const entry of entries.toReversed()) {
      if (entry.isWithdrawn) this.reportWithdrawn(entry);
      else this.#enqueue(entry, true);
    }
    this.#feed();
  }

  /** Polls all processes: takes back requests stuck behind a long task, and kills unresponsive processes. */
  #pollProcesses(): void {
    for (const process of this.#active) {
      process.releaseWaiting();
      process.killIfUnresponsive();
      process.syncForgotten();
      if (process.isSpent) this.replaceSpentSoon();
    }
    for (const process of [...this.#processes]) this.#replaceIfFull(process);
  }

  #onEnd(process: TaskProcess, end: ProcessEnd): void {
    if (this.#leaving.delete(process) || this.isClosing) return;
    const reason = describeEnd(end, this.#options);
    const failures = this.#endEntries(process, reason, end);
    this.#endedSeconds += process.usage.cpuSeconds;
    const unstarted = this.#forgetDisplaced(process) ? [] : this.#replace(process, reason, end);
    this.report([...failures, ...unstarted]);
    this.#feed();
  }

  /**
   * Replaces a process that has exited. After repeated start-up failures, returns failures for the queued
   * tasks.
   */
  #replace(process: TaskProcess, reason: string, { wasReady }: ProcessEnd): ExecutionOutcome[] {
    const { number, sandbox } = process;
    this.#processes.splice(this.#processes.indexOf(process), 1);
    if (wasReady) this.#readyCount--;
    if (wasReady || !this.#countStartFailure(sandbox)) {
      this.#processes.push(this.#startProcess(number, sandbox));
      return [];
    }
    this.#started.reject(new ProcessEndedError(`Cannot start a process for tasks: ${reason}`));
    const failures = (this.#queues.get(sandbox) ?? []).map((entry) => this.#failure(entry, number, reason));
    this.#queues.delete(sandbox);
    if (sandbox !== this.#default) this.#startMissing();
    return failures;
  }

  /** Fails, withdraws or requeues each request of an exited process. Returns the failures. */
  #endEntries(process: TaskProcess, reason: string, end: ProcessEnd): ExecutionOutcome[] {
    const entries = process.takeEntries();
    const guilty = new Set(this.#blame(entries, end));
    const failures: ExecutionOutcome[] = [];
    for (const entry of secededLast(entries).reverse()) {
      const { request: { key, timeout = Infinity }, stopReason } = entry;
      if (stopReason === "cancelled") {
        this.reportWithdrawn(entry);
      } else if (stopReason === "timeout") {
        failures.push(this.#failure(entry, process.number, timeoutError(key, timeout)));
      } else if (guilty.has(entry)) {
        failures.push(this.#failure(entry, process.number, withActorCaveat(reason, this.#options.settings)));
      } else if (entry.isWithdrawn) {
        this.reportWithdrawn(entry);
      } else {
        this.#enqueue(entry, true);
      }
    }
    if (!entries.some((entry) => entry.stopReason !== undefined)) {
      this.logEnd(`Process ${process.number}`, failures[0]?.key, reason, end.functionHash);
    }
    return failures;
  }

  /** Returns the tasks that fail because their process exited. */
  #blame(entries: readonly Entry[], end: ProcessEnd): readonly Entry[] {
    if (!end.wasReady) return []; // the tasks wait for the next process
    if (this.#keepsState) return entries; // the tasks may have started, and can't be rerun
    if (end.culprit !== undefined) return [end.culprit];
    // the process was killed to stop a task
    if (entries.some((entry) => entry.stopReason !== undefined)) return [];
    // A task that was sent only just now may have found its process already dead.
    const mayBeOlder = end.isLeftOver || (entries[0]?.seconds ?? 0) <= ALREADY_DEAD_SECONDS;
    return blame(entries, { functionHash: end.functionHash, mayBeOlder }, this.entries.values());
  }

  /** Counts a start-up failure. Returns whether the retry limit is reached. */
  #countStartFailure(sandbox: Sandbox): boolean {
    const count = (this.#startFailures.get(sandbox) ?? 0) + 1;
    if (count < START_FAILURES_MAX) this.#startFailures.set(sandbox, count);
    else this.#startFailures.delete(sandbox);
    return count >= START_FAILURES_MAX;
  }

  /** Starts processes in place of those that could not start. */
  #startMissing(): void {
    const numbers = new Set(this.#processes.map(({ number }) => number));
    for (let number = 1; number <= this.nthreads; number++) {
      if (!numbers.has(number)) this.#processes.push(this.#startProcess(number, this.#default));
    }
  }

  #failure(entry: Entry, thread: number, reason: string | Error): ExecutionOutcome {
    const error = typeof reason === "string"
      ? new ProcessEndedError(`Cannot finish task "${entry.request.key}": ${reason}`)
      : reason;
    return this.failure(entry, error, thread, entry.seconds);
  }
}

/** Removes up to `count` requests from the queue for one process. A crash suspect is always taken alone. */
function takeShare(waiting: Entry[], count: number): Entry[] {
  const suspect = waiting.findIndex((entry) => entry.isAlone);
  return waiting.splice(0, suspect < 0 ? count : Math.min(count, Math.max(suspect, 1)));
}

function describeEnd(end: ProcessEnd, { heapMib, memoryBytes }: ProcessOptions): string {
  if (end.reason !== undefined) return end.reason;
  if (end.tooManyBytes > 0) {
    const [used, most] = [end.tooManyBytes, memoryBytes].map(bytesText);
    return `its process used ${used} of memory, but its limit is ${most}: raise the memory limit of the worker, ` +
      `or let the task hold less data at a time`;
  }
  if (/out of memory|heap limit/i.test(end.stderrTail)) {
    return `its process ran out of memory: "distributed.worker.thread-heap" is ${heapMib} MiB. Hold less data at ` +
      `a time, use typed arrays, which are outside the heap, or raise the limit with --thread-heap`;
  }
  if (!end.wasReady) return `its process could not start: ${end.stderrTail.trim() || `code ${end.code}`}`;
  if (end.signal === "SIGKILL") {
    return `its process was killed (SIGKILL): perhaps the machine ran out of memory, or somebody killed it`;
  }
  if (end.signal !== null) return `its process was ended by ${end.signal}`;
  const unstable = /Unstable API '([^']+)'/.exec(end.stderrTail)?.[1]; // Deno exits instead of throwing
  if (unstable !== undefined) {
    return `its process ended: a task used the unstable API "${unstable}", which is not enabled`;
  }
  return `its process ended (code ${end.code}): a task must not call Deno.exit, process.exit or close`;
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
  const hole = holeIn(requested);
  return hole === undefined ? undefined : new TaskPermissionError(`Cannot run task "${key}": ${hole}`);
}
