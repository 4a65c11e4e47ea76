/** The executor that runs tasks in threads of the worker's process. */

import { getLogger } from "../../../runtime/config/logging.ts";
import type { FunctionHash, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { Profile, Profiled } from "../../../protocol/messages/types/profile.ts";
import { NO_PROGRAM } from "../../../protocol/messages/types/programs.ts";
import { BaseExecutor } from "../runners/supervised_executor.ts";
import { blame, secededLast, withActorCaveat } from "../supervisor/crash_attribution.ts";
import type {
  ExecutionOutcome,
  ExecutionRequest,
  Executor,
  ExecutorOptions,
  StopReason,
  Threads,
} from "../executor.ts";
import { heapMibOf, settingsOf } from "../task_settings.ts";
import { logFromTask } from "../failure_and_output_reports.ts";
import { timeoutError } from "../stopped_task_errors.ts";
import { AbandonedThreads } from "./abandoned_threads.ts";
import { ENTRY } from "./launch.ts";
import { StackHistory } from "./profile_history.ts";
import { RetiredThreads } from "./retired_threads.ts";
import { Entry } from "../supervisor/records.ts";
import { ExecutorThread, type ThreadEnd, type ThreadListener, type ThreadOptions } from "./executor_thread.ts";

const logger = getLogger("distributed.worker.executor");

/**
 * Default milliseconds that `close` waits for a thread. One that takes longer is probably in a synchronous
 * call.
 */
const CLOSE_GRACE_MS_DEFAULT = 1000;
/** Number of consecutive start-up failures after which threads are no longer replaced. */
const START_FAILURES_MAX = 3;
/** Milliseconds between polls for stuck requests and unresponsive threads. */
const POLL_MS = 1000;
/** Number of polls after which a thread that neither reports nor runs anything is replaced. */
const UNRESPONSIVE_POLLS = 5;

/** The thread that ran a task ended before the task did. */
export class ThreadEndedError extends Error {
  /** Class name. */
  override readonly name = "ThreadEndedError";
}

/** Options of {@linkcode ThreadExecutor}. */
export interface ThreadExecutorOptions extends ExecutorOptions {
  /** Milliseconds that `close` waits for each thread to exit by itself. Default: 1000. */
  readonly closeGraceMs?: number;
  /** URL of the module that threads run. Default: `guest/entry.ts`. */
  readonly entry?: string;
}

/**
 * Runs tasks in `node:worker_threads`. A thread runs one task at a time, or up to `tasksPerThread`
 * asynchronous ones. If a task crashes its thread, only that task fails, and the thread is replaced.
 */
export class ThreadExecutor extends BaseExecutor<Entry> implements Executor {
  readonly runsSeries: boolean;
  readonly takesSpares = true;
  readonly #onThreads: (threads: Threads) => void;
  readonly #threadOptions: ThreadOptions;
  readonly #closeGraceMs: number;
  readonly #listener: ThreadListener;
  /** Threads that take requests. */
  readonly #threads: ExecutorThread[] = [];
  readonly #abandoned = new AbandonedThreads((thread, task) => this.#onLost(thread, task));
  readonly #retired = new RetiredThreads((thread) => this.#abandoned.addUnresponsive(thread));
  readonly #pollTimer: ReturnType<typeof setInterval>;
  /** Requests that no thread has room for. */
  #backlog: Entry[] = [];
  #readyCount = 0;
  #startFailures = 0;
  #lastEnd: ThreadEnd | undefined = undefined;
  readonly #stacks: StackHistory | undefined;
  readonly #started = Promise.withResolvers<void>();

  private constructor(options: ThreadExecutorOptions) {
    super(options);
    this.runsSeries = options.keepsState ?? false;
    this.#stacks = options.sampling === undefined ? undefined : new StackHistory();
    this.#onThreads = options.onThreads ?? (() => {});
    this.#closeGraceMs = options.closeGraceMs ?? CLOSE_GRACE_MS_DEFAULT;
    this.#threadOptions = {
      entry: options.entry ?? ENTRY,
      heapMib: heapMibOf(options, options.defaultThreadHeapBytes),
      settings: settingsOf(options),
      startProxy: options.startProxy,
      callActor: options.callActor,
      programs: this.programs,
    };
    this.#listener = {
      onReady: () => this.#onReady(),
      onOutcomes: (thread, outcomes) => this.#onThreadOutcomes(thread, outcomes),
      onStacks: (stacks) => this.#stacks?.add(Date.now() / 1000, stacks),
      onStray: ({ number }, text) => logger.warning(`Uncaught error in thread ${number}, ${text}`),
      onLog: (level, text, request) => logFromTask(level, text, request, options.onConsole),
      onSecede: (thread, { key }, seconds) => {
        options.onSecede?.(key, seconds);
        this.#feed(thread);
      },
      onEnd: (thread, end) => this.#onEnd(thread, end),
    };
    for (let i = 1; i <= options.nthreads; i++) this.#threads.push(this.#startThread(i));
    this.#pollTimer = setInterval(() => this.#pollThreads(), POLL_MS);
  }

  /**
   * Starts the threads and waits until all of them run.
   *
   * @throws {RangeError} If `nthreads` is not a positive integer.
   * @throws {ThreadEndedError} If a thread can't start.
   */
  static async start(options: ThreadExecutorOptions): Promise<ThreadExecutor> {
    if (!Number.isInteger(options.nthreads) || options.nthreads < 1) {
      throw new RangeError(
        `Cannot start an executor with ${options.nthreads} threads: it needs at least one`,
      );
    }
    const executor = new ThreadExecutor(options);
    try {
      await executor.#started.promise;
    } catch (error) {
      await executor.close();
      throw error;
    }
    return executor;
  }

  execute(batch: readonly ExecutionRequest[]): void {
    if (this.isClosing) return;
    if (this.#startFailures >= START_FAILURES_MAX && this.#threads.length === 0) this.#startAgain();
    for (let i = 0; i < batch.length; i++) { // hot: per task
      const request = batch[i] as ExecutionRequest;
      const entry = new Entry(request, this.functionBody(request.functionHash));
      this.entries.set(request.key, entry);
      this.programs.note(request.program ?? NO_PROGRAM);
      this.#assign(entry);
    }
    this.#post();
    if (this.#backlog.length > 0) this.replaceSpent();
  }

  withdraw(keys: readonly Key[]): void {
    for (const key of keys) {
      const entry = this.entries.get(key);
      if (entry !== undefined && this.#takeBack(entry)) this.reportWithdrawn(entry);
    }
  }

  runningFor(key: Key): number | undefined {
    const entry = this.entries.get(key);
    return entry?.thread?.runningFor(entry);
  }

  interrupt(key: Key, reason: StopReason): void {
    const entry = this.entries.get(key);
    if (entry === undefined || this.isClosing) return;
    if (this.#takeBack(entry)) return this.reportWithdrawn(entry);
    if (entry.thread?.hasFinished(entry) === false) entry.thread.stop(entry, reason, false);
  }

  abandon(key: Key, seconds: number): void {
    const entry = this.entries.get(key);
    if (entry === undefined || this.isClosing) return;
    if (this.#takeBack(entry)) return this.reportWithdrawn(entry);
    const thread = entry.thread as ExecutorThread;
    if (!this.#working.includes(thread) || thread.hasFinished(entry)) return;
    thread.stop(entry, entry.stopReason ?? "cancelled", true);
    this.#dismiss(thread);
    this.#abandoned.addTask(thread, entry, seconds);
  }

  /** The threads that may have requests, and were not abandoned. */
  get #working(): readonly ExecutorThread[] {
    return [...this.#threads, ...this.#retired];
  }

  protected override replaceSpent(): void {
    const { tasksPerThread } = this.#threadOptions.settings;
    this.#replace((thread) => thread.isSpent && thread.activeCount < tasksPerThread);
  }

  replaceIdle(): boolean {
    return this.#replace((thread) => thread.isIdle && thread.tenancy.isUsed);
  }

  /** Replaces the threads that are due. Their remaining tasks run on. Returns whether there were any. */
  #replace(isDue: (thread: ExecutorThread) => boolean): boolean {
    const due = this.isClosing ? [] : this.#threads.filter(isDue);
    for (const thread of due) {
      this.#threads[this.#threads.indexOf(thread)] = this.#startThread(thread.number);
      this.#retired.add(thread);
    }
    if (due.length === 0) return false;
    this.#assignBacklog();
    for (const thread of this.#threads) if (thread.load === 0 && !thread.isSpent) this.#stealFor(thread);
    return true;
  }

  /** Removes a thread from the pool, and reassigns the requests that it has not started. */
  #dismiss(thread: ExecutorThread): void {
    if (!this.#retired.delete(thread)) this.#threads.splice(this.#threads.indexOf(thread), 1);
    for (const entry of thread.withdrawLast(Infinity)) this.#assign(entry);
    this.#post();
  }

  /** Withdraws a request from its thread or the backlog. Returns false if it has already started. */
  #takeBack(entry: Entry): boolean {
    if (entry.thread !== undefined) return entry.thread.withdraw(entry);
    this.#backlog = this.#backlog.filter((other) => other !== entry);
    return true;
  }

  protected override forget(hashes: readonly FunctionHash[]): void {
    for (const thread of this.#threads) thread.forget(hashes);
  }

  stacks(asked: Profiled): Profile | undefined {
    return this.#stacks?.between(asked);
  }

  collectGarbage(isTight: boolean): void {
    for (const thread of this.#threads) if (thread.load === 0) thread.collectGarbage(isTight);
  }

  #startThread(number: number): ExecutorThread {
    return new ExecutorThread(number, this.#threadOptions, this.#listener);
  }

  /**
   * Starts threads again after all of them failed to start, in case the cause has been fixed. If they fail
   * again, so do the newly submitted tasks.
   */
  #startAgain(): void {
    this.#startFailures = 0;
    for (let i = 1; i <= this.nthreads; i++) this.#threads.push(this.#startThread(i));
  }

  /** Assigns a request to the least loaded thread, if possible a ready one; {@linkcode #post} sends it. */
  #assign(entry: Entry): void { // hot: per task
    let best: ExecutorThread | undefined;
    for (let i = 0; i < this.#threads.length; i++) {
      const thread = this.#threads[i] as ExecutorThread;
      if (!thread.hasRoom) continue;
      if (best === undefined || thread.load < best.load || (thread.load === best.load && !best.isReady)) {
        best = thread;
      }
    }
    if (best === undefined) this.#backlog.push(entry);
    else best.add(entry);
  }

  #post(): void {
    for (let i = 0; i < this.#threads.length; i++) this.#threads[i]?.post();
  }

  #onReady(): void {
    this.#startFailures = 0;
    if (++this.#readyCount >= this.nthreads) this.#started.resolve();
  }

  #onThreadOutcomes(thread: ExecutorThread, outcomes: readonly ExecutionOutcome[]): void {
    if (this.isClosing) return;
    this.report(outcomes);
    if (this.#backlog.length > 0) this.#assignBacklog();
    this.#feed(thread);
  }

  /** Gives work to a thread whose load has fallen, or else replaces or closes it. */
  #feed(thread: ExecutorThread): void { // hot: per batch
    if (!this.#threads.includes(thread)) return this.#retired.closeIfDone(thread);
    if (!thread.isSpent) return thread.load === 0 ? this.#stealFor(thread) : undefined;
    if (this.#backlog.length > 0) this.replaceSpent();
    else this.replaceSpentSoon();
  }

  #assignBacklog(): void {
    const backlog = this.#backlog;
    this.#backlog = [];
    for (let i = 0; i < backlog.length; i++) this.#assign(backlog[i] as Entry);
    this.#post();
  }

  /**
   * Work stealing: an idle thread takes half of the busiest thread's queue, so that a long task does not
   * delay short ones.
   */
  #stealFor(idle: ExecutorThread): void {
    let busiest = idle;
    for (let i = 0; i < this.#threads.length; i++) {
      const thread = this.#threads[i] as ExecutorThread;
      if (thread.load > busiest.load) busiest = thread;
    }
    if (busiest.load < 2) return;
    for (const entry of busiest.withdrawLast(busiest.load >> 1)) {
      if (idle.hasRoom) idle.add(entry);
      else this.#backlog.push(entry);
    }
    idle.post();
  }

  /**
   * Handles an abandoned thread that does not exit. Its other tasks move to other threads, and the executor
   * continues with one thread fewer.
   */
  #onLost(thread: ExecutorThread, task: string): void {
    thread.closeConnections();
    const left = this.#replaceAbandoned(this.#endStopped(thread));
    logger.error(
      `Thread ${thread.number} did not exit: ${task} is in a synchronous call, which Deno can't stop. It keeps a ` +
        `core busy until the call returns. This worker has ${left} of ${this.nthreads} threads now`,
    );
  }

  /**
   * Replaces abandoned threads, and reassigns `requests`. A lost thread is not replaced, as it still uses a
   * core, but at least one thread always remains. Returns the new number of threads.
   */
  #replaceAbandoned(requests: readonly Entry[]): number {
    const { lost, lostCount, leavingCount } = this.#abandoned;
    const nthreads = Math.max(this.nthreads - lostCount, 1);
    const numbers = new Set(this.#threads.map((thread) => thread.number));
    for (let number = 1; this.#threads.length + leavingCount < nthreads; number++) {
      if (!numbers.has(number)) this.#threads.push(this.#startThread(number));
    }
    for (const entry of requests) this.#assign(entry);
    this.#assignBacklog();
    this.#onThreads({ nthreads, lost, lostCount });
    return nthreads;
  }

  /**
   * Reports the outcomes of an abandoned thread's stopped tasks. Returns its other tasks, which must run
   * again.
   */
  #endStopped(thread: ExecutorThread): Entry[] {
    const { begun, others } = thread.takeEntries();
    for (const entry of begun) {
      const { key, timeout = Infinity } = entry.request;
      if (entry.stopReason === undefined) others.push(entry);
      else if (entry.stopReason === "cancelled") this.reportWithdrawn(entry);
      else this.reportSoon(this.#failure(entry, thread, timeoutError(key, timeout)));
    }
    return others;
  }

  #pollThreads(): void {
    this.#retired.poll(UNRESPONSIVE_POLLS);
    for (const thread of this.#working) {
      const unanswered = thread.findUnanswered(UNRESPONSIVE_POLLS);
      if (unanswered !== "unresponsive") {
        for (const entry of unanswered) this.reportWithdrawn(entry);
      } else {
        this.#dismiss(thread);
        this.#abandoned.addUnresponsive(thread);
      }
    }
    for (const thread of this.#working) {
      this.#feed(thread);
      thread.requestHeapCheck();
      thread.syncForgotten();
    }
  }

  #onEnd(thread: ExecutorThread, end: ThreadEnd): void {
    if (this.isClosing) return;
    if (this.#abandoned.remove(thread)) {
      if (end.wasReady) this.#readyCount--;
      this.#replaceAbandoned(this.#endStopped(thread));
      return;
    }
    const isRetired = this.#retired.delete(thread);
    if (isRetired && thread.isIdle) return;
    const at = this.#threads.indexOf(thread);
    const { begun, others: unbegun } = thread.takeEntries();
    const guilty = this.#blame(begun, end);
    const others = [...secededLast(begun.filter((entry) => !guilty.includes(entry))), ...unbegun];
    this.#lastEnd = end;
    if (end.wasReady) this.#readyCount--;
    else this.#startFailures++;
    let replacement: ExecutorThread | undefined;
    if (!isRetired && this.#startFailures < START_FAILURES_MAX) {
      replacement = this.#threads[at] = this.#startThread(thread.number);
    } else if (!isRetired) {
      this.#threads.splice(at, 1);
      this.#started.reject(threadError("Cannot start an executor thread", end));
    }
    const reason = describeEnd(end, this.#threadOptions.heapMib);
    this.logEnd(`Executor thread ${thread.number}`, guilty[0]?.request.key, reason, end.functionHash);
    const failures = guilty.map((entry) => this.#ended(entry, thread, reason, end));
    if (this.#threads.length === 0) {
      const left = [...others, ...this.#backlog];
      this.#backlog = [];
      for (const entry of left) failures.push(this.#ended(entry, thread, reason, end));
      const { lost, lostCount } = this.#abandoned;
      const failure = threadError("Cannot start an executor thread", end);
      this.#onThreads({ nthreads: Math.max(this.nthreads - lostCount, 1), lost, lostCount, failure });
    } else {
      // Tasks that finished without a report run again, as in Dask when a worker is lost.
      for (const entry of others) {
        if (entry.isAlone && replacement?.hasRoom) replacement.add(entry);
        else this.#assign(entry);
      }
      this.#assignBacklog();
    }
    this.report(failures);
  }

  /** Returns the tasks that fail because their thread exited. */
  #blame(begun: readonly Entry[], end: ThreadEnd): readonly Entry[] {
    const { keepsState, tasksPerThread } = this.#threadOptions.settings;
    if (keepsState) return begun;
    if (end.culprit !== undefined && begun.includes(end.culprit)) return [end.culprit];
    // If tasks run concurrently, a task that has just finished may have made the thread unusable, rather than
    // any that were still running.
    const mayBeOlder = end.isLeftOver || (end.reason !== undefined && tasksPerThread > 1);
    return blame(begun, { functionHash: end.functionHash, mayBeOlder }, this.entries.values());
  }

  #ended(entry: Entry, thread: ExecutorThread, reason: string, { error }: ThreadEnd): ExecutionOutcome {
    const text = `Cannot finish task "${entry.request.key}": ${
      withActorCaveat(reason, this.#threadOptions.settings)
    }`;
    return this.#failure(entry, thread, new ThreadEndedError(text, { cause: error }));
  }

  #failure(entry: Entry, thread: ExecutorThread, error: Error): ExecutionOutcome {
    return this.failure(entry, error, thread.number, thread.runningFor(entry) ?? 0);
  }

  protected override async end(): Promise<void> {
    this.#backlog = [];
    this.#started.promise.catch(() => {}); // avoid an unhandled rejection if nobody is waiting
    this.#started.reject(threadError("Cannot start an executor", this.#lastEnd));
    clearInterval(this.#pollTimer);
    const threads = this.#working;
    await Promise.all([this.#abandoned.close(), ...threads.map((thread) => this.#closeThread(thread))]);
    for (const thread of threads) thread.takeEntries(); // releases the entries' inputs
  }

  async #closeThread(thread: ExecutorThread): Promise<void> {
    thread.close();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const grace = new Promise<"stuck">((resolve) => {
      timer = setTimeout(() => resolve("stuck"), this.#closeGraceMs);
    });
    const end = await Promise.race([thread.ended, grace]);
    clearTimeout(timer);
    if (end !== "stuck") return;
    logger.warning(
      `Executor thread ${thread.number} did not end within ${this.#closeGraceMs} ms: either the machine is very busy, ` +
        `or the thread is in a synchronous call. Deno can't stop such a call, ` +
        `which keeps a core busy until it returns`,
    );
    await thread.terminate();
  }
}

function threadError(what: string, end: ThreadEnd | undefined): ThreadEndedError {
  if (end === undefined) return new ThreadEndedError(`${what}: it was closed`);
  const text = failureOf(end) ?? `it ended with code ${end.code}`;
  return new ThreadEndedError(`${what}: ${text}`, { cause: end.error });
}

function describeEnd(end: ThreadEnd, heapMib: number): string {
  if (end.isOutOfMemory) {
    // Deno reports a full heap and a failed allocation of a buffer in the same way.
    return `its thread ran out of memory: "distributed.worker.thread-heap" is ${heapMib} MiB. If the task ` +
      `filled that heap, keep fewer objects at a time (in a Bag: smaller partitions), or raise the limit with ` +
      `--thread-heap, or with --memory-limit, which caps its default. Deno also ends ` +
      `the thread when a typed array or buffer could not be allocated: check the sizes that the task asks ` +
      `for, or use executor: "processes" (--executor processes), where the task gets a RangeError instead`;
  }
  if (end.reason !== undefined) return end.reason;
  const failure = failureOf(end);
  if (failure !== undefined) return `its thread failed: ${failure}`;
  return `its thread ended (code ${end.code}): a task must not call Deno.exit, process.exit or close`;
}

/**
 * Returns the message of a thread's error. If the working directory was deleted, returns a message that says
 * so instead: Deno then can't start threads, but its error does not name the cause.
 */
function failureOf({ error, wasReady }: ThreadEnd): string | undefined {
  if (!(error instanceof Error)) return undefined;
  if (wasReady || hasWorkingDirectory()) return error.message;
  return "the working directory of the worker was removed. Start the worker again, in a directory that exists";
}

function hasWorkingDirectory(): boolean {
  try {
    Deno.cwd();
    return true;
  } catch (error) {
    return !(error instanceof Deno.errors.NotFound);
  }
}
