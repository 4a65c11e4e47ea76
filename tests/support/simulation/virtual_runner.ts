/**
 * A thread or process in virtual time. It follows `worker/executor/guest/task_loop.ts`: a queue, a state per
 * slot, and outcomes that are reported in batches. Its messages take random time, and keep their order.
 */

import type { Clock } from "../../../internal/async/clock.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type { ProgramId } from "../../../protocol/messages/types/programs.ts";
import { SlotState } from "../../../worker/executor/channel/slots.ts";
import type { ExecutionOutcome, ExecutionRequest } from "../../../worker/executor/executor.ts";
import { Tenancy } from "../../../worker/executor/programs.ts";
import type { RunnerHandle, RunnerHost } from "../../../worker/executor/runners/supervised_executor.ts";
import type { Observation } from "../../../worker/executor/supervisor/events.ts";
import type { Task } from "../../../worker/executor/supervisor/records.ts";
import type { World } from "../../../testing/world/world.ts";

/** What one run of a task does. */
export interface Plan {
  /** Virtual seconds until it ends; may be Infinity. */
  readonly seconds: number;
  /** Whether it ignores stop requests, and keeps a thread from starting other tasks and from exiting. */
  readonly isSynchronous: boolean;
  /** Whether the runner expects it to be short, and so does not report earlier outcomes first. */
  readonly looksShort: boolean;
  /** Whether it crashes its runner instead of returning. */
  readonly crashes: boolean;
  /** Whether it secedes when it starts. Default: false. */
  readonly secedes?: boolean;
  /** Whether its runner belongs to its program afterwards. Default: false. */
  readonly leavesState?: boolean;
  /** Code that it leaves behind: an exit, an endless loop that a closing thread stops, or a long call. */
  readonly leaves: "exit" | "loop" | "synchronous call" | undefined;
}

/** The tasks and faults of an executor's runners. */
export interface Behaviour {
  /** Whether the next runner exits during start-up. */
  failsToStart(): boolean;
  /** Plans a run that starts now. */
  plan(request: ExecutionRequest): Plan;
  /** Returns the outcome of a run. Times are in seconds since the epoch. */
  outcomeOf(request: ExecutionRequest, start: number, stop: number): ExecutionOutcome;
  /** Returns the error of a task that is blamed for a crash. */
  errorOf(key: Key): Error;
}

/** Where an executor is simulated. */
export interface Environment {
  readonly world: World;
  /** Name of its worker in the trace. */
  readonly name: string;
  /** The worker's clock, whose timers stop when the worker dies. */
  readonly clock: Omit<Clock, "sleep">;
  readonly behaviour: Behaviour;
}

/** One start of a task, as it really went. */
export interface Run {
  readonly task: Task;
  readonly slot: number;
  readonly runner: VirtualRunner;
  readonly plan: Plan;
  /** Whether it started as a crash suspect. */
  readonly isAlone: boolean;
  readonly start: number;
  /** When it finished, if it has. */
  stop?: number;
  /** Whether it has finished, and was taken back because its outcome was stuck. */
  isTakenBack?: boolean;
}

/** A task that did not start, because its runner belongs to another program. */
interface Declined extends Pick<Run, "task" | "slot"> {
  readonly owner: ProgramId;
}

/** The settings of a runner, and who checks it. */
export interface RunnerSettings extends Environment {
  readonly kind: "thread" | "process";
  readonly tasksPerThread: number;
  readonly keepsState: boolean;
  readonly onStart: (run: Run) => void;
  /** Called when a task fails because its runner, which had started, has ended. */
  readonly onBlame: (key: Key) => void;
  /** Called when the runner crashes. `culprit` is undefined if no running task caused that. */
  readonly onCrash: (runner: VirtualRunner, culprit: Task | undefined) => void;
}

/** Mean seconds that a message takes. */
const MESSAGE_SECONDS = 0.0002;

/** Runs callbacks after random delays, in order. */
class Pipe {
  readonly #environment: Environment;
  readonly #queue: (() => void)[] = [];
  #cancel = () => {};

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  send(deliver: () => void): void {
    if (this.#queue.push(deliver) > 1) return;
    const { world, clock } = this.#environment;
    this.#cancel = clock.timer(1000 * world.delay(MESSAGE_SECONDS), () => {
      for (const next of this.#queue.splice(0)) next();
    });
  }

  close(): void {
    this.#cancel();
    this.#queue.length = 0;
  }
}

/** A virtual thread or process, and the worker's handle to it. */
export class VirtualRunner implements RunnerHandle {
  readonly tenancy: Tenancy;
  /** Whether it has exited, or its executor has closed. */
  hasExited = false;
  readonly #host: RunnerHost;
  readonly #settings: RunnerSettings;
  readonly #commands: Pipe;
  readonly #reports: Pipe;
  /** A process answers withdrawals from another thread, so other reports can overtake the answers. */
  readonly #answers: Pipe;
  readonly #states: number[] = [];
  /** The latest run in each slot. */
  readonly #runs = new Map<number, Run>();
  readonly #running = new Set<Run>();
  readonly #queue: (readonly [Task, slot: number])[] = [];
  /** Outcomes that are not reported yet. A slot alone was skipped. */
  #buffer: (Run | Declined | number)[] = [];
  #owner: ProgramId | undefined = undefined;
  readonly #timers = new Set<() => void>();
  /** Code of a finished task that blocks the runner. */
  #blocker: Plan["leaves"] = undefined;
  #isReady = false;
  #isClosing = false;
  /** Whether its executor takes no more reports from it. */
  #isSilent = false;
  #reportCount = 0;

  /** Starts the runner. */
  constructor(host: RunnerHost, settings: RunnerSettings) {
    this.tenancy = new Tenancy(host.programs);
    this.#host = host;
    this.#settings = settings;
    [this.#commands, this.#reports, this.#answers] = [
      new Pipe(settings),
      new Pipe(settings),
      new Pipe(settings),
    ];
    this.#later(settings.world.delay(0.002), () => {
      if (settings.behaviour.failsToStart()) return this.#exit("could not start");
      this.#isReady = true;
      this.#report(() => host.send({ op: "ready" }));
      this.#work();
    });
  }

  /** Whether the supervisor has given it up, or it has exited. */
  get isGivenUp(): boolean {
    return this.hasExited || this.#host.runner.phase === "lost";
  }

  /** The runs that are in progress. */
  get running(): Run[] {
    return this.hasExited ? [] : [...this.#running];
  }

  /** Whether code that a task left behind blocks it, while it has tasks. */
  get isHung(): boolean {
    return this.#blocker !== undefined && this.#host.runner.tasks.size > 0;
  }

  get #isThread(): boolean {
    return this.#settings.kind === "thread";
  }

  #later(seconds: number, act: () => void): void {
    if (seconds === Infinity) return;
    const cancel = this.#settings.clock.timer(1000 * seconds, () => {
      this.#timers.delete(cancel);
      act();
    });
    this.#timers.add(cancel);
  }

  #command(act: () => void): void {
    if (!this.hasExited) this.#commands.send(() => this.hasExited || act());
  }

  #report(act: () => void): void {
    this.#reports.send(() => {
      this.#reportCount++;
      if (!this.#isSilent) act();
    });
  }

  run(tasks: readonly Task[]): void {
    const entries = tasks.map((task) => [task, task.slot] as const);
    const markQueued = () => entries.forEach(([, slot]) => this.#states[slot] = SlotState.queued);
    for (const [, slot] of entries) this.#runs.delete(slot);
    if (this.#isThread) markQueued();
    this.#command(() => {
      if (!this.#isThread) markQueued();
      for (const entry of entries) this.#queue.push(entry);
      this.#work();
    });
  }

  withdraw(asked: readonly number[], includesFinished: boolean): void {
    const takeBack = () =>
      asked.filter((slot) => {
        const [state, run] = [this.#states[slot], this.#runs.get(slot)];
        if (state === SlotState.queued) this.#states[slot] = SlotState.withdrawn;
        else if (state !== SlotState.finished || !includesFinished) return false;
        else if (run !== undefined) run.isTakenBack = true;
        return true;
      });
    if (this.#isThread) return this.#host.send({ op: "withdrawn", slots: takeBack() });
    this.#command(() => {
      const slots = takeBack();
      this.#answers.send(() =>
        this.hasExited || this.#report(() => this.#host.send({ op: "withdrawn", slots }))
      );
    });
  }

  interrupt({ slot }: Task): void {
    const run = this.#runs.get(slot);
    if (run === undefined || run.plan.isSynchronous || this.#settings.world.random.chance(0.5)) return;
    this.#command(() => this.#finish(run));
  }

  close(): void {
    this.terminate();
  }

  terminate(): void {
    this.#isClosing = true;
    this.#command(() => this.#work());
  }

  poll(): Observation {
    return this.#isThread ? { states: [...this.#states], reportCount: this.#reportCount } : {};
  }

  runningFor({ slot }: Task): number | undefined {
    const run = this.#runs.get(slot);
    return run && this.#settings.clock.time() - run.start;
  }

  /** A simulated runner has no sampler, like one that is stuck in native code. */
  onSamplerReport = undefined;
  commandSampler(): void {}

  isInProgress(task: Task): boolean {
    return this.#runs.has(task.slot) && !this.hasFinished(task);
  }

  hasFinished({ slot }: Task): boolean {
    return this.#isThread && this.#states[slot] === SlotState.finished;
  }

  taskError(message: string): Error {
    const key = /"(.*?)"/.exec(message)?.[1] as Key;
    if (this.#isReady) this.#settings.onBlame(key);
    return this.#settings.behaviour.errorOf(key);
  }

  startError(reason: string): Error {
    return new Error(reason);
  }

  countStops(): void {}
  grantPermits(): void {}
  disconnect(): void {}
  forget(): void {}
  collectGarbage(): void {}

  shutDown(): Promise<void> {
    this.#halt();
    this.#isSilent = true;
    this.#reports.close();
    return Promise.resolve();
  }

  /** Starts queued tasks as long as it can. Exits if it was asked to, and nothing prevents that. */
  #work(): void {
    const isInCall = () =>
      this.#blocker === "synchronous call" || this.#running.values().some(({ plan }) => plan.isSynchronous);
    if (this.hasExited) return;
    if (this.#isClosing) return this.#isThread && isInCall() ? undefined : this.#exit("was closed");
    while (this.#isReady && this.#blocker === undefined && !isInCall()) {
      const [task, slot = -1] = this.#queue[0] ?? [];
      const awaited = [...this.#running].filter(({ plan }) => plan.secedes !== true);
      const mustWait = awaited.length >= this.#settings.tasksPerThread || task?.isAlone ||
        awaited.some(({ isAlone }) => isAlone);
      if (task === undefined || (awaited.length > 0 && mustWait)) {
        if (task === undefined || awaited.some(({ plan }) => !plan.looksShort)) this.#flush();
        return;
      }
      this.#queue.shift();
      const owner = this.#owner ?? task.program;
      if (this.#states[slot] !== SlotState.queued) this.#buffer.push(slot);
      else if (owner === task.program) this.#begin(task, slot);
      else {
        this.#states[slot] = SlotState.withdrawn;
        this.#buffer.push({ task, slot, owner });
      }
    }
  }

  #begin(task: Task, slot: number): void {
    const { behaviour, clock, keepsState, onStart } = this.#settings;
    const plan = behaviour.plan(task.request);
    if (!plan.looksShort || keepsState) this.#flush();
    const run: Run = { task, slot, runner: this, plan, isAlone: task.isAlone, start: clock.time() };
    onStart(run);
    if (plan.leavesState) this.#owner = task.program;
    this.#states[slot] = SlotState.begun;
    this.#runs.set(slot, run);
    this.#running.add(run);
    if (plan.secedes) this.#report(() => this.#host.send({ op: "seceded", slot, seconds: 0 }));
    this.#later(
      plan.seconds,
      () => plan.crashes && this.#running.has(run) ? this.#crash(task) : this.#finish(run),
    );
  }

  #finish(run: Run): void {
    if (!this.#running.delete(run)) return;
    run.stop = this.#settings.clock.time();
    this.#states[run.slot] = SlotState.finished;
    this.#buffer.push(run);
    const isShort = run.plan.looksShort && run.plan.seconds <= 0.5;
    const mayWait = this.#queue.length > 0 && isShort && !run.isAlone && !this.#settings.keepsState &&
      run.task.request.rerun !== false;
    if (!mayWait) this.#flush();
    const { leaves } = run.plan;
    if (leaves === "exit") this.#exitLater();
    // No watchdog can tell a task that is blocked from one that is slow.
    else if (leaves !== undefined && this.#running.size === 0) this.#block(leaves);
    this.#work();
  }

  /** Exits because of a finished task. That would convict a crash suspect, so it spares a runner with one. */
  #exitLater(): void {
    this.#blocker = "exit";
    this.#report(() => {
      this.#blocker = undefined;
      const hasSuspect = [...this.#host.runner.tasks].some(({ isAlone }) => isAlone);
      if (hasSuspect || this.hasExited) return this.#work();
      this.#settings.onCrash(this, undefined);
      this.#halt();
      this.#sendExit("crashed after a task", undefined, true);
    });
  }

  #block(blocker: "loop" | "synchronous call"): void {
    const { world, name, kind } = this.#settings;
    world.note(`${name}: a ${blocker} blocks ${kind} ${this.#host.runner.number}`);
    this.#blocker = blocker;
    if (blocker === "loop") return;
    this.#later(15 * world.random.next(), () => {
      this.#blocker = undefined;
      this.#work();
    });
  }

  #flush(): void {
    const batch = this.#buffer;
    if (batch.length === 0) return;
    this.#buffer = [];
    this.#report(() => {
      const slots = batch.map((one) => typeof one === "number" ? one : one.slot);
      const outcomes = batch.map((one) => this.#outcomeOf(one));
      const owner = batch.some((one) => typeof one !== "number" && "owner" in one) ? this.#owner : undefined;
      this.#host.send({ op: "outcomes", slots, outcomes, owner });
    });
  }

  #outcomeOf(run: Run | Declined | number): ExecutionOutcome | undefined {
    if (typeof run === "number" || this.#host.runner.inSlot(run.slot) !== run.task) return undefined;
    const { request, stopReason } = run.task;
    if ("owner" in run) return { kind: "withdrawn", key: request.key, runId: request.runId };
    // The supervisor must discard this outcome.
    if (stopReason === "cancelled") return { kind: "rescheduled", key: request.key, runId: request.runId };
    return this.#settings.behaviour.outcomeOf(request, run.start, run.stop ?? run.start);
  }

  #crash(culprit: Task): void {
    const { world: { random }, onCrash } = this.#settings;
    onCrash(this, culprit);
    // A runner can name the task that called `exit`, but not the one that filled its heap.
    this.#exit("crashed", random.chance(0.5) ? culprit : undefined, !this.#isThread && random.chance(0.5));
  }

  #exit(reason: string, culprit?: Task, mayBeOlder = false): void {
    this.#halt();
    this.#report(() => this.#sendExit(reason, culprit, mayBeOlder));
  }

  #sendExit(reason: string, culprit: Task | undefined, mayBeOlder: boolean): void {
    const { world, name, kind } = this.#settings;
    world.note(`${name}: ${kind} ${this.#host.runner.number} ${reason}`);
    this.#isSilent = true;
    this.#reports.close();
    const states = this.#isThread ? this.#states : undefined;
    this.#host.send({ op: "exited", reason, states, culprit, functionHash: undefined, mayBeOlder });
  }

  #halt(): void {
    this.hasExited = true;
    for (const cancel of this.#timers) cancel();
    this.#commands.close();
    this.#answers.close();
  }
}
