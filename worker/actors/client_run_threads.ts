/**
 * Runs functions for `Client.run` in threads that run no tasks, so that they neither wait for tasks nor can
 * harm the worker.
 */

import { createHash } from "node:crypto";
import { onAbort } from "../../internal/async/abort.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import {
  type FunctionHash,
  isRecord,
  type Key,
  MessageError,
} from "../../protocol/messages/types/field_validators.ts";
import type { Run, RunReply } from "../../protocol/messages/requests/worker_operations.ts";
import { decodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import type { ExecutionOutcome, Executor, StartExecutor } from "../executor/executor.ts";
import { extraThreadLimit } from "../memory/thread_limit.ts";

/** The key that labels the function's console output in the worker's log. */
const KEY = "run" as Key;

/**
 * A thread accepts calls for this many milliseconds after it starts, so that state leaked by calls cannot
 * pile up.
 */
const LIFE_MS = 30_000;

/** Queued calls fail if all threads are busy and no call finishes for this many milliseconds. */
const QUEUE_TIMEOUT_MS = 30_000;

/** Per-call overhead outside the thread, in ms. If calls are shorter than this, one thread is enough. */
const CALL_MS = 2;
/**
 * The mean duration of calls is used once `TIMED_MIN` calls have been measured. It averages roughly the last
 * `TIMED_MAX` calls.
 */
const [TIMED_MIN, TIMED_MAX] = [3, 32];
/**
 * While calls finish quickly, starting another thread is postponed by `PAUSE_MS` milliseconds at a time.
 * After `PAUSES` postponements during which no call finished, the thread is started anyway.
 */
const [PAUSE_MS, PAUSES] = [40, 5];
const UNTIMED = { calls: 0, meanMs: 0, pauses: 0 };

/** Which queued call gets the next thread. */
type QueueEnd = "oldest" | "latest";

/**
 * A worker's thread pool for `Client.run`. Starting a thread is slow and costs about 20 MiB, so one idle
 * thread is kept. If none is idle, calls queue. Unless the running calls are finishing quickly, further
 * threads then start one at a time, until the queue is empty or the memory limit allows no more.
 */
export class ClientRunThreads {
  readonly #startExecutor: StartExecutor;
  readonly #clock: Pick<Clock, "now" | "timer">;
  /** Runs the starting and stopping of threads. */
  readonly #scope = new AsyncTaskGroup();
  /** Calls waiting for a thread, oldest first. */
  readonly #waiting = new Set<PromiseWithResolvers<RunThread>>();
  readonly #maxThreads: number;
  /** Number of running threads. */
  #threads = 0;
  #isStarting = false;
  /**
   * The number and mean duration of calls that finished while others were queued, and how often a thread
   * start has been postponed since the last such call.
   */
  #timed = UNTIMED;
  /** Cancels the timer that fails the queued calls. */
  #cancelRefusal: (() => void) | undefined;
  #idle: { readonly thread: RunThread; readonly cancelEnd: () => void } | undefined;

  /**
   * Creates an empty pool.
   *
   * @param memoryLimit The worker's memory limit in bytes; 0 for no limit.
   */
  constructor(startExecutor: StartExecutor, clock: Pick<Clock, "now" | "timer">, memoryLimit = 0) {
    this.#startExecutor = startExecutor;
    this.#clock = clock;
    this.#maxThreads = extraThreadLimit(memoryLimit);
  }

  /**
   * Calls a function and returns its result or error.
   *
   * @param signal Aborts the call, and stops its thread.
   */
  async run(request: Run, signal: AbortSignal): Promise<RunReply> {
    if (!isBody(request.body)) {
      throw new MessageError(`Cannot handle "run": the request's body is not a serialized function`);
    }
    const thread = this.#takeIdle() ?? await this.#nextThread(signal);
    let isKept = false;
    try {
      const reply = await orAborted(thread.call(request), signal);
      if (this.#waiting.size > 0) this.#noteTime(thread.lastCallMs);
      isKept = this.#lifeLeft(thread) > 0 && this.#passOn(thread, "oldest");
      return reply;
    } finally {
      this.#stopRefusalTimer();
      this.#serveWaiting();
      if (!isKept) await this.#end(thread);
    }
  }

  /** Stops the idle thread, and rejects queued calls. A busy thread stops when its call finishes. */
  async close(): Promise<void> {
    this.#endIdle();
    await this.#scope.close();
    this.#serveWaiting();
  }

  #nextThread(signal: AbortSignal): Promise<RunThread> {
    signal.throwIfAborted();
    const call = Promise.withResolvers<RunThread>();
    const stop = onAbort(signal, () => this.#removeWaiting(call) && call.reject(signal.reason));
    this.#waiting.add(call);
    this.#serveWaiting();
    return call.promise.finally(stop);
  }

  /**
   * Starts threads for queued calls. If no more threads are allowed, starts the timer that fails queued
   * calls.
   */
  #serveWaiting(): void {
    if (this.#isStarting || this.#waiting.size === 0) return;
    if (this.#scope.signal.aborted) return this.#refuseWaiting("the worker is closing");
    if (this.#threads < this.#maxThreads) this.#scope.add((closing) => this.#startThreads(closing));
    else this.#cancelRefusal ??= this.#clock.timer(QUEUE_TIMEOUT_MS, () => this.#onQueueTimeout());
  }

  #stopRefusalTimer(): void {
    this.#cancelRefusal?.();
    this.#cancelRefusal = undefined;
  }

  #onQueueTimeout(): void {
    this.#refuseWaiting(
      `this worker's ${this.#threads} threads for client.run are busy, and no call has finished for ` +
        `${QUEUE_TIMEOUT_MS / 1000} s. Give such calls a timeout, and use tasks for long-running work`,
    );
  }

  async #startThreads(closing: AbortSignal): Promise<void> {
    this.#isStarting = true;
    while (this.#waiting.size > 0 && this.#threads < this.#maxThreads && !closing.aborted) {
      if (this.#areThreadsEnough()) {
        await this.#pause(closing);
        continue;
      }
      try {
        const thread = await RunThread.start(this.#startExecutor, this.#clock.now());
        // Give the new thread to the newest call. Otherwise a short call would have to wait until a thread
        // had started for every slow call ahead of it. The exception is the last allowed thread: it goes to
        // the oldest call, which new calls could otherwise starve.
        const turn = ++this.#threads < this.#maxThreads ? "latest" : "oldest";
        if (!this.#passOn(thread, turn)) await this.#end(thread);
      } catch (error) {
        this.#takeWaiting("oldest")?.reject(error);
      }
    }
    this.#isStarting = false;
    this.#serveWaiting();
  }

  #noteTime(ms: number | undefined): void {
    if (ms === undefined) return;
    const { calls, meanMs } = this.#timed;
    const count = Math.min(calls + 1, TIMED_MAX);
    this.#timed = { calls: count, meanMs: meanMs + (ms - meanMs) / count, pauses: 0 };
  }

  /** Whether calls keep finishing, and are too short to benefit from another thread. */
  #areThreadsEnough(): boolean {
    const { calls, meanMs, pauses } = this.#timed;
    return calls >= TIMED_MIN && pauses < PAUSES && meanMs < CALL_MS * this.#threads;
  }

  async #pause(closing: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const [cancel, stop] = [this.#clock.timer(PAUSE_MS, resolve), onAbort(closing, resolve)];
    this.#timed = { ...this.#timed, pauses: this.#timed.pauses + 1 };
    await promise;
    cancel();
    stop();
  }

  async #end(thread: RunThread): Promise<void> {
    try {
      await thread.close();
    } finally {
      this.#threads--;
      this.#stopRefusalTimer();
      this.#serveWaiting();
    }
  }

  #takeWaiting(which: QueueEnd): PromiseWithResolvers<RunThread> | undefined {
    const [call] = which === "oldest" ? this.#waiting : [...this.#waiting].slice(-1);
    if (call !== undefined) this.#removeWaiting(call);
    return call;
  }

  /** Removes a call from the queue. Returns whether it was queued. */
  #removeWaiting(call: PromiseWithResolvers<RunThread>): boolean {
    const wasWaiting = this.#waiting.delete(call);
    if (this.#waiting.size === 0) this.#stopRefusalTimer();
    return wasWaiting;
  }

  #refuseWaiting(reason: string): void {
    while (this.#waiting.size > 0) {
      this.#takeWaiting("oldest")?.reject(new Error(`Cannot run the function: ${reason}`));
    }
  }

  #takeIdle(): RunThread | undefined {
    const kept = this.#idle;
    this.#idle = undefined;
    kept?.cancelEnd();
    return kept?.thread;
  }

  /** Returns the milliseconds for which a thread will still accept calls. */
  #lifeLeft(thread: RunThread): number {
    return thread.startedAt + LIFE_MS - this.#clock.now();
  }

  /** Gives a thread to a queued call, or keeps it as the idle thread. Returns false if it is not needed. */
  #passOn(thread: RunThread, which: QueueEnd): boolean {
    const call = this.#takeWaiting(which);
    call?.resolve(thread);
    return call !== undefined || this.#keep(thread);
  }

  #keep(thread: RunThread): boolean {
    const left = this.#lifeLeft(thread);
    if (left <= 0 || this.#idle !== undefined || this.#scope.signal.aborted) return false;
    this.#idle = { thread, cancelEnd: this.#clock.timer(left, () => this.#endIdle()) };
    return true;
  }

  #endIdle(): void {
    this.#timed = UNTIMED;
    const thread = this.#takeIdle();
    if (thread !== undefined) this.#scope.add(() => this.#end(thread));
  }
}

/** An executor with one thread, for one call at a time. */
class RunThread {
  /** Start time in milliseconds, by the monotonic clock. */
  readonly startedAt: number;
  /** Duration of the last call inside the thread, in ms; not set by the first call, which is always slow. */
  lastCallMs: number | undefined;
  readonly #executor: Executor;
  #onOutcome: (outcome: ExecutionOutcome | undefined) => void = () => {};
  /** Hash of the last function. It stays compiled, because consecutive calls often use the same one. */
  #functionHash: FunctionHash | undefined;
  #calls = 0;

  private constructor(executor: Executor, startedAt: number) {
    this.startedAt = startedAt;
    this.#executor = executor;
  }

  static async start(startExecutor: StartExecutor, now: number): Promise<RunThread> {
    const thread: RunThread = new RunThread(
      await startExecutor({ nthreads: 1, onOutcomes: ([outcome]) => thread.#onOutcome(outcome) }),
      now,
    );
    return thread;
  }

  async call({ body, args, program }: Run): Promise<RunReply> {
    const { promise, resolve } = Promise.withResolvers<ExecutionOutcome | undefined>();
    this.#onOutcome = resolve;
    const [functionHash, runId] = [this.#loadFunction(body), ++this.#calls];
    // This executor knows of no connected program, so the first call of each program gets a new thread.
    this.#executor.execute([{
      key: KEY,
      runId,
      functionHash,
      args,
      references: [],
      dependencies: [],
      program,
    }]);
    const outcome = await promise;
    this.#onOutcome = () => {}; // or the idle thread would retain the result
    if (outcome?.kind !== "success" && outcome?.kind !== "failure") {
      throw new Error("The function of client.run was stopped before it returned or threw");
    }
    if (runId > 1) this.lastCallMs = 1000 * (outcome.stop - outcome.start);
    if (outcome.kind === "success") return { status: "OK", result: outcome.result };
    return { status: "error", exception: outcome.error };
  }

  #loadFunction(body: Uint8Array): FunctionHash {
    const hash = createHash("sha256").update(body).digest("hex") as FunctionHash;
    if (hash === this.#functionHash) return hash;
    if (this.#functionHash !== undefined) this.#executor.removeFunctions([this.#functionHash]);
    this.#executor.addFunction(hash, body.slice()); // a view would retain the whole request
    return this.#functionHash = hash;
  }

  close(): Promise<void> {
    return this.#executor.close();
  }
}

/** Whether `body` looks like a serialized function. Checked first, because starting a thread is slow. */
function isBody(body: Uint8Array): boolean {
  try {
    const fields = decodeMsgpack(body);
    return isRecord(fields) && typeof fields["kind"] === "string";
  } catch {
    return false;
  }
}
