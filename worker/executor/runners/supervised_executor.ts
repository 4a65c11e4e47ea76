/** The shell of the supervisor: feeds it events, and carries out its instructions on threads or processes. */

import { getLogger } from "../../../runtime/config/logging.ts";
import { NotRerun } from "../../../protocol/messages/types/not_rerun.ts";
import { unreachable } from "../../../internal/assert.ts";
import { type Clock, systemClock } from "../../../internal/async/clock.ts";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import { NO_PROGRAM } from "../../../protocol/messages/types/programs.ts";
import { mergeSampled, type SampledTasks } from "../../../protocol/messages/monitoring/sampled_calls.ts";
import type { PermitsGranted } from "../../../protocol/messages/streams/running_tasks.ts";
import {
  mostImportant,
  type PendingWork,
  type ProgramWork,
} from "../../../protocol/messages/types/pending_work.ts";
import { PendingWorkTable } from "../../../protocol/messages/streams/pending_work_table.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import { NOBODY, SLOTS } from "../channel/slots.ts";
import type {
  ExecutionOutcome,
  ExecutionRequest,
  Executor,
  ExecutorOptions,
  StopReason,
} from "../executor.ts";
import { failureOf } from "../failure_and_output_reports.ts";
import { Programs, type Tenancy } from "../programs.ts";
import { timeoutError } from "../stopped_task_errors.ts";
import type { Instruction, Observation, RunnerEvent, SupervisorEvent } from "../supervisor/events.ts";
import { type Runner, Task } from "../supervisor/records.ts";
import { Supervisor, type SupervisorOptions } from "../supervisor/supervisor.ts";
import { POLL_MS } from "../supervisor/watchdog.ts";
import { type SamplerHandle, sampleRunner } from "./sample_runner.ts";

const logger = getLogger("distributed.worker.executor");

const NONE: readonly Instruction[] = [];

/** The I/O of one thread or process. `Instruction` describes the methods that have the name of one. */
export interface RunnerHandle extends SamplerHandle {
  /** The programs that have used the runner. */
  readonly tenancy: Tenancy;
  run(tasks: readonly Task[]): void;
  /** Answers with the event `withdrawn`, at once or later. */
  withdraw(slots: readonly number[], includesFinished: boolean): void;
  interrupt(task: Task, isDue: boolean): void;
  grantPermits(message: PermitsGranted): void;
  countStops(): void;
  close(): void;
  terminate(): void;
  disconnect(): void;
  /** Does the periodic work, and returns what the supervisor needs to know. */
  poll(): Observation;
  /** Seconds since a task began to run; undefined if it has not. */
  runningFor(task: Task): number | undefined;
  /** Whether a task is known to have begun, and not to have ended. */
  isInProgress(task: Task): boolean;
  /** Whether a task is known to have ended, and its outcome is on its way. */
  hasFinished(task: Task): boolean;
  /** Forgets functions. Tasks that were sent before still have them. */
  forget(hashes: readonly FunctionHash[]): void;
  collectGarbage(isTight: boolean): void;
  /** Returns the error of a task that fails because the runner has ended. */
  taskError(message: string): Error;
  /** Returns the error of an executor whose runner could not start. */
  startError(reason: string): Error;
  /** Ends the runner, because its executor closes. */
  shutDown(): Promise<void>;
}

/** What a handle needs from its executor. */
export interface RunnerHost {
  /** The supervisor's record of the runner. */
  readonly runner: Runner;
  /** The programs that the executor knows of. */
  readonly programs: Programs;
  /** Passes an event to the supervisor, and carries out the instructions. */
  readonly send: (event: RunnerEvent) => void;
  /** Records the runner's report of pending work. */
  readonly onPendingWork: (work: ProgramWork) => void;
}

/** The common part of the thread and process executors. Subclasses start the runners. */
export abstract class SupervisedExecutor<Handle extends RunnerHandle> implements Executor {
  readonly nthreads: number;
  readonly programs: Programs = new Programs(() => this.#findSpent());
  protected readonly supervisor: Supervisor;
  /** The handles of the runners that have not exited. */
  protected readonly handles = new Map<Runner, Handle>();
  readonly #options: ExecutorOptions;
  readonly #clock: Omit<Clock, "sleep">;
  readonly #bodies = new Map<FunctionHash, Uint8Array>();
  /** Functions for which a crash of a runner was already logged. */
  readonly #logged = new Set<FunctionHash>();
  /** Instructions to carry out, from index `#next`. Some cause events, whose instructions must come later. */
  #instructions: readonly Instruction[] = [];
  #next = 0;
  /** Outcomes that will be reported in the next microtask. */
  #pending: ExecutionOutcome[] = [];
  readonly #work = new PendingWorkTable<Runner>();
  readonly #kind: SupervisorOptions["kind"];
  readonly #started = Promise.withResolvers<void>();
  readonly #pollMs: number;
  #cancelPolls: (() => void) | undefined = undefined;
  #cancelTimer: (() => void) | undefined = undefined;
  /** The deadline for which the timer is set. */
  #deadline = Infinity;
  #closing: Promise<void> | undefined = undefined;

  /** Creates an executor that has no runners until {@linkcode open}. */
  protected constructor(
    options: ExecutorOptions,
    own: Pick<SupervisorOptions, "kind"> & Partial<SupervisorOptions>,
    clock: Omit<Clock, "sleep"> = systemClock,
  ) {
    const { nthreads, tasksPerThread = 1, keepsState = false, memoryBytes = 0 } = options;
    const defaults = { slots: SLOTS, tasksPerRunner: Infinity };
    this.supervisor = new Supervisor({
      nthreads,
      tasksPerThread,
      keepsState,
      memoryBytes,
      ...defaults,
      ...own,
    });
    this.nthreads = nthreads;
    this.#options = options;
    this.#clock = clock;
    this.#pollMs = POLL_MS[own.kind];
    this.#kind = own.kind;
  }

  get pendingWork(): PendingWork | null {
    return mostImportant(this.handles.keys().map((runner) => this.#work.ofSource(runner)));
  }

  /** Starts a thread or process. */
  protected abstract launch(host: RunnerHost): Handle;

  /** Starts the runners, and waits until all are ready. Closes the executor if one can't start. */
  protected async open(): Promise<void> {
    this.#cancelPolls = this.#clock.every(this.#pollMs, () => this.poll());
    try {
      this.send({ op: "start" });
      await this.#started.promise;
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  /** Returns the supervisor's record of a request; undefined if the request was refused. */
  protected admit(request: ExecutionRequest): Task | undefined { // hot: per task
    return new Task(request, this.functionBody(request.functionHash));
  }

  execute(batch: readonly ExecutionRequest[]): void {
    const tasks: Task[] = [];
    for (let i = 0; i < batch.length; i++) { // hot: per task
      const request = batch[i] as ExecutionRequest;
      this.programs.note(request.program ?? NO_PROGRAM);
      const task = this.admit(request);
      if (task !== undefined) tasks.push(task);
    }
    this.send({ op: "submit", tasks });
  }

  withdraw(keys: readonly Key[]): void {
    this.send({ op: "withdraw", keys });
  }

  runningFor(key: Key): number | undefined {
    const task = this.supervisor.task(key);
    return task?.runner && this.handles.get(task.runner)?.runningFor(task);
  }

  isInProgress(key: Key): boolean {
    const task = this.supervisor.task(key);
    return task?.runner !== undefined && this.handles.get(task.runner)?.isInProgress(task) === true;
  }

  interrupt(key: Key, reason: StopReason): void {
    if (this.#withdrawOrMustStop(key)) this.send({ op: "interrupt", key, reason });
  }

  abandon(key: Key, seconds: number): void {
    if (this.#withdrawOrMustStop(key)) this.send({ op: "abandon", key, seconds });
  }

  /** Withdraws a task. Returns whether it may be running nevertheless. */
  #withdrawOrMustStop(key: Key): boolean {
    this.withdraw([key]);
    const task = this.supervisor.task(key);
    return task?.runner !== undefined && !this.#handleOf(task.runner).hasFinished(task);
  }

  grantPermits(message: PermitsGranted): void {
    const runner = this.supervisor.task(message.key)?.runner;
    if (runner !== undefined) this.handles.get(runner)?.grantPermits(message);
  }

  functionBody(hash: FunctionHash): Uint8Array | undefined {
    return this.#bodies.get(hash);
  }

  addFunction(hash: FunctionHash, body: Uint8Array): void {
    this.#bodies.set(hash, body);
  }

  removeFunctions(hashes: readonly FunctionHash[]): void {
    for (const hash of hashes) {
      this.#bodies.delete(hash);
      this.#logged.delete(hash);
    }
    for (const handle of this.handles.values()) handle.forget(hashes);
  }

  async sample(seconds: number, key: Key | null, signal: AbortSignal): Promise<SampledTasks> {
    signal.throwIfAborted();
    const task = key === null ? undefined : this.supervisor.task(key);
    const without = (note: string) => ({ calls: [], notes: [note] });
    if (key !== null && !this.isInProgress(key)) return without(`Task "${keyText(key)}" is not running`);
    const chosen = [...this.handles].filter(([runner]) =>
      runner.isReady && runner === (task?.runner ?? runner)
    );
    if (chosen.some(([, handle]) => handle.onSamplerReport !== undefined)) {
      return without("Another profile is being taken: try again when it is done");
    }
    const all = await Promise.all(chosen.map(([runner, handle]) => {
      const running = () =>
        [...runner.tasks].filter((one) => one === (task ?? one) && handle.isInProgress(one)).map((
          { request },
        ) => request.key);
      const slot = task?.slot ?? NOBODY;
      return sampleRunner(handle, { key, slot, seconds, running }, this.#clock, signal);
    }));
    return mergeSampled(all);
  }

  collectGarbage(isTight: boolean): void {
    for (const [runner, handle] of this.handles) if (runner.isResting) handle.collectGarbage(isTight);
  }

  close(): Promise<void> {
    // Deferred to a microtask, so that `#closing` is already set when runners stop.
    return this.#closing ??= Promise.resolve().then(async () => {
      this.#cancelPolls?.();
      this.#cancelTimer?.();
      this.supervisor.handle({ op: "close" }, this.#clock.now());
      await Promise.all(Array.from(this.handles.values(), (handle) => handle.shutDown()));
      for (const runner of this.handles.keys()) this.#dropWork(runner);
      this.handles.clear();
    });
  }

  /** Same as {@linkcode SupervisedExecutor.close}. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Called periodically. */
  protected poll(): void {
    const observations = new Map<Runner, Observation>();
    for (const [runner, handle] of this.handles) {
      if (runner.isWorking) observations.set(runner, handle.poll());
    }
    this.send({ op: "poll", observations });
  }

  #findSpent(): void {
    for (const [runner, { tenancy }] of this.handles) {
      if (tenancy.isSpent && !runner.isSpent) this.sendFrom(runner, { op: "spent", isUrgent: false });
    }
  }

  protected sendFrom(runner: Runner, event: RunnerEvent): void { // hot: per batch
    if (event.op === "outcomes" && event.owner !== undefined) {
      this.handles.get(runner)?.tenancy.restrictTo(event.owner);
      this.#findSpent();
    }
    this.send({ op: "runner", runner, event });
    if (event.op !== "exited") return;
    this.handles.delete(runner);
    this.#dropWork(runner);
  }

  #noteWork(runner: Runner, work: ProgramWork): void {
    const change = this.#work.update(runner, work);
    if (change !== undefined) this.#options.onPendingWork?.(this, change);
    this.sendFrom(runner, { op: "pending-work", hasWork: this.#work.ofSource(runner) !== null });
  }

  #dropWork(runner: Runner): void {
    for (const change of this.#work.removeSource(runner, `its ${this.#kind} ended`)) {
      if (change.lost !== null) logger.warning(`Lost a write: ${change.lost}`);
      this.#options.onPendingWork?.(this, change);
    }
  }

  /** Passes an event to the supervisor, and carries out all pending instructions. */
  protected send(event: SupervisorEvent): void { // hot: per batch
    if (this.#closing !== undefined) return;
    const added = this.supervisor.handle(event, this.#clock.now());
    const isDone = this.#next === this.#instructions.length;
    this.#instructions = isDone ? added : this.#instructions.slice(this.#next).concat(added);
    this.#next = 0;
    while (this.#next < this.#instructions.length) {
      this.#carryOut(this.#instructions[this.#next++] as Instruction);
    }
    this.#instructions = NONE; // releases the tasks' inputs and results
    this.#next = 0;
    const { deadline } = this.supervisor;
    if (deadline !== this.#deadline) this.#setTimer(deadline);
  }

  #setTimer(deadline: number): void {
    this.#cancelTimer?.();
    this.#deadline = deadline;
    if (deadline === Infinity) return;
    this.#cancelTimer = this.#clock.timer(Math.max(Math.ceil(deadline - this.#clock.now()), 0), () => {
      this.#deadline = Infinity;
      this.send({ op: "deadline" });
    });
  }

  #handleOf(runner: Runner): Handle {
    return this.handles.get(runner) as Handle;
  }

  #carryOut(instruction: Instruction): void { // hot: per batch
    switch (instruction.op) {
      case "run":
        return this.#run(this.#handleOf(instruction.runner), instruction.tasks);
      case "report":
        if (instruction.outcomes.length > 0) this.#options.onOutcomes(instruction.outcomes);
        return this.sendFrom(instruction.runner, { op: "reported" });
      case "report-secession":
        this.#options.onSecede?.(instruction.key, instruction.seconds);
        return this.sendFrom(instruction.runner, { op: "reported" });
      case "report-withdrawn": {
        const { key, runId } = instruction.task.request;
        return this.reportSoon({ kind: "withdrawn", key, runId });
      }
      case "report-timeout": {
        const { key, timeout = Infinity } = instruction.task.request;
        return this.#fail(instruction.runner, instruction.task, timeoutError(key, timeout));
      }
      case "report-crash": {
        const { runner, task, reason } = instruction;
        const isShared = this.#options.isIrreplaceable === true && runner.isReady;
        const caveat = isShared ? ". Several actors share it, so another actor may be the cause" : "";
        const message = `Cannot finish task "${task.request.key}": ${reason}${caveat}`;
        return this.#fail(runner, task, this.#handleOf(runner).taskError(message));
      }
      case "report-not-rerun": {
        const { runner, task, reason } = instruction;
        return this.#fail(runner, task, new NotRerun(task.request.key, `it may have started, and ${reason}`));
      }
      case "report-capacity": {
        const { threads, failed } = instruction;
        const failure = failed && this.#handleOf(failed.runner).startError(failed.reason);
        return this.#options.onThreads?.({ ...threads, ...failure && { failure } });
      }
      case "start": {
        const { runner } = instruction;
        const send = (event: RunnerEvent) => this.sendFrom(runner, event);
        const onPendingWork = (work: ProgramWork) => this.#noteWork(runner, work);
        const host = { runner, programs: this.programs, send, onPendingWork };
        return void this.handles.set(runner, this.launch(host));
      }
      case "started":
        return this.#started.resolve();
      case "start-failed":
        return this.#started.reject(this.#handleOf(instruction.runner).startError(instruction.reason));
      case "withdraw":
        return this.#handleOf(instruction.runner).withdraw(instruction.slots, instruction.includesFinished);
      case "interrupt":
        return this.#handleOf(instruction.runner).interrupt(instruction.task, instruction.isDue);
      case "count-stops":
        return this.#handleOf(instruction.runner).countStops();
      case "disconnect":
        this.#handleOf(instruction.runner).disconnect();
        return this.#dropWork(instruction.runner);
      case "close":
      case "terminate":
        return this.#handleOf(instruction.runner)[instruction.op]();
      case "log": {
        const { level, text, functionHash } = instruction;
        if (functionHash !== undefined && this.#logged.has(functionHash)) return;
        if (functionHash !== undefined) this.#logged.add(functionHash);
        return logger[level](text);
      }
      default:
        unreachable(instruction);
    }
  }

  #run(handle: Handle, tasks: readonly Task[]): void {
    handle.tenancy.add((tasks[0] as Task).program);
    handle.run(tasks);
  }

  #fail(runner: Runner, task: Task, error: Error): void {
    const seconds = runner.isReady ? this.#handleOf(runner).runningFor(task) : undefined;
    this.reportSoon(failureOf(task.request, error, runner.number, seconds ?? 0, this.#clock.time()));
  }

  /** Reports an outcome in the next microtask, together with others. */
  protected reportSoon(outcome: ExecutionOutcome): void {
    if (this.#pending.push(outcome) > 1) return;
    queueMicrotask(() => {
      const outcomes = this.#pending;
      this.#pending = [];
      if (this.#closing === undefined) this.#options.onOutcomes(outcomes);
    });
  }
}
