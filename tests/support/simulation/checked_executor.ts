/**
 * The real supervisor and its shell, on virtual runners. It compares what the supervisor reports with what
 * the runners really did:
 *
 * - Each request gets exactly one outcome, and does not start after it.
 * - A task starts again only if its runner was given up or its outcome was stuck; never with `keepsState`
 *   or `rerun: false`. The latter is not withdrawn either once it has started, unless it was cancelled.
 * - A task fails for a crash only if it caused one.
 * - A task is withdrawn only on request, or if its outcome was stuck. A cancelled one gives no result.
 * - A runner has tasks of one program in progress, and all runners together no more than there are slots.
 */

import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import type {
  ExecutionOutcome,
  ExecutionRequest,
  ExecutorOptions,
  StopReason,
} from "../../../worker/executor/executor.ts";
import { type RunnerHost, SupervisedExecutor } from "../../../worker/executor/runners/supervised_executor.ts";
import type { Runner, Task } from "../../../worker/executor/supervisor/records.ts";
import type { SupervisorOptions } from "../../../worker/executor/supervisor/supervisor.ts";
import { POLL_MS } from "../../../worker/executor/supervisor/watchdog.ts";
import { check } from "../../../testing/world/world.ts";
import { type Environment, type Run, type RunnerSettings, VirtualRunner } from "./virtual_runner.ts";

/** Number of crashes after which a seceded task may be blamed, because it can't be tested alone. */
const SECEDED_CRASHES_MAX = 3;

/** What has happened to a request that has no outcome yet. */
interface History {
  readonly request: ExecutionRequest;
  /** Its latest run. */
  run?: Run;
  isWithdrawn?: boolean;
  isCancelled?: boolean;
  hasCrashed?: boolean;
  /** Number of crashes of its runners while it had seceded. */
  crashesSeen: number;
}

/** An executor whose runners are simulated. */
export class CheckedExecutor extends SupervisedExecutor<VirtualRunner> {
  /** Number of threads that are not lost. */
  threads: number;
  readonly #settings: RunnerSettings;
  readonly #open = new Map<Key, History>();
  /** Cancels the polls; undefined while they pause. */
  #stopPolls: (() => void) | undefined = undefined;
  #isClosed = false;

  /** Creates an executor that has no runners until {@linkcode start}. */
  constructor(
    options: ExecutorOptions,
    own: Pick<SupervisorOptions, "kind"> & Partial<SupervisorOptions>,
    environment: Environment,
  ) {
    const { clock, world } = environment;
    const { nthreads, tasksPerThread = 1, keepsState = false } = options;
    const checked: ExecutorOptions = {
      ...options,
      onOutcomes: (outcomes) => {
        try {
          for (const outcome of outcomes) this.#checkOutcome(outcome);
        } catch (error) {
          world.fail(error);
        }
        options.onOutcomes(outcomes);
      },
      onThreads: (threads) => {
        this.threads = threads.nthreads;
        // A worker that loses more cores than it has threads exits, which is simulated for other reasons.
        options.onThreads?.({ ...threads, lostCount: Math.min(threads.lostCount, nthreads) });
      },
    };
    // Polls run only while there are tasks: those of idle workers would be most of a simulation's events.
    const withoutPolls = { now: () => clock.now(), time: () => clock.time(), every: () => () => {} };
    super(checked, own, { ...withoutPolls, timer: (ms, callback) => clock.timer(ms, callback) });
    this.threads = nthreads;
    this.#settings = {
      ...environment,
      kind: own.kind,
      tasksPerThread,
      keepsState,
      onStart: (run) => this.#checkStart(run),
      onBlame: (key) => this.#checkBlame(key),
      onCrash: (runner, culprit) => this.#noteCrash(runner, culprit),
    };
  }

  /** Starts the runners, and resolves when they are ready. */
  async start(): Promise<this> {
    await this.open();
    return this;
  }

  /** Number of requests that have no outcome yet. */
  get count(): number {
    return this.#open.size;
  }

  /** Whether tasks wait for the watchdog, which takes seconds to find a runner that hangs. */
  get isHung(): boolean {
    return this.handles.values().some(({ isHung }) => isHung);
  }

  /** The runners that have not exited. */
  get runners(): Runner[] {
    return [...this.handles.keys()];
  }

  protected launch(host: RunnerHost): VirtualRunner {
    return new VirtualRunner(host, this.#settings);
  }

  override execute(batch: readonly ExecutionRequest[]): void {
    if (this.#isClosed) return;
    for (const request of batch) {
      this.#check(!this.#open.has(request.key), `runs "${request.key}" twice at a time`);
      this.#open.set(request.key, { request, crashesSeen: 0 });
    }
    this.#stopPolls ??= this.#settings.clock.every(POLL_MS[this.#settings.kind], () => {
      this.poll();
      if (this.count > 0 || this.runners.some(({ isBlocked, isWorking }) => isBlocked && isWorking)) return;
      this.#stopPolls?.();
      this.#stopPolls = undefined;
    });
    super.execute(batch);
  }

  override withdraw(keys: readonly Key[]): void {
    for (const key of keys) Object.assign(this.#open.get(key) ?? {}, { isWithdrawn: true });
    super.withdraw(keys);
  }

  override interrupt(key: Key, reason: StopReason): void {
    if (reason === "cancelled") Object.assign(this.#open.get(key) ?? {}, { isCancelled: true });
    super.interrupt(key, reason);
  }

  override close(): Promise<void> {
    this.#isClosed = true;
    this.#stopPolls?.();
    this.#open.clear();
    return super.close();
  }

  #check(condition: unknown, what: string): asserts condition {
    check(condition, () => `${this.#settings.name} ${what}`);
  }

  #checkStart(run: Run): void {
    if (this.#isClosed) return;
    const { key } = run.task.request;
    const history = this.#open.get(key);
    this.#check(history?.request === run.task.request, `starts "${key}" after its outcome`);
    const { run: previous } = history;
    const mayRepeat = !this.#settings.keepsState && history.request.rerun !== false &&
      (previous?.runner.isGivenUp || previous?.isTakenBack);
    this.#check(previous === undefined || mayRepeat, `starts "${key}" again for no reason`);
    history.run = run;
    const isApart = run.runner.running.every(({ task }) => task.program === run.task.program);
    this.#check(isApart, `starts "${key}" beside a task of another program`);
    const others = this.handles.entries().flatMap(([{ isWorking }, { running }]) => isWorking ? running : [])
      .filter(({ plan }) => plan.secedes !== true).toArray();
    const hasSlot = others.length < this.nthreads * this.#settings.tasksPerThread;
    this.#check(hasSlot, `starts "${key}" although all slots are taken`);
  }

  #noteCrash(runner: VirtualRunner, culprit: Task | undefined): void {
    for (const history of this.#open.values()) {
      if (history.request === culprit?.request) history.hasCrashed = true;
      if (history.run?.runner === runner && history.run.plan.secedes) history.crashesSeen++;
    }
  }

  #checkBlame(key: Key): void {
    const { hasCrashed, crashesSeen = 0 } = this.#open.get(key) ?? {};
    const isExcused = this.#settings.keepsState || crashesSeen >= SECEDED_CRASHES_MAX;
    this.#check(hasCrashed || isExcused, `blames "${key}", which has crashed nothing`);
  }

  #checkOutcome({ kind, key, runId }: ExecutionOutcome): void {
    const history = this.#open.get(key);
    this.#check(history?.request.runId === runId, `reports an outcome of "${key}" that nobody waits for`);
    this.#open.delete(key);
    const { isWithdrawn, run } = history;
    this.#check(kind !== "rescheduled", `reports the result of "${key}", which was cancelled`);
    this.#check(kind !== "withdrawn" || isWithdrawn || run?.isTakenBack, `withdraws "${key}" unasked`);
    const hasUsedStart = history.request.rerun === false && run !== undefined && !history.isCancelled;
    this.#check(kind !== "withdrawn" || !hasUsedStart, `withdraws "${key}" after its only start`);
  }
}
